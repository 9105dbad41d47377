//! The recovery of a journal at start. It reads the files in order, from the oldest one that is needed. At the first
//! write that is not valid, there are three cases:
//!
//! * The next file continues after the last valid write. Then the current file ends here.
//! * No write in any file says that this position was synced. Then this is an unfinished write, and the journal is cut
//!   off here.
//! * Otherwise the bytes are corrupt. If only payloads are bad, their Raft groups are known, and these groups reject
//!   requests. If the write's head or its table of records is bad, the groups are unknown, and the journal is not
//!   opened.

mod choose;
mod replay;
mod scan;

use std::collections::BTreeMap;
use std::io::{self, IoSlice};
use std::path::PathBuf;
use std::sync::Arc;

use model::RaftGroupId;

use crate::files::{Dir, OpenFile, ReadableFiles};
use crate::format::write::WriteHeader;
use crate::format::{PAGE_BYTES, Position};
use crate::group::Group;
use crate::{Corruption, JournalError, Options, Recovery};
use choose::{SelectedFiles, choose};
use replay::Replay;
use scan::{FoundWrite, Scan};

/// The files and positions with which the writer continues.
pub(crate) struct Tail {
    pub(crate) current: OpenFile,
    /// The position of the next write in the current file. 0 if the file has no header yet.
    pub(crate) offset: u64,
    /// The end of the last write, in the current file or the one before.
    pub(crate) end: Position,
    /// The number of this opening of the journal. It is greater than in any write that was found.
    pub(crate) opening: u32,
    /// A file that was made in advance and is not used yet.
    pub(crate) next: Option<OpenFile>,
    /// The files before the current one, with the ends of their last writes.
    pub(crate) older: BTreeMap<u32, (OpenFile, u64)>,
    /// Files without needed entries.
    pub(crate) free: Vec<OpenFile>,
    /// The groups whose state is only in the older files, because they were corrupt until this opening.
    pub(crate) restored: Vec<Arc<Group>>,
}

/// The result of a recovery.
pub(crate) struct RecoveredJournal {
    pub(crate) groups: BTreeMap<RaftGroupId, Arc<Group>>,
    pub(crate) files: ReadableFiles,
    pub(crate) tail: Tail,
    pub(crate) recovery: Recovery,
}

/// Reads the journal. Creates the first file if there is none. See the module.
pub(crate) fn recover(dir: &Dir, identity: [u8; 16], options: &Options) -> Result<RecoveredJournal, JournalError> {
    let dir_error = |what| move |source| JournalError::Io { what, path: dir.path.clone(), source };
    dir.create().map_err(dir_error("create the directory"))?;
    let mut files = dir.open_all().map_err(dir_error("open the files in"))?;
    let is_new = files.is_empty();
    if is_new {
        let first = dir.zero(1, options.first_file_bytes, || false).map_err(dir_error("create the first file in"))?;
        files.push(first);
    }
    let SelectedFiles { free, before_gap, files } = choose(dir, identity, files)?;
    let mut reading = Reading::new(dir, identity, files);
    reading.read_all()?;
    if !is_new {
        reading.make_durable().map_err(dir_error("sync the last file in"))?;
    }
    // A file that grew for a large entry may never have been synced. Its next header will promise its present length.
    let mut grown = free.iter().chain(&before_gap).filter(|file| file.len > options.file_bytes);
    grown.try_for_each(|file| file.file.sync_data()).map_err(dir_error("sync a file in"))?;
    reading.remove_surplus().map_err(dir_error("remove unused files in"))?;
    Ok(reading.finish(free, before_gap))
}

/// The progress of reading the journal.
struct Reading<'a> {
    dir: &'a Dir,
    identity: [u8; 16],
    /// The files to read, and behind them files that are not used yet. Never empty.
    files: Vec<OpenFile>,
    /// The index in `files` of the file that is being read.
    current: usize,
    /// The position of the next write in this file.
    offset: u64,
    /// The end of the last write, or `None` before the first one.
    end: Option<Position>,
    /// The files that were read completely, with the ends of their last writes.
    older: BTreeMap<u32, (OpenFile, u64)>,
    replay: Replay<'a>,
    recovery: Recovery,
    /// The greatest synced position in the heads of all writes.
    synced: Position,
    /// The number of times that the journal had been opened when the last write was made.
    opening: u32,
    /// The greatest `opening` in the heads of all writes, including writes that are cut off.
    greatest_opening: u32,
}

impl<'a> Reading<'a> {
    fn new(dir: &'a Dir, identity: [u8; 16], files: Vec<OpenFile>) -> Self {
        Reading {
            dir,
            identity,
            files,
            current: 0,
            offset: PAGE_BYTES,
            end: None,
            older: BTreeMap::new(),
            replay: Replay::new(dir),
            recovery: Recovery::default(),
            synced: Position::default(),
            opening: 0,
            greatest_opening: 0,
        }
    }

    /// Reads all files up to the end of the journal.
    fn read_all(&mut self) -> Result<(), JournalError> {
        loop {
            let file = self.files[self.current].clone();
            let mut scan = Scan::new(&file, self.identity);
            let read = self.read_file(&mut scan);
            self.recovery.bytes += scan.bytes_read;
            read?;
            if !self.next_file_follows()? {
                return Ok(());
            }
            self.older.insert(file.generation, (file, self.offset));
            self.current += 1;
            self.offset = PAGE_BYTES;
        }
    }

    /// Reads the current file up to its last write.
    fn read_file(&mut self, scan: &mut Scan<'_>) -> Result<(), JournalError> {
        loop {
            let write = scan.write_at(self.offset).map_err(|e| self.unreadable(e))?;
            match write.filter(|write| self.is_next(&write.head)) {
                Some(write) if write.is_good() => self.accept(write),
                other => {
                    if self.next_file_follows()? || !self.was_synced(scan)? {
                        return Ok(());
                    }
                    // The bytes are corrupt. If the control is good, only payloads are bad, and the replay records the
                    // corruption for their groups.
                    let write = other.ok_or_else(|| self.corrupt())?;
                    self.accept(write);
                }
            }
        }
    }

    /// Returns true if the write follows the last one, and is not a stale write that an earlier recovery cut off.
    fn is_next(&self, head: &WriteHeader) -> bool {
        head.opening >= self.opening && self.end.is_none_or(|end| head.previous == end)
    }

    fn accept(&mut self, write: FoundWrite) {
        self.offset = write.end.offset();
        self.end = Some(write.end);
        self.synced = self.synced.max(write.head.synced);
        self.opening = write.head.opening;
        self.greatest_opening = self.greatest_opening.max(self.opening);
        self.recovery.clean_stop = write.head.clean_stop;
        self.replay.apply(write);
    }

    /// Returns true if the next file continues at the position reached in this file.
    fn next_file_follows(&self) -> Result<bool, JournalError> {
        let Some(next) = self.files.get(self.current + 1) else { return Ok(false) };
        let head = Scan::new(next, self.identity).head_at(PAGE_BYTES).map_err(|e| self.unreadable(e))?;
        Ok(head.is_some_and(|head| self.end == Some(head.previous) && head.opening >= self.opening))
    }

    /// Returns true if the current position was synced, so that the bytes here are corrupt. Reads the heads of all
    /// later writes, which hold the synced position. If none of them covers this position, the journal ends here.
    fn was_synced(&mut self, scan: &mut Scan<'_>) -> Result<bool, JournalError> {
        let started = scan.starts_at(self.offset).map_err(|e| self.unreadable(e))?;
        let mut heads = scan.heads_from(self.offset).map_err(|e| self.unreadable(e))?;
        for later in &self.files[self.current + 1..] {
            let mut scan = Scan::new(later, self.identity);
            heads.extend(scan.heads_from(PAGE_BYTES).map_err(|e| self.unreadable(e))?);
            self.recovery.bytes += scan.bytes_read;
        }
        for head in &heads {
            self.synced = self.synced.max(head.synced);
            self.greatest_opening = self.greatest_opening.max(head.opening);
        }
        let here = Position::new(scan.file.generation, self.offset);
        let was_synced = self.synced > here;
        if !was_synced && (started || !heads.is_empty()) {
            self.recovery.torn = Some((self.dir.file_path(here.generation()), here.offset()));
        }
        Ok(was_synced)
    }

    fn corrupt(&self) -> JournalError {
        let what = "a synced write has a wrong checksum".to_owned();
        JournalError::Corrupt(Corruption { file: self.path(), position: self.offset, group: None, what })
    }

    fn unreadable(&self, source: io::Error) -> JournalError {
        JournalError::Io { what: "read", path: self.path(), source }
    }

    fn path(&self) -> PathBuf {
        self.dir.file_path(self.files[self.current].generation)
    }

    /// Makes everything that was read durable, since it counts as durable from now on. Some of it may be in memory
    /// only: the process may have died before its fsync, or an fsync may have failed, after which the kernel regards
    /// the pages as clean. So all bytes that no write proves to be synced are written again and synced.
    fn make_durable(&self) -> io::Result<()> {
        let current = &self.files[self.current];
        let is_unused = self.end.is_none_or(|end| end.generation() != current.generation);
        let current = (current, if is_unused { 0 } else { self.offset });
        let older = self.older.range(self.synced.generation()..).map(|(_, (file, end))| (file, *end));
        let mut buffer = vec![0; 1 << 20];
        for (OpenFile { generation, file, .. }, end) in older.chain([current]) {
            let mut from = if self.synced.generation() == *generation { self.synced.offset() } else { 0 };
            while from < end {
                let piece = buffer.len().min((end - from) as usize);
                file.read_exact_at(&mut buffer[..piece], from)?;
                file.write_all_at(&[IoSlice::new(&buffer[..piece])], from)?;
                from += piece as u64;
            }
            file.sync_data()?;
        }
        self.dir.sync()
    }

    /// Removes unused files except one, since only one file is made in advance. After a power cut in relaxed mode they
    /// may have writes, which were cut off. So the newest goes first: a gap would let the next recovery start with them.
    fn remove_surplus(&mut self) -> io::Result<()> {
        for file in self.files.drain((self.current + 2).min(self.files.len())..).rev() {
            self.dir.remove(file.generation)?;
            self.dir.sync()?;
        }
        Ok(())
    }

    fn finish(mut self, mut free: Vec<OpenFile>, before_gap: Vec<OpenFile>) -> RecoveredJournal {
        let files = ReadableFiles::default();
        self.files.iter().for_each(|file| files.insert(file));
        let oldest = before_gap.first().unwrap_or(&self.files[0]);
        let start = Position::new(oldest.generation, PAGE_BYTES);
        let current = self.files[self.current].clone();
        let unused = self.end.is_none_or(|end| end.generation() != current.generation);
        self.recovery.entries = self.replay.entries();
        let omitted = self.replay.omitted_from(self.end.unwrap_or_default().generation());
        let (groups, corruption) = self.replay.finish(&self.files[0], start);
        let restored = omitted.iter().map(|id| groups[id].clone()).filter(|it| it.state.lock().corruption.is_none());
        if corruption.is_empty() {
            free.extend(before_gap);
        } else {
            // A corrupt group gets its entries back if the missing file is restored, so the files before the gap are
            // kept.
            self.older.extend(before_gap.into_iter().map(|file| (file.generation, (file.clone(), file.len))));
        }
        self.recovery.corruption = corruption;
        let tail = Tail {
            current,
            offset: if unused { 0 } else { self.offset },
            end: self.end.unwrap_or_default(),
            opening: self.greatest_opening + 1,
            next: self.files.get(self.current + 1).cloned(),
            older: self.older,
            free,
            restored: restored.collect(),
        };
        RecoveredJournal { groups, files, tail, recovery: self.recovery }
    }
}
