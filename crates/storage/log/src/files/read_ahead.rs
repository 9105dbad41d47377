//! Probes the page cache, and reads ranges of files into it.

use std::io;
use std::ops::Range;

use disk::{File, Map};

/// Bytes to read ahead after a read that had to wait for the disk. The next reads then find them in memory.
const READ_AHEAD_BYTES: u64 = 8 << 20;

/// The distance in bytes between two probes of the page cache. Sampling is enough, since the cache mostly holds large
/// ranges of a file or nothing.
const PROBED_BYTES: usize = 1 << 20;

pub(crate) fn is_range_cached(file: &dyn File, range: Range<u64>) -> bool {
    let last = range.end.saturating_sub(1);
    range.step_by(PROBED_BYTES).chain([last]).all(|position| file.is_cached(position))
}

/// Reads a range into the page cache, and starts read-ahead after it. Does nothing if the range is already cached.
/// Blocks.
pub(crate) fn read_into_cache(file: &dyn File, map: &dyn Map, range: &Range<u64>) -> io::Result<()> {
    if is_range_cached(file, range.clone()) {
        return Ok(());
    }
    file.start_read_ahead(range.start, range.end - range.start + READ_AHEAD_BYTES);
    map.prefetch(range.clone())
}
