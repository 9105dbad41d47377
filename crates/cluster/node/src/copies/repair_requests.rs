//! The corrupt batches that reads have found, and the state of their repair.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::time::Duration;

use model::{Mutex, PartitionId};
use tokio::sync::Notify;
use tokio::time::Instant;

/// The maximum number of partitions that wait for repair, and of unreadable offsets. A disk with more corruption should be replaced.
const MAX_WAITING: usize = 1024;

/// The time for which a successful repair is remembered. Reads that have failed before it are forgotten by then.
const REPAIRED_MAX_AGE: Duration = Duration::from_secs(60);

/// The result of the last attempt to repair the corrupt batches of a partition.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum RepairState {
    /// No corruption was left at this time.
    Repaired(Instant),
    /// Another replica may have an intact copy. The attempt has failed for this reason.
    Failed(RepairError),
    /// No replica has an intact copy of these offsets.
    Lost(Vec<Range<i64>>),
}

/// The reason why corrupt batches were not repaired.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum RepairError {
    /// Each replica that was asked has intact batches, but they can't be written in place. No retry changes that.
    #[error("the intact batches do not fit into the segment")]
    DoesNotFit,
    /// Any other reason, which may pass.
    #[error("{0}")]
    Other(String),
}

impl From<String> for RepairError {
    fn from(reason: String) -> Self {
        RepairError::Other(reason)
    }
}

/// The partitions that need repair, each with an offset in the corrupt segment.
#[derive(Default)]
pub struct RepairRequests {
    waiting: Mutex<BTreeMap<PartitionId, i64>>,
    added: Notify,
    /// At most one for each partition on this broker.
    states: Mutex<BTreeMap<PartitionId, RepairState>>,
    /// The offsets whose segments can't even be scanned, with the reasons. Other segments are repaired regardless.
    unreadable: Mutex<BTreeMap<(PartitionId, i64), String>>,
    state_set: Notify,
}

impl RepairRequests {
    /// Notes that a read has found corruption.
    pub fn add(&self, partition: PartitionId, offset: i64) {
        let mut waiting = self.waiting.lock();
        if waiting.len() < MAX_WAITING {
            waiting.entry(partition).or_insert(offset);
        }
        self.added.notify_one();
    }

    /// Waits until a read has found corruption, and returns all requests.
    pub(crate) async fn take(&self) -> BTreeMap<PartitionId, i64> {
        self.added.notified().await;
        std::mem::take(&mut self.waiting.lock())
    }

    /// Returns the result of the last attempt to repair a partition, unless that has succeeded long ago.
    pub fn state(&self, partition: PartitionId) -> Option<RepairState> {
        self.states.lock().get(&partition).cloned()
    }

    /// Returns true if a partition is retried regularly, since the last attempt has not repaired it.
    pub fn is_retried(&self, partition: PartitionId) -> bool {
        !matches!(self.states.lock().get(&partition), None | Some(RepairState::Repaired(_)))
    }

    pub(crate) fn set_state(&self, partition: PartitionId, state: RepairState) {
        let mut states = self.states.lock();
        states.retain(|_, state| !matches!(state, RepairState::Repaired(at) if at.elapsed() > REPAIRED_MAX_AGE));
        states.insert(partition, state);
        self.state_set.notify_one();
    }

    /// Notes that the segment with this offset can't be scanned. Returns true if that is new.
    pub(super) fn add_unreadable(&self, partition: PartitionId, offset: i64, reason: String) -> bool {
        let mut unreadable = self.unreadable.lock();
        self.state_set.notify_one();
        unreadable.len() < MAX_WAITING && unreadable.insert((partition, offset), reason).is_none()
    }

    pub(super) fn unreadable_in(&self, partition: PartitionId) -> Vec<i64> {
        let unreadable = self.unreadable.lock();
        unreadable.range((partition, i64::MIN)..=(partition, i64::MAX)).map(|((_, offset), _)| *offset).collect()
    }

    pub(super) fn remove_unreadable(&self, partition: PartitionId, offset: i64) {
        self.unreadable.lock().remove(&(partition, offset));
    }

    /// Returns the offsets whose segments can't be scanned, with the reasons.
    pub fn unreadable(&self) -> BTreeMap<(PartitionId, i64), String> {
        self.unreadable.lock().clone()
    }

    /// Forgets a partition that this broker no longer has.
    pub(super) fn forget(&self, partition: PartitionId) {
        self.states.lock().remove(&partition);
        self.unreadable.lock().retain(|(id, _), _| *id != partition);
    }

    /// Returns true if records are still unreadable after a repair, although another replica may have them.
    pub(crate) fn has_failures(&self) -> bool {
        let has_failed = self.states.lock().values().any(|it| matches!(it, RepairState::Failed(_)));
        has_failed || !self.unreadable.lock().is_empty()
    }

    /// Waits until there are partitions whose last repair has failed, and returns them.
    pub(crate) async fn unrepaired(&self) -> BTreeSet<PartitionId> {
        loop {
            let has_failed =
                |(id, state): (&PartitionId, &RepairState)| (!matches!(state, RepairState::Repaired(_))).then_some(*id);
            let mut failed: BTreeSet<PartitionId> = self.states.lock().iter().filter_map(has_failed).collect();
            failed.extend(self.unreadable.lock().keys().map(|(id, _)| *id));
            if !failed.is_empty() {
                return failed;
            }
            self.state_set.notified().await;
        }
    }
}
