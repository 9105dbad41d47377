//! The state of one partition's log in memory, and its locks.

use std::path::Path;
use std::sync::atomic::{AtomicBool, AtomicI64, AtomicU32, AtomicU64, Ordering};
use std::sync::{Arc, MutexGuard};

use model::Mutex;

use crate::LogSettings;
use crate::epochs::Epochs;
use crate::files::open_files::OpenFiles;
use crate::integrity::fences::Fences;
use crate::read::warm_offsets::WarmOffsets;
use crate::segments::index::IndexTail;
use crate::segments::name::{Kind, Name};
use crate::segments::segment::Segment;
use crate::write::write_buffer::{BufferMemory, WriteBuffer};

/// The state that the log shares with its running checkpoints and compaction, and with the
/// [`FileCache`](crate::FileCache).
///
/// Locks are taken in this order: `compacting`, `write_lock`, `state`.
pub(crate) struct SharedLog {
    pub(crate) files: Arc<OpenFiles>,
    pub(crate) dir: Arc<Path>,
    pub(crate) log_start: AtomicI64,
    pub(crate) log_end: AtomicI64,
    /// Bytes of batches in all segments, including the batches in the write buffer.
    pub(crate) size_bytes: AtomicU64,
    /// An estimate of the records that can be read without waiting for the disk.
    pub(crate) warmth: WarmOffsets,
    /// True if the directory was compared with the description. The first use of the log does this.
    pub(crate) prepared: AtomicBool,
    /// True after a failed sync; no checkpoint succeeds from then on. An open segment that is being closed holds this
    /// lock while it syncs its files, so that a checkpoint waits for the result.
    pub(crate) sync_failed: Arc<Mutex<bool>>,
    /// True if the partition's files were removed. No file is written any more.
    pub(crate) deleted: AtomicBool,
    /// The corrupt ranges that readers must not get.
    pub(crate) fences: Fences,
    /// The number of [`CompactionHold`](crate::CompactionHold)s. No segment is compacted while there is one.
    pub(crate) compaction_holds: AtomicU32,
    /// Locked during each step of a compaction, and by everything that must not run during such a step.
    pub(crate) compacting: Mutex<()>,
    /// Locked while the list of segments or their files are changed, also during a slow write. Readers do not wait for
    /// it.
    pub(crate) write_lock: Mutex<()>,
    /// Locked for short times only, and never while a file is read or written.
    pub(crate) state: Mutex<LogState>,
}

/// The state of the log that is changed under a lock.
pub(crate) struct LogState {
    pub(crate) settings: LogSettings,
    /// The segments, ordered by base offset. The last one is the active segment.
    pub(crate) segments: Vec<Segment>,
    /// The newest batches of the active segment, which are not in its files yet. The buffer is in an `Arc`, so that it
    /// can be written to the files without holding the `state` lock.
    pub(crate) buffer: Arc<WriteBuffer>,
    pub(crate) epochs: Epochs,
    /// The offset below which compaction has left at most one record of each key.
    pub(crate) cleaned_to: i64,
    /// Dropped segments whose files still exist. No new description names them.
    pub(crate) dropped: Vec<Name>,
    /// The objects of dropped segments, which are still in the bucket.
    pub(crate) dropped_objects: Vec<String>,
    /// Data that a crash left after the checkpoint. The first checkpoint after the start removes it.
    pub(crate) leftovers: Vec<Leftover>,
    /// True if the partition's directory exists.
    pub(crate) has_dir: bool,
    /// True if files were created since the last checkpoint. The next one must sync the partition's directory.
    pub(crate) new_names: bool,
    /// True if the partition's directory may be new. The next checkpoint must sync the directories above it.
    pub(crate) new_dir: bool,
    /// True if the state differs from the last description.
    pub(crate) changed: bool,
}

/// Data that a crash left behind from appends after the last checkpoint: bytes beyond the described length of a file,
/// or a file that is not described.
///
/// The journal replay writes the same bytes again, so nothing is truncated before the replay. With thousands of
/// partitions, truncating would take most of the restart time, since file systems are slow at freeing space and
/// allocating it again. No reader goes beyond the lengths in the segment's metadata. The first checkpoint removes the
/// bytes that the replay has not written.
pub(crate) struct Leftover {
    pub(crate) name: Name,
    pub(crate) kind: Kind,
    /// The length of the file.
    pub(crate) bytes: u64,
}

impl SharedLog {
    pub(crate) fn write_lock(&self) -> MutexGuard<'_, ()> {
        self.write_lock.lock()
    }

    pub(crate) fn state(&self) -> MutexGuard<'_, LogState> {
        self.state.lock()
    }

    /// Returns true if the segment was dropped, or replaced by a compaction.
    pub(crate) fn is_gone(&self, name: Name) -> bool {
        self.state().place_of(name).is_none()
    }

    /// Returns the end offset of each segment: the base offset of the next segment, or the log end.
    pub(crate) fn segment_ends<'s>(&'s self, state: &'s LogState) -> impl Iterator<Item = i64> + 's {
        let end = self.log_end.load(Ordering::Acquire);
        let starts = state.segments.iter().skip(1).map(|segment| segment.info.base_offset);
        starts.chain(std::iter::once(end)).take(state.segments.len())
    }
}

impl LogState {
    /// Returns the segment's position in the list, if the segment is still there.
    pub(crate) fn place_of(&self, name: Name) -> Option<usize> {
        let place = self.segments.binary_search_by_key(&name.base_offset, |segment| segment.info.base_offset).ok()?;
        (self.segments[place].name() == name).then_some(place)
    }

    /// Returns the segments whose files are on this disk.
    pub(crate) fn here(&self) -> impl Iterator<Item = &Segment> {
        self.segments.iter().filter(|segment| segment.is_here)
    }

    /// Returns the active segment with the actual lengths of its files, which exclude the write buffer.
    pub(crate) fn active_in_files(&self) -> Option<Segment> {
        let mut active = self.segments.last()?.clone();
        // The sum includes the headers in the buffer, so the file would look corrupt.
        active.info.header_sum = active.info.header_sum.filter(|_| self.files_end().is_none());
        active.info.log_bytes -= self.buffer.batches().len() as u64;
        active.info.exclude(&self.buffer.index_tail);
        Some(active)
    }

    /// Returns the offset after the last batch in the files, or `None` if the write buffer holds no batches.
    pub(crate) fn files_end(&self) -> Option<i64> {
        self.buffer.base_offset()
    }

    /// Discards the batches and index entries in the write buffer. Their segment must be gone, too.
    pub(crate) fn drop_buffer(&mut self, memory: &BufferMemory) {
        let buffer = Arc::make_mut(&mut self.buffer);
        buffer.clear(memory, false);
        buffer.index_tail = IndexTail::default();
    }
}

impl Drop for SharedLog {
    /// Gives the memory of the write buffer back to the other logs.
    fn drop(&mut self) {
        let memory = self.files.clone();
        self.state().drop_buffer(&memory.buffer_memory);
    }
}
