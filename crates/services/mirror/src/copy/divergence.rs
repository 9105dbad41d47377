//! Checks that a source still has the history of the copy.
//!
//! After each error and each change of leaders, the last copied batch is fetched again and compared. This finds a
//! source that was truncated, recreated or restored from a backup, even if it has grown past the copy since. If the source
//! has compacted that batch, everything from its last intact batch on is [compared](crate::comparison).

use std::ops::Range;

use mirror_api::Stop;
use node::Node;
use record::{BatchHeader, BatchView};

use super::Cursor;
use super::checks::Halt;
use crate::comparison::Comparer;
use crate::link::Link;
use crate::source::explain;

/// The offsets before the end of the copy at which the search for an intact batch begins, and the factor for each step.
const FIRST_DISTANCE: i64 = 256;
const DISTANCE_FACTOR: i64 = 8;

/// Compares the last batch of a copy that ends at `end`. Returns false if compaction has changed it on one side.
pub(super) async fn is_last_batch_intact(
    node: &Node,
    cursor: &Cursor,
    end: i64,
    theirs: &BatchHeader,
) -> Result<bool, Halt> {
    let partition = cursor.partition.clone();
    let ours = node.env.blocking(move || partition.log.read_checked(end - 1, 1)).await;
    let ours = ours.map_err(|err| Halt::Retry(format!("the end of the copy can't be read: {err}")))?;
    match ours.first().and_then(|batch| BatchHeader::copy_of(batch)).filter(|ours| ours.is_same_batch(theirs)) {
        Some(ours) => Ok(ours.crc() == theirs.crc()),
        None => Err(Halt::broken(format!(
            "the source has another record at offset {}: it was truncated or recreated",
            end - 1
        ))),
    }
}

/// Compares the end of a copy with a source that has compacted it. `common` are the offsets that both sides retain.
pub(super) async fn compare_compacted_end(
    node: &Node,
    link: &Link,
    cursor: &Cursor,
    common: Range<i64>,
) -> Result<(), Halt> {
    let (catalog, (name, index)) = (link.catalog.lock().clone(), &cursor.key);
    let source = catalog.topics.get(&**name).ok_or_else(Halt::changing)?;
    let mut distance = FIRST_DISTANCE;
    while common.end - distance > common.start {
        let fetched = link.source.client.fetch_now(source, &[(*index, common.end - distance)].into()).await;
        let fetched = fetched.map_err(|err| Halt::Retry(explain(err)))?;
        let is_evidence = |batch: BatchView<'_>| batch.count() > 0 && batch.base_offset() < common.end;
        if fetched.iter().any(|fetched| fetched.visible_batches().any(is_evidence)) {
            break;
        }
        distance = distance.saturating_mul(DISTANCE_FACTOR);
    }
    let comparer = Comparer::new(cursor.partition.clone(), true, common.start.max(common.end - distance));
    let comparer = comparer.run(node, (&link.source, source), common.end, None).await.map_err(Halt::Retry)?;
    let Some(difference) = comparer.result.difference else { return Ok(()) };
    let reason = format!("the source was truncated, or has removed a tombstone early: {difference}");
    // A key that only one side has does not keep the copy from continuing, so the user may accept it.
    Err(Halt::Stop(Stop { reason, is_loss: comparer.is_unmatched }))
}
