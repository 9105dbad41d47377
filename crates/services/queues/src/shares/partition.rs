//! One share group in one partition that this broker leads.
//!
//! The records in flight are changed in memory first. `save` then writes their state to the group's coordinator. The
//! records may change again while that write is in progress.

use std::sync::atomic::AtomicBool;
use std::sync::{Arc, MutexGuard};
use std::time::Duration;

use model::Mutex;
use node::{LedPartition, LogLimit};
use partitions::Turns;
use share::{InFlight, Now, ShareKey, ShareState};
use tokio::time::Instant;

use crate::shares::settings::ShareSettings;

/// How long a group's description keeps reporting that unfinished records were deleted.
const DELETION_NOTICE: Duration = Duration::from_secs(24 * 3600);

/// A share group in a partition that this broker leads.
pub(crate) struct SharePartition {
    pub(super) key: ShareKey,
    pub(crate) partition: LedPartition,
    /// Grows when an administrator moves the group, and stays when the leader changes.
    pub(super) state_epoch: i32,
    /// The idle workers of the group. A change wakes one, which wakes the next if there is more to do.
    pub(super) turns: Turns,
    pub(super) flight: Mutex<Flight>,
    /// Locked during a write. The task that holds the lock also writes the changes of all tasks that wait for it.
    pub(super) saved: tokio::sync::Mutex<Saved>,
    /// True while a task writes dead letters.
    pub(super) is_writing_dead_letters: AtomicBool,
    pub(super) dropped: Mutex<Dropped>,
    /// The reason why dead letters can't be written now.
    pub(super) dead_letter_problem: Mutex<Option<String>>,
    /// The broker's limit for warnings about records.
    pub(super) warnings: Arc<LogLimit>,
}

/// The records in flight, and the version of their state.
pub(super) struct Flight {
    pub(super) records: InFlight,
    /// Increment this after a change that must be saved, then call `save`. Locks are never saved. Delivery counts are
    /// saved with the next such change, and when a lock ends.
    pub(super) version: u64,
}

/// The share-partition state that was written last.
pub(super) struct Saved {
    /// The version of [`Flight`] that was written.
    pub(super) version: u64,
    /// The state. The next write needs only its epochs and times, so the batches may be missing.
    pub(super) state: ShareState,
    /// True if an administrator has changed the group's offsets or deleted the group. No further writes are allowed.
    pub(super) is_closed: bool,
}

impl AsRef<Turns> for SharePartition {
    fn as_ref(&self) -> &Turns {
        &self.turns
    }
}

impl SharePartition {
    pub(super) fn flight(&self) -> MutexGuard<'_, Flight> {
        self.flight.lock()
    }

    /// Returns the first record that the group has not finished.
    pub(crate) fn first_unfinished(&self) -> i64 {
        self.flight().records.first_unfinished()
    }

    /// Lets later records overtake some that can't be read. Returns false if the group must keep its order.
    pub(crate) fn put_off(&self, offsets: &[i64], now: Now, settings: &ShareSettings) -> bool {
        let records = &mut self.flight().records;
        offsets.iter().filter(|offset| records.put_off(**offset, now, &settings.limits)).count() > 0
    }

    /// Returns true if there may be a record for a member. Also releases the records of expired locks, and makes
    /// delayed records available that are due.
    pub(crate) fn has_free_records(&self, now: Now, settings: &ShareSettings) -> bool {
        let records = &mut self.flight().records;
        let next = records.next(now, &settings.limits);
        let end = if settings.only_committed { self.partition.last_stable() } else { self.partition.log.log_end() };
        // Without delays, and without an order by key or priority, members get the records in the order of the log.
        if !settings.reads_headers_or_keys() && !records.has_later() {
            return next.is_some_and(|next| next < end);
        }
        // Otherwise the leader reads ahead and chooses. There may be a record that it has not read yet.
        let has_unread = records.has_space(&settings.limits) && records.known() < end;
        has_unread || records.passed_over().is_some() || !records.choose(settings.order, 1).is_empty()
    }
}

/// Counts records that were lost to the group, for logs and descriptions.
#[derive(Default)]
pub(super) struct Dropped {
    /// The number of records that were dropped since the last log line about them.
    pub(super) count: i64,
    pub(super) reported: Option<Instant>,
    /// The number of offsets that were deleted from the log before the group had finished them, and the last time that
    /// this happened.
    pub(super) deleted: Option<(i64, Instant)>,
}

impl Dropped {
    /// Returns a sentence about the unfinished records that the log has deleted recently.
    pub(super) fn deletion_problem(&self) -> Option<String> {
        let (count, _) = self.deleted.filter(|(_, at)| at.elapsed() < DELETION_NOTICE)?;
        Some(format!(
            "up to {count} unfinished records of a partition were deleted from the topic: check its retention"
        ))
    }
}
