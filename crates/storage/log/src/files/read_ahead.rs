//! Probes the page cache, and reads ranges of files into it.

use std::io;
use std::ops::Range;

use disk::{File, Map};

use crate::files::trusted::TrustedRanges;

/// Bytes to read ahead after a read that had to wait for the disk. The next reads then find them in memory.
const READ_AHEAD_BYTES: u64 = 8 << 20;

/// The distance in bytes between two probes of the page cache. Sampling is enough, since the cache mostly holds large
/// ranges of a file or nothing.
const PROBED_BYTES: usize = 1 << 20;

pub(crate) fn is_range_cached(file: &dyn File, range: Range<u64>) -> bool {
    let last = (range.end > range.start + 1).then(|| range.end - 1);
    range.step_by(PROBED_BYTES).chain(last).all(|position| file.is_cached(position))
}

/// Stops trusting the bytes that a read of `range`, which is not cached, and its read-ahead will load from the disk.
pub(crate) fn distrust_uncached(file: &dyn File, range: &Range<u64>, trusted: &TrustedRanges) {
    let step = PROBED_BYTES as u64;
    trusted.remove(range.start..range.end + step);
    if !trusted.has_any_from(range.end) {
        return;
    }
    // Backwards, because a probe that misses starts to load the bytes after it.
    let last = 2 * READ_AHEAD_BYTES / step;
    for probe in (1..=last).rev() {
        let position = range.end + probe * step;
        if !file.is_cached(position) {
            // If the gap continues, the kernel's read-ahead may stay ahead of all later probes.
            trusted.remove(position - step..if probe == last { u64::MAX } else { position + step });
        }
    }
}

/// Reads a range into the page cache, and starts read-ahead after it. Blocks.
pub(crate) fn read_into_cache(file: &dyn File, map: &dyn Map, range: &Range<u64>) -> io::Result<()> {
    file.start_read_ahead(range.start, range.end - range.start + READ_AHEAD_BYTES);
    map.prefetch(range.clone())
}
