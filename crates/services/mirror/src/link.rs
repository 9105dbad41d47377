//! The state of mirrors on this broker. All of it can be lost: the cluster image and the logs have what is durable.

use std::collections::BTreeMap;
use std::sync::Arc;

use client::Catalog;
use mirror_api::{Definition, Selection, Source, TopicState};
use model::{Mutex, PartitionId};
use node::Node;
use tokio::sync::Notify;

use crate::comparison::Comparer;
use crate::copy::{Cursor, Meter};
use crate::source::{SourceClient, resolve};
use crate::sync::{GroupsAhead, SeenCommits};

/// The mirrors on this broker.
#[derive(Default)]
pub(crate) struct Mirrors {
    links: Mutex<BTreeMap<String, Arc<Link>>>,
    /// The settings in the files that mirrors name, by path.
    files: Mutex<BTreeMap<String, Result<Source, String>>>,
}

/// One mirror on this broker. It is replaced when the mirror's source or options change.
pub(crate) struct Link {
    /// The mirror. The field `is_paused` is not kept up to date; use [`Link::is_paused`].
    pub(crate) definition: Definition,
    pub(crate) selection: Selection,
    pub(crate) source: SourceClient,
    /// The source's metadata about the topics that this broker copies.
    pub(crate) catalog: Mutex<Arc<Catalog>>,
    /// Notified when that metadata seems outdated.
    pub(crate) stale_catalog: Notify,
    /// The read-only partitions that this broker leads.
    pub(crate) cursors: Mutex<BTreeMap<PartitionId, Arc<Cursor>>>,
    pub(crate) meter: Meter,
    /// Held while offsets are copied, so that an older offset can't overtake a newer one.
    pub(crate) seen_commits: tokio::sync::Mutex<SeenCommits>,
    pub(crate) groups_ahead: Mutex<GroupsAhead>,
    /// The comparisons that `verify` has not finished.
    pub(crate) comparisons: Mutex<BTreeMap<PartitionId, Comparer>>,
    problems: Mutex<BTreeMap<Activity, Vec<String>>>,
}

/// An activity that can have problems.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Activity {
    Metadata,
    /// Fetching from one broker of the source.
    Fetch(model::BrokerId),
    Topics,
    Commits,
}

impl Mirrors {
    /// Returns a mirror of the newest cluster image.
    pub(crate) fn link(&self, node: &Node, name: &str) -> Result<Arc<Link>, String> {
        let link = self.links(node).into_iter().find(|link| link.definition.name == name);
        link.ok_or_else(|| format!("there is no mirror '{name}'; see `tidelog mirror status`"))
    }

    /// Returns all mirrors of the newest cluster image.
    pub(crate) fn links(&self, node: &Node) -> Vec<Arc<Link>> {
        let mut links = self.links.lock();
        let image = node.image(); // read under the lock, so that an older image can't undo a newer one
        let is_current =
            |link: &Link, mirror: &Definition| link.is_of(mirror) && link.source.settings == self.settings(mirror);
        let is_outdated = |name: &String, link: &mut Arc<Link>| {
            image.mirror(name).is_none_or(|mirror| !is_current(link, &mirror.definition))
        };
        let outdated: BTreeMap<String, Arc<Link>> = links.extract_if(.., is_outdated).collect();
        for definition in image.mirrors().map(|mirror| &mirror.definition) {
            if !links.contains_key(&definition.name) {
                match Link::new(node, definition.clone(), self.settings(definition)) {
                    Ok(link) => {
                        // The cursors know when their partitions last had all records.
                        if let Some(old) = outdated.get(&definition.name) {
                            link.cursors.lock().clone_from(&old.cursors.lock());
                        }
                        links.insert(definition.name.clone(), Arc::new(link));
                    }
                    Err(err) => tracing::error!(mirror = definition.name, err, "a mirror can't be started"),
                }
            }
        }
        links.values().cloned().collect()
    }

    /// Returns the settings of a mirror's connection.
    fn settings(&self, Definition { source, .. }: &Definition) -> Result<Source, String> {
        let Some(path) = &source.file else { return Ok(source.clone()) };
        self.files.lock().get(path).cloned().unwrap_or_else(|| Err(format!("{path} has not been read yet")))
    }

    /// Reads the files that mirrors name. A mirror restarts if its settings have changed.
    pub(crate) async fn read_files(&self, node: &Node) {
        for mirror in node.image().mirrors() {
            let source = &mirror.definition.source;
            if let Some(path) = &source.file {
                let settings = resolve(&node.env, source).await;
                self.files.lock().insert(path.clone(), settings);
            }
        }
        let image = node.image();
        self.files.lock().retain(|path, _| image.mirrors().any(|it| it.definition.source.file.as_ref() == Some(path)));
    }

    pub(crate) fn clear(&self) {
        self.links.lock().clear();
    }
}

impl Link {
    /// Creates a link without connecting.
    pub(crate) fn new(node: &Node, definition: Definition, settings: Result<Source, String>) -> Result<Self, String> {
        Ok(Link {
            selection: Selection::new(&definition.options)?,
            source: SourceClient::new(node, settings, &definition.cluster_id),
            meter: Meter::new(definition.options.rate_limit),
            definition,
            catalog: Mutex::default(),
            stale_catalog: Notify::new(),
            cursors: Mutex::default(),
            seen_commits: tokio::sync::Mutex::default(),
            groups_ahead: Mutex::default(),
            comparisons: Mutex::default(),
            problems: Mutex::default(),
        })
    }

    fn is_of(&self, other: &Definition) -> bool {
        let Definition { source, cluster_id, options, .. } = &self.definition;
        (source, cluster_id, options) == (&other.source, &other.cluster_id, &other.options)
    }

    /// Returns true if the whole mirror is paused, or was deleted.
    pub(crate) fn is_paused(&self, node: &Node) -> bool {
        node.image().mirror(&self.definition.name).is_none_or(|mirror| mirror.definition.is_paused)
    }

    /// Returns true if a partition is copied now. It is not while it is stopped, or while its topic or its mirror is paused.
    pub(crate) fn is_copied(&self, node: &Node, id: PartitionId) -> bool {
        let image = node.image();
        let topic = image.topic_by_id(id.topic).and_then(|topic| topic.mirrored());
        topic.is_some_and(|it| it.state == TopicState::Copying && !it.stopped.contains_key(&id.index))
            && !self.is_paused(node)
    }

    /// Returns true if all topics are promoted, or if the mirror was deleted.
    pub(crate) fn is_finished(&self, node: &Node) -> bool {
        let image = node.image();
        image.mirror(&self.definition.name).is_none_or(|mirror| image.is_finished(mirror))
    }

    /// Replaces the problems of an activity, and logs the new ones.
    pub(crate) fn set_problems(&self, activity: Activity, problems: Vec<String>) {
        let mut all = self.problems.lock();
        let known = all.remove(&activity).unwrap_or_default();
        for problem in problems.iter().filter(|problem| !known.contains(problem)) {
            tracing::warn!(mirror = self.definition.name, "{problem}");
        }
        if !problems.is_empty() {
            all.insert(activity, problems);
        }
    }

    /// Returns true if the last request for the source's metadata has failed.
    pub(crate) fn is_source_down(&self) -> bool {
        self.problems.lock().contains_key(&Activity::Metadata)
    }

    /// Returns the problems of all activities.
    pub(crate) fn problems(&self) -> Vec<String> {
        self.problems.lock().values().flatten().cloned().collect()
    }
}
