//! Checks that the source still has the last records of a partition. Two histories don't end with the same records, so
//! this finds a source that was truncated, recreated or restored from a backup, even if it has grown since.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;

use client::Topic;
use futures::{FutureExt, StreamExt, stream};
use mirror_api::{History, MAX_COMPARED, Progress};
use model::PartitionId;
use node::Node;
use record::BatchView;
use shard::Partition;
use tokio::time::Instant;

use crate::calls::{Call, ask};
use crate::comparison::{Comparer, STEP_TIME};
use crate::link::Link;
use crate::service::MirrorService;
use crate::sides::Sides;
use crate::source::{SourceClient, explain};

/// The offsets before the end at which the search for an intact batch begins, and the factor for each step.
const FIRST_DISTANCE: i64 = 256;
const DISTANCE_FACTOR: i64 = 8;

/// Lets a partition's leader compare the last records before `end`.
pub(crate) async fn before(service: &MirrorService, link: &Link, id: PartitionId, end: i64) -> Result<History, String> {
    let leader = service.leader_at(id).map_err(|_| "a partition has no leader; see `tidelog cluster status`")?;
    ask(service, link, leader, Call::History(id, end)).await
}

/// Returns the highest offset in a range before which the last records are the same, or else its start. It expects that
/// start, so that the usual case takes one comparison.
pub(crate) async fn common_end(
    service: &MirrorService,
    link: &Link,
    id: PartitionId,
    Range { mut start, mut end }: Range<i64>,
) -> Result<i64, String> {
    let mut probe = start + 1;
    while start < end {
        if before(service, link, id, probe).await? == History::Same {
            start = probe
        } else {
            end = probe - 1
        }
        probe = start.midpoint(end + 1);
    }
    Ok(start)
}

/// Compares the ends of copies, unless a recent fetch has done so.
pub(crate) async fn of_copies(
    service: &MirrorService,
    link: &Link,
    copies: BTreeMap<PartitionId, Progress>,
) -> BTreeMap<PartitionId, Result<History, String>> {
    let compare = async |id, copy: Progress| {
        if copy.is_unverified { before(service, link, id, copy.end).await } else { Ok(History::Same) }
    };
    let all: Vec<_> = copies.into_iter().map(|(id, copy)| compare(id, copy).map(move |it| (id, it))).collect();
    stream::iter(all).buffer_unordered(MAX_COMPARED).collect().await
}

/// Like [`before`], for a partition that this broker leads.
pub(crate) async fn local(node: &Node, link: &Link, id: PartitionId, end: i64) -> Result<History, String> {
    let Sides { partition, is_compacted, copy, source, .. } = Sides::of(node, &link.source, id).await?;
    let (topic, theirs) = match source {
        Ok(Some((topic, theirs))) if theirs.end >= end => (topic, theirs),
        _ => return Ok(History::Other),
    };
    match (copy.start < end, theirs.start < end) {
        (true, true) => {}
        (false, false) => return Ok(History::Same),
        _ => return Ok(History::Removed),
    }
    let source = (&link.source, &topic);
    let comparer = if is_compacted {
        for_compacted_end(source, partition, copy.start.max(theirs.start)..end).await?
    } else {
        Comparer::new(partition, false, end - 1)
    };
    let Comparer { result, has_needed_later_records, .. } =
        comparer.run(node, source, end, Some(Instant::now() + STEP_TIME)).await?;
    match result.difference {
        Some(_) => Ok(History::Other),
        None if result.next.is_some() => Err(format!("the source is too slow to compare {}-{}", topic.name, id.index)),
        None if has_needed_later_records => Ok(History::Superseded),
        None if result.compacted > 0 => Ok(History::Compacted),
        None => Ok(History::Same),
    }
}

/// Returns a comparer that begins before the source's last intact batch. `common` are the offsets that both sides retain.
pub(crate) async fn for_compacted_end(
    (source, topic): (&SourceClient, &Topic),
    partition: Arc<Partition>,
    common: Range<i64>,
) -> Result<Comparer, String> {
    let mut distance = FIRST_DISTANCE;
    while common.end - distance > common.start {
        let position = [(partition.id.index, common.end - distance)].into();
        let fetched = source.client.fetch_now(topic, &position).await.map_err(explain)?;
        let is_evidence = |batch: BatchView<'_>| batch.count() > 0 && batch.base_offset() < common.end;
        if fetched.iter().any(|fetched| fetched.visible_batches().any(is_evidence)) {
            break;
        }
        distance = distance.saturating_mul(DISTANCE_FACTOR);
    }
    Ok(Comparer::new(partition, true, common.start.max(common.end - distance)))
}
