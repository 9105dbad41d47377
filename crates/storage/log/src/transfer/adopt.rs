//! Replaces a log by another replica's log, from the files that a transfer has fetched.

use std::io::{self, ErrorKind, IoSlice};
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use disk::{File, Open};

use super::stage::{StagedFiles, file_name};
use super::{MissingPart, PIECE_BYTES, SegmentPlan};
use crate::log_state::SharedLog;
use crate::segments::name::{Kind, Name};
use crate::segments::segment::Segment;
use crate::{LogDescription, LogError, PartitionLog};

impl PartitionLog {
    /// Makes this log equal to the log `theirs`, from its own files and from the files that a
    /// [`Transfer`](super::Transfer) with the same tag has written to the directory `stage`. These files become files of
    /// the log, so no transfer may write to them any more.
    ///
    /// The next checkpoint makes the change durable. A crash before it leaves the log as the last checkpoint described
    /// it. Files that are not needed any more are returned by [`take_dropped`](Self::take_dropped).
    ///
    /// After an error the log must be restored before it is used again.
    pub fn adopt(&self, theirs: &LogDescription, stage: &Path, tag: &str) -> Result<(), LogError> {
        let shared = &*self.shared;
        let _none_compacts = shared.compacting.lock();
        shared.prepare_once()?;
        // Otherwise the next checkpoint would truncate the bytes that this function appends to a segment.
        shared.remove_leftovers();
        let write_lock = shared.write_lock();
        shared.flush(&write_lock)?;
        let plans = shared.plans_to(theirs)?;
        if !plans.is_empty() {
            shared.make_dir()?;
        }
        let staged = StagedFiles::open(&**shared.files.disk(), stage)?;
        let mut segments = Vec::new();
        for plan in plans {
            let segment = shared.adopt_segment(&plan, &staged, tag)?;
            shared.fences.add(segment.name(), plan.holes);
            segments.push(segment);
        }
        shared.replace_all(theirs, segments);
        Ok(())
    }
}

impl SharedLog {
    fn adopt_segment(&self, plan: &SegmentPlan, staged: &StagedFiles, tag: &str) -> Result<Segment, LogError> {
        match &plan.missing {
            MissingPart::Nothing(segment) => {
                let mut segment = segment.clone();
                // An entry may have sealed the other replica's segment after its last batch.
                (segment.info.sealed, segment.info.object) = (plan.theirs.sealed, plan.theirs.object);
                Ok(segment)
            }
            MissingPart::End(segment, _) => self.extend(segment, plan, staged, tag),
            MissingPart::InBucket => Ok(Segment { is_here: false, ..Segment::new(plan.theirs) }),
            MissingPart::All => self.move_in(plan, staged, tag),
        }
    }

    /// Writes the missing bytes after the end of a local segment. Readers do not see these bytes yet.
    fn extend(
        &self,
        segment: &Segment,
        plan: &SegmentPlan,
        staged: &StagedFiles,
        tag: &str,
    ) -> Result<Segment, LogError> {
        let (name, here) = (segment.name(), segment.info.log_bytes);
        let mut extended = Segment { open: segment.open.clone(), ..Segment::new(plan.theirs) };
        if plan.theirs.log_bytes > here {
            let from = staged.start_of(plan.theirs.name(), "", here).ok_or_else(|| self.not_fetched(name))?;
            let file = file_name(plan.theirs.name(), Kind::Log, from, "");
            let path = staged.whole(&file, plan.theirs.log_bytes - from).ok_or_else(|| self.not_fetched(name))?;
            // The checkpoint syncs this handle, concurrently with those of other logs.
            let open = self.open(segment)?;
            self.copy(&path, here - from, (&*open.log, &Kind::Log.path(&self.dir, name)), here)?;
            open.wrote();
            extended.open = Arc::downgrade(&open);
        }
        for kind in Kind::INDEXES {
            match self.staged_index(plan, kind, staged, tag) {
                Some(path) => drop(self.copy_whole(&path, &kind.path(&self.dir, name))?),
                None => extended.needs_indexes |= plan.theirs.bytes_of(kind) > 0,
            }
        }
        extended.mark_dirty();
        Ok(extended)
    }

    /// Links a whole segment into the log's directory. The file name must be unused, since the durable manifest may
    /// reference the existing files.
    fn move_in(&self, plan: &SegmentPlan, staged: &StagedFiles, tag: &str) -> Result<Segment, LogError> {
        let theirs = plan.theirs.name();
        let name = if self.is_in_use(theirs)? { self.free_name(theirs, 0)? } else { theirs };
        let mut segment = Segment::new(plan.theirs);
        segment.info.digits = name.digits;
        let log = file_name(theirs, Kind::Log, 0, if plan.is_pristine { "" } else { tag });
        let log = staged.whole(&log, plan.theirs.log_bytes).ok_or_else(|| self.not_fetched(theirs))?;
        let moves = Kind::INDEXES.map(|kind| (kind, self.staged_index(plan, kind, staged, tag)));
        for (kind, path) in moves.into_iter().chain([(Kind::Log, Some(log))]) {
            match path {
                Some(path) => self.link(&path, &kind.path(&self.dir, name))?,
                None => segment.needs_indexes |= plan.theirs.bytes_of(kind) > 0,
            }
        }
        segment.mark_dirty();
        Ok(segment)
    }

    /// Returns the path of a fetched index file. A missing index is rebuilt later.
    fn staged_index(
        &self,
        plan: &SegmentPlan,
        kind: Kind,
        staged: &StagedFiles,
        tag: &str,
    ) -> Option<std::path::PathBuf> {
        let bytes = plan.theirs.bytes_of(kind);
        staged.whole(&file_name(plan.theirs.name(), kind, 0, tag), bytes).filter(|_| bytes > 0)
    }

    /// Links a staged file into the log's directory. Copies the file if the file system has no hard links.
    fn link(&self, from: &Path, to: &Path) -> Result<(), LogError> {
        match self.files.disk().link(from, to) {
            Err(error) if matches!(error.kind(), ErrorKind::Unsupported | ErrorKind::PermissionDenied) => {
                // Sync now: the checkpoint uses another file handle, to which the kernel may not report a failed write-back.
                self.copy_whole(from, to)?.sync_data().map_err(LogError::io(to))
            }
            linked => linked.map_err(LogError::io(to)),
        }
    }

    /// Copies a file over the beginning of another, and returns that one.
    fn copy_whole(&self, from: &Path, to: &Path) -> Result<Arc<dyn File>, LogError> {
        let target = self.files.disk().open(to, Open::Create).map_err(LogError::io(to))?;
        self.copy(from, 0, (&*target, to), 0).map(|()| target)
    }

    /// Copies the rest of a file, from `position` on, to the position `at` of another file.
    fn copy(
        &self,
        from: &Path,
        mut position: u64,
        (target, to): (&dyn File, &Path),
        mut at: u64,
    ) -> Result<(), LogError> {
        let source = self.files.disk().open(from, Open::Read).map_err(LogError::io(from))?;
        let mut buffer = vec![0; PIECE_BYTES];
        loop {
            let read = source.read_at(&mut buffer, position).map_err(LogError::io(from))?;
            if read == 0 {
                return Ok(());
            }
            target.write_all_at(&[IoSlice::new(&buffer[..read])], at).map_err(LogError::io(to))?;
            position += read as u64;
            at += read as u64;
        }
    }

    /// Replaces the state of the log in memory, which makes the new segments visible to readers.
    fn replace_all(&self, theirs: &LogDescription, segments: Vec<Segment>) {
        let mut state = self.state();
        let old = std::mem::replace(&mut state.segments, segments);
        let gone: Vec<Name> = old.iter().map(Segment::name).filter(|name| state.place_of(*name).is_none()).collect();
        state.dropped.extend(gone);
        state.epochs = theirs.epochs.clone();
        state.cleaned_to = theirs.cleaned_to;
        state.changed = true;
        state.new_names |= !state.segments.is_empty();
        let bytes = state.segments.iter().map(|segment| segment.info.log_bytes).sum();
        let before = self.size_bytes.swap(bytes, Ordering::Relaxed);
        // Store the log end last: a reader that sees the new end must find the segments.
        self.log_start.store(theirs.log_start, Ordering::Release);
        self.log_end.store(theirs.next_offset, Ordering::Release);
        self.warmth.appended(bytes.saturating_sub(before), theirs.next_offset);
    }

    fn not_fetched(&self, name: Name) -> LogError {
        let source = io::Error::new(ErrorKind::NotFound, "the segment was not fetched from the leader");
        LogError::Io { path: Kind::Log.path(&self.dir, name), source }
    }
}

impl Segment {
    fn mark_dirty(&mut self) {
        self.dirty = Kind::ALL.map(|kind| self.info.bytes_of(kind) > 0 && (kind == Kind::Log || !self.needs_indexes));
    }
}
