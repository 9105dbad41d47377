//! Verifies the batches of a fetch before they are served.
//!
//! Verifying copies the bytes, which costs about as much as sending them. So a fetch skips the
//! [trusted](crate::files::trusted) ranges, and verifies only what has come from the disk or from the bucket.

use std::io;
use std::sync::Arc;

use disk::Chunk;
use record::BatchHeader;

use crate::files::open_segment::OpenSegment;
use crate::log_state::SharedLog;
use crate::segments::scan::ScanError;
use crate::segments::segment::Segment;
use crate::transfer::Batches;
use crate::{LogError, PartitionLog, ReadRange};

/// Bytes that are copied at a time, unless a batch is larger. They fit into the CPU's cache.
const PIECE_BYTES: usize = 256 * 1024;

/// The batches that a fetch verifies.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Verify {
    Untrusted,
    All,
}

impl PartitionLog {
    /// Verifies the batches of a fetch even if they are trusted, because a client has asked for them again and may have
    /// found them corrupt. If one is corrupt, the following fetches end before it, or return the error. Blocks.
    pub fn verify_again(&self, range: &ReadRange) {
        drop(self.fetch_verified(range, Verify::All)); // the next fetch reports an error
    }
}

impl SharedLog {
    /// Returns the intact batches at the start of `chunk`, which is the part of a segment from `start` on.
    pub(super) fn intact_part(
        &self,
        segment: &Segment,
        open: &Arc<OpenSegment>,
        (chunk, start): (Chunk, u64),
        verify: Verify,
    ) -> io::Result<Chunk> {
        // A chunk in memory is a new copy, such as one from the bucket.
        let may_skip = verify == Verify::Untrusted && chunk.in_memory().is_none();
        let trusted = if may_skip { open.trusted.bytes_from(start) } else { 0 };
        if trusted >= chunk.len() as u64 {
            return Ok(chunk);
        }
        // The trusted bytes may end within a batch.
        let from =
            if trusted > 0 { self.end_up_to(segment, open, start, start + trusted).unwrap_or(start) } else { start };
        let mut intact = (from - start) as usize;
        let mut batches = Batches::new(segment.info.base_offset, self.end_of(segment));
        let mut piece_bytes = PIECE_BYTES;
        while intact < chunk.len() {
            let piece = chunk.slice(intact..chunk.len().min(intact + piece_bytes)).read()?;
            let first_bytes = BatchHeader::copy_of(&piece).map_or(0, |head| head.size_bytes());
            match batches.whole_in(&piece) {
                Ok(0) if first_bytes > piece_bytes => piece_bytes = first_bytes,
                Ok(0) | Err(_) => break,
                Ok(bytes) => intact += bytes,
            }
        }
        // The checksum does not cover the base offset. One that is too high shows only in an overlap with the next batch.
        if segment.is_here
            && let Ok(Some(next)) = self.scan(segment, &*open.log).at(start + intact as u64)
            && next.head.base_offset() < batches.next_offset()
        {
            intact -= batches.last_bytes();
        }
        open.trusted.remove(start..start + chunk.len() as u64);
        open.trusted.add(start..start + intact as u64);
        Ok(chunk.slice(0..intact))
    }

    /// Returns the error for a read from `offset` whose first batch, at `position`, is not intact.
    pub(super) fn corrupt_at(
        &self,
        segment: &Segment,
        open: &Arc<OpenSegment>,
        position: u64,
        offset: i64,
    ) -> LogError {
        // If the header is plausible, this error has the exact offsets.
        if segment.is_here
            && let Ok(Some(found)) = self.batch_at(segment, open, position)
            && let Err(error) = self.checked_batch(segment, open, &found)
        {
            return error;
        }
        let problem = "a batch has a wrong checksum or a wrong header".into();
        self.unreadable(segment, ScanError::Corrupt { position, problem }, offset)
    }
}
