//! The log of one partition, and its methods that need no file.

use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::Ordering;

use model::Mutex;

use crate::epochs::Epochs;
use crate::files::cache::FileCache;
use crate::integrity::fences::Fences;
use crate::log_state::{LogState, SharedLog};
use crate::read::warm_offsets::WarmOffsets;
use crate::segments::index::IndexTail;
use crate::segments::segment::Segment;
use crate::write::write_buffer::WriteBuffer;
use crate::{LogDescription, LogSettings};

/// The log of one partition. One thread appends, while any number of threads read.
///
/// An unused log takes a few hundred bytes of memory. The first append or read opens its files through the shared
/// [`FileCache`].
pub struct PartitionLog {
    pub(crate) shared: Arc<SharedLog>,
    pub(crate) files: Arc<FileCache>,
}

impl PartitionLog {
    /// Creates a log without records. The first record will have `start_offset` or a greater offset. The first append
    /// makes the directory; before it there is no I/O.
    ///
    /// The parent of the topic's directory must exist and be synced, since checkpoints sync only the directory entries
    /// below that parent.
    pub fn create(files: Arc<FileCache>, dir: PathBuf, settings: LogSettings, start_offset: i64) -> Self {
        let empty = LogDescription {
            log_start: start_offset,
            cleaned_to: 0,
            next_offset: start_offset,
            epochs: Epochs::default(),
            segments: Vec::new(),
            index_tail: IndexTail::default(),
            holes: Vec::new(),
        };
        let log = Self::restore(files, dir, settings, &empty);
        log.shared.state().changed = true;
        log
    }

    /// Restores the log that a manifest describes, without I/O. The first use compares the files with the description.
    /// The first checkpoint removes bytes that are not described and that the journal replay has not written again.
    pub fn restore(files: Arc<FileCache>, dir: PathBuf, settings: LogSettings, description: &LogDescription) -> Self {
        let mut buffer = WriteBuffer::default();
        buffer.index_tail = description.index_tail.clone();
        let state = LogState {
            settings,
            segments: description.segments.iter().map(|info| Segment::new(*info)).collect(),
            buffer: Arc::new(buffer),
            epochs: description.epochs.clone(),
            cleaned_to: description.cleaned_to,
            dropped: Vec::new(),
            dropped_objects: Vec::new(),
            leftovers: Vec::new(),
            has_dir: false,
            new_names: false,
            new_dir: false,
            changed: false,
        };
        PartitionLog {
            shared: Arc::new(SharedLog {
                files: files.open.clone(),
                dir: dir.into(),
                log_start: description.log_start.into(),
                log_end: description.next_offset.into(),
                size_bytes: description.size_bytes().into(),
                warmth: WarmOffsets::new(description.next_offset),
                prepared: false.into(),
                sync_failed: Arc::default(),
                deleted: false.into(),
                fences: Fences::default(),
                compaction_holds: 0.into(),
                compacting: Mutex::default(),
                write_lock: Mutex::default(),
                state: Mutex::new(state),
            }),
            files,
        }
    }

    /// Returns the partition's directory.
    pub fn dir(&self) -> &Path {
        &self.shared.dir
    }

    /// Returns true if the newest segment should have files on the disk, and their directory does not exist. Blocks.
    pub fn has_lost_dir(&self) -> bool {
        let has_files = || self.shared.should_have_files();
        has_files() && matches!(self.shared.files.disk().exists(self.dir()), Ok(false)) && has_files()
    }

    /// Returns the log start offset: the first offset that can be read.
    pub fn log_start(&self) -> i64 {
        self.shared.log_start.load(Ordering::Acquire)
    }

    /// Returns the log end offset: the offset after the last record. This is also the high watermark, since the log
    /// holds committed records only.
    pub fn log_end(&self) -> i64 {
        self.shared.log_end.load(Ordering::Acquire)
    }

    /// Returns the offset below which compaction has left at most one record of each key, or 0 without compaction.
    pub fn cleaned_to(&self) -> i64 {
        self.shared.state().cleaned_to
    }

    /// Returns the bytes of batches in all segments.
    pub fn size_bytes(&self) -> u64 {
        self.shared.size_bytes.load(Ordering::Relaxed)
    }

    /// Returns the offsets of the segment with this offset. From the log end on, the range is empty and begins at the log end.
    pub fn segment_with(&self, offset: i64) -> Range<i64> {
        let state = self.shared.state();
        let mut segments = state.segments.iter().zip(self.shared.segment_ends(&state));
        let found = segments.find(|(_, end)| offset < *end);
        found.map_or_else(|| self.log_end()..self.log_end(), |(segment, end)| segment.info.base_offset..end)
    }

    /// Returns the number of segments.
    pub fn segments(&self) -> usize {
        self.shared.state().segments.len()
    }

    /// Returns the leader epoch of the last batch, if there was a batch.
    pub fn latest_epoch(&self) -> Option<i32> {
        self.shared.state().epochs.latest()
    }

    /// Returns the leader epoch in which `offset` was appended.
    pub fn epoch_at(&self, offset: i64) -> Option<i32> {
        self.shared.state().epochs.at(offset)
    }

    /// Answers OffsetForLeaderEpoch: returns the greatest known epoch up to `epoch` and its end offset, or (-1, -1) if
    /// unknown (KIP-101, KIP-279).
    pub fn end_offset_for_epoch(&self, epoch: i32) -> (i32, i64) {
        self.shared.state().epochs.end_of(epoch, self.log_end())
    }

    /// Returns the settings for the log's files.
    pub fn settings(&self) -> LogSettings {
        self.shared.state().settings.clone()
    }

    /// Changes the settings from the next append on. An entry of the Raft log decides when, so that all replicas roll
    /// segments in the same way.
    pub fn set_settings(&self, settings: LogSettings) {
        self.shared.state().settings = settings;
    }

    /// Moves the log start offset up to `to`, but not beyond the log end. The log start never moves down. Segments that
    /// end at or before the new log start are dropped, even if no segment remains. Their files stay until
    /// [`take_dropped`](Self::take_dropped).
    pub fn advance_start(&self, to: i64) {
        let _write_lock = self.shared.write_lock();
        let to = to.min(self.log_end());
        if to > self.log_start() {
            self.drop_below(to);
        }
    }

    /// Drops all records, as [`advance_start`](Self::advance_start) does, and continues the log at `offset`. Does
    /// nothing if `offset` is not above the log end.
    pub fn begin_anew_at(&self, offset: i64) {
        let _write_lock = self.shared.write_lock();
        if offset > self.log_end() {
            self.drop_below(self.log_end());
            self.shared.log_end.store(offset, Ordering::Release);
            self.shared.log_start.store(offset, Ordering::Release);
        }
    }

    /// Moves start and end of an empty log down to `base_offset`. The log's start offset may lie inside a batch, and
    /// the log must then begin with this whole batch.
    pub fn begin_with(&self, base_offset: i64) {
        let _write_lock = self.shared.write_lock();
        if self.log_start() == self.log_end() && base_offset < self.log_end() {
            self.shared.log_start.store(base_offset, Ordering::Release);
            self.shared.log_end.store(base_offset, Ordering::Release);
        }
    }

    fn drop_below(&self, to: i64) {
        let shared = &*self.shared;
        let mut state = shared.state();
        let ends: Vec<i64> = shared.segment_ends(&state).collect();
        let dropped = ends.partition_point(|end| *end <= to);
        if dropped == ends.len() {
            state.drop_buffer(&shared.files.buffer_memory);
        }
        for segment in state.segments.drain(..dropped).collect::<Vec<_>>() {
            shared.size_bytes.fetch_sub(segment.info.log_bytes, Ordering::Relaxed);
            state.dropped.push(segment.name());
            state.dropped_objects.extend(segment.info.object_name(&shared.dir));
        }
        state.epochs.truncate_before(to);
        state.changed = true;
        shared.log_start.store(to, Ordering::Release);
    }

    /// Returns the files of segments that were dropped, or replaced by a compaction. Some may not exist. The caller
    /// removes them once a durable manifest has stopped naming them and `file.delete.delay.ms` has passed.
    pub fn take_dropped(&self) -> Vec<PathBuf> {
        let dropped = std::mem::take(&mut self.shared.state().dropped);
        let dir = &self.shared.dir;
        if !dropped.is_empty() {
            self.shared.files.forget(|open| *open.dir == **dir && dropped.contains(&open.name));
        }
        dropped.iter().flat_map(|name| name.paths(dir)).collect()
    }
}

impl std::fmt::Debug for PartitionLog {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("PartitionLog")
            .field("dir", &self.dir())
            .field("log_start", &self.log_start())
            .field("log_end", &self.log_end())
            .finish_non_exhaustive()
    }
}
