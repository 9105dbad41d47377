//! Old records and the page cache: finds out if a read would wait for the disk.

use crate::PartitionLog;
use crate::log_state::SharedLog;

impl PartitionLog {
    /// Returns true if a read of `max_bytes` from this offset may have to wait for the disk, or to verify its batches.
    pub fn is_cold(&self, offset: i64, max_bytes: usize) -> bool {
        offset < self.log_end()
            && self.shared.warmth.is_cold(offset)
            && !self.shared.is_cached(offset, max_bytes as u64).unwrap_or(false)
    }
}

impl SharedLog {
    /// Returns true if the page cache holds the next `left` bytes from `offset` on, and they are trusted. Returns
    /// `None` if their file position is unknown. This function does not search, so it knows the position only for a
    /// reader that continues where an earlier read ended.
    fn is_cached(&self, offset: i64, mut left: u64) -> Option<bool> {
        let first =
            self.state().segments.partition_point(|segment| segment.info.base_offset <= offset).checked_sub(1)?;
        for place in first.. {
            let (open, info) = match self.state().segments.get(place) {
                Some(segment) if !segment.is_here => return Some(false), // its index may have to come from the bucket
                Some(segment) => (segment.open.upgrade()?, segment.info),
                None => break,
            };
            let start = if offset > info.base_offset { open.remembered(offset)? } else { 0 };
            let end = info.log_bytes.min(start.saturating_add(left));
            if start + open.trusted.bytes_from(start) < end || !open.probe(start..end) {
                return Some(false);
            }
            left -= end.saturating_sub(start);
            if left == 0 {
                break;
            }
        }
        Some(true)
    }
}
