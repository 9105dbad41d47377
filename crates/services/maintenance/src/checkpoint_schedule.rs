//! Decides when the next checkpoint is due: after enough new bytes in the journal, and a pause that grows with the busy
//! partitions.

use std::time::Duration;

use tokio::time::{Instant, timeout_at};

use crate::service::Maintenance;

/// The pause between checkpoints while produce requests are rejected because the last checkpoint freed too little of
/// the journal. The entries that it had to keep may since have been applied, or replicated to a slow follower. This
/// needs a timer, because no new records arrive to trigger the next checkpoint.
const RETRY_BACKOFF: Duration = Duration::from_secs(1);

/// The time of the next checkpoint, in terms of the [bytes that the journal has written](journal::Journal::written_bytes).
pub(crate) struct Schedule {
    /// The bytes after which a checkpoint is due, but not before `pause_end`.
    due_bytes: u64,
    pause_end: Instant,
    /// The bytes that end the pause early.
    latest_bytes: u64,
    /// The time at which the last checkpoint ended.
    last_end: Instant,
}

impl Schedule {
    pub(crate) fn at_start(service: &Maintenance) -> Self {
        let missing_bytes = service.sizes.checkpoint_bytes.saturating_sub(service.journal.live_bytes());
        let due_bytes = service.journal.written_bytes() + missing_bytes;
        let now = Instant::now();
        Schedule { due_bytes, pause_end: now, latest_bytes: due_bytes, last_end: now }
    }

    /// `held_bytes` are those that the checkpoint before the last one could not free.
    pub(crate) fn after_checkpoint(service: &Maintenance, held_bytes: u64) -> Self {
        let last_bytes = service.journal_limit.checkpointed_bytes();
        let busy_partitions = service.shards.load().values().map(|here| here.shard.busy_partitions()).sum();
        let (sizes, now) = (service.sizes, Instant::now());
        Schedule {
            due_bytes: last_bytes.saturating_add(sizes.checkpoint_bytes),
            pause_end: now + sizes.checkpoint_pause(busy_partitions),
            // Entries that are held for a lagging member leave less room for those that arrive during the checkpoint.
            latest_bytes: last_bytes.saturating_add(sizes.burst_bytes.saturating_sub(held_bytes / 2)),
            last_end: now,
        }
    }

    /// Waits until the journal has grown enough for a checkpoint.
    pub(crate) async fn due(&self, service: &Maintenance) {
        service.journal.written(self.due_bytes).await;
        timeout_at(self.pause_end, service.journal.written(self.latest_bytes)).await.unwrap_or_default();
    }

    /// Returns true if writes are delayed or rejected, or will be soon, until a checkpoint frees the journal.
    pub(crate) fn is_urgent(&self, service: &Maintenance) -> bool {
        let (journal, limit) = (&service.journal, &service.journal_limit);
        let is_stuck = self.last_end.elapsed() >= RETRY_BACKOFF && limit.is_full();
        is_stuck
            || limit.awaits_checkpoint()
            || (journal.out_of_space() && journal.written_bytes() > limit.checkpointed_bytes())
    }
}
