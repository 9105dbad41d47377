//! Write-back in small steps, so that a later sync has little left to do, and does not delay the journal's syncs.

use std::io;
use std::ops::Range;

use crate::File;

const STEP_BYTES: u64 = 1 << 20;

/// Starts the write-back of the steps that a file has completed by growing from `before` to `after` bytes. On a busy disk
/// this call takes up to 50 ms, like a write.
pub fn pace_write_back(file: &dyn File, before: u64, after: u64) {
    if let Some(steps) = write_back_steps(before, after) {
        file.start_write_back(steps.start, steps.end - steps.start);
    }
}

/// Like [`pace_write_back`], but waits for the disk. This is for background work that would otherwise fill the disk's
/// queue.
///
/// # Errors
/// A write has failed. A later sync does not report this again, so the file must be discarded.
pub fn write_back_and_wait(file: &dyn File, before: u64, after: u64) -> io::Result<()> {
    let Some(steps) = write_back_steps(before, after) else { return Ok(()) };
    file.start_write_back(steps.start, steps.end - steps.start);
    file.wait_for_write_back(steps.start, steps.end - steps.start)
}

/// Returns the range of the steps that a file has completed by growing from `before` to `after` bytes.
pub fn write_back_steps(before: u64, after: u64) -> Option<Range<u64>> {
    let step = |position: u64| position / STEP_BYTES * STEP_BYTES;
    Some(step(before)..step(after)).filter(|steps| !steps.is_empty())
}
