//! Scans a segment from batch to batch, reading headers only.

use std::borrow::Cow;
use std::io;

use disk::File;
use record::{BatchHeader, HEADER_BYTES};

use crate::segments::segment::SegmentInfo;

/// Bytes that are read at a time. They usually hold several headers.
const BUFFER_BYTES: usize = 4096;

/// A scanner that reads batch headers, and checks that the size and offsets of each batch lie within the segment.
pub(crate) struct Scan<'a> {
    file: &'a dyn File,
    base_offset: i64,
    /// All offsets of the segment are below this offset.
    end_offset: i64,
    /// The position at which the batches end.
    log_bytes: u64,
    buffer: [u8; BUFFER_BYTES],
    buffered_from: u64,
    buffered: usize,
}

/// A batch in a segment, of which only the header was read. The header is plausible, but the batch may be corrupt.
#[derive(Clone, Copy, Debug)]
pub(crate) struct LocatedBatch {
    pub(crate) position: u64,
    pub(crate) head: BatchHeader,
}

impl LocatedBatch {
    /// Returns the position of the next batch.
    pub(crate) fn end(&self) -> u64 {
        self.position + self.head.size_bytes() as u64
    }
}

/// An error at a position where a batch should be.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ScanError {
    #[error("{problem} at byte {position}")]
    Corrupt { position: u64, problem: Cow<'static, str> },
    #[error(transparent)]
    Io(io::Error),
}

impl<'a> Scan<'a> {
    pub(crate) fn new(file: &'a dyn File, info: &SegmentInfo, end_offset: i64) -> Self {
        Scan { base_offset: info.base_offset, end_offset, ..Scan::of_any_offsets(file, info.log_bytes) }
    }

    /// Returns a scanner for a file whose offsets are not known.
    pub(crate) fn of_any_offsets(file: &'a dyn File, log_bytes: u64) -> Self {
        Scan {
            file,
            base_offset: 0,
            end_offset: i64::MAX,
            log_bytes,
            buffer: [0; BUFFER_BYTES],
            buffered_from: 0,
            buffered: 0,
        }
    }

    /// Returns the batch at `position`, or `None` at the end of the segment.
    pub(crate) fn at(&mut self, position: u64) -> Result<Option<LocatedBatch>, ScanError> {
        if position == self.log_bytes {
            return Ok(None);
        }
        let corrupt = |problem: Cow<'static, str>| ScanError::Corrupt { position, problem };
        if position > self.log_bytes {
            return Err(corrupt(format!("the segment ends at byte {}", self.log_bytes).into()));
        }
        let head = self.read_head(position)?.ok_or_else(|| corrupt("the file ends within a batch".into()))?;
        let end = position + head.size_bytes() as u64;
        if head.magic() != 2 || head.size_bytes() < HEADER_BYTES || end > self.log_bytes {
            return Err(corrupt("no header of a batch".into()));
        }
        let is_in_place = head.base_offset() >= self.base_offset && head.base_offset() < self.end_offset;
        if !is_in_place || head.last_offset_delta() < 0 || head.last_offset() >= self.end_offset {
            return Err(corrupt("a batch with offsets out of place".into()));
        }
        Ok(Some(LocatedBatch { position, head }))
    }

    /// Returns the first batch that ends at or after `offset`, or `None`. The search begins with the batch at
    /// `position`.
    pub(crate) fn ending_at_or_after(
        &mut self,
        offset: i64,
        mut position: u64,
    ) -> Result<Option<LocatedBatch>, ScanError> {
        let mut last = None;
        while let Some(found) = self.at(position)? {
            if last.is_some_and(|last| found.head.base_offset() <= last) {
                let problem = format!("offset {} comes after offset {}", found.head.base_offset(), last.unwrap_or(-1));
                return Err(ScanError::Corrupt { position, problem: problem.into() });
            }
            if found.head.last_offset() >= offset {
                // The checksum does not cover the base offset, so the base offset may be corrupt. If the batch begins
                // after `offset`, check at least that the next batch begins after this batch ends.
                if found.head.base_offset() > offset {
                    self.check_order(&found)?;
                }
                return Ok(Some(found));
            }
            last = Some(found.head.last_offset());
            position = found.end();
        }
        Ok(None)
    }

    fn check_order(&mut self, found: &LocatedBatch) -> Result<(), ScanError> {
        match self.at(found.end()) {
            Ok(Some(next)) if next.head.base_offset() <= found.head.last_offset() => {
                let problem =
                    format!("offset {} comes before offset {}", found.head.last_offset(), next.head.base_offset());
                Err(ScanError::Corrupt { position: found.position, problem: problem.into() })
            }
            _ => Ok(()),
        }
    }

    /// Returns the first batch that ends after the position `limit`, or `None`. The search begins with the batch at
    /// `position`.
    pub(crate) fn ending_after(&mut self, limit: u64, mut position: u64) -> Result<Option<LocatedBatch>, ScanError> {
        while let Some(found) = self.at(position)? {
            if found.end() > limit {
                return Ok(Some(found));
            }
            position = found.end();
        }
        Ok(None)
    }

    /// Returns the first batch after the corruption at `position` for which `is_whole` is true. The batch may start at
    /// any byte.
    pub(crate) fn resume_after(
        &mut self,
        position: u64,
        mut is_whole: impl FnMut(&LocatedBatch) -> bool,
    ) -> Result<Option<LocatedBatch>, ScanError> {
        for position in position + 1..self.log_bytes {
            match self.at(position) {
                Ok(Some(found)) if is_whole(&found) => return Ok(Some(found)),
                Err(ScanError::Io(error)) => return Err(ScanError::Io(error)),
                _ => {}
            }
        }
        Ok(None)
    }

    /// Returns the header at `position`, or `None` if the file ends within it.
    fn read_head(&mut self, position: u64) -> Result<Option<BatchHeader>, ScanError> {
        let buffered_to = self.buffered_from + self.buffered as u64;
        if position < self.buffered_from || position + HEADER_BYTES as u64 > buffered_to {
            self.fill(position).map_err(ScanError::Io)?;
        }
        let at = (position - self.buffered_from) as usize;
        Ok(BatchHeader::copy_of(&self.buffer[at..self.buffered]))
    }

    fn fill(&mut self, position: u64) -> io::Result<()> {
        self.buffered_from = position;
        self.buffered = 0;
        let want = BUFFER_BYTES.min(usize::try_from(self.log_bytes - position).unwrap_or(BUFFER_BYTES));
        while self.buffered < want {
            match self.file.read_at(&mut self.buffer[self.buffered..want], position + self.buffered as u64)? {
                0 => break,
                read => self.buffered += read,
            }
        }
        Ok(())
    }
}
