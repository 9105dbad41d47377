//! Limits the time that a request waits for its entries to be committed.

use std::future::Future;
use std::pin::pin;
use std::time::Duration;

use node::Node;
use shard::Shard;
use tokio::time::{Instant, timeout_at};

/// The timeout for this broker's own disk. A longer wait is pointless, since clients give up after 30 s
/// (`request.timeout.ms`).
const OWN_DISK_TIMEOUT: Duration = Duration::from_secs(30);

/// The interval at which a waiting request checks the shard's leader. That is cheaper than a watch for each request.
const LEADER_CHECK_INTERVAL: Duration = Duration::from_millis(250);

/// The deadline for the entries of one request.
#[derive(Clone, Copy)]
pub struct Deadline {
    begun: Instant,
    /// The timeout for replication to the other replicas.
    replicas: Duration,
}

impl Deadline {
    /// Creates the deadline of a request that starts now, and gives the other replicas `timeout_ms`.
    pub fn new(timeout_ms: i32) -> Self {
        Deadline { begun: Instant::now(), replicas: Duration::from_millis(u64::try_from(timeout_ms).unwrap_or(0)) }
    }

    /// Creates the deadline of a request that starts now and has no timeout of its own.
    pub fn without_timeout() -> Self {
        Deadline { begun: Instant::now(), replicas: OWN_DISK_TIMEOUT }
    }

    /// Waits for an entry. Returns `None` on timeout, or if the shard has other replicas and this replica can't reach a
    /// majority or is no longer the leader. The entry may still be committed later.
    ///
    /// The client's timeout applies only if the shard has other replicas, as in Kafka, since some clients send 0.
    pub(crate) async fn wait<T>(self, node: &Node, shard: &Shard, done: impl Future<Output = T>) -> Option<T> {
        let mut done = pin!(done);
        let end = self.begun + self.replicas;
        loop {
            let check = end.min(Instant::now() + LEADER_CHECK_INTERVAL);
            if let Ok(done) = timeout_at(check, done.as_mut()).await {
                return Some(done);
            }
            // A replica that is blocked on its disk does not update its status. Only other brokers report its successor.
            let is_deposed = node.lead_of(shard.id()).is_some_and(|lead| lead.leader != node.id());
            if check == end || is_deposed || !shard.status().borrow().ready || node.waits_for_hung_disk(shard) {
                break;
            }
        }
        if shard.group().members().all().len() > 1 {
            return None;
        }
        timeout_at(self.begun + OWN_DISK_TIMEOUT, done).await.ok()
    }
}
