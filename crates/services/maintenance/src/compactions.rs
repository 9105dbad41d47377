//! Tracks the running and the failed compactions.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, MutexGuard};

use model::{Mutex, PartitionId};
use tokio::sync::RwLock;

/// The state that all compaction tasks share.
#[derive(Default)]
pub(crate) struct Compactions {
    reserved: Arc<Mutex<BTreeSet<PartitionId>>>,
    /// The partitions whose compaction failed, and the time from which it may be tried again.
    failed: Mutex<BTreeMap<PartitionId, i64>>,
    /// Each pass holds a read lock on this, so that a shutdown can wait until no pass uses files.
    pub(crate) at_work: RwLock<()>,
}

impl Compactions {
    /// Waits until no pass runs. Call it after `broker.stop.stop()`: otherwise other passes may begin.
    pub(crate) async fn ended(&self) {
        drop(self.at_work.write().await);
    }

    /// Reserves a log, so that no other task compacts it. Returns `None` if the log is already reserved.
    pub(crate) fn reserve(&self, partition: PartitionId) -> Option<Reservation> {
        let is_free = self.reserved.lock().insert(partition);
        is_free.then(|| Reservation { reserved: self.reserved.clone(), partition })
    }

    pub(crate) fn failed(&self) -> MutexGuard<'_, BTreeMap<PartitionId, i64>> {
        self.failed.lock()
    }
}

/// The right to change the closed segments of a log, until it is dropped.
pub(crate) struct Reservation {
    reserved: Arc<Mutex<BTreeSet<PartitionId>>>,
    partition: PartitionId,
}

impl Drop for Reservation {
    fn drop(&mut self) {
        self.reserved.lock().remove(&self.partition);
    }
}
