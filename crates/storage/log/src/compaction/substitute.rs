//! Builds a substitute for a segment that is lost from the bucket. To readers and to later passes, the substitute looks
//! as if compaction had removed all records of the segment.

use bytes::Bytes;
use record::{BatchBuilder, BatchHeader, BatchView, Marker, Retained, Retention, retain};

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
    /// The substitute has the markers of the `aborted` transactions that ended in the segment. Without them, consumers
    /// would also skip the later transactions of these producers. It ends with a batch at the segment's last offset, so
    /// that consumers advance past it even if no record follows.
    ///
    /// # Errors
    /// Errors of the disk.
    pub fn substitute(&self, base_offset: i64, aborted: &[AbortedTransaction]) -> Result<Option<Upload>, LogError> {
        self.shared.prepare_once()?;
        let found = self.shared.state().segments.iter().find(|it| it.info.base_offset == base_offset).cloned();
        let Some(lost) = found.filter(|segment| segment.info.object.is_some()) else { return Ok(None) };
        let (end, timestamp) = (self.shared.end_of(&lost), lost.info.newest_ms());
        let mut batches: Vec<(i64, Bytes)> = Vec::new();
        for transaction in aborted.iter().filter(|it| (base_offset..end).contains(&it.last_offset)) {
            let producer_id = transaction.producer_id;
            let marker = Marker { producer_id, producer_epoch: 0, commits: false, coordinator_epoch: 0 };
            batches.push((transaction.last_offset, marker.batch(timestamp)));
        }
        if batches.last().is_none_or(|(offset, _)| *offset < end - 1) {
            batches.extend(empty_batch(timestamp).map(|batch| (end - 1, batch)));
        }
        let mut rewrite = Box::new(Rewrite::new(self.shared.clone(), vec![lost]));
        for (offset, batch) in batches {
            let Some(mut head) = BatchHeader::copy_of(&batch) else { continue };
            head.set_base_offset(offset);
            head.set_leader_epoch(self.epoch_at(offset).unwrap_or(-1));
            rewrite.push_batch(head, &[head.as_bytes(), &batch[head.as_bytes().len()..]].concat())?;
        }
        rewrite.finish_output()?;
        Ok(Upload::of_rewrite(self.shared.clone(), rewrite))
    }
}

/// Builds a batch that spans one offset and has no record.
fn empty_batch(timestamp: i64) -> Option<Bytes> {
    let batch = BatchBuilder::new().record(timestamp, None, None).build().ok()?;
    let retention =
        Retention { limit: record::MAX_DECOMPRESSED_BATCH_BYTES, keep_emptied: true, delete_horizon_ms: None };
    match retain(&BatchView::new(&batch).ok()?, &retention, |_| false).ok()? {
        Retained::Rewritten(empty) => Some(empty.into()),
        Retained::Whole | Retained::Nothing => None,
    }
}
