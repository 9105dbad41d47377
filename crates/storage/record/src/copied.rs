//! Validates batches that are copied from another cluster's log.
//!
//! Such a log has markers, and compaction leaves gaps and empty batches. So only lengths, checksums and the order of
//! offsets are checked, and nothing is decompressed.

use crate::header::{BatchHeader, BatchView};
use crate::{BatchError, Marker};

/// The largest accepted offset. No log comes near it, and sums of offsets below it can't overflow.
pub const MAX_COPIED_OFFSET: i64 = 1 << 62;

/// The position of the magic byte, in all message formats.
const MAGIC_AT: usize = 16;

/// The valid batches at the start of a fetch response.
#[derive(Clone, Debug, Default)]
pub struct CopiedBatches {
    /// Their size in bytes.
    pub size_bytes: usize,
    /// The header of the last one.
    pub last: Option<BatchHeader>,
    /// Their highest leader epoch.
    pub max_epoch: Option<i32>,
    /// True if compaction has removed records from them, or between or before them.
    pub is_compacted: bool,
    /// True if one of them is transactional.
    pub has_transactions: bool,
    /// The fault of the batch after them. A batch that the size limit of the response has cut off is no fault.
    pub error: Option<BatchError>,
}

/// Checks the batches of a fetch from offset `from`. The first batch may begin before that offset.
pub fn check_copied(mut bytes: &[u8], from: i64) -> CopiedBatches {
    let mut copied = CopiedBatches::default();
    loop {
        let next = copied.last.map(|last| last.last_offset() + 1);
        let batch = match first_batch(bytes, next, from) {
            Ok(batch) => batch,
            Err(BatchError::Truncated { .. }) => return copied,
            Err(error) => return CopiedBatches { error: Some(error), ..copied },
        };
        copied.is_compacted |= batch.base_offset() > next.unwrap_or(from) || batch.count() <= batch.last_offset_delta();
        copied.has_transactions |= batch.attributes().is_transactional();
        copied.max_epoch = copied.max_epoch.max(Some(batch.leader_epoch()));
        copied.size_bytes += batch.bytes().len();
        copied.last = Some(batch.head());
        bytes = &bytes[batch.bytes().len()..];
    }
}

fn first_batch(bytes: &[u8], next: Option<i64>, from: i64) -> Result<BatchView<'_>, BatchError> {
    // A message of an older format may be shorter than a header, and would count as cut off.
    if let Some(&magic @ (0 | 1)) = bytes.get(MAGIC_AT) {
        return Err(BatchError::BadMagic(magic.cast_signed()));
    }
    let (batch, _) = BatchView::split_first(bytes)?;
    batch.verify_crc()?;
    batch.attributes().compression()?;
    let problem = if !(0..MAX_COPIED_OFFSET).contains(&batch.base_offset()) || batch.last_offset_delta() < 0 {
        "its offsets are out of range"
    } else if batch.last_offset() < from || next.is_some_and(|next| batch.base_offset() < next) {
        "its offsets are out of order"
    } else if batch.count() < 0 || batch.count() - 1 > batch.last_offset_delta() {
        "its record count does not fit its offsets"
    } else if batch.attributes().is_control() && batch.count() > 0 && Marker::key_of(&batch).is_none() {
        "its control record can't be read"
    } else {
        return Ok(batch);
    };
    Err(BatchError::BadHeader(problem))
}

impl BatchHeader {
    /// Returns true if both headers can be those of one batch, which each side may have compacted by itself. Checksums
    /// must be equal unless compaction has left a trace: missing records, a delete horizon, or in Redpanda a cleared
    /// transactional flag.
    pub fn is_same_batch(&self, other: &BatchHeader) -> bool {
        let identity = |head: &BatchHeader| {
            // A mirror restores an emptied marker with the epoch of the transaction's records.
            let epoch = (!head.attributes().is_control()).then(|| head.producer_epoch());
            let producer = (head.producer_id(), epoch, head.base_sequence());
            (head.base_offset(), head.last_offset(), head.leader_epoch(), producer)
        };
        let is_compacted =
            |head: &BatchHeader| head.count() <= head.last_offset_delta() || head.attributes().has_delete_horizon();
        let may_differ = is_compacted(self)
            || is_compacted(other)
            || self.attributes().is_transactional() != other.attributes().is_transactional();
        identity(self) == identity(other) && (self.crc() == other.crc() || may_differ)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::BatchBuilder;

    fn batch(base_offset: i64, values: &[&str]) -> Vec<u8> {
        let mut builder = BatchBuilder::new().base_offset(base_offset).leader_epoch(base_offset as i32);
        values.iter().for_each(|value| builder.push(1000, Some(value.as_bytes()), Some(b"v"), &[]));
        builder.build().unwrap().to_vec()
    }

    #[test]
    fn gaps_are_accepted_and_a_cut_off_batch_is_left_for_the_next_fetch() {
        let whole = [batch(4, &["a", "b"]), batch(9, &["c"])].concat();
        let copied = check_copied(&[&whole[..], &batch(10, &["d"])[..40]].concat(), 5);
        assert_eq!((copied.size_bytes, copied.error, copied.max_epoch), (whole.len(), None, Some(9)));
        assert!(copied.is_compacted);
        assert!(!check_copied(&batch(4, &["a", "b"]), 5).is_compacted);
    }

    #[test]
    fn the_valid_batches_end_before_the_first_fault() {
        let first = batch(0, &["a"]);
        let mut corrupt = batch(1, &["b"]);
        *corrupt.last_mut().unwrap() ^= 1;
        let old_format = [&[0; MAGIC_AT][..], &[1, 0, 0]].concat();
        for (second, fault) in [
            (corrupt, "CRC"),
            (batch(0, &["b"]), "out of order"),
            (batch(i64::MAX, &["b"]), "out of range"),
            (old_format, "magic 1"),
        ] {
            let copied = check_copied(&[&first[..], &second].concat(), 0);
            assert_eq!(copied.size_bytes, first.len(), "{fault}");
            assert!(copied.error.unwrap().to_string().contains(fault), "{fault}");
        }
    }

    #[test]
    fn a_compacted_batch_is_the_same_batch_and_one_with_other_content_is_not() {
        let head = |bytes: &[u8]| BatchHeader::copy_of(bytes).unwrap();
        let original = batch(3, &["a", "b"]);
        let compacted = |kept: i64| {
            let retention = crate::Retention { limit: 1 << 20, keep_emptied: true, delete_horizon_ms: None };
            let retained = crate::retain(&BatchView::new(&original).unwrap(), &retention, |it| it.offset == kept);
            let Ok(crate::Retained::Rewritten(compacted)) = retained else { panic!("{retained:?}") };
            head(&compacted)
        };
        assert!(head(&original).is_same_batch(&compacted(3)));
        assert!(compacted(4).is_same_batch(&compacted(3)), "both sides compact by themselves");
        assert!(!head(&original).is_same_batch(&head(&batch(3, &["a", "c"]))));
        assert!(!head(&original).is_same_batch(&head(&batch(3, &["a"]))));
    }
}
