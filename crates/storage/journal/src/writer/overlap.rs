//! Lets the writer continue during a sync with `durability=fsync`. Another thread syncs, and the writer meanwhile copies the
//! next large write into the page cache.
//!
//! * Only one sync runs at a time, because the kernel reports a failed write to only one of them.
//! * A write is published and answered when a sync has ended that began after it.
//! * The first write of a file repeats the published state of the groups, so it waits until all earlier ones are synced.
//! * Between two syncs there is always a write. Its header proves to recovery that the first sync has ended.

use super::Writer;
use super::batch::{Batch, MAX_WRITE_BYTES};
use crate::format::Position;

/// A batch that was written, and the position of its write.
pub(super) type Written = (Batch, Position);

/// The writes that wait for a sync.
#[derive(Default)]
pub(super) struct Overlap {
    /// Those that the running sync covers.
    pub(super) syncing: Vec<Written>,
    /// The later ones.
    pub(super) ahead: Vec<Written>,
}

impl Overlap {
    pub(super) fn is_empty(&self) -> bool {
        self.syncing.is_empty() && self.ahead.is_empty()
    }
}

pub(super) fn entry_bytes(writes: &[Written]) -> u64 {
    writes.iter().map(|(batch, _)| batch.entry_bytes).sum()
}

impl Writer {
    /// Returns true if another thread should sync this batch. For a single small request, the two handovers would only add
    /// to its latency.
    pub(super) fn should_overlap(&self, batch: &Batch) -> bool {
        let options = &self.shared.options;
        let is_busy = |large| batch.payloads.len() > 1 || self.shared.queue.bytes() >= large;
        let is_wanted = options.sync && !batch.clean_stop && options.write_ahead_bytes.is_some_and(is_busy);
        is_wanted || !self.overlap.is_empty()
    }

    /// Returns the bytes that the queue must count before a write is worthwhile. Smaller ones wait for the running sync.
    pub(super) fn min_queued_bytes(&self) -> u64 {
        let Overlap { syncing, ahead } = &self.overlap;
        match self.shared.options.write_ahead_bytes.filter(|_| !syncing.is_empty()) {
            Some(_) if entry_bytes(ahead) >= MAX_WRITE_BYTES => u64::MAX,
            Some(large) => entry_bytes(syncing) + entry_bytes(ahead) + large,
            None => 0,
        }
    }

    /// Returns true if the next write must wait for a sync.
    pub(super) fn must_wait_for_sync(&self) -> bool {
        let begins_file = self.space.at_start() || self.is_roll_requested;
        !self.overlap.is_empty() && (begins_file || self.shared.queue.bytes() < self.min_queued_bytes())
    }

    /// Returns true if some writes wait for a sync, and none is running.
    pub(super) fn is_between_syncs(&self) -> bool {
        !self.is_syncing && !self.overlap.ahead.is_empty()
    }
}
