//! Rejects produce requests while the disk has too little free space, or the journal is too large.
//!
//! A committed entry must be applied on every replica, so the broker admits only batches that will fit. Clients get an
//! error that they retry. Reads, deletes and retention continue.

#[cfg(test)]
mod tests;

use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use disk::Disk;
use journal::Journal;
use model::ErrorCode;
use node::Sizes;
use shard::Health;

use crate::append::rejected::Rejected;

/// The disk space and journal size that decide if produce is admitted. The free space is measured now and then.
pub struct DiskSpace {
    disk: Arc<dyn Disk>,
    dir: PathBuf,
    /// The bytes that produce requests must leave free (`disk.reserve.bytes`). The reserve has space to write all
    /// in-flight proposals to their segments, and for the next journal file and a checkpoint.
    reserve_bytes: u64,
    /// The size of the journal's live entries above which produce requests are rejected.
    max_live_bytes: u64,
    /// True while the disk has too little free space.
    full: AtomicBool,
    /// True while the journal is too large.
    behind: AtomicBool,
    /// The bytes that may still be admitted before the free space is measured again. Without this count, the writes to
    /// a fast disk between two measurements could exceed the reserve.
    left_bytes: AtomicU64,
}

impl DiskSpace {
    pub(crate) fn new(disk: Arc<dyn Disk>, dir: PathBuf, sizes: Sizes) -> Self {
        DiskSpace {
            disk,
            dir,
            reserve_bytes: sizes.reserve_bytes,
            max_live_bytes: sizes.max_journal_bytes(),
            full: AtomicBool::new(false),
            behind: AtomicBool::new(false),
            left_bytes: AtomicU64::new(0),
        }
    }

    /// Rejects a write of `bytes` if there is no room for it. `live_bytes` is the size of the journal's live entries.
    pub(crate) fn admit(&self, health: &Health, live_bytes: u64, bytes: usize) -> Result<(), Rejected> {
        let reason = if !health.accepts_writes() {
            health.reason()
        } else if self.is_behind(live_bytes) {
            format!("no checkpoint has freed the {} MiB in the broker's journal", self.max_live_bytes >> 20)
        } else if self.full.load(Ordering::Relaxed) || !self.reserve(bytes as u64) {
            format!("less than {} MiB are free on the broker's disk", self.reserve_bytes >> 20)
        } else {
            return Ok(());
        };
        Err(Rejected::because(ErrorCode::KafkaStorageError, reason))
    }

    /// Returns true if the journal is so large that no write is admitted.
    pub fn is_behind(&self, live_bytes: u64) -> bool {
        let behind = live_bytes > self.max_live_bytes;
        if behind != self.behind.load(Ordering::Relaxed) && behind != self.behind.swap(behind, Ordering::Relaxed) {
            if behind {
                tracing::error!(
                    live_bytes,
                    "the journal is full; produce requests are rejected until a checkpoint frees it"
                )
            } else {
                tracing::info!("checkpoints have freed the journal")
            }
        }
        behind
    }

    /// Returns true if the journal is nearly full, and a checkpoint is going to free a good part of it. `held_bytes` are
    /// those that the last checkpoint could not free. If they are too many, waiting would only postpone the error.
    pub fn awaits_checkpoint(&self, live_bytes: u64, held_bytes: u64) -> bool {
        let eighth = self.max_live_bytes / 8;
        live_bytes > 7 * eighth && held_bytes < 6 * eighth
    }

    /// Counts bytes that will be written twice: to the journal, and to a segment. If they do not fit, the disk is treated
    /// as full until the next measurement.
    fn reserve(&self, bytes: u64) -> bool {
        let less = |remaining: u64| remaining.checked_sub(2 * bytes);
        let taken = self.left_bytes.fetch_update(Ordering::Relaxed, Ordering::Relaxed, less).is_ok();
        if !taken {
            self.set_full(true);
        }
        taken
    }

    /// Returns true if the disk was full when it was last measured.
    pub fn is_full(&self) -> bool {
        self.full.load(Ordering::Relaxed)
    }

    /// Returns true if the disk is full, or new records may use less space than the reserve has.
    pub fn is_low(&self) -> bool {
        self.is_full() || self.left_bytes.load(Ordering::Relaxed) < self.reserve_bytes
    }

    /// Measures the free space on the disk, and returns it.
    pub fn measure(&self, journal: &Journal) -> Option<u64> {
        match self.disk.available_bytes(&self.dir) {
            Ok(available) => {
                self.set_available(available, journal.out_of_space());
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
        self.left_bytes.store(available_bytes.saturating_sub(self.reserve_bytes), Ordering::Relaxed);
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
                tracing::error!(
                    reserve_bytes = self.reserve_bytes,
                    "the disk is full; produce requests are rejected until there is free space"
                )
            } else {
                tracing::info!("the disk has free space again")
            }
        }
    }
}
