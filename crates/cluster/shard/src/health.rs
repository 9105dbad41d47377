//! The health of a shard: whether its disk accepts writes, and whether its leader may serve clients.

use std::sync::MutexGuard;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use model::Mutex;

/// The health of a shard. The state machine and checkpoints set it; the handlers of requests read it.
#[derive(Debug, Default)]
pub struct Health {
    /// True while committed entries wait for the disk.
    stalled: AtomicBool,
    /// True after a failed sync, until a restart.
    failed: AtomicBool,
    /// True once a shutdown has cancelled the running checkpoint.
    checkpoints_cancelled: AtomicBool,
    /// The greatest term whose first entry is applied.
    term: AtomicU64,
    reasons: Mutex<Reasons>,
}

/// The reasons for rejecting writes. Each needs a different fix, so one reason must not overwrite the other.
#[derive(Debug, Default)]
struct Reasons {
    stalled: String,
    failed: Option<String>,
}

impl Health {
    /// Returns true if writes may be proposed.
    pub fn accepts_writes(&self) -> bool {
        !self.is_stalled() && !self.failed.load(Ordering::Acquire)
    }

    /// Returns true if committed entries wait for the disk. Each checkpoint tries to apply them again.
    pub fn is_stalled(&self) -> bool {
        self.stalled.load(Ordering::Acquire)
    }

    /// Returns true if all entries committed before `term` are applied. Until then the leader of that term may have
    /// less data than the previous leader showed to clients, and must not serve them.
    pub fn has_begun(&self, term: u64) -> bool {
        self.term.load(Ordering::Acquire) >= term
    }

    pub(crate) fn begin_term(&self, term: u64) {
        self.term.fetch_max(term, Ordering::AcqRel);
    }

    /// Returns true if a sync of partition logs or of the manifest has failed. The kernel may have dropped the unsynced
    /// pages, so a second sync would only seem to succeed. No more checkpoints are taken, and a restart replays the
    /// journal.
    pub fn has_failed(&self) -> bool {
        self.failed.load(Ordering::Acquire)
    }

    /// Returns the reason for rejecting writes. If there are two, returns the reason that needs a restart.
    pub fn reason(&self) -> String {
        let reasons = self.reasons();
        reasons.failed.as_ref().unwrap_or(&reasons.stalled).clone()
    }

    pub(crate) fn stall(&self, reason: &dyn std::fmt::Display) {
        if !self.stalled.swap(true, Ordering::AcqRel) {
            tracing::error!(%reason, "partition logs cannot be written; produce requests are rejected until they can");
            self.reasons().stalled = reason.to_string();
        }
    }

    pub(crate) fn recover(&self) {
        self.stalled.store(false, Ordering::Release);
        tracing::info!("partition logs can be written again");
    }

    pub(crate) fn fail(&self, reason: &dyn std::fmt::Display) {
        if !self.failed.swap(true, Ordering::AcqRel) {
            tracing::error!(%reason, "a checkpoint could not be synced; produce requests are rejected until a restart replays the journal");
            self.reasons().failed = Some(reason.to_string());
        }
    }

    pub(crate) fn cancel_checkpoints(&self) {
        self.checkpoints_cancelled.store(true, Ordering::Relaxed);
    }

    pub(crate) fn are_checkpoints_cancelled(&self) -> bool {
        self.checkpoints_cancelled.load(Ordering::Relaxed)
    }

    fn reasons(&self) -> MutexGuard<'_, Reasons> {
        self.reasons.lock()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_failed_sync_is_reported_before_a_full_disk() {
        for fails_first in [true, false] {
            let health = Health::default();
            if fails_first {
                health.fail(&"a sync failed");
            }
            health.stall(&"the disk is full");
            health.fail(&"a sync failed");
            assert_eq!(health.reason(), "a sync failed");
            health.recover();
            assert_eq!((health.accepts_writes(), health.reason().as_str()), (false, "a sync failed"));
        }
    }
}
