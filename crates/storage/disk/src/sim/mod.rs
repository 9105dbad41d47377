//! An in-memory simulation of worst-case disk behaviour.
//!
//! * [`content`]: a file's contents in three forms: what readers see, what is durable, and the unsynced writes.
//! * [`names`]: a directory's entries, in the same three forms.
//! * [`faults`]: the faults that a test can plan.
//! * [`state`]: the whole disk behind one lock, the operations on files, and the state after a crash.
//! * [`tree`]: directory operations.

mod content;
mod faults;
mod file;
mod names;
mod random;
mod state;
mod tree;

use std::io;
use std::ops::Range;
use std::path::Path;
use std::sync::Arc;

pub use state::{Device, Operation, SimDisk};

use crate::{Disk, Entry, File, Open, check_same_parent};
use file::{SimFile, SimLock};
use random::Rng;
use state::DiskState;

impl SimDisk {
    /// Creates an empty disk without a capacity limit.
    pub fn new(seed: u64) -> Self {
        SimDisk::of(DiskState::new(seed))
    }

    /// Simulates a power cut: every operation on this disk and its files fails from now on.
    pub fn crash(&self) {
        self.state().faults.crashed = true;
    }

    /// Returns true after a power cut.
    pub fn crashed(&self) -> bool {
        self.state().faults.crashed
    }

    /// Simulates a power cut and a restart. Returns the disk with the data that survived, which `seed` decides. Old
    /// handles keep failing. Locks and planned faults are gone, and the capacity stays.
    pub fn restart(&self, seed: u64) -> SimDisk {
        let mut state = self.state();
        state.faults.crashed = true;
        SimDisk::of(state.survivors(Rng::new(seed)))
    }

    /// Returns an independent copy of the disk, including unsynced writes. Locks and planned faults are gone, and the
    /// capacity stays. Together with a [`crash`](SimDisk::crash) of this disk, the copy is the disk after a process was
    /// killed on a machine that stays up.
    pub fn copy(&self, seed: u64) -> SimDisk {
        SimDisk::of(self.state().copied(seed))
    }

    /// Plans a power cut at the `nth` mutating operation from now (1 is the next). That operation is applied like any
    /// unsynced one, but returns an error. Reads do not count.
    pub fn crash_at(&self, nth: u64) {
        let mut state = self.state();
        state.faults.crash_at = Some(state.mutations + nth);
    }

    /// Plans an I/O error for the `nth` mutating operation from now (1 is the next). The operation has no effect,
    /// except that a failed sync behaves as described in [`fail_syncs`](SimDisk::fail_syncs).
    pub fn fail_at(&self, nth: u64) {
        let mut state = self.state();
        state.faults.fail_at = Some(state.mutations + nth);
    }

    /// Makes the next `count` syncs fail for files whose path contains `path`. As on Linux, some unsynced pages are
    /// stored and the others are lost permanently. But reads still see all of them, and the next sync succeeds.
    ///
    /// The fault also triggers when a file is closed with unsynced bytes. No sync reports it then, because Linux may
    /// have forgotten the error by the time the file is reopened.
    pub fn fail_syncs(&self, path: &str, count: u32) {
        self.state().faults.failing_syncs.push((path.to_owned(), count));
    }

    /// Makes the next `count` opens of paths ending in `path` fail with `EMFILE`. This includes opening a directory to
    /// sync it.
    pub fn fail_opens(&self, path: &str, count: u32) {
        self.state().faults.failing_opens.push((path.to_owned(), count));
    }

    /// Makes reads of this range fail with an I/O error, in files whose path contains `path`.
    pub fn fail_reads(&self, path: &str, range: Range<u64>) {
        self.state().faults.failing_reads.push((path.to_owned(), range));
    }

    /// Makes all mutating operations fail, as after the kernel has remounted a file system read-only.
    pub fn make_read_only(&self) {
        self.state().faults.is_read_only = true;
    }

    /// Removes all faults that were planned with [`fail_at`](SimDisk::fail_at), [`crash_at`](SimDisk::crash_at),
    /// [`fail_syncs`](SimDisk::fail_syncs), [`fail_opens`](SimDisk::fail_opens),
    /// [`fail_reads`](SimDisk::fail_reads) and [`make_read_only`](SimDisk::make_read_only).
    pub fn heal(&self) {
        let mut state = self.state();
        state.faults = faults::Faults { crashed: state.faults.crashed, ..Default::default() };
    }

    /// Limits the total size of all files, counted in 4 KiB pages. A write beyond the limit writes the bytes that fit,
    /// and returns `StorageFull`.
    pub fn set_capacity(&self, bytes: Option<u64>) {
        self.state().capacity = bytes;
    }

    /// Flips a bit of a file, for readers and in the stored bytes.
    pub fn flip_bit(&self, path: &Path, offset: u64, bit: u8) -> io::Result<()> {
        self.state().flip_bit(path, offset, bit)
    }

    /// Returns the number of mutating operations so far: writes, syncs, length changes and directory changes.
    pub fn mutations(&self) -> u64 {
        self.state().mutations
    }

    /// Returns the last operations, at most 4,096, for debugging.
    pub fn operations(&self) -> Vec<Operation> {
        self.state().operations.iter().cloned().collect()
    }

    /// Completes all write-back. Returns the most bytes that were in the disk's queue at once since the last call.
    pub fn drain_write_back(&self) -> u64 {
        let mut state = self.state();
        state.queued_bytes = 0;
        std::mem::take(&mut state.max_queued_bytes)
    }

    /// Returns a hash of all stored names and bytes, to compare two runs with one seed.
    pub fn digest(&self) -> u64 {
        self.state().digest()
    }
}

impl Disk for SimDisk {
    fn open(&self, path: &Path, how: Open) -> io::Result<Arc<dyn File>> {
        let inode = self.state().open(path, how)?;
        Ok(Arc::new(SimFile::new(self.clone(), inode, path, how)))
    }

    fn create_dir_all(&self, path: &Path) -> io::Result<()> {
        self.state().create_dir_all(path)
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        check_same_parent(from, to)?;
        self.state().rename(from, to)
    }

    fn link(&self, from: &Path, to: &Path) -> io::Result<()> {
        self.state().link(from, to)
    }

    fn remove_file(&self, path: &Path) -> io::Result<()> {
        self.state().remove_file(path)
    }

    fn remove_dir(&self, path: &Path) -> io::Result<()> {
        self.state().remove_dir(path)
    }

    fn list(&self, dir: &Path) -> io::Result<Vec<Entry>> {
        self.state().list(dir)
    }

    fn exists(&self, path: &Path) -> io::Result<bool> {
        self.state().exists(path)
    }

    fn sync_dir(&self, dir: &Path) -> io::Result<()> {
        self.timed(|device| device.flush());
        self.state().sync_dir(dir)
    }

    fn available_bytes(&self, _dir: &Path) -> io::Result<u64> {
        self.state().available_bytes()
    }

    fn lock(&self, path: &Path) -> io::Result<Box<dyn Send + Sync>> {
        drop(self.open(path, Open::Create)?);
        self.state().lock(path)?;
        Ok(Box::new(SimLock::new(self.clone(), path)))
    }
}

#[cfg(test)]
mod tests;
