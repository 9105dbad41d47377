//! Prepares a log at its first use after a restart: compares the partition's directory with the description in the
//! manifest, and records the data that a crash has left behind.

use std::collections::BTreeMap;
use std::io;
use std::sync::MutexGuard;
use std::sync::atomic::Ordering;

use disk::Open;

use crate::log_state::{Leftover, SharedLog};
use crate::segments::name::{Kind, Name};
use crate::segments::segment::{Segment, SegmentInfo};
use crate::write::flush::Cause;
use crate::{LogError, PartitionLog};

impl PartitionLog {
    /// Compares the lengths of the segments' files with the description, and [fences](Self::fence_corruption) the batches that
    /// are missing. Writes nothing if none are. Blocks.
    ///
    /// # Errors
    /// Errors of the disk.
    pub fn fence_short_segments(&self) -> Result<(), LogError> {
        // Appends only add to the files. After any other change since this copy, a segment is scanned without need.
        let segments: Vec<SegmentInfo> = {
            let state = self.shared.state();
            let older = state.segments.iter().rev().skip(1);
            state.active_in_files().iter().chain(older).map(|segment| segment.info).collect()
        };
        let lengths = self.shared.file_lengths()?.unwrap_or_default();
        for info in segments.iter().filter(|info| info.object.is_none()) {
            if lengths.get(&Kind::Log.file_name(info.name())).unwrap_or(&0) < &info.log_bytes {
                self.fence_corruption(info.base_offset.max(self.log_start()))?;
            }
        }
        Ok(())
    }
}

impl SharedLog {
    /// Prepares the log for a reader. Takes `write_lock` only at the first use.
    pub(crate) fn prepare_once(&self) -> Result<(), LogError> {
        if self.prepared.load(Ordering::Acquire) {
            return Ok(());
        }
        self.prepare(&self.write_lock())
    }

    /// Compares the files with the description. Undescribed files are removed, unless they may come from appends after
    /// the checkpoint. Such files, and bytes beyond the described length of a file, are recorded as
    /// [leftovers](Leftover). A lost directory is created again, so that the journal can be replayed into it.
    ///
    /// Nothing is synced here: after a crash this function runs again.
    pub(crate) fn prepare(&self, write_lock: &MutexGuard<'_, ()>) -> Result<(), LogError> {
        if self.prepared.load(Ordering::Acquire) {
            return Ok(());
        }
        let disk = self.files.disk();
        // The described files are taken out first.
        let mut undescribed = match self.file_lengths()? {
            Some(lengths) => lengths,
            None if self.should_have_files() => self.make_dir().map(|()| BTreeMap::new())?,
            None => {
                self.state().drop_buffer(&self.files.buffer_memory); // index entries without their files
                self.prepared.store(true, Ordering::Release);
                return Ok(());
            }
        };
        let (mut segments, active, dropped) = {
            let state = self.state();
            // The durable manifest may still name segments that were dropped since.
            (state.segments.clone(), state.active_in_files().map(|active| active.info), state.dropped.clone())
        };
        let mut lacks_files = false;
        let (mut leftovers, end) = (Vec::new(), self.log_end.load(Ordering::Acquire));
        for segment in &mut segments {
            let log = undescribed.get(&Kind::Log.file_name(segment.name()));
            segment.is_here =
                segment.info.object.is_none() || log.is_some_and(|bytes| *bytes >= segment.info.log_bytes);
            lacks_files |= segment.is_here && log.is_none();
            let kinds: &[Kind] = if segment.is_here { &Kind::ALL } else { &[] };
            let in_files = active.filter(|active| active.name() == segment.name()).unwrap_or(segment.info);
            for &kind in kinds {
                let bytes = undescribed.remove(&kind.file_name(segment.name())).unwrap_or(0);
                if self.check_length(segment, kind, bytes, in_files.bytes_of(kind)) {
                    leftovers.push(Leftover { name: segment.name(), kind, bytes });
                }
            }
        }
        for kept in dropped.iter().flat_map(|name| Kind::ALL.map(|kind| kind.file_name(*name))) {
            undescribed.remove(&kept);
        }
        for (file, bytes) in undescribed {
            match Kind::of_file(&file) {
                Some((kind, name)) if name.digits == Name::DIGITS && name.base_offset >= end => {
                    leftovers.push(Leftover { name, kind, bytes });
                }
                _ => {
                    let path = self.dir.join(file);
                    disk.remove_file(&path).map_err(LogError::io(&path))?;
                }
            }
        }
        let mut state = self.state();
        state.has_dir = true;
        // The process that created the directory may have died before syncing the parent directory.
        state.new_dir |= segments.is_empty() || lacks_files;
        state.segments = segments;
        state.leftovers = leftovers;
        drop(state);
        self.prepared.store(true, Ordering::Release);
        self.try_to_write_buffer(write_lock, Cause::Flush); // the index entries from the manifest
        Ok(())
    }

    /// Returns the files of the directory with their lengths, or `None` if it does not exist.
    fn file_lengths(&self) -> Result<Option<BTreeMap<String, u64>>, LogError> {
        match self.files.disk().list(&self.dir) {
            Ok(entries) => Ok(Some(entries.into_iter().filter(|it| !it.is_dir).map(|it| (it.name, it.len)).collect())),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
            Err(error) => Err(LogError::io(&self.dir)(error)),
        }
    }

    /// Returns true if the newest segment should have files on the disk.
    pub(crate) fn should_have_files(&self) -> bool {
        let state = self.state();
        let is_written = state.has_dir || state.active_in_files().is_some_and(|it| it.info.log_bytes > 0);
        let is_local = state.segments.last().is_some_and(|segment| segment.info.object.is_none());
        is_written && is_local && !self.deleted.load(Ordering::Acquire)
    }

    /// Returns true if a file is longer than described. If it is too short, marks the segment: the next append starts a
    /// new segment, or the next read rebuilds the indexes.
    fn check_length(&self, segment: &mut Segment, kind: Kind, bytes: u64, described: u64) -> bool {
        if bytes < described {
            let file = kind.path(&self.dir, segment.name());
            tracing::warn!(file = %file.display(), bytes, described, "a file is shorter than at the last checkpoint");
            match kind {
                // Readers would not find a batch that is appended after the missing bytes.
                Kind::Log => segment.info.sealed = true,
                Kind::OffsetIndex | Kind::TimeIndex => segment.needs_indexes = true,
            }
        }
        bytes > described
    }

    /// Truncates or removes the leftovers that the journal replay has not written again.
    pub(crate) fn remove_leftovers(&self) {
        let _write_lock = self.write_lock();
        let (leftovers, segments) = {
            let mut state = self.state();
            (std::mem::take(&mut state.leftovers), state.segments.clone())
        };
        for Leftover { name, kind, bytes } in leftovers {
            let segment = segments.iter().find(|segment| segment.name() == name);
            let valid_bytes = segment.map_or(0, |segment| segment.info.bytes_of(kind));
            if bytes <= valid_bytes {
                continue;
            }
            let path = kind.path(&self.dir, name);
            let disk = self.files.disk();
            let done = match segment {
                Some(_) => disk.open(&path, Open::Write).and_then(|file| file.set_len(valid_bytes)),
                None => disk.remove_file(&path),
            };
            if let Err(error) = done {
                tracing::warn!(file = %path.display(), %error, "leftovers of a crash could not be removed from a file");
            }
        }
    }
}
