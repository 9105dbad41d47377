//! Finds the outcome of the transactions that are open where compaction has left a gap.
//!
//! A source compacts only below its open transactions, so these transactions have ended, but their markers may be gone.
//! The shard treats them as committed. That is wrong for one that was copied, and then aborted and removed by
//! compaction. So the source is asked which of them still have committed records. The others get an abort marker in the
//! gap, which hides from `read_committed` only what the source no longer has.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use bytes::{Bytes, BytesMut};
use record::{BatchHeader, BatchView, HEADER_BYTES, Marker};

use super::Cursor;
use super::checks::Halt;
use crate::link::Link;
use crate::source::explain;

/// The epoch and the first offset of each open transaction, by producer id.
type Open = BTreeMap<i64, (i16, i64)>;

/// The producer id and the base offset of each committed batch.
type CommittedBatches = BTreeSet<(i64, i64)>;

/// Offsets without records, at which transactions are open.
struct Gap {
    offsets: Range<i64>,
    /// The bytes that markers replace: none, or a marker that compaction has emptied.
    bytes: Range<usize>,
    /// The batch at those bytes.
    next: BatchHeader,
    open: Open,
}

/// Returns the batches with the abort markers that they need. `copy` reaches from the source's log start to the copy's
/// log end.
pub(super) async fn abort_vanished_transactions(
    link: &Link,
    cursor: &Cursor,
    copy: Range<i64>,
    batches: Bytes,
) -> Result<Bytes, Halt> {
    // An entry of the previous worker may be applied at any time.
    let open = cursor.partition.open_transactions().into_iter().filter(|(_, it)| it.first_offset < copy.end);
    if cursor.partition.log.log_end() != copy.end {
        return Err(Halt::changing());
    }
    let gaps = find_gaps(open.map(|(id, it)| (id, (it.epoch, it.first_offset))).collect(), copy.end, &batches);
    let first = gaps.iter().flat_map(|gap| gap.open.values()).map(|(_, first)| *first).min();
    let Some((first, last)) = first.zip(gaps.last()) else { return Ok(batches) };
    let committed = committed_batches(link, cursor, first.max(copy.start)..last.offsets.start).await?;
    insert_markers(&batches, &gaps, &committed)
}

/// Tracks transactions as the shard does, and returns the gaps at which some are open.
fn find_gaps(mut open: Open, mut end: i64, batches: &[u8]) -> Vec<Gap> {
    let (mut gaps, mut at) = (Vec::new(), 0);
    for batch in BatchView::all(batches) {
        let (next, producer, base, size) =
            (batch.head(), batch.producer_id(), batch.base_offset(), batch.bytes().len());
        if base > end && !open.is_empty() {
            gaps.push(Gap { offsets: end..base, bytes: at..at, next, open: std::mem::take(&mut open) });
        }
        match (batch.attributes().is_control(), batch.count()) {
            (true, 0) => gaps.extend(open.remove_entry(&producer).map(|ended| Gap {
                offsets: base..base + 1,
                bytes: at..at + size,
                next,
                open: [ended].into_iter().collect(),
            })),
            (true, _) if Marker::commits_of(&batch).is_some() => drop(open.remove(&producer)),
            (false, 1..) if batch.attributes().is_transactional() => {
                open.entry(producer).or_insert((batch.producer_epoch(), base));
            }
            _ => {}
        }
        (end, at) = (batch.last_offset() + 1, at + size);
    }
    gaps
}

/// Reads a range of the source with `read_committed`.
async fn committed_batches(link: &Link, cursor: &Cursor, mut offsets: Range<i64>) -> Result<CommittedBatches, Halt> {
    let (catalog, (name, index)) = (link.catalog.lock().clone(), &cursor.key);
    let undecided = || Halt::Retry("the outcome of a transaction can't be read at the source yet".to_owned());
    let topic = catalog.topics.get(&**name).ok_or_else(undecided)?;
    let mut committed = CommittedBatches::new();
    while !offsets.is_empty() {
        let positions = [(*index, offsets.start)].into_iter().collect();
        let fetched = link.source.client.fetch_once(topic, &positions, true).await;
        let fetched = fetched.map_err(|err| Halt::Retry(explain(err)))?;
        let fetched = fetched.first().filter(|it| it.next_offset() > offsets.start).ok_or_else(undecided)?;
        // Redpanda's compaction clears the transactional flag of committed batches.
        let batches = fetched.visible_batches().filter(|it| it.count() > 0);
        committed.extend(batches.map(|batch| (batch.producer_id(), batch.base_offset())));
        offsets.start = fetched.next_offset();
    }
    Ok(committed)
}

fn insert_markers(batches: &[u8], gaps: &[Gap], committed: &CommittedBatches) -> Result<Bytes, Halt> {
    let (mut result, mut at) = (BytesMut::with_capacity(batches.len()), 0);
    for Gap { offsets, bytes, next, open } in gaps {
        result.extend_from_slice(&batches[at..bytes.start]);
        at = bytes.end;
        let (mut free, mut has_committed) = (offsets.clone(), false);
        let too_narrow =
            || Halt::broken(format!("transaction markers are missing at offset {} of the source", offsets.start));
        for (&producer_id, &(producer_epoch, first)) in open {
            let commits = committed.range((producer_id, first)..(producer_id, offsets.start)).next().is_some();
            if commits && bytes.is_empty() {
                has_committed = true;
                continue;
            }
            let marker = Marker { producer_id, producer_epoch, commits, coordinator_epoch: 0 };
            let marker = marker.batch(next.max_timestamp());
            let mut head = BatchHeader::copy_of(&marker).expect("a marker has a header");
            head.set_base_offset(free.next().ok_or_else(too_narrow)?);
            head.set_leader_epoch(next.leader_epoch());
            result.extend_from_slice(head.as_bytes());
            result.extend_from_slice(&marker[HEADER_BYTES..]);
        }
        if has_committed && free.is_empty() {
            return Err(too_narrow()); // the shard needs a gap to end the committed transactions
        }
    }
    result.extend_from_slice(&batches[at..]);
    Ok(result.freeze())
}

#[cfg(test)]
mod tests {
    use record::BatchBuilder;

    use super::*;

    fn data(offset: i64, producer: i64) -> Bytes {
        let batch = BatchBuilder::new().base_offset(offset).producer(producer, 0, 0).transactional();
        batch.record(1, Some(b"k"), Some(b"v")).build().unwrap()
    }

    /// Returns offset, producer and outcome of each batch. The copy ends at 10, with a transaction of producer 1 open.
    fn resolved(batches: &[Bytes], committed: &[(i64, i64)]) -> Option<Vec<(i64, i64, Option<bool>)>> {
        let batches = batches.concat();
        let gaps = find_gaps([(1, (0, 8))].into(), 10, &batches);
        let result = insert_markers(&batches, &gaps, &committed.iter().copied().collect()).ok()?;
        assert_eq!(record::check_copied(&result, 10).size_bytes, result.len());
        Some(BatchView::all(&result).map(|it| (it.base_offset(), it.producer_id(), Marker::commits_of(&it))).collect())
    }

    #[test]
    fn only_a_transaction_whose_records_are_gone_at_the_source_is_aborted() {
        let batches = [data(10, 2), data(13, 1)];
        assert_eq!(resolved(&batches, &[(1, 8), (2, 10)]).unwrap(), [(10, 2, None), (13, 1, None)]);
        // The committed batch at 13 belongs to a later transaction.
        let aborted = [(10, 2, None), (11, 1, Some(false)), (13, 1, None)];
        assert_eq!(resolved(&batches, &[(2, 10), (1, 13)]).unwrap(), aborted);
    }

    #[test]
    fn a_gap_without_room_for_the_markers_stops_the_partition() {
        assert_eq!(resolved(&[data(10, 2), data(12, 3)], &[]), None);
        assert_eq!(resolved(&[data(10, 2), data(12, 3)], &[(2, 10)]), None);
    }
}
