//! Reads a segment from start to end in large pieces, and checks each batch.

use std::ops::Range;
use std::sync::Arc;

use disk::File;
use record::{BatchHeader, BatchView, HEADER_BYTES};

use crate::LogError;
use crate::log_state::SharedLog;
use crate::segments::header_sum::HeaderSum;
use crate::segments::name::Kind;
use crate::segments::scan::ScanError;
use crate::segments::segment::Segment;

/// Bytes that are read at a time.
const CHUNK_BYTES: usize = 512 * 1024;

/// A segment that is being read. The reads use `pread`, so that an I/O error is returned as an error, and no mapped pages
/// are touched.
pub(crate) struct SegmentReader {
    pub(crate) segment: Segment,
    file: Arc<dyn File>,
    /// The position of the next batch in the file. `at` is its position in the buffer.
    position: u64,
    at: usize,
    buffer: Vec<u8>,
    /// The least offset that the next batch may have. `end_offset` is the offset after the segment's last record.
    next_offset: i64,
    end_offset: i64,
    /// The sum of the headers so far.
    pub(crate) sum: HeaderSum,
    /// Position and first offset of the batch that was returned last.
    last: (u64, i64),
}

impl SegmentReader {
    /// Reads through the open file that all readers share.
    pub(crate) fn open(shared: &SharedLog, segment: Segment) -> Result<Self, LogError> {
        let file = shared.open(&segment)?.log.clone();
        Ok(SegmentReader::new(shared, segment, file))
    }

    pub(crate) fn new(shared: &SharedLog, segment: Segment, file: Arc<dyn File>) -> Self {
        SegmentReader::up_to(shared.end_of(&segment), segment, file)
    }

    /// Reads a segment whose records are below `end_offset`.
    pub(crate) fn up_to(end_offset: i64, segment: Segment, file: Arc<dyn File>) -> Self {
        let next_offset = segment.info.base_offset;
        SegmentReader {
            segment,
            file,
            position: 0,
            at: 0,
            buffer: Vec::new(),
            next_offset,
            end_offset,
            sum: HeaderSum::default(),
            last: (0, next_offset),
        }
    }

    /// Limits a new reader to the batches between two positions. It can't verify the header sum then.
    pub(crate) fn within(mut self, positions: Range<u64>) -> Self {
        self.position = positions.start;
        self.segment.info.log_bytes = positions.end;
        self.segment.info.header_sum = None;
        self
    }

    /// Returns the next batch, or `None` at the end of the segment.
    pub(crate) fn next(&mut self, shared: &SharedLog) -> Result<Option<BatchView<'_>>, LogError> {
        let places = self.next_offset..self.end_offset;
        let Some((_, head)) = self.advance(shared)? else {
            return match self.segment.info.header_sum {
                Some(sum) if sum != self.sum => {
                    self.last = (0, self.segment.info.base_offset);
                    Err(self.corrupt(shared, "the header of a batch has changed".to_owned()))
                }
                _ => Ok(None),
            };
        };
        // The checksum does not cover the base offset.
        if !places.contains(&head.base_offset()) || !places.contains(&head.last_offset()) {
            return Err(self.corrupt(shared, "a batch with offsets out of place".to_owned()));
        }
        let bytes = &self.buffer[self.at - head.size_bytes()..self.at];
        BatchView::new(bytes).map(Some).map_err(|error| self.corrupt(shared, error.to_string()))
    }

    /// Reads the next batch, and verifies everything except its offsets. Returns its position and header, or `None` at
    /// the end of the segment.
    pub(crate) fn advance(&mut self, shared: &SharedLog) -> Result<Option<(u64, BatchHeader)>, LogError> {
        let position = self.position;
        if position == self.segment.info.log_bytes {
            return Ok(None);
        }
        self.last = (position, self.next_offset);
        self.fill(shared, HEADER_BYTES)?;
        let head = BatchHeader::copy_of(&self.buffer[self.at..]);
        let remaining = self.segment.info.log_bytes - position;
        let Some(head) = head.filter(|head| (HEADER_BYTES as u64..=remaining).contains(&(head.size_bytes() as u64)))
        else {
            return Err(self.corrupt(shared, "no header of a batch".to_owned()));
        };
        let size = head.size_bytes();
        self.fill(shared, size)?;
        let checked = BatchView::new(&self.buffer[self.at..self.at + size]).and_then(|batch| batch.verify_crc());
        if let Err(error) = checked {
            return Err(self.corrupt(shared, error.to_string()));
        }
        self.position += size as u64;
        self.at += size;
        self.next_offset = head.last_offset().wrapping_add(1);
        self.sum.add(&head);
        Ok(Some((position, head)))
    }

    /// Returns the error for a batch that cannot be decoded. The batch is the one that was read last.
    pub(crate) fn corrupt(&self, shared: &SharedLog, problem: String) -> LogError {
        let (position, offset) = self.last;
        let error = ScanError::Corrupt { position, problem: problem.into() };
        shared.unreadable(&self.segment, error, offset)
    }

    /// Reads until at least `bytes` bytes of the next batches are in the buffer, or the segment ends.
    fn fill(&mut self, shared: &SharedLog, bytes: usize) -> Result<(), LogError> {
        if self.buffer.len() - self.at >= bytes {
            return Ok(());
        }
        self.buffer.drain(..self.at);
        self.at = 0;
        let have = self.buffer.len();
        let remaining = self.segment.info.log_bytes - self.position - have as u64;
        let want = bytes.max(CHUNK_BYTES) - have;
        let want = usize::try_from(remaining).map_or(want, |remaining| remaining.min(want));
        self.buffer.resize(have + want, 0);
        self.file
            .read_exact_at(&mut self.buffer[have..], self.position + have as u64)
            .map_err(shared.io_error(Kind::Log, self.segment.name()))
    }
}
