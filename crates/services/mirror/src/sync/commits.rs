//! Copies the committed offsets of groups. A group's coordinator in this cluster does the copying.
//!
//! A copied offset is replaced by any newer one. An offset that a client has committed here is replaced only when the
//! source's changes, which means that the consumers run there: they have moved back, or the commit was a rehearsal.
//!
//! No offset is stored beyond the end of the copy. After a forced promotion, it would skip the new records.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use client::{Committed, GroupCommits, GroupListing, TopicPartition};
use controller::{ClusterImage, TopicImage};
use futures::future::join_all;
use mirror_api::Progress;
use model::{BrokerId, ErrorCode, PartitionId, TopicId};
use serde::{Deserialize, Serialize};
use tokio::time::{Instant, sleep, timeout};

use crate::calls::{Call, ask};
use crate::link::Link;
use crate::local_commits::{LocalCommit, LocalCommits};
use crate::service::MirrorService;
use crate::source::{explain, origin};
use crate::{history, report};

/// The maximum number of groups in one call to a coordinator.
const GROUPS_PER_CALL: usize = 200;

/// The maximum delay of a consumer that looks for its coordinator, and the interval of the retries within it.
const REFRESH_TIMEOUT: Duration = Duration::from_secs(3);
const REFRESH_INTERVAL: Duration = Duration::from_millis(100);

/// The offsets of one group.
type Commits = BTreeMap<TopicPartition, Committed>;

/// The time after which the offsets of a group that the source no longer lists are forgotten.
const SEEN_FOR: Duration = Duration::from_secs(600);

/// The time of each group's previous round, and the source's offsets in it.
pub(crate) type SeenCommits = BTreeMap<String, (Instant, BTreeMap<TopicPartition, i64>)>;

/// The groups that were not copied exactly. Brokers send this to each other.
#[derive(Default, Serialize, Deserialize)]
pub(crate) struct CommitsOutcome {
    /// The groups with offsets beyond the end of the copy. They got its end.
    pub(crate) ahead: Vec<String>,
    /// The partitions in which that is so, and whose copies are catching up.
    #[serde(default)]
    awaited: BTreeSet<PartitionId>,
    /// The groups whose members in this cluster use offsets that were therefore left alone.
    pub(crate) active: Vec<String>,
    /// The errors.
    pub(crate) failures: Vec<String>,
}

/// Copies the offsets of a group whose consumer has just connected, so that it continues exactly where it has stopped at
/// the source. If that takes too long, the consumer starts from the offsets of the last periodic copy.
pub async fn refresh_group(service: Arc<MirrorService>, group: &str) {
    let (service, node) = (&service, service.node());
    let is_wanted = |link: &Arc<Link>| link.selection.has_group(group) && !link.is_source_down();
    let refreshes = service.mirrors.links(node).into_iter().filter(is_wanted).map(async |link| {
        while has_topics(&node.image(), &link)
            && !copy_groups(service, &link, &[group.to_owned()], &BTreeSet::new()).await.ahead.is_empty()
        {
            sleep(REFRESH_INTERVAL).await;
        }
    });
    timeout(REFRESH_TIMEOUT, join_all(refreshes)).await.ok();
}

/// Copies the offsets of a group whose consumer asks for them. Returns those of `partitions` in which it must wait for the copy,
/// or it would read records again. It does not wait for a copy that is paused or stopped, or for a source that is down.
pub async fn awaited_offsets(
    service: &MirrorService,
    group: &str,
    partitions: Vec<PartitionId>,
) -> BTreeSet<PartitionId> {
    let (node, image, local) = (service.node(), service.image(), service.commits(group).unwrap_or_default());
    let mut awaited = BTreeSet::new();
    for link in service.mirrors.links(node).iter().filter(|it| it.selection.has_group(group) && !it.is_source_down()) {
        let follows_source = |id: &PartitionId| {
            let Some(topic) = image.topic_by_id(id.topic) else { return false };
            topic.mirrored().is_some_and(|it| it.mirror == link.definition.name && it.state.is_copy())
                && local.get(&(topic.name.to_string(), id.index)).is_none_or(|commit| commit.is_copy)
        };
        if partitions.iter().any(follows_source)
            && let Ok(outcome) =
                timeout(REFRESH_TIMEOUT, copy_groups(service, link, &[group.to_owned()], &BTreeSet::new())).await
        {
            awaited.extend(outcome.awaited);
        }
    }
    awaited
}

/// Copies the offsets of all groups once.
pub(crate) async fn copy_all_commits(service: &MirrorService, link: &Link) -> CommitsOutcome {
    if !has_topics(&service.image(), link) {
        return CommitsOutcome::default();
    }
    replace_all_commits(service, link, &BTreeSet::new()).await
}

/// Copies the offsets of all groups once. In these topics, it also replaces those of clients.
pub(super) async fn replace_all_commits(
    service: &MirrorService,
    link: &Link,
    topics: &BTreeSet<TopicId>,
) -> CommitsOutcome {
    match source_groups(link).await {
        Ok(groups) => {
            let names: Vec<String> = groups.into_iter().filter(|it| it.kind != "share").map(|it| it.id).collect();
            copy_groups(service, link, &names, topics).await
        }
        Err(err) => CommitsOutcome { failures: vec![err], ..CommitsOutcome::default() },
    }
}

/// Returns the source's groups that match the mirror's patterns.
pub(crate) async fn source_groups(link: &Link) -> Result<Vec<GroupListing>, String> {
    let mut groups = link.source.client.groups().await.map_err(explain)?;
    groups.retain(|group| link.selection.has_group(&group.id));
    Ok(groups)
}

/// Reads the offsets of groups at the source. Also returns an error for each group that can't be read.
pub(crate) async fn read_commits(link: &Link, groups: &[String]) -> (GroupCommits, Vec<String>) {
    let (commits, errors) = link.source.client.commits_of(groups, None).await;
    (commits, errors.into_iter().map(explain).collect())
}

fn has_topics(image: &ClusterImage, link: &Link) -> bool {
    image.mirrored_topics(&link.definition.name).any(|(_, mirrored)| mirrored.state.is_copy())
}

/// Lets the coordinators of groups copy their offsets. In the `replaced` topics, those of clients are replaced too.
pub(crate) async fn copy_groups(
    service: &MirrorService,
    link: &Link,
    groups: &[String],
    replaced: &BTreeSet<TopicId>,
) -> CommitsOutcome {
    let (mut all, mut by_coordinator) = (CommitsOutcome::default(), BTreeMap::<BrokerId, Vec<String>>::new());
    for group in groups {
        match service.coordinator(group).await {
            Some(broker) => by_coordinator.entry(broker).or_default().push(group.clone()),
            None => all.failures.push(format!("the group {group} has no coordinator; see `tidelog cluster status`")),
        }
    }
    for (broker, groups) in by_coordinator {
        for some in groups.chunks(GROUPS_PER_CALL) {
            let call = if replaced.is_empty() {
                Call::CopyCommits(some.to_vec())
            } else {
                Call::ReplaceCommits(some.to_vec(), replaced.clone())
            };
            match ask(service, link, broker, call).await {
                Ok(CommitsOutcome { ahead, awaited, active, failures }) => {
                    all.awaited.extend(awaited);
                    all.ahead.extend(ahead);
                    all.active.extend(active);
                    all.failures.extend(failures);
                }
                Err(err) => all.failures.push(err),
            }
        }
    }
    all
}

/// An offset to copy.
struct Change {
    topic: Arc<TopicImage>,
    id: PartitionId,
    source: Committed,
    local: Option<LocalCommit>,
}

/// Copies the offsets of groups that this broker coordinates.
pub(crate) async fn copy_here(
    service: &MirrorService,
    link: &Link,
    groups: &[String],
    replaced: &BTreeSet<TopicId>,
) -> Result<CommitsOutcome, String> {
    let mut seen = link.seen_commits.lock().await;
    let (commits, failures) = read_commits(link, groups).await;
    let (image, mut outcome) = (service.image(), CommitsOutcome { failures, ..CommitsOutcome::default() });
    let failed =
        |group: &str, error: ErrorCode| format!("the offsets of group {group} can't be stored: {}", error.name());
    let (mut changed, mut now_seen) = (Vec::new(), SeenCommits::new());
    for (group, source) in commits {
        match service.commits(&group) {
            Ok(local) => {
                let copied = source.iter().filter(|(key, _)| image.topic(&key.0).is_some());
                let offsets = copied.map(|(key, it)| (key.clone(), it.offset)).collect();
                now_seen.insert(group.clone(), (Instant::now(), offsets));
                let changes = changes(&image, link, &source, &local, seen.get(&group).map(|(_, it)| it), replaced);
                let changing: BTreeSet<_> = changes.iter().map(|it| (it.topic.name.as_str(), it.id.index)).collect();
                let own = local.iter().filter(|(key, it)| !it.is_copy && !changing.contains(&(&key.0, key.1)));
                link.groups_ahead.lock().check(&group, &source, own.map(|(key, it)| (key, it.committed.offset)));
                changed.extend((!changes.is_empty()).then_some((group, changes)));
            }
            Err(error) => outcome.failures.push(failed(&group, error)),
        }
    }
    let all_changes = || changed.iter().flat_map(|(_, changes)| changes);
    let reports = copy_progress(service, link, all_changes(), &mut outcome.failures).await?;
    let is_beyond = |change: &Change| {
        reports.get(&change.id).is_some_and(|progress| progress.is_none_or(|it| change.source.offset > it.end))
    };
    // An offset beyond the source's end is never reached.
    let is_catching_up =
        |id: &PartitionId| reports[id].and_then(|it| it.lag()) != Some(0) && link.is_copied(service, *id);
    outcome.awaited = all_changes().filter(|it| is_beyond(it)).map(|it| it.id).filter(is_catching_up).collect();
    let commits = changed.iter().map(async |(group, changes)| {
        let is_ahead = changes.iter().any(is_beyond);
        let offsets = changes.iter().filter_map(|it| Some((it.id, it.up_to(reports.get(&it.id)?.as_ref()?.end)?)));
        let offsets: Vec<_> = offsets.collect();
        (group, is_ahead, if offsets.is_empty() { Ok(true) } else { service.commit(group, offsets).await })
    });
    for (group, is_ahead, result) in join_all(commits).await {
        match result {
            Ok(false) => outcome.active.push(group.clone()),
            Ok(true) if !is_ahead => {}
            unfinished => {
                now_seen.remove(group); // so that the next round tries again
                match unfinished {
                    Err(error) => outcome.failures.push(failed(group, error)),
                    Ok(_) => outcome.ahead.push(group.clone()),
                }
            }
        }
    }
    seen.extend(now_seen);
    seen.retain(|_, (at, _)| at.elapsed() < SEEN_FOR);
    Ok(outcome)
}

/// Returns the offsets of one group that must be copied.
fn changes(
    image: &ClusterImage,
    link: &Link,
    source: &Commits,
    local: &LocalCommits,
    seen: Option<&BTreeMap<TopicPartition, i64>>,
    replaced: &BTreeSet<TopicId>,
) -> Vec<Change> {
    let change = |(key, source): (&TopicPartition, &Committed)| {
        let topic = image.topic(&key.0).filter(|topic| topic.partition(key.1).is_some())?;
        let is_replaced = replaced.contains(&topic.id);
        let mirrored =
            topic.mirrored().filter(|it| it.mirror == link.definition.name && (it.state.is_copy() || is_replaced))?;
        let local = local.get(key).filter(|_| !is_replaced);
        let is_wanted = match local {
            // The offsets of a source that has diverged mean other records.
            _ if mirrored.stopped.get(&key.1).is_some_and(|stop| !stop.is_loss) => false,
            None => true,
            Some(LocalCommit { committed, is_copy: true }) => committed != source,
            // After a restart nothing is known of the previous round, and a local reset must not be undone.
            Some(_) => seen.is_some_and(|it| it.get(key) != Some(&source.offset)),
        };
        is_wanted.then(|| Change {
            topic: topic.clone(),
            id: PartitionId { topic: topic.id, index: key.1 },
            source: source.clone(),
            local: local.cloned(),
        })
    };
    source.iter().filter_map(change).collect()
}

/// Returns the progress of each changed partition. It is `None` if the partition has no leader, was promoted meanwhile, or
/// may have other records than the source. Omits the topics that the source has recreated.
async fn copy_progress<'a>(
    service: &MirrorService,
    link: &Link,
    changes: impl Iterator<Item = &'a Change>,
    failures: &mut Vec<String>,
) -> Result<BTreeMap<PartitionId, Option<Progress>>, String> {
    let mut changes: Vec<&Change> = changes.collect();
    if changes.is_empty() {
        return Ok(BTreeMap::new());
    }
    let names: BTreeSet<&str> = changes.iter().map(|change| change.topic.name.as_str()).collect();
    let catalog = link.source.catalog(Some(&names.into_iter().collect::<Vec<_>>())).await?;
    changes
        .retain(|it| it.topic.mirror.as_ref().is_some_and(|of| origin(&catalog, it.topic.name.as_str(), of).is_ok()));
    let topics: BTreeSet<_> = changes.iter().map(|change| change.id.topic).collect();
    let report = report::gather(service, link, Some(topics.into_iter().collect())).await;
    let mut all: BTreeMap<_, _> =
        changes.iter().map(|it| (it.id, report.of(it.id).filter(|it| !it.is_writable))).collect();
    let to_store = changes
        .iter()
        .filter_map(|it| all[&it.id].filter(|copy| it.up_to(copy.end).is_some()).map(|copy| (it.id, copy)));
    for (id, history) in history::of_copies(service, link, to_store.collect()).await {
        if !history.as_ref().is_ok_and(|it| it.is_shared()) {
            all.insert(id, None);
        }
        failures.extend(history.err().map(|err| format!("some offsets of groups are not copied: {err}")));
    }
    failures.dedup();
    Ok(all)
}

impl Change {
    /// Returns the offset to store in a copy that ends at `end`, if any. A consumer would reset a larger offset, and
    /// could skip records.
    fn up_to(&self, end: i64) -> Option<Committed> {
        let wanted = Committed { offset: self.source.offset.min(end), ..self.source.clone() };
        let is_new = match &self.local {
            Some(LocalCommit { committed, is_copy: true }) => *committed != wanted,
            Some(own) => wanted.offset != own.committed.offset,
            None => true,
        };
        is_new.then_some(wanted)
    }
}
