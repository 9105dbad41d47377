//! Stops using directories once they were removed, replaced or unmounted.
//!
//! Open files keep working after that, and paths lead nowhere or to somebody else's files. So each use of a path first checks
//! that the directories are still in place. After one failed check, all their paths are errors.

use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use crate::{Disk, Entry, File, Open, Status};

/// A disk with guarded directories.
pub struct GuardedDisk {
    disk: Arc<dyn Disk>,
    /// An open file in each guarded directory, with its inode. The inodes of directories would not do: they can be reused,
    /// and on some file systems they change.
    locks: Vec<(PathBuf, (u64, u64))>,
    /// The subdirectories that must exist.
    folders: Vec<PathBuf>,
    /// The description of the first failed check.
    loss: OnceLock<String>,
}

impl GuardedDisk {
    /// Guards the directories that contain `locks`, which the caller keeps [locked](Disk::lock). Returns `None` if the file
    /// system can't identify files.
    pub fn new(disk: Arc<dyn Disk>, locks: Vec<PathBuf>, folders: Vec<PathBuf>) -> io::Result<Option<Self>> {
        let identify = |path: PathBuf| Ok(disk.status(&path)?.map(|status| (path, status.inode)));
        let locks: Option<Vec<_>> = locks.into_iter().map(identify).collect::<io::Result<_>>()?;
        Ok(locks.map(|locks| GuardedDisk { disk, locks, folders, loss: OnceLock::new() }))
    }

    /// Checks the directories, and returns the description of their loss. A loss is final.
    pub fn check(&self) -> Option<&str> {
        // Asks twice, because a network file system may be wrong for a moment.
        if self.loss.get().is_none()
            && self.first_missing().is_some()
            && let Some(path) = self.first_missing()
        {
            self.loss
                .get_or_init(|| format!("{} was removed, replaced or unmounted while the broker ran", path.display()));
        }
        self.loss()
    }

    /// Returns the description of a loss that a check has found. Does not block.
    pub fn loss(&self) -> Option<&str> {
        self.loss.get().map(String::as_str)
    }

    /// Other errors prove nothing, and are left to the calls that read and write.
    fn first_missing(&self) -> Option<&Path> {
        let is_gone = |error: &io::Error| {
            matches!(error.kind(), ErrorKind::NotFound | ErrorKind::NotADirectory | ErrorKind::StaleNetworkFileHandle)
        };
        for (lock, inode) in &self.locks {
            let is_other = |status: Option<Status>| status.is_some_and(|status| status.inode != *inode);
            if self.disk.status(lock).map_or_else(|error| is_gone(&error), is_other) {
                return lock.parent();
            }
        }
        let is_missing =
            |folder: &&PathBuf| self.disk.exists(folder).map_or_else(|error| is_gone(&error), |exists| !exists);
        self.folders.iter().find(is_missing).map(PathBuf::as_path)
    }

    /// Returns an error if the path is in the guarded directories, and they are lost.
    fn admit(&self, path: &Path) -> io::Result<()> {
        let is_guarded = self.locks.iter().filter_map(|(lock, _)| lock.parent()).any(|dir| path.starts_with(dir));
        match is_guarded.then(|| self.check()).flatten() {
            Some(loss) => Err(io::Error::other(loss)),
            None => Ok(()),
        }
    }
}

impl Disk for GuardedDisk {
    fn open(&self, path: &Path, how: Open) -> io::Result<Arc<dyn File>> {
        self.admit(path)?;
        self.disk.open(path, how)
    }

    fn open_uncached(&self, path: &Path) -> io::Result<Arc<dyn File>> {
        self.admit(path)?;
        self.disk.open_uncached(path)
    }

    fn create_dir_all(&self, path: &Path) -> io::Result<()> {
        self.admit(path)?;
        self.disk.create_dir_all(path)
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        self.admit(to)?;
        self.disk.rename(from, to)
    }

    fn link(&self, from: &Path, to: &Path) -> io::Result<()> {
        self.admit(to)?;
        self.disk.link(from, to)
    }

    fn remove_file(&self, path: &Path) -> io::Result<()> {
        self.admit(path)?;
        self.disk.remove_file(path)
    }

    fn remove_dir(&self, path: &Path) -> io::Result<()> {
        self.admit(path)?;
        self.disk.remove_dir(path)
    }

    fn list(&self, dir: &Path) -> io::Result<Vec<Entry>> {
        self.admit(dir)?;
        self.disk.list(dir)
    }

    fn exists(&self, path: &Path) -> io::Result<bool> {
        self.admit(path)?;
        self.disk.exists(path)
    }

    fn status(&self, path: &Path) -> io::Result<Option<Status>> {
        self.disk.status(path)
    }

    fn mount_id(&self, path: &Path) -> Option<u64> {
        self.disk.mount_id(path)
    }

    fn is_denied(&self, path: &Path) -> bool {
        self.disk.is_denied(path)
    }

    fn sync_dir(&self, dir: &Path) -> io::Result<()> {
        self.admit(dir)?;
        self.disk.sync_dir(dir)
    }

    fn sync_tree(&self, dir: &Path) -> io::Result<()> {
        self.admit(dir)?;
        self.disk.sync_tree(dir)
    }

    fn available_bytes(&self, dir: &Path) -> io::Result<u64> {
        self.disk.available_bytes(dir)
    }

    fn total_bytes(&self, dir: &Path) -> io::Result<Option<u64>> {
        self.disk.total_bytes(dir)
    }

    fn lock(&self, path: &Path) -> io::Result<Box<dyn Send + Sync>> {
        self.admit(path)?;
        self.disk.lock(path)
    }

    fn io_wait(&self) -> Duration {
        self.disk.io_wait()
    }
}
