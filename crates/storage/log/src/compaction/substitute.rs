//! Builds substitutes for records whose loss was accepted: those of a segment that is lost from the bucket, or of batches
//! that are corrupt on all replicas. To readers and to later passes, a substitute looks as if compaction had removed the
//! records.

use std::ops::Range;

use bytes::Bytes;
use record::{BatchHeader, BatchView, Marker, NONE, empty_batch};

use super::{AbortedTransaction, Rewrite};
use crate::{LogError, PartitionLog, SegmentObject, Upload};

impl PartitionLog {
    /// Returns the base offset of the segment that has this object.
    pub fn base_offset_of(&self, object: &SegmentObject) -> Option<i64> {
        let state = self.shared.state();
        let mut all = state.segments.iter().map(|segment| &segment.info);
        all.find(|info| info.object_in(&self.shared.dir).as_ref() == Some(object)).map(|info| info.base_offset)
    }

    /// Returns the upload that replaces the segment at `base_offset` by one without records, or `None` if the bucket has
    /// no such segment. The caller must keep compaction from running until the upload ends. Blocks.
    ///
    /// # Errors
    /// Errors of the disk.
    pub fn substitute(&self, base_offset: i64, aborted: &[AbortedTransaction]) -> Result<Option<Upload>, LogError> {
        self.shared.prepare_once()?;
        let found = self.shared.state().segments.iter().find(|it| it.info.base_offset == base_offset).cloned();
        let Some(lost) = found.filter(|segment| segment.info.object.is_some()) else { return Ok(None) };
        let (offsets, timestamp) = (base_offset..self.shared.end_of(&lost), lost.info.newest_ms());
        let mut rewrite = Box::new(Rewrite::new(self.shared.clone(), vec![lost]));
        for batch in BatchView::all(&self.batches_without_records(offsets, aborted, timestamp)) {
            rewrite.push_batch(batch.head(), batch.bytes())?;
        }
        rewrite.finish_output()?;
        Ok(Upload::of_rewrite(self.shared.clone(), rewrite))
    }

    /// Returns the batches that take the place of corrupt ones. Other replicas recognize them with [`is_substitute`].
    pub fn substitute_batches(&self, offsets: Range<i64>, aborted: &[AbortedTransaction]) -> Bytes {
        self.batches_without_records(offsets, aborted, NONE)
    }

    /// Returns batches that span all `offsets`, so that consumers advance past them even if no record follows.
    ///
    /// They include the markers of the `aborted` transactions that ended there. Without these, consumers would also skip
    /// the later transactions of the same producers.
    fn batches_without_records(&self, offsets: Range<i64>, aborted: &[AbortedTransaction], timestamp: i64) -> Bytes {
        let mut batches = Vec::new();
        let mut next = offsets.start;
        while next < offsets.end {
            let ending = aborted.iter().filter(|it| (next..offsets.end).contains(&it.last_offset));
            let batch = match ending.min_by_key(|it| it.last_offset) {
                Some(&AbortedTransaction { producer_id, last_offset, .. }) if last_offset == next => {
                    Marker { producer_id, producer_epoch: 0, commits: false, coordinator_epoch: 0 }.batch(timestamp)
                }
                later => {
                    let end = later.map_or(offsets.end, |it| it.last_offset);
                    empty_batch(i32::try_from(end - next - 1).unwrap_or(i32::MAX), timestamp)
                }
            };
            let mut head = BatchHeader::copy_of(&batch).expect("a batch has a header");
            head.set_base_offset(next);
            head.set_leader_epoch(self.epoch_at(next).unwrap_or(-1));
            batches.extend_from_slice(head.as_bytes());
            batches.extend_from_slice(&batch[head.as_bytes().len()..]);
            next = head.last_offset() + 1;
        }
        batches.into()
    }
}

/// Returns true for one of the [`substitute_batches`](PartitionLog::substitute_batches). Only they have neither a
/// timestamp nor a client's record. Brokers of different versions rely on this rule.
pub fn is_substitute(head: &BatchHeader) -> bool {
    head.max_timestamp() == NONE && (head.count() == 0 || head.attributes().is_control())
}
