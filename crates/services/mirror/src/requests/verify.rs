//! Compares partitions with the source, in steps of limited duration.

use std::ops::Range;

use futures::future::try_join_all;
use mirror_api::{Comparison, MAX_COMPARED, MirroredTopic, TopicState};
use model::PartitionId;
use node::Node;
use tokio::time::Instant;

use super::find_topic;
use crate::calls::{Call, ask};
use crate::comparison::{CancelledRollback, Comparer, STEP_TIME};
use crate::link::Link;
use crate::service::MirrorService;
use crate::sides::Sides;

/// Lets the leaders of partitions compare them at the same time. Each has a topic, an index and the first offset.
pub(super) async fn verify(
    service: &MirrorService,
    link: &Link,
    partitions: Vec<(String, i32, i64)>,
) -> Result<Vec<Comparison>, String> {
    if partitions.len() > MAX_COMPARED {
        return Err(format!("a request compares at most {MAX_COMPARED} partitions"));
    }
    let comparisons = partitions.into_iter().map(async |(topic, index, from)| {
        let id = PartitionId { topic: find_topic(service, link, &topic)?.id, index };
        let leader = service.leader_at(id).map_err(|_| format!("{topic}-{index} has no leader; try again"))?;
        ask(service, link, leader, Call::Compare(id, from)).await
    });
    try_join_all(comparisons).await
}

/// Compares a partition that this broker leads, from an offset on.
pub(crate) async fn compare(node: &Node, link: &Link, id: PartitionId, from: i64) -> Result<Comparison, String> {
    let Sides { mirrored, partition, is_compacted, copy, source } = Sides::of(node, &link.source, id).await?;
    let promoted_at = mirrored.promoted_at.get(&id.index).copied();
    let different = |difference, lag| Ok(Comparison { difference: Some(difference), lag, ..Comparison::default() });
    let (source, theirs) = match source {
        Ok(Some(source)) => source,
        // A partition that was added after the promotion has nothing to compare.
        Ok(None) if !mirrored.state.is_copy() && promoted_at.is_none() => return Ok(Comparison::default()),
        Ok(None) => return different("the source lacks this partition".to_owned(), 0),
        Err(err) => return different(err, 0),
    };
    let rollback = mirrored.rollback_producer.map(|producer| CancelledRollback { producer, source_end: theirs.end });
    // After a rollback, the comparer checks the source's later records by their producer.
    let end = if rollback.is_some() { theirs.end.min(promoted_at.unwrap_or(0)) } else { theirs.end };
    let lag = (end - copy.end.max(theirs.start)).max(0);
    if let Err(difference) = check_offsets(&mirrored, promoted_at, &copy, &theirs) {
        return different(difference, lag);
    }

    // A forced promotion may have let a few more batches in, so only a comparison finds the first missing offset. It
    // begins with the batch before, in case the source was restored.
    let own_start = (mirrored.state == TopicState::Promoted && end > copy.end).then(|| promoted_at.unwrap_or(copy.end));
    let from = from.max(theirs.start).max(copy.start.min(end)).max(own_start.map_or(0, |offset| offset - 1));
    let unfinished = link.comparisons.lock().remove(&id).filter(|comparer| comparer.at == from);
    let mut comparer = unfinished.unwrap_or_else(|| Comparer::new(partition, is_compacted, from));
    (comparer.promoted_at, comparer.rollback) = (promoted_at, rollback);
    let deadline = Some(Instant::now() + STEP_TIME);
    let mut comparer = comparer.run(node, (&link.source, &source), end.min(copy.end), deadline).await?;
    let result = Comparison { lag, ..std::mem::take(&mut comparer.result) };
    if result.next.is_some() {
        let mut comparisons = link.comparisons.lock();
        if comparisons.len() >= MAX_COMPARED {
            comparisons.pop_first(); // some were abandoned
        }
        comparisons.insert(id, comparer);
    } else if let Some(own_start) = own_start {
        let (first, last) = (comparer.differs_at.unwrap_or(copy.end), end - 1);
        let earlier = if first < own_start { ", and perhaps earlier ones" } else { "" };
        let difference =
            format!("the topic is promoted, and the source's offsets {first} to {last} are missing{earlier}");
        return different(difference, lag);
    }
    Ok(result)
}

/// Returns a difference that the offsets of both sides show.
fn check_offsets(
    mirrored: &MirroredTopic,
    promoted_at: Option<i64>,
    copy: &Range<i64>,
    theirs: &Range<i64>,
) -> Result<(), String> {
    if let Some(promoted_at) = promoted_at.filter(|at| theirs.end < *at) {
        return Err(format!("the source was truncated to offset {} from {promoted_at}", theirs.end));
    }
    if mirrored.state.is_copy() || mirrored.state == TopicState::Reversing {
        let is_within = copy.end <= theirs.end && copy.start <= theirs.start;
        return is_within
            .then_some(())
            .ok_or_else(|| format!("the copy has the offsets {copy:?}, and the source {theirs:?}"));
    }
    // A promoted topic has its own records and its own retention. Without its position, the promotion may have come before
    // any offset.
    let start = if mirrored.rollback_producer.is_some() { theirs.start } else { theirs.start.max(copy.start) };
    let (first, last) = (promoted_at.unwrap_or(0), theirs.end.min(start) - 1);
    let unseen = || {
        format!("the source's offsets {first} to {last} may be from after the promotion, and one side has deleted them")
    };
    (last < first).then_some(()).ok_or_else(unseen)
}
