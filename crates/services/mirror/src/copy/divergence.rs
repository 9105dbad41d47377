//! Checks that a source still has the history of the copy.
//!
//! After each error and each change of leaders, the last copied batch is fetched again and compared. If the source has
//! compacted that batch, everything from its last intact batch on is [compared](crate::history).

use std::ops::Range;

use mirror_api::Stop;
use node::Node;
use record::BatchHeader;

use super::Cursor;
use super::checks::Halt;
use crate::history::for_compacted_end;
use crate::link::Link;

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
    let catalog = link.catalog.lock().clone();
    let source = (&link.source, catalog.topics.get(&*cursor.key.0).ok_or_else(Halt::changing)?);
    let comparer = for_compacted_end(source, cursor.partition.clone(), common.clone()).await.map_err(Halt::Retry)?;
    let comparer = comparer.run(node, source, common.end, None).await.map_err(Halt::Retry)?;
    let Some(difference) = comparer.result.difference else { return Ok(()) };
    let reason = format!("the source was truncated, or has removed a tombstone early: {difference}");
    // A key that only one side has does not keep the copy from continuing, so the user may accept it.
    Err(Halt::Stop(Stop { reason, is_loss: comparer.differs_at.is_none() }))
}
