//! Writes the files of a backup to a data directory. A download can be resumed, even with another plan or by another
//! process, and then reads only the pieces that are still missing.

use std::collections::BTreeSet;
use std::io::{self, ErrorKind, IoSlice};
use std::path::{Component, Path, PathBuf};
use std::sync::Arc;

use disk::{Disk, Open};
use serde::{Deserialize, Serialize};
use uuid::Uuid;

use crate::backup::META;
use crate::location::BackupLocation;
use crate::mark::Mark;
use crate::pieces::LocatedPiece;
use crate::plan::{Plan, RestoreError};
use crate::state::{State, is_journal};

/// The file with the [`Progress`] of an unfinished restore.
const PROGRESS_FILE: &str = "tidelog.restoring";

/// The folders with a backup's files. Anything else in the directory is left alone.
const FOLDERS: [&str; 3] = ["groups", "journal", "topics"];

/// The progress is saved after this many bytes, but at most `MAX_SAVES` times. Each save syncs the files.
const SAVE_BYTES: u64 = 16 << 20;
const MAX_SAVES: u64 = 200;

/// A restore into a data directory.
pub struct Download {
    disk: Arc<dyn Disk>,
    dir: PathBuf,
    progress: Progress,
}

#[derive(Serialize, Deserialize)]
struct Progress {
    /// The id with which the restore takes the backup over.
    id: Uuid,
    /// The pieces that have been written to the local files.
    written: BTreeSet<LocatedPiece>,
}

/// Returns true if a directory has an unfinished restore.
///
/// # Errors
/// Errors of the disk.
pub fn is_restoring(disk: &dyn Disk, dir: &Path) -> io::Result<bool> {
    disk.exists(&dir.join(PROGRESS_FILE))
}

impl Download {
    /// Continues the directory's unfinished restore, or prepares a new one with this `id`. Writes nothing.
    ///
    /// # Errors
    /// `NotEmpty` or `Io`.
    pub fn open(disk: Arc<dyn Disk>, dir: &Path, id: Uuid) -> Result<Self, RestoreError> {
        let mut progress = Progress { id, written: BTreeSet::new() };
        if is_restoring(&*disk, dir)? {
            let json = disk::read_start(&*disk, &dir.join(PROGRESS_FILE), u64::MAX)?;
            progress = serde_json::from_slice(&json).unwrap_or(progress);
        } else if !files(&*disk, dir)?.is_empty() {
            return Err(RestoreError::NotEmpty);
        }
        Ok(Download { disk, dir: dir.to_owned(), progress })
    }

    /// Returns the id with which this restore [takes over](BackupLocation::take_over).
    pub fn id(&self) -> Uuid {
        self.progress.id
    }

    /// Makes the directory contain exactly the files of a plan. `report` receives the bytes downloaded so far, and the
    /// total. With `accept_loss`, lost pieces are filled with zeros, the journal is truncated at its first lost piece,
    /// and descriptions of the losses are returned. Blocks.
    ///
    /// # Errors
    /// `Corrupt` or `Io`.
    pub fn run(
        &mut self,
        location: &BackupLocation,
        plan: &Plan,
        accept_loss: bool,
        report: &mut dyn FnMut(u64, u64),
    ) -> Result<Vec<String>, RestoreError> {
        let state = &plan.chain.state;
        let mut pieces = state.located_pieces()?;
        self.prepare_files(state, &pieces)?;
        pieces.retain(|piece| !self.progress.written.contains(piece));
        let total = state.piece_bytes();
        let mut done = total - pieces.iter().map(|piece| piece.bytes).sum::<u64>();
        let (mut saved, mut losses, mut lost_of_journal) = (done, BTreeSet::new(), BTreeSet::new());
        report(done, total);
        let read = location.read_pieces(&pieces, &mut |piece, content| {
            let file = self.disk.open(&self.dir.join(&piece.file), Open::Write)?;
            match content {
                Ok(content) => {
                    file.write_all_at(&[IoSlice::new(content)], piece.at)?;
                    self.progress.written.insert(piece.clone());
                }
                Err(problem) => {
                    losses.insert(format!("{problem} (it had a part of {})", piece.file));
                    if !accept_loss {
                        return Err(ErrorKind::InvalidData.into());
                    }
                    file.write_all_at(&[IoSlice::new(&vec![0; piece.bytes as usize])], piece.at)?;
                    lost_of_journal.extend(is_journal(&piece.file).then(|| (piece.file.clone(), piece.at)));
                }
            }
            done += piece.bytes;
            if done - saved >= SAVE_BYTES.max(total / MAX_SAVES) {
                self.save()?;
                saved = done;
            }
            report(done, total);
            Ok(())
        });
        let (saved, mut losses) = (self.save(), Vec::from_iter(losses));
        if !accept_loss && !losses.is_empty() {
            return Err(RestoreError::Corrupt(losses));
        }
        read.and(saved)?;
        if let Some((name, at)) = lost_of_journal.first() {
            self.cut_journal(state, name, *at)?;
            losses.push(
                "no complete state is left, so topics end at different times, and some may be missing".to_owned(),
            );
        }
        Ok(losses)
    }

    /// Truncates the journal at position `at` of `from_file`, and removes its later files. The broker then starts as
    /// after a power cut.
    fn cut_journal(&mut self, state: &State, from_file: &str, at: u64) -> io::Result<()> {
        self.release_journal()?;
        for (name, copied) in state.files.iter().filter(|(name, _)| is_journal(name) && ***name >= *from_file) {
            if name == from_file && at > 0 {
                let file = self.disk.open(&self.dir.join(name), Open::Write)?;
                file.set_len(at).and_then(|()| file.set_len(copied.bytes))?;
            } else {
                self.disk.remove_file(&self.dir.join(name))?;
            }
        }
        Ok(())
    }

    /// Creates the files of a state with their lengths, and removes whatever an earlier plan has written beyond them.
    fn prepare_files(&mut self, state: &State, pieces: &[LocatedPiece]) -> io::Result<()> {
        let existing: BTreeSet<String> = files(&*self.disk, &self.dir)?.into_iter().collect();
        self.progress.written.retain(|piece| existing.contains(&piece.file) && pieces.binary_search(piece).is_ok());
        self.save()?;
        for name in existing.iter().filter(|name| !state.files.contains_key(*name)) {
            self.disk.remove_file(&self.dir.join(name))?;
        }
        FOLDERS.iter().try_for_each(|folder| remove_empty_dirs(&*self.disk, &self.dir.join(folder)))?;
        for (name, copied) in &state.files {
            let mut parts = Path::new(name).components();
            if !FOLDERS.iter().any(|folder| Path::new(name).starts_with(folder))
                || !parts.all(|part| matches!(part, Component::Normal(_)))
            {
                return Err(io::Error::other(format!("{name:?} is not a file of a data directory")));
            }
            let path = self.dir.join(name);
            self.disk.create_dir_all(path.parent().unwrap_or(&self.dir))?;
            let file = self.disk.open(&path, Open::Create)?;
            file.set_len(copied.pieces.last_key_value().map_or(0, |(at, last)| at + last.bytes))?;
            file.set_len(copied.bytes)?;
        }
        Ok(())
    }

    fn save(&self) -> io::Result<()> {
        if !self.progress.written.is_empty() {
            self.disk.sync_tree(&self.dir)?;
        }
        disk::replace(&*self.disk, &self.dir.join(PROGRESS_FILE), &serde_json::to_vec(&self.progress)?)
    }

    /// Allows the caller to change the journal. If the restore is repeated, the journal is downloaded again.
    ///
    /// # Errors
    /// Errors of the disk.
    pub fn release_journal(&mut self) -> io::Result<()> {
        self.progress.written.retain(|piece| !is_journal(&piece.file));
        self.disk.sync_tree(&self.dir)?;
        self.save()
    }

    /// Writes `tidelog.meta`, without which the directory counts as new. `is_exact` says that the broker continues with
    /// exactly the files of the plan, so that they need not be uploaded again.
    ///
    /// # Errors
    /// Errors of the disk.
    pub fn complete(&self, plan: &Plan, is_exact: bool) -> io::Result<()> {
        let (disk, dir) = (&*self.disk, &self.dir);
        let states = plan.chain.id.iter().filter(|_| is_exact).map(|id| id.number).collect();
        Mark { owner: self.id(), states, is_restored: true, processes: Vec::new() }.write(disk, dir)?;
        disk::replace(disk, &dir.join(META), plan.meta().as_bytes())?;
        disk.remove_file(&dir.join(PROGRESS_FILE))?;
        disk.sync_dir(dir)
    }
}

/// Returns the files in the [`FOLDERS`], by their paths in the data directory.
fn files(disk: &dyn Disk, dir: &Path) -> io::Result<Vec<String>> {
    let (mut found, mut folders) = (Vec::new(), Vec::from(FOLDERS.map(str::to_owned)));
    while let Some(folder) = folders.pop() {
        if disk.exists(&dir.join(&folder))? {
            for entry in disk.list(&dir.join(&folder))? {
                (if entry.is_dir { &mut folders } else { &mut found }).push(format!("{folder}/{}", entry.name));
            }
        }
    }
    Ok(found)
}

/// Removes the directories below `dir` that have no files.
fn remove_empty_dirs(disk: &dyn Disk, dir: &Path) -> io::Result<()> {
    let entries = if disk.exists(dir)? { disk.list(dir)? } else { Vec::new() };
    for inner in entries.iter().filter(|entry| entry.is_dir).map(|entry| dir.join(&entry.name)) {
        remove_empty_dirs(disk, &inner)?;
        if disk.list(&inner)?.is_empty() {
            disk.remove_dir(&inner)?;
        }
    }
    Ok(())
}
