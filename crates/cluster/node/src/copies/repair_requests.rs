//! The corrupt batches that reads have found, and that are to be repaired.

use std::collections::BTreeMap;

use model::{Mutex, PartitionId};
use tokio::sync::Notify;

/// The maximum number of partitions that wait for repair. A disk with more corruption should be replaced.
const MAX_WAITING: usize = 1024;

/// The partitions that need repair, each with an offset in the corrupt segment.
#[derive(Default)]
pub struct RepairRequests {
    waiting: Mutex<BTreeMap<PartitionId, i64>>,
    added: Notify,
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

    /// Waits until a read has found corruption.
    pub(crate) async fn added(&self) {
        self.added.notified().await;
    }

    pub(crate) fn take(&self) -> BTreeMap<PartitionId, i64> {
        std::mem::take(&mut self.waiting.lock())
    }
}
