//! Writes the newest batches of a log to the files of the active segment.

use std::io::{ErrorKind, IoSlice};
use std::sync::atomic::Ordering;
use std::sync::{Arc, MutexGuard};

use disk::Open;

use crate::LogError;
use crate::log_state::{LogState, SharedLog};
use crate::read::range::ReadRange;
use crate::segments::index::IndexTail;
use crate::segments::name::{Kind, Name};
use crate::segments::segment::Segment;
use crate::write::write_back::Target;
use crate::write::write_buffer::BufferedBatches;

/// The number of index entries that may stay in memory after their batches were written. Until the entries are written,
/// readers find the batches after the last written entry by scanning their headers, and each checkpoint stores the entries.
const MAX_WAITING_INDEX_ENTRIES: usize = 32;

/// The reason why a write buffer is written.
#[derive(Clone, Copy)]
pub(crate) enum Cause<'a> {
    /// The files must hold the whole log.
    Flush,
    /// The files must hold all batches, but index entries may wait.
    Batches,
    /// The buffer is full, or has no room for this batch, which is written after it. More batches will follow.
    Full(Option<[&'a [u8]; 2]>),
}

impl SharedLog {
    /// Reserves room for a batch of this size. Returns false if there is none, and the caller must
    /// [write](Self::write_buffer) the batch to the file.
    pub(crate) fn reserve_in_buffer(&self, batch_bytes: usize) -> bool {
        Arc::make_mut(&mut self.state().buffer).reserve(batch_bytes, &self.files.buffer_memory)
    }

    /// Reads batches of the write buffer, from the one that holds `from` or follows it. Returns `None` if that batch is
    /// in the files, or if `from` is below the log start. The caller then searches the segments, which gives the right
    /// error.
    pub(crate) fn read_buffer(&self, range: &ReadRange) -> Option<BufferedBatches> {
        let state = self.state();
        let is_in_log = range.from >= self.log_start.load(Ordering::Acquire);
        state.buffer.read(range).filter(|_| is_in_log)
    }

    /// Writes the write buffer to the files, so that they hold the whole log.
    pub(crate) fn flush(&self, write_lock: &MutexGuard<'_, ()>) -> Result<(), LogError> {
        self.write_buffer(write_lock, Cause::Flush)
    }

    /// Returns a segment after a flush, so that its files have all its batches. Returns `None` if it is gone.
    pub(crate) fn flushed_segment(
        &self,
        write_lock: &MutexGuard<'_, ()>,
        name: Name,
    ) -> Result<Option<Segment>, LogError> {
        self.flush(write_lock)?;
        let state = self.state();
        Ok(state.place_of(name).map(|place| state.segments[place].clone()))
    }

    /// Writes the write buffer if the disk allows it. Otherwise a later append or checkpoint reports the error.
    pub(crate) fn try_to_write_buffer(&self, write_lock: &MutexGuard<'_, ()>, cause: Cause<'_>) {
        if let Err(error) = self.write_buffer(write_lock, cause) {
            tracing::debug!(dir = %self.dir.display(), %error, "the newest records stay in memory for now");
        }
    }

    /// Writes the write buffer. After an error the write buffer is as before. Readers see a batch in `cause` only after the
    /// caller has added it to the segment's facts.
    ///
    /// The `state` lock is not held during the write, since the disk may be slow and readers must continue.
    pub(crate) fn write_buffer(&self, write_lock: &MutexGuard<'_, ()>, cause: Cause<'_>) -> Result<(), LogError> {
        let batch = match cause {
            Cause::Flush | Cause::Batches => None,
            Cause::Full(batch) => batch,
        };
        if self.deleted.load(Ordering::Acquire) {
            return Ok(());
        }
        if !self.state().buffer.is_empty() {
            self.prepare(write_lock)?; // a restored log may have index entries before its first use
        }
        let (active, buffer) = {
            let mut state = self.state();
            let Some(active) = state.active_in_files() else { return Ok(()) };
            if state.buffer.is_empty() && batch.is_none() {
                state.drop_buffer(&self.files.buffer_memory); // it may have kept its memory
                return Ok(());
            }
            (active, state.buffer.clone())
        };
        self.write_batches(&active, std::iter::once(buffer.batches()).chain(batch.into_iter().flatten()))?;
        let writes_indexes =
            matches!(cause, Cause::Flush) || buffer.index_tail.offset_entries() >= MAX_WAITING_INDEX_ENTRIES;
        if writes_indexes {
            self.write_indexes(&active, &buffer.index_tail)?;
        }
        drop(buffer); // otherwise `make_mut` would copy it
        let mut state = self.state();
        let buffer = Arc::make_mut(&mut state.buffer);
        // A log that has filled the whole buffer with appends will soon fill it again.
        buffer.clear(&self.files.buffer_memory, matches!(cause, Cause::Full(_)) && buffer.is_full());
        if writes_indexes {
            state.clear_index_tail();
        }
        Ok(())
    }

    fn write_batches<'a>(&self, active: &Segment, parts: impl Iterator<Item = &'a [u8]>) -> Result<(), LogError> {
        let parts: Vec<IoSlice<'_>> = parts.filter(|part| !part.is_empty()).map(IoSlice::new).collect();
        if parts.is_empty() {
            return Ok(());
        }
        let open = self.open(active)?;
        let position = active.info.log_bytes;
        open.log.write_all_at(&parts, position).map_err(self.io_error(Kind::Log, active.name()))?;
        open.wrote();
        let end = position + parts.iter().map(|part| part.len() as u64).sum::<u64>();
        open.trusted.add(position..end);
        let target =
            || Target { path: Kind::Log.path(&self.dir, active.name()), sync_failed: self.sync_failed.clone() };
        self.files.write_back.wrote(&*open.log, target, position, end);
        Ok(())
    }

    /// Appends entries to the index files, which don't stay open. So a failed write-back may go unnoticed, but readers
    /// confirm each entry, and rebuild an index that is wrong.
    fn write_indexes(&self, active: &Segment, tail: &IndexTail) -> Result<(), LogError> {
        for kind in Kind::INDEXES.into_iter().filter(|kind| !tail.bytes_of(*kind).is_empty()) {
            let file = self.files.disk().open(&kind.path(&self.dir, active.name()), Open::Create);
            let entries = [IoSlice::new(tail.bytes_of(kind))];
            match file.and_then(|file| file.write_all_at(&entries, active.info.bytes_of(kind))) {
                // The directory is gone with the batches, which readers report.
                Err(error) if error.kind() == ErrorKind::NotFound => return Err(self.missing_file(active)),
                written => written.map_err(self.io_error(kind, active.name()))?,
            }
        }
        Ok(())
    }
}

impl LogState {
    /// Forgets the index entries that were written. No description includes them from now on, so the next checkpoint must
    /// sync their files.
    fn clear_index_tail(&mut self) {
        let tail = std::mem::take(&mut Arc::make_mut(&mut self.buffer).index_tail);
        let Some(active) = self.segments.last_mut() else { return };
        for kind in Kind::INDEXES.into_iter().filter(|kind| !tail.bytes_of(*kind).is_empty()) {
            active.dirty[kind as usize] = true;
            self.new_names |= active.info.bytes_of(kind) == tail.bytes_of(kind).len() as u64;
        }
    }
}
