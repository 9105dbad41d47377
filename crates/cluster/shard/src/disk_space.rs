//! Rejects records while the disk has too little free space.
//!
//! A committed entry must be applied, so a broker takes only batches that will fit. A leader leaves the whole reserve free,
//! and its clients get an error that they retry. A follower leaves half of it, since it fills up a moment before or after a
//! leader with the same disk. So do offset commits. Reads, deletes and retention continue.

#[cfg(test)]
mod tests;

use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use disk::Disk;
use journal::Journal;
use log::FileCache;
use model::Mutex;
use tokio::sync::Notify;

/// The disk space that decides if produce is admitted. The free space is measured now and then.
pub struct DiskSpace {
    disk: Arc<dyn Disk>,
    dir: PathBuf,
    /// The bytes that produce requests must leave free (`disk.reserve.bytes`). The reserve has space to write all
    /// in-flight proposals to their segments, and for the next journal file and a checkpoint.
    reserve_bytes: u64,
    /// True while the disk has too little free space.
    full: AtomicBool,
    /// The [journal's error](Journal::file_error) at the last measurement. It is treated like a full disk.
    journal_error: Mutex<Option<String>>,
    /// The free bytes at the last measurement, less those that were admitted since. Without this count, the writes to a
    /// fast disk between two measurements could exceed the reserve.
    free_bytes: AtomicU64,
    /// Notifies one listener that the disk has become full.
    pub became_full: Notify,
}

impl DiskSpace {
    /// Creates the state for the disk of `dir`. Nothing is admitted before the first [measurement](Self::measure).
    pub fn new(disk: Arc<dyn Disk>, dir: PathBuf, reserve_bytes: u64) -> Self {
        let (full, journal_error, free_bytes, became_full) = Default::default();
        DiskSpace { disk, dir, reserve_bytes, full, journal_error, free_bytes, became_full }
    }

    /// Reserves space for `bytes` that a leader proposes.
    ///
    /// # Errors
    /// The reason, if there is no space.
    pub fn admit(&self, bytes: usize) -> Result<(), String> {
        if self.is_full() || !self.take(bytes, self.reserve_bytes) {
            Err(match &*self.journal_error.lock() {
                Some(_) => "the broker's journal can't make its next file".to_owned(),
                None => format!("less than {} MiB are free on the broker's disk", self.reserve_bytes >> 20),
            })
        } else {
            Ok(())
        }
    }

    /// Reserves space for `bytes` that may use half of the reserve. Returns false if there is none.
    pub fn admit_from_reserve(&self, bytes: usize) -> bool {
        self.take(bytes, self.reserve_bytes / 2)
    }

    /// Returns the bytes that the copy of a snapshot must leave free.
    pub(crate) fn kept_by_copy(&self, may_use_reserve: bool) -> u64 {
        self.reserve_bytes / if may_use_reserve { 4 } else { 1 }
    }

    /// Returns the free bytes that no admitted write needs.
    pub fn free_bytes(&self) -> u64 {
        self.free_bytes.load(Ordering::Relaxed)
    }

    /// Returns true if less than half of the reserve is free. The rest is for deletions.
    pub fn is_exhausted(&self) -> bool {
        self.free_bytes() < self.reserve_bytes / 2
    }

    /// Counts bytes that will be written twice: to the journal, and to a segment. Returns false if less than `kept_bytes`
    /// would stay free. If less than the reserve would, the disk is treated as full until the next measurement.
    fn take(&self, bytes: usize, kept_bytes: u64) -> bool {
        let less = |free: u64| free.checked_sub(2 * bytes as u64).filter(|left| *left >= kept_bytes);
        let left = self.free_bytes.try_update(Ordering::Relaxed, Ordering::Relaxed, less).ok().and_then(less);
        if left < Some(self.reserve_bytes) {
            self.set_full(true);
        }
        left.is_some()
    }

    /// Returns true if the disk was full when it was last measured.
    pub fn is_full(&self) -> bool {
        self.full.load(Ordering::Relaxed)
    }

    /// Returns true if the disk is full, or new records may use less space than the reserve has.
    pub fn is_low(&self) -> bool {
        self.is_full() || self.free_bytes() / 2 < self.reserve_bytes
    }

    /// Measures the free space on the disk, and returns it. The space for the batches that `files` buffers is not admitted again.
    pub fn measure(&self, journal: &Journal, files: &FileCache) -> Option<u64> {
        let buffered_bytes = files.buffered_bytes(); // first, so that a buffer that is being written is not missed
        match self.disk.available_bytes(&self.dir) {
            Ok(available) => {
                *self.journal_error.lock() = journal.file_error();
                self.set_available(available.saturating_sub(buffered_bytes), journal.out_of_space());
                Some(available)
            }
            Err(err) => {
                tracing::warn!(%err, "cannot measure the free space of the disk");
                None
            }
        }
    }

    fn set_available(&self, available_bytes: u64, out_of_space: bool) {
        let margin_bytes = if self.full.load(Ordering::Relaxed) { self.margin_bytes() } else { 0 };
        self.free_bytes.store(available_bytes, Ordering::Relaxed);
        self.set_full(available_bytes < self.reserve_bytes.saturating_add(margin_bytes) || out_of_space);
    }

    /// Returns how many bytes beyond the reserve must be free before a full disk accepts writes again. Without this
    /// hysteresis, each small file would flip the state and write a log line.
    fn margin_bytes(&self) -> u64 {
        (self.reserve_bytes / 16).max(1 << 20)
    }

    fn set_full(&self, full: bool) {
        if full != self.full.swap(full, Ordering::Relaxed) {
            if full {
                self.became_full.notify_one();
                match &*self.journal_error.lock() {
                    Some(error) => {
                        tracing::error!(error, "the journal has no next file; produce requests are rejected")
                    }
                    None => tracing::error!(
                        reserve_bytes = self.reserve_bytes,
                        "the disk is full; produce requests are rejected until there is free space"
                    ),
                }
            } else {
                tracing::info!("the disk has free space again")
            }
        }
    }
}
