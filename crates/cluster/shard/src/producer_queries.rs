//! Queries about a partition's idempotent producers. Only the shard's state machine holds the producer state, so
//! queries are queued, and the state machine answers them after it applies the next entry.

use std::sync::atomic::{AtomicBool, Ordering};

use model::{Mutex, PartitionId};
use tokio::sync::oneshot;

/// A producer that is not expired, as DescribeProducers shows it (KIP-664).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ActiveProducer {
    /// The producer's id.
    pub id: i64,
    /// The producer's epoch.
    pub epoch: i16,
    /// Sequence of the last record appended.
    pub last_sequence: i32,
    /// The shard's clock at the last append.
    pub last_append_ms: i64,
    /// The epoch of the coordinator that ended the producer's last transaction, or -1.
    pub coordinator_epoch: i32,
    /// The first offset of the producer's open transaction, or -1.
    pub transaction_start: i64,
}

/// A query: the partition, and the channel for the response. If the partition is not in this shard, the channel is
/// closed without a response.
type Question = (PartitionId, oneshot::Sender<Vec<ActiveProducer>>);

/// The unanswered queries: one for each request in progress.
#[derive(Default)]
pub(crate) struct ProducerQueries {
    /// True if there is a request. The state machine checks this flag first and takes the lock only if it is set.
    any: AtomicBool,
    asked: Mutex<Vec<Question>>,
}

impl ProducerQueries {
    /// Asks for the producers of a partition. The response comes when the next entry is applied.
    pub(crate) fn ask(&self, partition: PartitionId) -> oneshot::Receiver<Vec<ActiveProducer>> {
        let (answer, answered) = oneshot::channel();
        self.asked.lock().push((partition, answer));
        self.any.store(true, Ordering::Release);
        answered
    }

    /// Answers all requests.
    pub(crate) fn answer(&self, producers: impl Fn(PartitionId) -> Option<Vec<ActiveProducer>>) {
        if !self.any.swap(false, Ordering::Acquire) {
            return;
        }
        let asked = std::mem::take(&mut *self.asked.lock());
        for (partition, answer) in asked {
            if let Some(producers) = producers(partition) {
                drop(answer.send(producers)); // the receiver may be gone
            }
        }
    }
}
