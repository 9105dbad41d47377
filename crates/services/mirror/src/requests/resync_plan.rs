//! Gathers the facts of both sides for the plan of a resync.

use std::sync::Arc;

use client::Topic;
use controller::TopicImage;
use futures::{StreamExt, stream};
use mirror_api::{Facts, GroupCommit, History, Logs, MAX_COMPARED, Positions, TopicFact, TopicPlan, TopicState};
use model::PartitionId;

use crate::link::Link;
use crate::readers::{Readers, queues_of};
use crate::service::MirrorService;
use crate::{history, report, sync};

/// Returns the plan for a topic of the source, which may not exist here. Fails if a partition or a group does not respond.
pub(super) async fn plan(
    service: &MirrorService,
    link: &Link,
    topic: Option<&Arc<TopicImage>>,
    source: &Topic,
    readers: &Readers,
) -> Result<TopicPlan, String> {
    let name = source.name.as_str();
    let Some(topic) = topic else { return Ok(mirror_api::plan(name, &[], &[])) };
    let commits = readers.commits(name)?;
    let mut groups: Vec<String> = commits.iter().map(|commit| commit.group.clone()).collect();
    groups.sort();
    groups.dedup();
    groups.retain(|group| link.selection.has_group(group));
    let (theirs, mut failures) = sync::read_commits(link, &groups).await;
    failures.pop().map_or(Ok(()), Err)?;
    let ranges = link.source.ranges(std::slice::from_ref(source)).await;
    let report = report::gather(service, link, Some(vec![topic.id])).await;

    let mut partitions = Vec::new();
    for id in topic.ids() {
        let key = (name.to_owned(), id.index);
        let no_leader = |side| format!("{name}-{} has no leader {side}; try again", id.index);
        let progress = report.of(id).ok_or_else(|| no_leader("here"))?;
        let theirs_range = ranges.get(&key).cloned().or(source.partition(id.index).is_err().then_some(0..0));
        let at_source = |group: &str| Some(theirs.get(group)?.get(&key)?.offset);
        let groups = Positions::of(GroupCommit::in_partition(&commits, id.index), &link.selection, at_source);
        let source = theirs_range.ok_or_else(|| no_leader("at the source"))?;
        let logs = Logs { local: progress.start..progress.end, source, groups };
        partitions.push(async move {
            let common_end = common_end(service, link, topic, id, progress.end).await;
            Facts::Resync { common_end, logs }
        });
    }
    let mut facts =
        Vec::from_iter(topic.mirrored().is_none_or(|it| !it.state.is_copy()).then_some(TopicFact::NotACopy));
    facts.extend(readers.running(name).chain(queues_of(service, name)));
    facts.extend(link.is_paused(service).then(|| TopicFact::Paused { mirror: link.definition.name.clone() }));
    Ok(mirror_api::plan(name, &stream::iter(partitions).buffered(MAX_COMPARED).collect::<Vec<_>>().await, &facts))
}

/// Returns the offset up to which a partition has only the source's records, if that is known.
async fn common_end(
    service: &MirrorService,
    link: &Link,
    topic: &TopicImage,
    id: PartitionId,
    end: i64,
) -> Option<i64> {
    let mirrored =
        topic.mirror.as_ref().filter(|it| it.state != TopicState::Reversing && !it.stopped.contains_key(&id.index))?;
    let end = if mirrored.state.is_copy() { end } else { *mirrored.promoted_at.get(&id.index)? };
    // A topic that is paused or promoted has not noticed if the source was restored.
    match history::before(service, link, id, end).await.ok()? {
        History::Same | History::Compacted | History::Superseded => Some(end),
        History::Removed | History::Other => None,
    }
}
