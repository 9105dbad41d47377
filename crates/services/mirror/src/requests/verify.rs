//! Compares partitions with the source, in steps of limited duration.

use std::time::Duration;

use client::OffsetAt;
use futures::future::{join, try_join_all};
use mirror_api::{Comparison, MAX_COMPARED, TopicState};
use model::PartitionId;
use node::Node;
use tokio::time::Instant;

use super::find_topic;
use crate::calls::{Call, ask};
use crate::comparison::{CancelledRollback, Comparer};
use crate::link::Link;
use crate::service::MirrorService;
use crate::source::origin;

/// The time after which a comparison returns its result so far. A call between brokers has 10 s.
const STEP_TIME: Duration = Duration::from_secs(2);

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

/// Compares a partition that this broker leads, from an offset on. With `until`, both sides count as ending there.
pub(crate) async fn compare(
    node: &Node,
    link: &Link,
    id: PartitionId,
    from: i64,
    until: Option<i64>,
) -> Result<Comparison, String> {
    let image = node.image();
    let moved = || "the partition's leader has changed; try again".to_owned();
    let topic = image.topic_by_id(id.topic).ok_or_else(moved)?;
    let mirrored = topic.mirror.as_ref().ok_or_else(moved)?;
    let partition = node.led(&image, topic, id.index).map_err(|_| moved())?.partition;
    // The copy's range is read first, since the source's only moves up.
    let cut = |end: i64| end.min(until.unwrap_or(end));
    let copy = partition.log.log_start()..cut(partition.log.log_end());
    let catalog = link.source.catalog(Some(&[topic.name.as_str()])).await?;
    let different = |difference, lag| Ok(Comparison { difference: Some(difference), lag, ..Comparison::default() });
    let source = match origin(&catalog, topic.name.as_str(), mirrored) {
        Ok(source) => source,
        Err(err) => return different(err, 0),
    };
    if source.partition(id.index).is_err() {
        // A partition that was added after the promotion has nothing to compare.
        let is_added = !mirrored.state.is_copy() && !mirrored.promoted_at.contains_key(&id.index);
        return if is_added {
            Ok(Comparison::default())
        } else {
            different("the source lacks this partition".to_owned(), 0)
        };
    }
    let offset = |at| link.source.offset(source, id.index, at);
    let (start, end) = join(offset(OffsetAt::Start), offset(OffsetAt::End)).await;
    let (start, end) = (start?, cut(end?));
    let promoted_at = mirrored.promoted_at.get(&id.index).copied();
    if let Some(promoted_at) = promoted_at.filter(|at| end < cut(*at)) {
        return different(format!("the source was truncated to offset {end} from {promoted_at}"), 0);
    }
    let rollback = mirrored
        .rollback_producer
        .filter(|_| until.is_none())
        .map(|producer| CancelledRollback { producer, source_end: end });
    if !mirrored.state.is_copy() && mirrored.state != TopicState::Reversing {
        // Without its position, the promotion may have come before any offset.
        let unseen = promoted_at.unwrap_or(0)..end.min(if rollback.is_some() { start } else { start.max(copy.start) });
        if !unseen.is_empty() {
            let (first, last) = (unseen.start, unseen.end - 1);
            let what = "may be from after the promotion, and one side has deleted them";
            return different(format!("the source's offsets {first} to {last} {what}"), 0);
        }
    }
    // The comparer checks the source's later records by their producer.
    let end = if rollback.is_some() { end.min(promoted_at.unwrap_or(0)) } else { end };
    let lag = (end - copy.end.max(start)).max(0);
    // A promoted topic has its own records and its own retention.
    if topic.mirrored().is_some() && mirrored.promoted_at.is_empty() && (copy.end > end || copy.start > start) {
        return different(format!("the copy has the offsets {copy:?}, and the source {:?}", start..end), lag);
    }
    if topic.mirrored().is_none() && end > copy.end {
        let (first, last) = (promoted_at.unwrap_or(copy.end), end - 1);
        return different(
            format!("the topic is promoted, and the source's offsets {first} to {last} are missing"),
            lag,
        );
    }

    let is_compacted = node.topics.settings(topic).config.cleanup_policy.compact || partition.log.cleaned_to() > 0;
    let from = from.max(start).max(copy.start.min(end));
    let unfinished =
        until.is_none().then(|| link.comparisons.lock().remove(&id)).flatten().filter(|comparer| comparer.at == from);
    let mut comparer = unfinished.unwrap_or_else(|| Comparer::new(partition, is_compacted, from));
    (comparer.promoted_at, comparer.rollback) = (promoted_at, rollback);
    let mut comparer =
        comparer.run(node, (&link.source, source), end.min(copy.end), Some(Instant::now() + STEP_TIME)).await?;
    let result = Comparison { lag, ..std::mem::take(&mut comparer.result) };
    if result.next.is_some() && until.is_none() {
        let mut comparisons = link.comparisons.lock();
        if comparisons.len() >= MAX_COMPARED {
            comparisons.pop_first(); // some were abandoned
        }
        comparisons.insert(id, comparer);
    }
    Ok(result)
}
