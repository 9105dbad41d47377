//! Checks the batches in a part of a segment's file, without an open log. A backup uses this before it copies the part.

use std::io;
use std::ops::Range;

use disk::File;

use crate::integrity::rebuild::check;
use crate::segments::scan::{Scan, ScanError};

/// Returns the position of the first corrupt batch that overlaps `range`. The file's batches end at `log_bytes`. If a
/// corrupt header before the range makes it impossible to find the batches in the range, returns that header's
/// position. Blocks.
///
/// # Errors
/// Errors of the disk.
pub fn first_corrupt_batch(file: &dyn File, range: Range<u64>, log_bytes: u64) -> io::Result<Option<u64>> {
    let mut scan = Scan::of_any_offsets(file, log_bytes);
    let mut check_from = |start: u64| {
        let (mut buffer, mut next) = (Vec::new(), scan.ending_after(range.start, start)?);
        while let Some(batch) = next {
            check(file, &batch, &mut buffer)?;
            next = if batch.end() < range.end { scan.at(batch.end())? } else { None };
        }
        Ok(())
    };
    // Most ranges begin with a batch. The others need a scan of all earlier headers.
    match check_from(range.start).or_else(|_| check_from(0)) {
        Ok(()) => Ok(None),
        Err(ScanError::Corrupt { position, .. }) => Ok(Some(position)),
        Err(ScanError::Io(error)) => Err(error),
    }
}
