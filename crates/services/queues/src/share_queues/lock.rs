//! Lets one client at a time create or delete a queue. Both take several steps, and two at once would leave parts of each.
//!
//! The group's coordinator keeps the lock in memory. The holder renews it, so it expires when the holder's broker dies.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use controller::Rejection;
use model::{ErrorCode, TopicName};
use node::{PeerRequest, kinds};
use peer::BoxFuture;
use serde::{Deserialize, Serialize};
use tokio::time::{Instant, sleep};

use super::error::Failed;
use super::{LEADER_TIMEOUT, RETRY_BACKOFF};
use crate::service::Queues;

/// The level of `queue.version` from which all brokers have these locks, and take part in creating a queue.
pub(super) const WITH_LOCKS: i16 = 2;

const LOCK_DURATION: Duration = Duration::from_secs(5);
const RENEWAL_INTERVAL: Duration = Duration::from_secs(1);

/// The holder and the expiry of each queue's lock.
pub(crate) type QueueLocks = BTreeMap<String, (u64, Instant)>;

/// Takes, renews or releases a lock. The sender has checked the client's permissions.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct LockQueue {
    queue: String,
    /// A random number.
    holder: u64,
    is_release: bool,
}

impl PeerRequest for LockQueue {
    const KIND: u8 = kinds::LOCK_QUEUE;
    type Service = Queues;
    type Response = Result<(), Rejection>;

    fn answer(self, service: Arc<Queues>) -> BoxFuture<Self::Response> {
        Box::pin(async move {
            let LockQueue { queue, holder, is_release } = self;
            service.lead_in(TopicName::CONSUMER_OFFSETS, &queue)?;
            let (mut locks, now) = (service.queue_locks.lock(), Instant::now());
            locks.retain(|_, (_, expiry)| *expiry > now);
            if locks.get(&queue).is_some_and(|(other, _)| *other != holder) {
                let reason = format!("another client is creating or deleting {queue}; try again");
                return Err(Rejection::new(ErrorCode::ConcurrentTransactions, reason));
            }
            locks.insert(queue, (holder, if is_release { now } else { now + LOCK_DURATION }));
            Ok(())
        })
    }
}

impl Queues {
    /// Runs `change` with the lock of a queue, and ends it if the lock is lost. A cancelled call keeps the lock until it
    /// expires, because its last step may still be applied.
    pub(super) async fn with_lock<T>(
        self: &Arc<Self>,
        queue: &str,
        change: impl Future<Output = Result<T, Failed>>,
    ) -> Result<T, Failed> {
        self.backups.check_fence()?;
        let lock = LockQueue { queue: queue.to_owned(), holder: self.env.random.number(), is_release: false };
        let deadline = Instant::now() + LEADER_TIMEOUT;
        while let Err(rejection) = self.ask_coordinator(queue, &lock).await {
            if rejection.code != ErrorCode::ConcurrentTransactions || Instant::now() >= deadline {
                return Err(rejection.into());
            }
            sleep(RETRY_BACKOFF).await;
        }
        let lost = async {
            loop {
                sleep(RENEWAL_INTERVAL).await;
                if let Err(rejection) = self.ask_coordinator(queue, &lock).await {
                    return rejection;
                }
            }
        };
        let result = tokio::select! {
            biased;
            rejection = lost => return Err(rejection.into()),
            result = change => result,
        };
        let (service, release) = (self.clone(), LockQueue { is_release: true, ..lock });
        model::spawn(async move { service.ask_coordinator(&release.queue, &release).await });
        result
    }
}
