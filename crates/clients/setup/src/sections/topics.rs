//! The section `topics`.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use admin::plain_value;
use client::{Client, ClientError, NewTopic, Resource, SettingChange, SettingSource};
use config::{ALLOWS_DEAD_LETTERS, QUEUE_OWNER, QUEUE_SEGMENT_BYTES, QUEUE_SOURCE, validate_topic_override};
use queue_spec::MAX_RECORD_BYTES;
use schemas::Registry;

use super::records::{self, Seeds};
use super::{Objects, queues};
use crate::plan::{Action, Names, Planner, Step, count};
use crate::yaml::Node;
use crate::{Result, SetupError};

pub(crate) struct Topic {
    line: usize,
    pub(crate) name: String,
    partitions: Option<i32>,
    replicas: Option<i16>,
    /// Each setting with its line. One without a value is removed.
    settings: Vec<(usize, SettingChange)>,
    seeds: Seeds,
}

/// A topic of the cluster, with the settings that it overrides.
pub(super) struct Existing {
    pub(super) topic: client::Topic,
    pub(super) settings: BTreeMap<String, String>,
}

pub(crate) fn read(entry: &Node) -> Result<Topic> {
    let fields = entry.fields(&["name", "partitions", "replication-factor", "settings", "records", "value-schema"])?;
    let setting = |(name, node): &(String, Node)| {
        let value = if node.is_null() { None } else { Some(plain_value(name, &node.texts()?.join(","))) };
        Ok((node.line, SettingChange { name: name.clone(), value }))
    };
    Ok(Topic {
        line: entry.line,
        name: fields.required("name")?.to_owned(),
        partitions: fields.number("partitions", 1)?,
        replicas: fields.number("replication-factor", 1)?,
        settings: fields.entries("settings")?.iter().map(setting).collect::<Result<_>>()?,
        seeds: records::read(&fields)?,
    })
}

/// Returns the steps that write seed records.
pub(crate) async fn plan(
    planner: &mut Planner<'_>,
    wanted: Option<&[Topic]>,
    registry: Option<Arc<Registry>>,
) -> Result<Vec<Step>> {
    let Some(wanted) = wanted else { return Ok(Vec::new()) };
    let names: Vec<&str> = wanted.iter().map(|topic| topic.name.as_str()).collect();
    let existing = fetch(planner.client, |name| planner.prunes || names.contains(&name)).await?;
    let mut seeds = Vec::new();
    for topic in wanted {
        let found = existing.get(&topic.name);
        let partitions = match found {
            None => topic.plan_creation(planner).await,
            Some(found) => topic.plan_changes(planner, found).await,
        };
        let partitions = partitions.map_err(|error| topic.locate(error))?;
        if topic.is_compacted(found) {
            topic.seeds.check_keys()?;
        }
        let seeding = topic.seeds.plan(planner, &topic.name, found.map(|it| &it.topic), partitions, registry.clone());
        seeds.extend(seeding.await.map_err(|error| error.or_at(topic.line))?);
    }
    if planner.prunes {
        let mut kept = of_other_sections(&existing, &*planner.queues().await?);
        // A queue may need its dead letters, and a mirror would copy its topics again.
        let has_dead_letters = |it: &&Existing| it.settings.contains_key(ALLOWS_DEAD_LETTERS);
        kept.extend(existing.values().filter(has_dead_letters).map(|it| it.topic.name.clone()));
        kept.extend(planner.client.read_only_topics().await?.into_keys());
        kept.extend(planner.needed.topics.iter().cloned());
        for name in existing.into_keys().filter(|name| !kept.contains(name) && !is_of_a_tool(name)) {
            // The broker also knows the queues that this user may not see.
            if planner.client.is_read_by_queue(&name).await? != Some(true) {
                planner.prune(format!("topic {name}"), |client| async move {
                    match client.delete_topic(&name).await {
                        Err(ClientError::UnknownTopic { .. }) => Ok(()),
                        deleted => Ok(deleted?),
                    }
                });
            }
        }
    }
    Ok(seeds)
}

/// By convention, these names belong to the state of other programs, such as Kafka Connect's and MirrorMaker's.
fn is_of_a_tool(topic: &str) -> bool {
    topic.starts_with('_') || topic.ends_with(".internal")
}

impl Topic {
    pub(crate) fn add_names(&self, names: &mut Names) {
        names.topics.insert(self.name.clone());
        names.subjects.extend(self.seeds.subject.clone());
    }

    fn is_compacted(&self, existing: Option<&Existing>) -> bool {
        const POLICY: &str = "cleanup.policy";
        let wanted = self.settings.iter().find(|(_, it)| it.name == POLICY).map(|(_, it)| it.value.as_ref());
        wanted.unwrap_or_else(|| existing?.settings.get(POLICY)).is_some_and(|policy| policy.contains("compact"))
    }

    /// Returns the number of partitions.
    async fn plan_creation(&self, planner: &mut Planner<'_>) -> Result<i32> {
        let settings = self.settings.iter().filter_map(|(_, it)| Some((it.name.clone(), it.value.clone()?))).collect();
        let new = NewTopic {
            name: self.name.clone(),
            partitions: self.partitions,
            replication_factor: self.replicas,
            settings,
        };
        let partitions = match planner.client.check_new_topic(&new).await {
            Ok((partitions, _)) => partitions,
            // The step fails too, which leads to a new plan.
            Err(error) if error.code() == Some(model::ErrorCode::TopicAlreadyExists) => self.partitions.unwrap_or(1),
            Err(error) => return Err(error.into()),
        };
        planner.created.topics.insert(self.name.clone());
        let what = format!("topic {}: {}", self.name, count(partitions, "partition"));
        planner.add(
            self.line,
            Action::Create,
            what,
            |client| async move { Ok(client.create_topic(&new).await.map(drop)?) },
        );
        Ok(partitions)
    }

    /// Returns the number of partitions after the changes.
    async fn plan_changes(&self, planner: &mut Planner<'_>, existing: &Existing) -> Result<i32> {
        let name = self.name.clone();
        let replicas = existing.topic.min_replicas();
        if self.replicas.is_some_and(|wanted| usize::from(wanted.unsigned_abs()) != replicas) {
            let fix =
                "write that here, or move its partitions with `tidelog cluster replicate` or Kafka's reassignment tool";
            return Err(format!("the topic {name} has {}; {fix}", count(replicas, "replica")).into());
        }
        let present = i32::try_from(existing.topic.partitions.len()).unwrap_or(i32::MAX);
        let partitions = self.partitions.unwrap_or(present);
        if partitions < present {
            return Err(
                format!("the topic {name} has {present} partitions, and none can be removed; write that here").into()
            );
        }
        let differs = |change: &&SettingChange| {
            let normal =
                |value: &String| validate_topic_override(&change.name, value).unwrap_or_else(|_| value.clone());
            change.value.as_ref().map(normal) != existing.settings.get(&change.name).map(normal)
        };
        let changes = self.settings.iter().map(|(_, change)| change).filter(differs).cloned().collect();
        plan_settings(planner, self.line, &format!("topic {name}"), Resource::Topic(name.clone()), changes).await?;
        if partitions > present {
            let what = format!("topic {name}: from {present} to {partitions} partitions");
            planner.add(self.line, Action::Change, what, |client| async move {
                Ok(client.add_partitions(&name, partitions).await?)
            });
        }
        Ok(partitions)
    }

    /// Gives a broker's error the line of the setting that it names, or else that of the topic.
    fn locate(&self, error: SetupError) -> SetupError {
        let reason = error.to_string();
        let named = self.settings.iter().filter(|(_, setting)| reason.contains(&setting.name));
        error.or_at(named.max_by_key(|(_, setting)| setting.name.len()).map_or(self.line, |(line, _)| *line))
    }
}

/// Has the broker check changes of settings, and adds their step.
pub(super) async fn plan_settings(
    planner: &mut Planner<'_>,
    line: usize,
    owner: &str,
    resource: Resource,
    changes: Vec<SettingChange>,
) -> Result<()> {
    if changes.is_empty() {
        return Ok(());
    }
    planner.client.change_settings(&resource, &changes, true).await?;
    let show = |it: &SettingChange| format!("{}={}", it.name, it.value.as_deref().unwrap_or("(default)"));
    let what = format!("{owner}: {}", changes.iter().map(show).collect::<Vec<_>>().join(", "));
    planner.add(line, Action::Change, what, |client| async move {
        Ok(client.change_settings(&resource, &changes, false).await?)
    });
    Ok(())
}

impl Existing {
    /// Describes the settings of a queue's topic that creating the queue would not give it.
    pub(super) fn unusual_for_queue(&self) -> Option<String> {
        let is_usual = |name: &str, value: &str| match name {
            "cleanup.policy" => value == "delete",
            "segment.bytes" => value == QUEUE_SEGMENT_BYTES.to_string(),
            "max.message.bytes" => value == MAX_RECORD_BYTES.to_string(),
            _ => name.starts_with("queue."),
        };
        let unusual = self.settings.iter().filter(|(name, value)| !is_usual(name, value));
        let mut unusual: Vec<String> = unusual.map(|(name, value)| format!("{name}={value}")).collect();
        if self.topic.partitions.len() > 1 && !self.settings.contains_key(QUEUE_SOURCE) {
            unusual.push(format!("{} partitions", self.topic.partitions.len()));
        }
        (!unusual.is_empty())
            .then(|| format!("settings of the queue's topic {}: {}", self.topic.name, unusual.join(", ")))
    }
}

/// Returns the selected topics that exist and are not internal.
pub(super) async fn fetch(client: &Client, is_wanted: impl Fn(&str) -> bool) -> Result<BTreeMap<String, Existing>> {
    /// The number of topics per request. Each has some kilobytes of settings.
    const CHUNK: usize = 500;
    let topics = client.topics().await?.into_iter().filter(|topic| !topic.is_internal && is_wanted(&topic.name));
    let mut topics: BTreeMap<String, client::Topic> = topics.map(|topic| (topic.name.clone(), topic)).collect();
    let mut existing = BTreeMap::new();
    for names in topics.keys().cloned().collect::<Vec<_>>().chunks(CHUNK) {
        for (name, settings) in client.describe_topic_settings(names, &[]).await? {
            let settings = match settings {
                Ok(settings) => settings.into_iter().filter(|setting| setting.source == SettingSource::Topic),
                Err(model::ErrorCode::UnknownTopicOrPartition) => continue, // deleted meanwhile
                Err(code) => {
                    let what = format!("describing the settings of topic {name}");
                    return Err(ClientError::Rejected { what, code, message: None }.into());
                }
            };
            let settings = settings.filter_map(|setting| Some((setting.name, setting.value?))).collect();
            existing.extend(topics.remove(&name).map(|topic| (name, Existing { topic, settings })));
        }
    }
    Ok(existing)
}

/// Returns the topics in which queues are stored.
pub(super) fn of_queues<'a>(
    all: &'a BTreeMap<String, Existing>,
    queues: &Objects,
) -> impl Iterator<Item = &'a Existing> {
    let of_amqp: BTreeSet<&str> = queues.values().filter_map(|queue| queue["topic"].as_str()).collect();
    all.values().filter(move |Existing { topic, settings }| {
        let has_owner = settings.get(QUEUE_OWNER).is_some_and(|queue| all.contains_key(queue));
        has_owner || settings.contains_key(QUEUE_SOURCE) || of_amqp.contains(topic.name.as_str())
    })
}

/// Returns the topics in which schemas and queues are stored.
fn of_other_sections(all: &BTreeMap<String, Existing>, queues: &Objects) -> BTreeSet<String> {
    of_queues(all, queues).map(|it| it.topic.name.clone()).chain([schemas::TOPIC.to_owned()]).collect()
}

pub(crate) async fn export(client: &Client) -> Result<Vec<Node>> {
    let all = fetch(client, |_| true).await?;
    let others = of_other_sections(&all, &queues::fetch(client).await?);
    // Without the usual replication factor, the file also fits a cluster of another size.
    let usual_replicas = client.live_brokers().await?.len().min(3);
    let entries = all.iter().filter(|(name, _)| !others.contains(*name)).map(|(name, existing)| {
        Node::map([
            ("name", name.as_str().into()),
            ("partitions", existing.topic.partitions.len().into()),
            (
                "replication-factor",
                Some(existing.topic.min_replicas()).filter(|replicas| *replicas != usual_replicas).into(),
            ),
            ("settings", Node::map(existing.settings.iter().map(|(name, value)| (name, Node::untyped(value))))),
        ])
    });
    Ok(entries.collect())
}
