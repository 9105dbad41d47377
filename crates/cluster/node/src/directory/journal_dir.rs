//! The location of the journal: the data directory, or `journal.dir` on another disk.
//!
//! The first start with `journal.dir` moves the journal there. Throughout the move, a folder named `journal` always
//! holds a complete journal, because the partial copy and the leftover original have other names. If both locations
//! have such a folder, only the operator knows which is current, so the broker does not start.

use std::io::{self, ErrorKind, IoSlice};
use std::path::{Path, PathBuf};

use config::BrokerConfig;
use disk::{Disk, Open};

use super::{Lock, has_files};
use crate::error::StartError;

/// The name of the folder with the journal's files.
pub(super) const FOLDER: &str = "journal";

/// The folder in `journal.dir` with a copy that is not complete yet.
const COPY: &str = "journal.new";

/// The name of the original folder in the data directory after it has been copied, until it is deleted.
const REMAINS: &str = "journal.old";

/// Bytes that are copied at a time.
const PIECE_BYTES: usize = 1 << 20;

/// Returns the folder with the journal's files.
pub fn folder(config: &BrokerConfig) -> PathBuf {
    config.journal_dir().map_or_else(|| config.data_dir(), Path::to_owned).join(FOLDER)
}

/// Locks `journal.dir`, and moves the journal there if the data directory still has it. The caller holds the lock of the
/// data directory. `is_new` says that no broker has used the data directory.
pub(super) fn open(disk: &dyn Disk, data_dir: &Path, journal_dir: &Path, is_new: bool) -> Result<Lock, StartError> {
    let rejected = |reason: String| StartError::JournalDir { path: journal_dir.to_owned(), reason };
    let failed = |reason: io::Error| rejected(format!("{reason}; fix the problem, or choose another journal.dir"));
    disk.create_dir_all(journal_dir).map_err(failed)?;
    journal_dir.parent().map_or(Ok(()), |parent| disk.sync_dir(parent)).map_err(failed)?;
    let lock = disk.lock(&journal_dir.join(super::LOCK_FILE)).map_err(|reason| match reason.kind() {
        ErrorKind::WouldBlock => rejected("it is in use; give each broker its own directory".to_owned()),
        _ => failed(reason),
    })?;
    let (inside, outside) = (data_dir.join(FOLDER), journal_dir.join(FOLDER));
    match (has_files(disk, &inside).map_err(failed)?, has_files(disk, &outside).map_err(failed)?) {
        (_, true) if is_new => {
            return Err(rejected(format!(
                "it has a journal, but the data directory {} is new; mount the disk with the data, or delete {} to \
                 start empty",
                data_dir.display(),
                outside.display()
            )));
        }
        (true, true) => {
            let (inside, outside) = (inside.display(), outside.display());
            return Err(rejected(format!("both {inside} and {outside} have a journal; move the older one aside")));
        }
        (true, false) => {
            move_journal(disk, data_dir, journal_dir).map_err(failed)?;
            tracing::info!("the journal has moved from {} to {}", inside.display(), outside.display());
        }
        (false, _) => {}
    }
    if let Err(reason) = remove(disk, &data_dir.join(REMAINS)) {
        tracing::warn!(%reason, "{} is no longer needed; delete it", data_dir.join(REMAINS).display());
    }
    Ok(lock)
}

fn move_journal(disk: &dyn Disk, data_dir: &Path, journal_dir: &Path) -> io::Result<()> {
    let (copy, outside) = (journal_dir.join(COPY), journal_dir.join(FOLDER));
    for stale in [&copy, &outside, &data_dir.join(REMAINS)] {
        remove(disk, stale)?;
    }
    if let Err(err) = copy_files(disk, &data_dir.join(FOLDER), &copy) {
        drop(remove(disk, &copy)); // frees the room; the error to return is the first one
        return Err(err);
    }
    disk.rename(&copy, &outside)?;
    disk.sync_dir(journal_dir)?;
    disk.rename(&data_dir.join(FOLDER), &data_dir.join(REMAINS))?;
    disk.sync_dir(data_dir)
}

/// Copies the journal's files in a folder to a new one, and syncs them.
fn copy_files(disk: &dyn Disk, from: &Path, to: &Path) -> io::Result<()> {
    disk.create_dir_all(to)?;
    let mut buffer = vec![0; PIECE_BYTES];
    for name in journal_files(disk, from)? {
        let source = disk.open(&from.join(&name), Open::Read)?;
        let target = disk.open(&to.join(&name), Open::CreateNew)?;
        let bytes = source.len()?;
        for at in (0..bytes).step_by(PIECE_BYTES) {
            let piece = &mut buffer[..PIECE_BYTES.min((bytes - at) as usize)];
            source.read_exact_at(piece, at)?;
            target.write_all_at(&[IoSlice::new(piece)], at)?;
        }
        target.sync_data()?;
    }
    disk.sync_dir(to)
}

/// Removes a folder with a journal's files. Other files stay: the folder may be a link to any directory.
fn remove(disk: &dyn Disk, folder: &Path) -> io::Result<()> {
    if !disk.exists(folder)? {
        return Ok(());
    }
    journal_files(disk, folder)?.try_for_each(|name| disk.remove_file(&folder.join(name)))?;
    disk.remove_dir(folder)
}

fn journal_files(disk: &dyn Disk, folder: &Path) -> io::Result<impl Iterator<Item = String>> {
    Ok(disk.list(folder)?.into_iter().map(|entry| entry.name).filter(|name| journal::is_journal_file(name)))
}

#[cfg(test)]
mod tests {
    use disk::SimDisk;

    use super::*;

    /// The journal's files, with lengths below and above that of a piece.
    const FILES: [(&str, usize); 2] =
        [("00000000000000000001.journal", 100), ("00000000000000000002.journal", PIECE_BYTES + 100)];

    fn content(bytes: usize) -> Vec<u8> {
        (0..bytes).map(|at| (at % 251) as u8).collect()
    }

    fn disk_with_journal(seed: u64) -> SimDisk {
        let (disk, folder) = (SimDisk::new(seed), Path::new("data/journal"));
        disk.create_dir_all(folder).unwrap();
        FILES.iter().for_each(|(name, bytes)| disk::replace(&disk, &folder.join(name), &content(*bytes)).unwrap());
        ["data", ""].iter().for_each(|dir| disk.sync_dir(Path::new(dir)).unwrap());
        disk
    }

    fn start(disk: &SimDisk) -> Result<(), StartError> {
        open(disk, Path::new("data"), Path::new("fast"), false).map(drop)
    }

    #[track_caller]
    fn assert_whole(disk: &SimDisk, folder: &str) {
        for (name, bytes) in FILES {
            let read = disk::read_start(disk, &Path::new(folder).join(name), u64::MAX).unwrap();
            assert!(read == content(bytes), "{folder}/{name}");
        }
    }

    #[test]
    fn a_power_cut_at_any_step_of_the_move_leaves_a_whole_journal() {
        let steps = {
            let disk = disk_with_journal(0);
            let before = disk.mutations();
            start(&disk).unwrap();
            disk.mutations() - before
        };
        for (step, seed) in (1..=steps + 1).flat_map(|step| (0..4).map(move |seed| (step, seed))) {
            let disk = disk_with_journal(seed);
            disk.crash_at(step);
            drop(start(&disk));
            disk.crash();
            let disk = disk.restart(seed);
            match start(&disk) {
                Ok(()) => assert_eq!(disk.list(Path::new("data")).unwrap(), [], "step {step}"),
                Err(err) => {
                    assert!(err.to_string().contains("move the older one aside"), "step {step}: {err}");
                    assert_whole(&disk, "data/journal");
                }
            }
            assert_whole(&disk, "fast/journal");
        }
    }
}
