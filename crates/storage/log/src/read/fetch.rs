//! Reads batches in two ways: as ranges of files for sending to sockets, or as copies.

use std::io;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use bytes::Bytes;
use disk::{Chunk, Unreadable};
use record::{BatchError, BatchHeader, BatchView, HEADER_BYTES};

use crate::files::open_segment::OpenSegment;
use crate::integrity::fences::Hole;
use crate::log_state::SharedLog;
use crate::read::range::ReadRange;
use crate::read::verify::Verify;
use crate::segments::name::Kind;
use crate::segments::scan::{LocatedBatch, ScanError};
use crate::segments::segment::Segment;
use crate::write::write_buffer::BufferedBatches;
use crate::{LogError, PartitionLog};

/// The batches of a [`fetch`](PartitionLog::fetch).
#[derive(Debug)]
pub struct Fetched {
    /// The bytes of whole batches: a range of each segment's file, and a copy of batches that are not in a file yet.
    pub chunks: Vec<Chunk>,
    /// True if the size limit cut the read short, so that more of the requested batches follow.
    pub is_cut: bool,
}

impl PartitionLog {
    /// Reads whole batches, up to `max_bytes`. Begins with the batch that contains `from`, or with the next batch if
    /// `from` is in a gap. So the first batch may begin before `from`, and consumers skip these records. If
    /// `min_one_batch`, the first batch is returned even if it is larger than `max_bytes` (KIP-74).
    ///
    /// The result is one copy for each segment. Checksums are verified. At the log end the result is empty. An offset
    /// beyond the log end or below the log start is an error. Blocks.
    pub fn read(&self, from: i64, max_bytes: usize, min_one_batch: bool) -> Result<Vec<Bytes>, LogError> {
        let range = ReadRange { from, to: i64::MAX, max_bytes: max_bytes as u64, min_one_batch, may_wait: true };
        self.read_range(&range)
    }

    /// Reads batches like [`read`](Self::read), up to an offset.
    pub fn read_range(&self, range: &ReadRange) -> Result<Vec<Bytes>, LogError> {
        let copy = |fetched: Fetched| fetched.chunks.iter().map(Chunk::read).collect::<io::Result<Vec<Bytes>>>();
        let is_intact = |batches: &Bytes| BatchView::all(batches).all(|batch| batch.verify_crc().is_ok());
        match copy(self.fetch(range)?) {
            Ok(batches) if batches.iter().all(is_intact) => Ok(batches),
            // A second fetch ends before the corrupt or unreadable batch, or names the segment.
            _ => copy(self.fetch_verified(range, Verify::All)?).map_err(|error| self.chunk_error(error)),
        }
    }

    /// Converts the error of reading a chunk that [`fetch`](Self::fetch) has returned.
    pub fn chunk_error(&self, error: io::Error) -> LogError {
        LogError::io(&self.shared.dir)(error)
    }

    /// Converts the error of decoding the fetched batch with `offset`. If it is corrupt, the result names the range. Blocks.
    pub fn batch_error(&self, offset: i64, error: BatchError) -> LogError {
        self.read_checked(offset, 1).err().unwrap_or_else(|| self.chunk_error(io::Error::other(error)))
    }

    /// Reads batches to process their content. `from` and `max_bytes` are as in [`read`](Self::read), and the first batch
    /// is returned even if it is larger than `max_bytes`. Each batch is copied with `pread`, and its checksum is
    /// verified. Blocks.
    pub fn read_checked(&self, from: i64, max_bytes: usize) -> Result<Vec<Bytes>, LogError> {
        let mut batches: Vec<Bytes> = Vec::new();
        let mut remaining = max_bytes;
        let (segments, files_end) = self.segments_from(from, max_bytes as u64)?;
        for segment in segments {
            let from = from.max(segment.info.base_offset);
            match self.shared.read_checked(&segment, from, &mut remaining, &mut batches) {
                Ok(true) => {}
                Ok(false) => return Ok(batches),
                // The batches before the corruption are good. The next read, which starts at the corruption, returns the error.
                Err(LogError::Corrupt { .. } | LogError::Io { .. }) if !batches.is_empty() => return Ok(batches),
                Err(_) if self.was_replaced(from, &segment) => return self.read_checked(from, max_bytes),
                Err(error) => return Err(self.unless_dropped(from, error)),
            }
        }
        let Some(files_end) = files_end else { return Ok(batches) };
        let rest = ReadRange {
            from: files_end.max(from),
            to: i64::MAX,
            max_bytes: remaining as u64,
            min_one_batch: batches.is_empty(),
            may_wait: true,
        };
        match self.shared.read_buffer(&rest) {
            Some(BufferedBatches { mut bytes, .. }) => {
                while let Some(head) = BatchHeader::copy_of(&bytes) {
                    batches.push(bytes.split_to(head.size_bytes()));
                }
            }
            // The write buffer was written to the files meanwhile.
            None if batches.is_empty() => return self.read_checked(from, max_bytes),
            None => {}
        }
        Ok(batches)
    }

    /// Reads batches like [`read`](Self::read), without copying those in files. [`Fetched::is_cut`] is true if more of
    /// the wanted batches follow. Batches that have come from the disk are verified when they are first fetched.
    pub fn fetch(&self, range: &ReadRange) -> Result<Fetched, LogError> {
        self.fetch_verified(range, Verify::Untrusted)
    }

    pub(super) fn fetch_verified(&self, range: &ReadRange, verify: Verify) -> Result<Fetched, LogError> {
        let &ReadRange { from, to, max_bytes, min_one_batch, .. } = range;
        let has_space = min_one_batch || max_bytes > HEADER_BYTES as u64;
        if (!has_space || from >= to) && (self.log_start()..=self.log_end()).contains(&from) {
            return Ok(Fetched { chunks: Vec::new(), is_cut: from < self.log_end().min(to) });
        }
        if let Some(BufferedBatches { bytes, to_end }) = self.shared.read_buffer(range) {
            return Ok(Fetched { chunks: Vec::from_iter((!bytes.is_empty()).then(|| bytes.into())), is_cut: !to_end });
        }
        let mut chunks: Vec<Chunk> = Vec::new();
        let mut remaining = max_bytes;
        let (segments, files_end) = self.segments_from(from, remaining)?;
        for segment in segments.iter().take_while(|segment| segment.info.base_offset < to) {
            let from = from.max(segment.info.base_offset);
            let rest =
                ReadRange { from, max_bytes: remaining, min_one_batch: min_one_batch && chunks.is_empty(), ..*range };
            match self.shared.read_segment(segment, &rest, verify) {
                Ok(SegmentRead { bytes, to_end }) => {
                    remaining = remaining.saturating_sub(bytes.len() as u64);
                    chunks.extend((!bytes.is_empty()).then_some(bytes));
                    if !to_end || (remaining == 0 && !chunks.is_empty()) {
                        return Ok(Fetched { chunks, is_cut: true });
                    }
                }
                // As in `read_checked`, the next read returns the error. The size limit was not reached, so `is_cut` is
                // false.
                Err(LogError::Corrupt { .. } | LogError::Io { .. }) if !chunks.is_empty() => {
                    return Ok(Fetched { chunks, is_cut: false });
                }
                Err(_) if self.was_replaced(from, segment) => return self.fetch_verified(range, verify),
                Err(error) => return Err(self.unless_dropped(from, error)),
            }
        }
        let Some(files_end) = files_end.filter(|files_end| *files_end < to) else {
            return Ok(Fetched { chunks, is_cut: false });
        };
        let min_one_batch = min_one_batch && chunks.is_empty();
        match self.shared.read_buffer(&ReadRange {
            from: files_end.max(from),
            max_bytes: remaining,
            min_one_batch,
            ..*range
        }) {
            Some(BufferedBatches { bytes, to_end }) => {
                chunks.extend((!bytes.is_empty()).then(|| bytes.into()));
                Ok(Fetched { chunks, is_cut: !to_end })
            }
            // The write buffer was written to the files meanwhile.
            None if chunks.is_empty() => self.fetch_verified(range, verify),
            None => Ok(Fetched { chunks, is_cut: true }),
        }
    }

    /// Returns the segments that a read of `max_bytes` from `offset` may need, with the lengths of their files. Also
    /// returns the first offset of the write buffer, if the buffer holds batches and the read may reach them.
    pub(crate) fn segments_from(&self, offset: i64, max_bytes: u64) -> Result<(Vec<Segment>, Option<i64>), LogError> {
        let shared = &*self.shared;
        let (start, end) = (self.log_start(), self.log_end());
        if offset < start || offset > end {
            return Err(LogError::OffsetOutOfRange { offset, start, end });
        }
        if offset == end {
            return Ok((Vec::new(), None));
        }
        shared.prepare_once()?;
        let state = shared.state();
        // The segments and the log start may have changed in the meantime.
        let start = self.log_start();
        if offset < start {
            return Err(LogError::OffsetOutOfRange { offset, start, end });
        }
        let holding = state.segments.partition_point(|segment| segment.info.base_offset <= offset).saturating_sub(1);
        // The read may begin anywhere in the first segment, so the bytes of this segment do not count.
        let mut after_first = 0;
        let mut segments = Vec::with_capacity(2);
        for segment in &state.segments[holding..] {
            if !segments.is_empty() {
                after_first += segment.info.log_bytes;
            }
            segments.push(segment.clone());
            if after_first > max_bytes {
                break;
            }
        }
        let has_active = segments.len() == state.segments.len() - holding;
        if has_active && let Some(active) = segments.last_mut() {
            *active = state.active_in_files().unwrap_or_else(|| active.clone());
        }
        Ok((segments, state.files_end().filter(|_| has_active)))
    }

    /// Returns true if a compaction has replaced this segment, so that its files may be gone, while `offset` is still
    /// in the log. The caller then reads again, and finds the new segment.
    fn was_replaced(&self, offset: i64, segment: &Segment) -> bool {
        self.shared.is_gone(segment.name()) && offset >= self.log_start()
    }

    /// Returns `OffsetOutOfRange` instead of `error` if the log start has passed `offset`: the files may have been
    /// removed during the read.
    fn unless_dropped(&self, offset: i64, error: LogError) -> LogError {
        let (start, end) = (self.log_start(), self.log_end());
        if offset < start { LogError::OffsetOutOfRange { offset, start, end } } else { error }
    }
}

/// Batches of one segment.
struct SegmentRead {
    bytes: Chunk,
    /// True if no more of the requested batches are in the segment.
    to_end: bool,
}

impl SharedLog {
    /// Reads batches of one segment. Returns none if the segment ends before `range.from`, or if the first batch does
    /// not fit.
    fn read_segment(&self, segment: &Segment, range: &ReadRange, verify: Verify) -> Result<SegmentRead, LogError> {
        let log_bytes = segment.info.log_bytes;
        let nothing = SegmentRead { bytes: Chunk::default(), to_end: true };
        if log_bytes == 0 {
            return Ok(nothing);
        }
        let open = self.open(segment)?;
        let Some(start) = self.position_of(segment, &open, range.from)? else { return Ok(nothing) };
        let stop = if range.to < self.end_of(segment) { self.end_before(segment, &open, range.to)? } else { None };
        let stop = stop.unwrap_or(log_bytes);
        let hole = self.fences.after(segment.name(), start).filter(|hole| hole.start.position < stop);
        let stop = match &hole {
            Some(hole) if hole.start.position <= start => return Err(self.fenced(segment, hole)),
            Some(hole) => hole.start.position,
            None => stop,
        };
        let limit = start.saturating_add(range.max_bytes);
        let is_old = self.warmth.is_cold(range.from);
        // A caller that must not wait has just probed old batches, with `is_cold`.
        let mut is_cached = (is_old && !range.may_wait) || open.probe(start..limit.min(stop));
        let mut end = if limit >= stop { stop } else { self.end_up_to(segment, &open, start, limit)? };
        if end == start
            && start < stop
            && range.min_one_batch
            && let Some(first) = self.batch_at(segment, &open, start)?
        {
            end = first.end();
            is_cached &= open.probe(start..end);
            open.remember(first.head.last_offset() + 1, end); // the next read of this reader begins here
        }
        if end == start {
            return Ok(SegmentRead { bytes: Chunk::default(), to_end: start == stop });
        }
        let cold = range.may_wait && is_old && !is_cached;
        let bytes = loop {
            let chunk = open.slice(start..end, self.reach(segment), cold);
            let error = match chunk.and_then(|chunk| self.intact_part(segment, &open, (chunk, start), verify)) {
                Ok(bytes) => break bytes,
                Err(error) => error,
            };
            match self.readable_end(segment, &open, start, &error).filter(|readable| *readable < end) {
                Some(readable) => end = readable,
                None => return Err(self.unreadable(segment, ScanError::from_map(error, start), range.from)),
            }
        };
        if bytes.is_empty() {
            return Err(self.corrupt_at(segment, &open, start, range.from));
        }
        let end = start + bytes.len() as u64;
        self.remember_end(segment, &open, end);
        Ok(SegmentRead { bytes, to_end: end == stop && hole.is_none() })
    }

    /// Returns the error for a read of a corrupt range that could not be repaired.
    fn fenced(&self, segment: &Segment, hole: &Hole) -> LogError {
        LogError::Corrupt {
            path: Kind::Log.path(&self.dir, segment.name()),
            position: hole.start.position,
            from: hole.start.from,
            to: hole.end.1,
            problem: "corrupt batches that could not be repaired".to_owned(),
        }
    }

    /// Adds batches of one segment to `batches`, and subtracts their size from `remaining`. Returns true if more batches may
    /// fit.
    fn read_checked(
        &self,
        segment: &Segment,
        from: i64,
        remaining: &mut usize,
        batches: &mut Vec<Bytes>,
    ) -> Result<bool, LogError> {
        if segment.info.log_bytes == 0 {
            return Ok(true);
        }
        let open = self.open(segment)?;
        let Some(mut position) = self.position_of(segment, &open, from)? else { return Ok(true) };
        while position < segment.info.log_bytes {
            let Some(found) = self.batch_at(segment, &open, position)? else { break };
            if found.head.size_bytes() > *remaining && !batches.is_empty() {
                return Ok(false);
            }
            batches.push(self.checked_batch(segment, &open, &found)?);
            *remaining = remaining.saturating_sub(found.head.size_bytes());
            position = found.end();
        }
        Ok(*remaining > 0)
    }

    /// Returns the end of the last whole batch before the position at which a read has failed. Returns `None` if the
    /// batch at `start` is not whole, or if the position is unknown.
    fn readable_end(&self, segment: &Segment, open: &Arc<OpenSegment>, start: u64, error: &io::Error) -> Option<u64> {
        let limit = match error.kind() {
            io::ErrorKind::UnexpectedEof => open.log.len().ok()?,
            _ => Unreadable::position_of(error)?,
        };
        self.end_up_to(segment, open, start, limit.max(start)).ok().filter(|end| *end > start)
    }

    /// Returns a copy of a batch after verifying its checksum.
    pub(crate) fn checked_batch(
        &self,
        segment: &Segment,
        open: &OpenSegment,
        found: &LocatedBatch,
    ) -> Result<Bytes, LogError> {
        let mut bytes = vec![0; found.head.size_bytes()];
        open.log.read_exact_at(&mut bytes, found.position).map_err(self.io_error(Kind::Log, segment.name()))?;
        match BatchView::new(&bytes).and_then(|batch| batch.verify_crc()) {
            Ok(()) => Ok(bytes.into()),
            // The header is good, so the next batch can be found.
            Err(error) => Err(LogError::Corrupt {
                path: Kind::Log.path(&self.dir, segment.name()),
                position: found.position,
                from: found.head.base_offset(),
                to: found.head.last_offset() + 1,
                problem: error.to_string(),
            }),
        }
    }

    /// Returns the length to map of a segment. For the active segment this is the size that it may grow to.
    fn reach(&self, segment: &Segment) -> u64 {
        let state = self.state();
        let is_active = state.segments.last().is_some_and(|active| active.info.base_offset == segment.info.base_offset);
        if is_active { state.settings.segment_bytes } else { segment.info.log_bytes }
    }

    /// Remembers the end position of the `.log` file for the next offset, which a reader that has caught up will
    /// request next.
    fn remember_end(&self, segment: &Segment, open: &OpenSegment, end: u64) {
        if end == segment.info.log_bytes
            && let Some(next) = self.offset_after(segment)
        {
            open.remember(next, end);
        }
    }

    /// Returns the offset after the last batch in the files, if `segment` is the active segment and its files have not
    /// changed since the caller read them.
    fn offset_after(&self, segment: &Segment) -> Option<i64> {
        let state = self.state();
        let active = state.active_in_files()?.info;
        let is_current = active.base_offset == segment.info.base_offset && active.log_bytes == segment.info.log_bytes;
        is_current.then(|| state.files_end().unwrap_or_else(|| self.log_end.load(Ordering::Acquire)))
    }
}

impl ScanError {
    fn from_map(error: io::Error, position: u64) -> Self {
        match error.kind() {
            io::ErrorKind::UnexpectedEof => {
                ScanError::Corrupt { position, problem: "the file is shorter than it was".into() }
            }
            _ => ScanError::Io(error),
        }
    }
}
