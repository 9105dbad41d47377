//! The stage: the staging directories into which a member fetches the leader's snapshot. They are next to the shard's
//! manifest.
//!
//! ```text
//! groups/<group>/catch-up/<partition>-<topic id>/...   is being fetched; outlives a crash
//! groups/<group>/catch-up.install/...                  is being installed: the partitions have hard links to these
//!                                                      files by now, so nothing may be fetched into them
//! ```

use std::collections::BTreeSet;
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use disk::{Disk, Entry};
use model::Mutex;
use tokio::sync::OwnedMutexGuard;

use super::obsolete::Obsolete;
use super::offer::{OfferedState, Replica};
use crate::garbage::PinId;

/// The stage of one shard. Cheap to clone.
#[derive(Clone)]
pub(crate) struct StagingDir {
    parent: PathBuf,
    fetching: PathBuf,
    installing: PathBuf,
    /// Locked during a fetch, until its last job on a blocking thread has ended.
    in_use: Arc<tokio::sync::Mutex<()>>,
    /// The description of the fetched state. Set once all data of the state is staged.
    fetched: Arc<Mutex<Option<(PinId, OfferedState)>>>,
    /// What the next checkpoint may delete to free space for a fetch.
    obsolete: Arc<Mutex<Option<Obsolete>>>,
}

impl StagingDir {
    /// Creates the stage of the shard whose manifest is in `dir`.
    pub(crate) fn new(dir: &Path) -> Self {
        StagingDir {
            parent: dir.to_owned(),
            fetching: dir.join("catch-up"),
            installing: dir.join("catch-up.install"),
            in_use: Arc::default(),
            fetched: Arc::default(),
            obsolete: Arc::default(),
        }
    }

    /// Locks the stage, after the previous fetch has closed its files.
    pub(super) async fn lock(&self) -> OwnedMutexGuard<()> {
        self.in_use.clone().lock_owned().await
    }

    /// Resolves when no fetch is running.
    pub(crate) async fn at_rest(&self) {
        drop(self.lock().await);
    }

    /// Returns the free bytes on the stage's disk.
    pub(super) fn available_bytes(&self, disk: &dyn Disk) -> io::Result<u64> {
        disk.available_bytes(&self.parent)
    }

    /// Returns the directory that a partition is fetched to.
    pub(super) fn fetching(&self, replica: &Replica) -> PathBuf {
        self.fetching.join(replica.name())
    }

    /// Returns the directory of a partition while it is installed.
    pub(super) fn installing(&self, replica: &Replica) -> PathBuf {
        self.installing.join(replica.name())
    }

    /// Stores the description of a state whose data is complete, so that the state may be installed.
    pub(super) fn put_fetched(&self, pin: PinId, state: OfferedState) {
        *self.fetched.lock() = Some((pin, state));
    }

    /// Removes and returns the description of the fetched state. Returns `None` if the description belongs to another
    /// offer, or was already taken.
    pub(super) fn take_fetched(&self, pin: PinId) -> Option<OfferedState> {
        let fetched = self.fetched.lock().take();
        fetched.filter(|(of, _)| *of == pin).map(|(_, state)| state)
    }

    pub(super) fn put_obsolete(&self, obsolete: Obsolete) {
        *self.obsolete.lock() = Some(obsolete);
    }

    /// Takes the obsolete data, with the lock of the stage. Returns `None` during a fetch, which may rely on that data.
    pub(super) fn take_obsolete(&self) -> Option<(Obsolete, OwnedMutexGuard<()>)> {
        let obsolete = self.obsolete.lock().take()?;
        Some((obsolete, self.in_use.clone().try_lock_owned().ok()?))
    }

    /// Returns the size of the fetched files.
    pub(super) fn size_bytes(&self, disk: &dyn Disk) -> io::Result<u64> {
        let mut bytes = 0;
        for dir in list(disk, &self.fetching)? {
            bytes += list(disk, &self.fetching.join(dir.name))?.iter().map(|file| file.len).sum::<u64>();
        }
        Ok(bytes)
    }

    /// Removes the files that were fetched for an earlier offer, if their partitions are not in `offered`.
    pub(super) fn remove_others<'a>(
        &self,
        disk: &dyn Disk,
        offered: impl Iterator<Item = &'a Replica>,
    ) -> io::Result<()> {
        let offered: BTreeSet<String> = offered.map(Replica::name).collect();
        for dir in list(disk, &self.fetching)?.into_iter().filter(|dir| !offered.contains(&dir.name)) {
            log::delete_dir(disk, &self.fetching.join(dir.name)).map_err(io::Error::other)?;
        }
        Ok(())
    }

    /// Renames the directory of fetched files for the installation. Nothing is fetched into these files any more, even
    /// after a crash, until [`clear`](Self::clear) removes them.
    pub(super) fn begin_install(&self, disk: &dyn Disk) -> io::Result<()> {
        self.clear(disk)?;
        if disk.exists(&self.fetching)? {
            disk.rename(&self.fetching, &self.installing)?;
            disk.sync_dir(&self.parent)?;
        }
        Ok(())
    }

    /// Removes the files of an installation that is complete or was interrupted.
    pub(crate) fn clear(&self, disk: &dyn Disk) -> io::Result<()> {
        for dir in list(disk, &self.installing)? {
            log::delete_dir(disk, &self.installing.join(dir.name)).map_err(io::Error::other)?;
        }
        match disk.remove_dir(&self.installing) {
            Err(error) if error.kind() != ErrorKind::NotFound => Err(error),
            _ => Ok(()),
        }
    }
}

fn list(disk: &dyn Disk, dir: &Path) -> io::Result<Vec<Entry>> {
    match disk.list(dir) {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(Vec::new()),
        listed => listed,
    }
}
