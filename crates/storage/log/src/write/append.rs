//! Appends batches to the active segment, and rolls segments.
//!
//! All replicas must roll segments at the same batches. So a roll may depend only on replicated data: the settings, the
//! batches, and the time in the Raft entry. The exceptions are a segment that has lost bytes on this replica
//! (`prepare.rs`), and one that a follower on a full disk has dropped because its leader had deleted all of it.

use std::io::{self, ErrorKind};
use std::sync::atomic::Ordering;
use std::sync::{Arc, MutexGuard};

use disk::Open;
use record::{BatchHeader, HEADER_BYTES};

use crate::files::open_segment::OpenSegment;
use crate::log_state::{LogState, SharedLog};
use crate::segments::index::{OFFSET_ENTRY_BYTES, OffsetEntry, TIME_ENTRY_BYTES, TimeEntry};
use crate::segments::name::{Kind, Name};
use crate::segments::scan::ScanError;
use crate::segments::segment::{IncomingBatch, Segment, SegmentInfo};
use crate::write::flush::Cause;
use crate::{LogError, LogSettings, PartitionLog};

impl PartitionLog {
    /// Appends one batch: its header `head`, and `body`, which is the rest. The caller has set base offset and leader
    /// epoch in the header, and a greatest timestamp that matches the records. `now_ms` is the time in the Raft entry.
    ///
    /// After an error nothing was appended, and the same batch may be tried again.
    pub fn append(&self, head: &BatchHeader, body: &[u8], now_ms: i64) -> Result<(), LogError> {
        let shared = &*self.shared;
        let write_lock = shared.write_lock();
        shared.prepare(&write_lock)?;
        self.check_follows(head)?;
        let batch = IncomingBatch {
            size_bytes: (HEADER_BYTES + body.len()) as u64,
            last_offset: head.last_offset(),
            max_timestamp: head.max_timestamp(),
            now_ms,
        };
        let (mut segment, settings) = shared.segment_for(&write_lock, head.base_offset(), &batch)?;
        if segment.needs_indexes {
            // New index entries are appended after the existing ones, so the existing ones must be correct.
            segment = shared.rebuild_indexes(&write_lock, segment.name())?;
        }
        let parts = [head.as_bytes(), body];
        let is_buffered = shared.reserve_in_buffer(HEADER_BYTES + body.len());
        if !is_buffered {
            shared.write_buffer(&write_lock, Cause::Full(Some(parts)))?;
        }
        let buffer = shared.publish(segment.info, head, &batch, &settings, is_buffered.then_some(parts));
        drop(write_lock); // the thread that is woken below needs it
        if buffer.is_newly_listed {
            self.files.list_buffered(&self.shared);
        }
        if buffer.is_newly_queued {
            self.files.write_behind().add(&self.shared);
        }
        Ok(())
    }

    fn check_follows(&self, head: &BatchHeader) -> Result<(), LogError> {
        let (base, last, end) = (head.base_offset(), head.last_offset(), self.log_end());
        if base >= end && last >= base {
            return Ok(());
        }
        Err(LogError::NotAtEnd { dir: self.dir().to_owned(), base, last, end })
    }
}

/// The changes of a write buffer that the [`FileCache`](crate::FileCache) must hear of.
struct BufferChange {
    is_newly_listed: bool,
    is_newly_queued: bool,
}

impl SharedLog {
    /// Returns the segment for the batch. Rolls a new segment first if one is due.
    fn segment_for(
        &self,
        write_lock: &MutexGuard<'_, ()>,
        base_offset: i64,
        batch: &IncomingBatch,
    ) -> Result<(Segment, LogSettings), LogError> {
        let (active, settings) = {
            let state = self.state();
            (state.segments.last().cloned(), state.settings.clone())
        };
        match active {
            Some(active) => {
                let roll_after_ms = settings.roll_after_ms(&self.dir, active.info.base_offset);
                if !active.info.must_roll_for(batch, &settings, roll_after_ms) {
                    return Ok((active, settings));
                }
                self.close(write_lock, active)?;
            }
            None => self.make_dir()?,
        }
        let segment = Segment::new(SegmentInfo::new(base_offset, batch.now_ms));
        let mut state = self.state();
        state.segments.push(segment.clone());
        state.changed = true;
        Ok((segment, settings))
    }

    /// Closes the active segment: adds a last entry to the time index, so that the index holds the segment's greatest
    /// timestamp, and flushes the write buffer.
    fn close(&self, write_lock: &MutexGuard<'_, ()>, mut active: Segment) -> Result<(), LogError> {
        if active.info.max_timestamp > active.info.indexed_timestamp {
            let mut state = self.state();
            Arc::make_mut(&mut state.buffer).index_tail.push_time(active.info.time_entry());
            active.info.add_time_entry();
            state.replace_active(active.info);
        }
        match self.flush(write_lock) {
            // The file is missing, so the batches that belong at its end are dropped. Reads report the whole segment as
            // corrupt, and appends continue in a new one.
            Err(LogError::Corrupt { .. }) => {
                self.state().drop_buffer(&self.files.buffer_memory);
                Ok(())
            }
            flushed => flushed,
        }
    }

    pub(crate) fn make_dir(&self) -> Result<(), LogError> {
        if self.state().has_dir {
            return Ok(());
        }
        self.files.disk().create_dir_all(&self.dir).map_err(LogError::io(&self.dir))?;
        let mut state = self.state();
        state.has_dir = true;
        state.new_dir = true;
        Ok(())
    }

    /// Makes the batch visible to readers. `buffered` is the batch if it goes to the write buffer, and `None` if it is
    /// in the file already.
    fn publish(
        &self,
        mut info: SegmentInfo,
        head: &BatchHeader,
        batch: &IncomingBatch,
        settings: &LogSettings,
        buffered: Option<[&[u8]; 2]>,
    ) -> BufferChange {
        let position = info.log_bytes;
        info.add_batch(batch);
        info.add_header(head);
        let mut state = self.state();
        let buffer = Arc::make_mut(&mut state.buffer);
        if let Some(parts) = buffered {
            buffer.push(parts, self.log_end.load(Ordering::Acquire), batch.last_offset);
        }
        // Like Kafka's `LogSegment.append`.
        let is_due = position.saturating_sub(info.indexed_position) > settings.index_interval_bytes;
        if is_due && info.has_room_in_indexes(settings) {
            let relative_offset = (batch.last_offset - info.base_offset) as u32;
            buffer.index_tail.push_offset(OffsetEntry { relative_offset, position: position as u32 });
            info.index_bytes += OFFSET_ENTRY_BYTES;
            info.indexed_position = position;
            if info.max_timestamp > info.indexed_timestamp {
                buffer.index_tail.push_time(info.time_entry());
                info.add_time_entry();
            }
        }
        let is_newly_queued = buffer.mark_queued(&self.files.buffer_memory);
        let change = BufferChange { is_newly_listed: buffer.mark_listed(), is_newly_queued };
        let appended = state.replace_active(info);
        self.size_bytes.fetch_add(appended, Ordering::Relaxed);
        state.epochs.assign(head.leader_epoch(), head.base_offset());
        self.log_end.store(head.last_offset() + 1, Ordering::Release);
        self.warmth.appended(appended, head.last_offset() + 1);
        change
    }

    pub(crate) fn io_error(&self, kind: Kind, name: Name) -> impl FnOnce(io::Error) -> LogError {
        move |source| LogError::Io { path: kind.path(&self.dir, name), source }
    }

    /// Returns the files of a segment if they are open.
    pub(crate) fn if_open(&self, name: Name) -> Option<Arc<OpenSegment>> {
        let state = self.state();
        let place = state.place_of(name)?;
        state.segments[place].open.upgrade()
    }

    pub(crate) fn missing_file(&self, segment: &Segment) -> LogError {
        let missing = ScanError::Corrupt { position: 0, problem: "the file is missing".into() };
        self.unreadable(segment, missing, segment.info.base_offset)
    }

    /// Returns the files of a segment, and opens them if necessary.
    pub(crate) fn open(&self, segment: &Segment) -> Result<Arc<OpenSegment>, LogError> {
        if let Some(open) = segment.open.upgrade() {
            open.touch();
            return Ok(open);
        }
        let open = if segment.is_here { self.open_here(segment)? } else { self.open_remote(segment)? };
        let mut state = self.state();
        if let Some(place) = state.place_of(segment.name())
            && state.segments[place].info.object == segment.info.object
        {
            state.segments[place].open = Arc::downgrade(&open);
        }
        Ok(open)
    }

    fn open_here(&self, segment: &Segment) -> Result<Arc<OpenSegment>, LogError> {
        // Only a segment without batches may get a new file. If another segment's file is missing, batches are lost, and
        // the caller must get an error.
        let how = if segment.info.log_bytes == 0 { Open::Create } else { Open::Write };
        match self.files.open(&self.dir, segment.name(), how, &self.sync_failed) {
            Err(LogError::Io { source, .. }) if source.kind() == ErrorKind::NotFound => match segment.info.object {
                Some(_) => self.open_remote(segment), // the files may have been released meanwhile
                None => Err(self.missing_file(segment)),
            },
            opened => opened,
        }
    }
}

impl LogState {
    /// Replaces the facts of the active segment, and returns the number of bytes of batches that were added.
    fn replace_active(&mut self, info: SegmentInfo) -> u64 {
        let Some(active) = self.segments.last_mut() else { return 0 };
        let before = std::mem::replace(&mut active.info, info);
        if info.log_bytes > before.log_bytes {
            active.dirty[Kind::Log as usize] = true;
            self.new_names |= before.log_bytes == 0; // the first write creates the file
        }
        self.changed = true;
        info.log_bytes - before.log_bytes
    }
}

impl SegmentInfo {
    /// Updates the facts for a batch that was appended.
    pub(crate) fn add_batch(&mut self, batch: &IncomingBatch) {
        if self.log_bytes == 0 {
            self.first_timestamp = batch.max_timestamp;
        }
        self.log_bytes += batch.size_bytes;
        self.appended_ms = batch.now_ms;
        if batch.max_timestamp > self.max_timestamp {
            self.max_timestamp = batch.max_timestamp;
            self.max_timestamp_offset = batch.last_offset;
        }
    }

    /// Updates the facts for a [`time_entry`](Self::time_entry) that was added to the index.
    fn add_time_entry(&mut self) {
        self.time_index_bytes += TIME_ENTRY_BYTES;
        self.indexed_timestamp = self.max_timestamp;
    }

    pub(crate) fn time_entry(&self) -> TimeEntry {
        TimeEntry {
            timestamp: self.max_timestamp,
            relative_offset: (self.max_timestamp_offset - self.base_offset) as u32,
        }
    }
}
