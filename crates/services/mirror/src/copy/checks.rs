//! Decides whether the response for one partition continues its copy. All data from the source is untrusted.

use bytes::Bytes;
use client::RawFetched;
use mirror_api::Stop;
use node::Node;
use record::{BatchError, BatchHeader, CopiedBatches, check_copied};
use shard::entry::CopyRange;

use super::{Cursor, divergence, gaps};
use crate::link::Link;

/// The maximum number of open transactions in a partition. Each one takes memory on all replicas.
const MAX_OPEN_TRANSACTIONS: usize = 10_000;

/// The reason why a response is not appended.
pub(super) enum Halt {
    /// The partition is fetched again after a backoff.
    Retry(String),
    /// The partition waits for a user's decision.
    Stop(Stop),
}

impl Halt {
    /// Retries a partition whose copy is not as the worker has last seen it.
    pub(super) fn changing() -> Self {
        Halt::Retry("its leader or role is changing".to_owned())
    }

    /// Stops a partition whose copy can't continue.
    pub(super) fn broken(reason: String) -> Self {
        Halt::Stop(Stop { reason, is_loss: false })
    }
}

/// Checked batches, which are ready to be proposed.
pub(super) struct Accepted {
    pub(super) range: CopyRange,
    pub(super) batches: Bytes,
    /// The log end offset after them.
    pub(super) end: i64,
    pub(super) high_watermark: i64,
}

/// Checks a response without an error code. `end` is the log end offset of the copy; a fetch from before it asks for the
/// comparison. Returns `None` if the response has no room for the batch to compare.
pub(super) async fn check(
    node: &Node,
    link: &Link,
    cursor: &Cursor,
    end: i64,
    fetched: &RawFetched,
) -> Result<Option<Accepted>, Halt> {
    let RawFetched { offset, high_watermark, .. } = *fetched;
    let copied = check_copied(&fetched.records, offset);
    let mut batches = fetched.records.slice(..copied.size_bytes);
    let log = &cursor.partition.log;
    let mut is_verified = offset >= end;
    match (BatchHeader::copy_of(&batches), &copied.error) {
        (None, Some(error)) => return Err(invalid(offset, error)),
        // No checksum covers a base offset, so a gap may be a corrupt one if something else is wrong too.
        (Some(_), Some(error)) if copied.is_compacted => return Err(invalid(offset, error)),
        (Some(_), _) if copied.is_compacted && copied.last.is_some_and(|last| last.last_offset() >= high_watermark) => {
            return Err(Halt::Retry(format!("the source returns offsets beyond its high watermark {high_watermark}")));
        }
        // A new leader's high watermark may be behind for a moment.
        (None, None) if high_watermark < end => {
            return Err(Halt::Retry(format!("the source ends at offset {high_watermark}, before the copy at {end}")));
        }
        (None, None) if offset < end => return Ok(None),
        (Some(first), _) if first.base_offset() < end && log.log_start() < end => {
            is_verified = divergence::is_last_batch_intact(node, cursor, end, &first).await?;
            batches = batches.slice(first.size_bytes()..);
        }
        _ => {}
    }
    let log_start = fetched.log_start.min(offset);
    if !batches.is_empty() {
        check_new_batches(node, link, cursor, &copied)?;
    }
    // A tombstone that is known to be missing would count as a difference.
    if !is_verified && !may_miss_tombstones(node, cursor) && !accepts_loss(node, link, cursor) {
        divergence::compare_compacted_end(node, link, cursor, log_start.max(log.log_start())..end).await?;
    }
    if !batches.is_empty() && copied.is_compacted {
        batches = gaps::abort_vanished_transactions(link, cursor, log_start..end, batches).await?;
    }
    if let Some(last) = copied.last {
        cursor.set_last_timestamp(last.max_timestamp());
    }
    let new_end = copied.last.map_or(end, |last| last.last_offset() + 1);
    let range = CopyRange { from: end, log_start, is_caught_up: new_end >= high_watermark };
    Ok(Some(Accepted { range, batches, end: new_end, high_watermark }))
}

/// Handles a copy that ends outside of the source's offsets, given the source's log start and high watermark.
pub(super) fn out_of_range(node: &Node, link: &Link, cursor: &Cursor, source: (i64, i64)) -> Result<Accepted, Halt> {
    let ((start, high_watermark), end) = (source, cursor.partition.log.log_end());
    if high_watermark < end {
        let reason = format!("the source was truncated to offset {high_watermark}, and the copy ends at {end}");
        return Err(Halt::broken(reason));
    }
    if start < end || start > high_watermark || start >= record::MAX_COPIED_OFFSET {
        return Err(Halt::Retry(format!("the source has the offsets {start} to {high_watermark}, but rejects {end}")));
    }
    if start > end && cursor.synced_ms().is_some() && !accepts_loss(node, link, cursor) {
        let reason = format!("the source has deleted the offsets {end} to {} before they were copied", start - 1);
        return Err(Halt::Stop(Stop { reason, is_loss: true }));
    }
    let range = CopyRange { from: end, log_start: start, is_caught_up: start == high_watermark };
    Ok(Accepted { range, batches: Bytes::new(), end: start, high_watermark })
}

/// Returns true if a user has allowed the partition to skip what the source has deleted.
fn accepts_loss(node: &Node, link: &Link, cursor: &Cursor) -> bool {
    accepts_loss_once(node, cursor) || link.selection.accepts_loss(&cursor.key.0)
}

/// Returns true if that permission ends when the partition has caught up.
pub(super) fn accepts_loss_once(node: &Node, cursor: &Cursor) -> bool {
    let (image, id) = (node.image(), cursor.partition.id);
    image.topic_by_id(id.topic).and_then(|it| it.mirrored()).is_some_and(|it| it.accepts_loss.contains(&id.index))
}

fn check_new_batches(node: &Node, link: &Link, cursor: &Cursor, copied: &CopiedBatches) -> Result<(), Halt> {
    let partition = &cursor.partition;
    // Java's consumer ignores a leader whose epoch is below that of a record that it has read.
    if copied.max_epoch >= Some(partition.epoch_base().in_term(cursor.term)) {
        return Err(Halt::Retry("its leader epoch must first be raised above the source's".to_owned()));
    }
    if copied.has_transactions && partition.open_transactions().len() > MAX_OPEN_TRANSACTIONS {
        return Err(Halt::broken(format!("the source has more than {MAX_OPEN_TRANSACTIONS} open transactions")));
    }
    if copied.is_compacted && may_miss_tombstones(node, cursor) && !accepts_loss(node, link, cursor) {
        let reason = "the copy was behind for longer than delete.retention.ms, and the source has compacted the \
                      records since, so deleted keys may remain in the copy";
        return Err(Halt::Stop(Stop { reason: reason.to_owned(), is_loss: true }));
    }
    Ok(())
}

/// Returns true if the source may have removed a tombstone for a record that the copy has.
fn may_miss_tombstones(node: &Node, cursor: &Cursor) -> bool {
    let (image, log) = (node.image(), &cursor.partition.log);
    let Some((topic, synced_ms)) = image.topic_by_id(cursor.partition.id.topic).zip(cursor.synced_ms()) else {
        return false;
    };
    let (config, behind_ms) = (node.topics.settings(topic).config, node.env.stable_clock.now_ms() - synced_ms);
    config.cleanup_policy.compact && log.log_start() < log.log_end() && behind_ms > config.delete_retention_ms
}

/// Handles an invalid batch. It is retried, because the source may repair or delete it, or elect another leader.
fn invalid(offset: i64, error: &BatchError) -> Halt {
    Halt::Retry(describe_invalid(offset, error))
}

/// Describes an invalid batch of the source.
pub(crate) fn describe_invalid(offset: i64, error: &BatchError) -> String {
    match error {
        BatchError::BadMagic(magic @ (0 | 1)) => format!(
            "the source has messages of format v{magic}, from before Kafka 0.11, at or after offset {offset}; wait for \
             their retention to end, or use --exclude"
        ),
        error => format!("the source is corrupt at or after offset {offset}: {error}"),
    }
}
