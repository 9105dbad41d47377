//! Charges the messages that a client sends and receives to its byte quotas.

use std::sync::atomic::{AtomicI32, Ordering};
use std::time::Duration;

use security::QuotaKind;
use tokio::time::{Instant, sleep};

use super::QueueClient;
use super::error::ClientError;

/// The longest pause of a single request. Its client would time out during a longer one, and send it again.
const MAX_PAUSE: Duration = Duration::from_secs(10);

/// The direction of messages, as the client sees it.
#[derive(Clone, Copy)]
pub enum Traffic {
    /// From the client to queues.
    Sent,
    /// From queues to the client.
    Received,
}

impl Traffic {
    fn quota(self) -> QuotaKind {
        match self {
            Traffic::Sent => QuotaKind::Produced,
            Traffic::Received => QuotaKind::Fetched,
        }
    }
}

/// The throttle times in milliseconds that the front end has not taken yet, for each kind of [`Traffic`].
pub(super) type Throttles = [AtomicI32; 2];

impl QueueClient {
    /// Returns the time for which the client must pause because of its messages since the last call. Only the front end
    /// can stop reading the socket, and stop granting credit.
    pub fn take_throttle_time(&self, traffic: Traffic) -> Duration {
        milliseconds(self.throttles[traffic as usize].swap(0, Ordering::Relaxed))
    }

    /// Charges bytes. Routing, receiving and taking a message call this themselves. A front end calls it for a message that it
    /// discards without routing it, and for a direct message that it passes on.
    pub fn charge(&self, traffic: Traffic, bytes: usize) {
        let stats = &self.peer.stats;
        stats.mark_active(Instant::now(), None);
        match traffic {
            Traffic::Sent => stats.count_request(bytes),
            Traffic::Received => stats.count_response(bytes),
        }
        let wait_ms = self.client().charge(traffic.quota(), bytes as f64);
        self.throttles[traffic as usize].fetch_max(wait_ms, Ordering::Relaxed);
    }

    /// Returns the time until the client is within its quota, which it may have used up with another connection.
    pub fn throttle_time(&self, traffic: Traffic) -> Duration {
        milliseconds(self.client().charge(traffic.quota(), 0.0))
    }

    /// Lets the client of a single request wait until it is within its quota, unless that would take too long.
    pub async fn wait_for_quota(&self, traffic: Traffic) -> Result<(), ClientError> {
        let wait = self.throttle_time(traffic);
        if wait > MAX_PAUSE {
            return Err(ClientError::OverQuota(wait.as_secs()));
        }
        pause(wait).await;
        Ok(())
    }

    /// Waits while the client is over its quota, however long that takes.
    pub(super) async fn pause_for_quota(&self, traffic: Traffic) {
        pause(self.throttle_time(traffic)).await;
    }

    /// Charges the partition of a topic that is created or deleted.
    pub(super) async fn wait_for_mutation_quota(&self) {
        let mut mutations = self.client().mutations(false);
        mutations.allow(1);
        pause(milliseconds(mutations.wait_ms)).await;
    }
}

async fn pause(wait: Duration) {
    if !wait.is_zero() {
        sleep(wait).await;
    }
}

fn milliseconds(wait_ms: i32) -> Duration {
    Duration::from_millis(wait_ms.unsigned_abs().into())
}
