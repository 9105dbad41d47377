//! An estimate of the records that are in memory: the latest appends. It decides if a read needs a thread that may
//! block on the disk, so a wrong estimate costs time but breaks nothing.

use std::sync::atomic::{AtomicI64, AtomicU64, Ordering};

/// The minimum number of recently appended bytes that are assumed to be in the page cache. The assumed amount varies
/// between this value and twice this value.
const WARM_BYTES: u64 = 16 << 20;

/// The offset from which a log is warm, which means in memory. It moves with the appends of this process. After a start
/// the whole log counts as cold.
#[derive(Debug)]
pub(crate) struct WarmOffsets {
    /// Offsets from here on are warm.
    from: AtomicI64,
    /// The next value of `from`.
    next: AtomicI64,
    /// Bytes appended since `next`.
    bytes: AtomicU64,
}

impl WarmOffsets {
    pub(crate) fn new(log_end: i64) -> Self {
        WarmOffsets { from: AtomicI64::new(log_end), next: AtomicI64::new(log_end), bytes: AtomicU64::new(0) }
    }

    pub(crate) fn is_cold(&self, offset: i64) -> bool {
        offset < self.from.load(Ordering::Relaxed)
    }

    pub(crate) fn cool_below(&self, offset: i64) {
        self.from.fetch_max(offset, Ordering::Relaxed);
    }

    /// Counts `bytes` that were appended, after which the log ends at `log_end`. The caller holds the log's `write_lock`.
    pub(crate) fn appended(&self, bytes: u64, log_end: i64) {
        if self.bytes.fetch_add(bytes, Ordering::Relaxed) + bytes >= WARM_BYTES {
            self.bytes.store(0, Ordering::Relaxed);
            self.cool_below(self.next.swap(log_end, Ordering::Relaxed));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn records_from_before_the_start_are_cold() {
        let warmth = WarmOffsets::new(10);
        assert!(warmth.is_cold(9));
        assert!(!warmth.is_cold(10));
    }

    #[test]
    fn the_latest_appends_are_warm_and_grow_cold() {
        let warmth = WarmOffsets::new(0);
        warmth.appended(WARM_BYTES, 100);
        assert!(!warmth.is_cold(0), "so much at least stays warm");
        warmth.appended(WARM_BYTES, 200);
        assert!(warmth.is_cold(99));
        assert!(!warmth.is_cold(100));
    }
}
