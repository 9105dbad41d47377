//! Checkpoints of a log: syncs its files while appends continue. A manifest may describe the files only after this
//! sync.

use std::io::{self, ErrorKind};
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use disk::{Disk, File, Open, is_out_of_descriptors};

use crate::description::LogDescription;
use crate::log_state::{LogState, SharedLog};
use crate::segments::name::{Kind, Name};
use crate::write::flush::Cause;
use crate::{LogError, PartitionLog};

impl PartitionLog {
    /// Returns true if the log has changed since the last description.
    pub fn is_dirty(&self) -> bool {
        self.shared.state().changed
    }

    /// Returns a description of the log as it is now, and the job that syncs its files. Store the description in a
    /// manifest only after the job has succeeded. Records that are appended in the meantime are not in the description.
    pub fn begin_checkpoint(&self) -> (LogDescription, SyncJob) {
        let shared = &self.shared;
        let mut state = shared.state();
        let description = shared.describe(&state);
        state.changed = false;
        let job = SyncJob { work: state.take_work(), shared: shared.clone(), done: false };
        (description, job)
    }

    /// Returns a description of the log as it is now, for another replica that copies its files. Flushes the write
    /// buffer first. Do not store this description in a manifest, since the files are not synced: use
    /// [`begin_checkpoint`](Self::begin_checkpoint).
    pub fn describe(&self) -> Result<LogDescription, LogError> {
        let shared = &*self.shared;
        let write_lock = shared.write_lock();
        shared.flush(&write_lock)?;
        // The batches of a hole that is not located have valid checksums, so they can be copied.
        let holes = self.holes().into_iter().filter(|hole| hole.start.is_located).collect();
        Ok(LogDescription { holes, ..shared.describe(&shared.state()) })
    }

    /// Removes the partition's directory with all files, and the topic's directory if it is then empty. Call this once
    /// no durable manifest names the partition and `file.delete.delay.ms` has passed. The log must not be used
    /// afterwards.
    pub fn delete_all_files(&self) -> Result<(), LogError> {
        let dir = &self.shared.dir;
        // A running compaction ends after its current step.
        let _none_compacts = self.shared.compacting.lock();
        let _write_lock = self.shared.write_lock();
        self.shared.deleted.store(true, Ordering::Release);
        self.shared.files.forget(|open| *open.dir == **dir);
        delete_dir(&**self.shared.files.disk(), dir)
    }
}

/// Removes a partition's directory like [`PartitionLog::delete_all_files`], but for a partition whose log is not open.
pub fn delete_dir(disk: &dyn Disk, dir: &Path) -> Result<(), LogError> {
    let entries = match disk.list(dir) {
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(()),
        other => other.map_err(LogError::io(dir))?,
    };
    for entry in entries.iter().filter(|entry| !entry.is_dir) {
        let path = dir.join(&entry.name);
        disk.remove_file(&path).map_err(LogError::io(&path))?;
    }
    disk.remove_dir(dir).map_err(LogError::io(dir))?;
    // This fails while the topic has other partitions. Listing them instead would take quadratic time for a whole topic.
    if let Some(topic) = dir.parent()
        && let Err(error) = disk.remove_dir(topic)
        && error.kind() != ErrorKind::DirectoryNotEmpty
    {
        tracing::debug!(dir = %topic.display(), %error, "the topic's directory stays");
    }
    Ok(())
}

/// The files and directories that a checkpoint of a log must sync. Run the job on a thread that may block. A job that
/// is dropped before it has run leaves its work to the next checkpoint.
#[must_use = "a description may be used only after its job has run"]
pub struct SyncJob {
    shared: Arc<SharedLog>,
    work: Work,
    done: bool,
}

/// The files and directories to sync.
#[derive(Default)]
struct Work {
    files: Vec<(Name, Kind)>,
    /// True to sync the partition's directory.
    new_names: bool,
    /// True to sync the two directories above it.
    new_dir: bool,
}

impl SharedLog {
    fn describe(&self, state: &LogState) -> LogDescription {
        LogDescription {
            holes: Vec::new(),
            log_start: self.log_start.load(Ordering::Acquire),
            next_offset: self.log_end.load(Ordering::Acquire),
            cleaned_to: state.cleaned_to,
            epochs: state.epochs.clone(),
            segments: state.segments.iter().map(|segment| segment.info).collect(),
            index_tail: state.buffer.index_tail.clone(),
        }
    }
}

impl LogState {
    fn take_work(&mut self) -> Work {
        let mut files = Vec::new();
        for segment in &mut self.segments {
            let dirty = std::mem::take(&mut segment.dirty);
            let kinds = Kind::ALL.into_iter().filter(|kind| dirty[*kind as usize]);
            files.extend(kinds.map(|kind| (segment.name(), kind)));
        }
        Work { files, new_names: std::mem::take(&mut self.new_names), new_dir: std::mem::take(&mut self.new_dir) }
    }
}

impl SyncJob {
    /// Returns true if there is nothing to sync.
    pub fn is_empty(&self) -> bool {
        self.work.files.is_empty() && !self.work.new_names && !self.work.new_dir
    }

    /// Writes the buffered batches, and syncs files, then directories. If a file can't be opened, this job fails, and the
    /// next checkpoint takes over its work.
    ///
    /// After a failed sync no checkpoint of this log succeeds any more: the kernel may have dropped the unsynced pages,
    /// and a second fsync would not report it. A restart appends the records from the journal again.
    pub fn run(mut self) -> Result<(), LogError> {
        // A file that the cache closes during this job is synced as it is closed. The second check detects a failure of
        // such a sync, which the kernel reported only to the closed handle.
        let synced = self.check_earlier_syncs().and_then(|()| self.sync()).and_then(|()| self.check_earlier_syncs());
        let is_final = synced.as_ref().is_err_and(LogError::is_final);
        if is_final {
            *self.shared.sync_failed.lock() = true;
        }
        self.done = is_final || synced.is_ok();
        synced
    }

    fn check_earlier_syncs(&self) -> Result<(), LogError> {
        if *self.shared.sync_failed.lock() {
            Err(LogError::SyncFailedBefore { dir: self.shared.dir.to_path_buf() })
        } else {
            Ok(())
        }
    }

    fn sync(&self) -> Result<(), LogError> {
        self.shared.write_buffer(&self.shared.write_lock(), Cause::Batches).map_err(|error| match error {
            LogError::Corrupt { path, .. } => removed(&path),
            error => error,
        })?;
        self.shared.remove_leftovers();
        let SharedLog { files, dir, .. } = &*self.shared;
        for (name, kind) in &self.work.files {
            let path = kind.path(dir, *name);
            match self.file(*name, *kind) {
                Ok(file) => file.sync_data().map_err(LogError::sync(&path))?,
                // The segment was dropped or compacted, and its files are already removed.
                Err(error) if error.kind() == ErrorKind::NotFound && self.shared.is_gone(*name) => {}
                Err(error) if error.kind() == ErrorKind::NotFound => return Err(removed(&path)),
                Err(error) => return Err(LogError::io(&path)(error)),
            }
        }
        // Sync the partition's directory first, then the two directories above it.
        let own = self.work.new_names.then_some(&**dir);
        let parents = dir.ancestors().skip(1).take(if self.work.new_dir { 2 } else { 0 });
        for dir in own.into_iter().chain(parents) {
            files.disk().sync_dir(dir).map_err(|error| {
                if is_out_of_descriptors(&error) { LogError::io(dir)(error) } else { LogError::sync(dir)(error) }
            })?;
        }
        Ok(())
    }

    /// Returns the file handle that wrote the batches, if it is still open, because the kernel is sure to report a failed
    /// write-back to this handle. Otherwise opens the file again: the old handle was synced before it was closed.
    /// Fails if the file was removed, since its sync would succeed.
    fn file(&self, name: Name, kind: Kind) -> io::Result<Arc<dyn File>> {
        let SharedLog { files, dir, .. } = &*self.shared;
        let path = kind.path(dir, name);
        match self.shared.if_open(name).filter(|_| kind == Kind::Log) {
            Some(open) if files.disk().exists(&path)? => Ok(open.to_sync()),
            _ => files.disk().open(&path, Open::Write),
        }
    }
}

/// Returns the error for a file that something else has removed. Only a replay of the journal can write its new records again.
fn removed(path: &Path) -> LogError {
    LogError::sync(path)(io::Error::new(ErrorKind::NotFound, "the file was removed"))
}

impl Drop for SyncJob {
    fn drop(&mut self) {
        if self.done || self.is_empty() {
            return;
        }
        let mut state = self.shared.state();
        for (name, kind) in &self.work.files {
            if let Some(place) = state.place_of(*name) {
                state.segments[place].dirty[*kind as usize] = true;
            }
        }
        state.new_names |= self.work.new_names;
        state.new_dir |= self.work.new_dir;
        state.changed = true;
    }
}

impl std::fmt::Debug for SyncJob {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("SyncJob")
            .field("dir", &self.shared.dir)
            .field("files", &self.work.files)
            .finish_non_exhaustive()
    }
}
