//! The write buffer: collects the newest batches of a log in memory, so that they reach the files of the active segment
//! in large writes.
//!
//! A write of a few hundred bytes costs as much as one of many KiB. A crash loses nothing: the journal keeps the
//! batches until a checkpoint has written and synced them. Readers are served from the buffer. A buffer is
//! [written behind](crate::WriteBehind) the appends when it is full, or when memory is short. Every few seconds the broker calls
//! [`FileCache::write_buffers`](crate::FileCache::write_buffers), so that other programs find nearly all records in the files.

use std::sync::atomic::{AtomicUsize, Ordering};

use bytes::Bytes;
use record::BatchHeader;

use crate::read::range::ReadRange;
use crate::segments::index::IndexTail;

/// The size from which a write buffer is written. A larger write would cost hardly less for each byte.
const FULL_BUFFER_BYTES: usize = 256 << 10;

/// The maximum number of bytes of batches in the write buffer of one log. A batch of the default maximum size fits behind a
/// full buffer.
const MAX_BUFFER_BYTES: usize = 2 << 20;

/// The smallest amount of memory that a write buffer takes.
const MIN_BUFFER_BYTES: usize = 1 << 10;

/// The memory for the write buffers of all logs of a broker.
pub(crate) struct BufferMemory {
    /// Bytes that no buffer has reserved.
    remaining: AtomicUsize,
    total: usize,
}

impl BufferMemory {
    pub(crate) fn new(bytes: usize) -> Self {
        BufferMemory { remaining: AtomicUsize::new(bytes), total: bytes }
    }

    pub(crate) fn reserved_bytes(&self) -> usize {
        self.total - self.remaining.load(Ordering::Relaxed)
    }

    /// Returns true if buffers must be written before they are full. Otherwise appends would soon find no memory, and would
    /// have to wait for the files.
    fn is_short(&self) -> bool {
        self.remaining.load(Ordering::Relaxed) < self.total / 4
    }

    /// Reserves `bytes`. Returns false if not enough memory is left.
    fn reserve(&self, bytes: usize) -> bool {
        let subtract = |remaining: usize| remaining.checked_sub(bytes);
        self.remaining.try_update(Ordering::Relaxed, Ordering::Relaxed, subtract).is_ok()
    }

    fn release(&self, bytes: usize) {
        self.remaining.fetch_add(bytes, Ordering::Relaxed);
    }
}

/// The batches at the end of the active segment that are not in its files. The lengths in
/// [`SegmentInfo`](crate::segments::segment::SegmentInfo) include them.
#[derive(Clone, Default)]
pub(crate) struct WriteBuffer {
    /// Whole batches.
    batches: Vec<u8>,
    /// The last offset of each batch, and its end in `batches`.
    ends: Vec<(i64, usize)>,
    /// The offset after the last batch in the files.
    base_offset: i64,
    /// New entries of the offset index and of the time index. They may belong to batches in the files.
    pub(crate) index_tail: IndexTail,
    /// The bytes that `batches` has reserved of the [`BufferMemory`].
    reserved_bytes: usize,
    activity: Activity,
    /// True if the buffer waits to be [written behind](crate::WriteBehind).
    is_queued: bool,
}

/// The place of a log in the periodic [writing of all buffers](crate::FileCache::write_buffers).
#[derive(Clone, Copy, Default, PartialEq)]
enum Activity {
    /// The log is not in the [`FileCache`](crate::FileCache)'s list.
    #[default]
    Unlisted,
    /// The log has had an append since the last round.
    Busy,
    /// The log has had none, and gets one more round.
    Idle,
}

/// Batches from the write buffer.
pub(crate) struct BufferedBatches {
    pub(crate) bytes: Bytes,
    /// True if no more of the requested batches follow.
    pub(crate) to_end: bool,
}

impl WriteBuffer {
    /// Reserves room for another batch. Returns false if the batch is too large for the buffer or for the memory that is
    /// left. The caller must then write it to the file.
    pub(crate) fn reserve(&mut self, batch_bytes: usize, memory: &BufferMemory) -> bool {
        let needed = self.batches.len() + batch_bytes;
        if needed > MAX_BUFFER_BYTES {
            return false;
        }
        if needed > self.reserved_bytes {
            let reserved_bytes = needed.next_power_of_two().max(MIN_BUFFER_BYTES);
            if !memory.reserve(reserved_bytes - self.reserved_bytes) {
                return false;
            }
            self.reserved_bytes = reserved_bytes;
            self.batches.reserve_exact(reserved_bytes - self.batches.len());
        }
        true
    }

    /// Adds a batch, for which room is [reserved](Self::reserve). `from` is the log end offset before it.
    pub(crate) fn push(&mut self, parts: [&[u8]; 2], from: i64, last_offset: i64) {
        if self.batches.is_empty() {
            self.base_offset = from;
        }
        parts.iter().for_each(|part| self.batches.extend_from_slice(part));
        self.ends.push((last_offset, self.batches.len()));
    }

    /// Marks the log as being in the file cache's list of logs with buffered data, unless the buffer is empty. Returns
    /// true if the log was not marked before; the caller must then add it to the list.
    pub(crate) fn mark_listed(&mut self) -> bool {
        !self.is_empty() && std::mem::replace(&mut self.activity, Activity::Busy) == Activity::Unlisted
    }

    /// Begins a round of [`write_buffers`](crate::FileCache::write_buffers). Returns true if the log has had an append since
    /// the last round, and stays in the list.
    pub(crate) fn begin_round(&mut self) -> bool {
        let is_busy = self.activity == Activity::Busy;
        self.activity = if is_busy { Activity::Idle } else { Activity::Unlisted };
        is_busy
    }

    /// Marks the buffer as queued if it should be written now. Returns true if the caller must add it to the queue.
    pub(crate) fn mark_queued(&mut self, memory: &BufferMemory) -> bool {
        let is_due = self.is_full() || (!self.batches.is_empty() && memory.is_short());
        is_due && !std::mem::replace(&mut self.is_queued, true)
    }

    /// Returns the offset after the last batch in the files, or `None` if the buffer holds no batches.
    pub(crate) fn base_offset(&self) -> Option<i64> {
        (!self.batches.is_empty()).then_some(self.base_offset)
    }

    /// Returns true if a larger write would gain nothing.
    pub(crate) fn is_full(&self) -> bool {
        self.batches.len() >= FULL_BUFFER_BYTES
    }

    pub(crate) fn batches(&self) -> &[u8] {
        &self.batches
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.batches.is_empty() && self.index_tail.is_empty()
    }

    /// Returns a copy of whole batches, from the one that holds `from` or follows it. Returns `None` if that batch is
    /// in the files.
    pub(crate) fn read(
        &self,
        &ReadRange { from, to, max_bytes, min_one_batch, .. }: &ReadRange,
    ) -> Option<BufferedBatches> {
        if self.batches.is_empty() || from < self.base_offset {
            return None;
        }
        let first = self.ends.partition_point(|(last_offset, _)| *last_offset < from);
        if first == self.ends.len() {
            return None; // beyond the log end
        }
        let start = first.checked_sub(1).map_or(0, |before| self.ends[before].1);
        let limit = start.saturating_add(usize::try_from(max_bytes).unwrap_or(usize::MAX));
        // These counts include the batches before `first`.
        let count_by_offset = self.count_starting_before(to);
        let count_by_size = self.ends.partition_point(|(_, end)| *end <= limit);
        let min_count = first + usize::from(min_one_batch);
        let count = count_by_size.max(min_count).min(count_by_offset).max(first);
        let end = count.checked_sub(1).map_or(start, |last| self.ends[last].1);
        Some(BufferedBatches {
            bytes: Bytes::copy_from_slice(&self.batches[start..end]),
            to_end: count >= count_by_offset,
        })
    }

    /// Returns the number of batches that begin before an offset.
    fn count_starting_before(&self, offset: i64) -> usize {
        let ending_before = self.ends.partition_point(|(last_offset, _)| *last_offset < offset);
        let next = ending_before.checked_sub(1).map_or(0, |last| self.ends[last].1);
        let next_straddles_offset =
            BatchHeader::copy_of(&self.batches[next..]).is_some_and(|next| next.base_offset() < offset);
        ending_before + usize::from(next_straddles_offset)
    }

    /// Forgets the batches, since they were written, or dropped with their segment. If `keeps_buffer`, their memory stays
    /// reserved, for a log that will soon fill it again.
    pub(crate) fn clear(&mut self, memory: &BufferMemory, keeps_buffer: bool) {
        self.batches.clear();
        self.ends.clear();
        self.is_queued = false;
        if !keeps_buffer {
            memory.release(std::mem::take(&mut self.reserved_bytes));
            (self.batches, self.ends) = Default::default();
        }
    }
}
