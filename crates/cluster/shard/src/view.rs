//! The view of a shard for the rest of the broker: the shard's partitions.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicI64, AtomicU64, Ordering};

use model::{Mutex, PartitionId, RwLock};
use tokio::sync::watch;

use crate::partition::{MoveState, Partition};

/// The partitions of a shard. The state machine changes the view, the rest of the broker reads it.
///
/// Partitions that move to or from another shard are included: see [`Partition::move_state`].
pub struct View {
    partitions: RwLock<BTreeMap<PartitionId, Arc<Partition>>>,
    /// The partitions that move to or from another shard.
    moving: Mutex<BTreeSet<PartitionId>>,
    /// Counts the changes that [`changes`](Self::changes) reports.
    changes: watch::Sender<u64>,
    /// The version of the newest cluster image that an applied entry was based on.
    image_version: AtomicU64,
    /// A copy of the shard's clock.
    clock_ms: AtomicI64,
}

impl View {
    pub(crate) fn new(partitions: BTreeMap<PartitionId, Arc<Partition>>) -> Self {
        View {
            partitions: RwLock::new(partitions),
            moving: Mutex::default(),
            changes: watch::Sender::new(0),
            image_version: 0.into(),
            clock_ms: 0.into(),
        }
    }

    /// Returns the shard's clock: the latest time in any applied entry.
    pub fn clock_ms(&self) -> i64 {
        self.clock_ms.load(Ordering::Relaxed)
    }

    pub(crate) fn set_clock_ms(&self, clock_ms: i64) {
        self.clock_ms.store(clock_ms, Ordering::Relaxed);
    }

    /// Returns the partition, or `None` if no entry has opened it.
    pub fn get(&self, id: PartitionId) -> Option<Arc<Partition>> {
        self.partitions.read().get(&id).cloned()
    }

    /// Returns all partitions, ordered by id.
    pub fn all(&self) -> Vec<Arc<Partition>> {
        self.partitions.read().values().cloned().collect()
    }

    /// Returns the number of partitions.
    pub fn len(&self) -> usize {
        self.partitions.read().len()
    }

    /// Returns true if there are no partitions.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Returns a watch that changes when a partition begins or ceases to serve clients here, and when a move ends.
    pub fn changes(&self) -> watch::Receiver<u64> {
        self.changes.subscribe()
    }

    /// Returns the version of the newest cluster image on whose basis partitions were opened or closed. A broker with
    /// an older image cannot tell which partitions should be open.
    pub fn image_version(&self) -> u64 {
        self.image_version.load(Ordering::Relaxed)
    }

    pub(crate) fn set_image_version(&self, version: u64) {
        self.image_version.store(version, Ordering::Relaxed);
    }

    /// Returns the partitions that move to or from another shard.
    pub fn in_motion(&self) -> Vec<Arc<Partition>> {
        let moving = self.moving.lock().clone();
        moving.into_iter().filter_map(|id| self.get(id)).collect()
    }

    /// Records whether a partition is moving to or from another shard.
    pub(crate) fn set_moving(&self, id: PartitionId, moves: bool) {
        let mut moving = self.moving.lock();
        if moves {
            moving.insert(id);
        } else {
            moving.remove(&id);
        }
    }

    /// Adds a partition, or replaces it. If it serves clients, the caller must [`announce`](Self::announce) it
    /// afterwards.
    pub(crate) fn insert(&self, partition: Arc<Partition>) {
        self.set_moving(partition.id, partition.move_state() != MoveState::Serving);
        self.partitions.write().insert(partition.id, partition);
    }

    /// Removes a partition, and wakes the fetches that wait for it. The caller must [`announce`](Self::announce) that
    /// afterwards.
    pub(crate) fn remove(&self, id: PartitionId) -> Option<Arc<Partition>> {
        let removed = self.partitions.write().remove(&id);
        self.set_moving(id, false);
        if let Some(partition) = &removed {
            partition.changed();
        }
        removed
    }

    /// Notifies the subscribers of [`changes`](Self::changes).
    pub(crate) fn announce(&self) {
        self.changes.send_modify(|count| *count += 1);
    }
}
