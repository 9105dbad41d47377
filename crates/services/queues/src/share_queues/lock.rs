//! Lets one client at a time create or delete a queue. Both take several steps, and two at once would leave parts of each.
//!
//! The group's coordinator keeps the lock in memory, so it ends with that coordinator's term. It also expires unless its
//! holder renews it. A holder whose last renewal is old takes no step: it may have been frozen while another one worked.

use std::collections::BTreeMap;
use std::future::poll_fn;
use std::pin::pin;
use std::sync::Arc;
use std::task::Poll;
use std::time::Duration;

use controller::Rejection;
use model::{ErrorCode, Mutex, TopicName};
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
const RENEWAL_INTERVAL: Duration = Duration::from_millis(100);

/// The time for which a holder trusts a renewal. The others need longer to replace a silent coordinator.
const TRUSTED_FOR: Duration = Duration::from_millis(600);

/// The lock of each queue.
pub(crate) type QueueLocks = BTreeMap<String, Lock>;

pub(crate) struct Lock {
    holder: u64,
    /// The term of the coordinator that has granted it.
    term: u64,
    expiry: Instant,
}

/// A request for the lock of a queue. The sender has checked the client's permissions.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct LockQueue {
    queue: String,
    /// A random number.
    holder: u64,
    action: Action,
}

#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
enum Action {
    Take,
    /// Fails unless the holder has had the lock all the time.
    Renew,
    Release,
}

impl PeerRequest for LockQueue {
    const KIND: u8 = kinds::LOCK_QUEUE;
    type Service = Queues;
    type Response = Result<(), Rejection>;

    fn answer(self, service: Arc<Queues>) -> BoxFuture<Self::Response> {
        Box::pin(async move {
            let LockQueue { queue, holder, action } = self;
            let term = service.lead_in(TopicName::CONSUMER_OFFSETS, &queue)?.term;
            let (mut locks, now) = (service.queue_locks.lock(), Instant::now());
            locks.retain(|_, lock| lock.expiry > now);
            let current = locks.get(&queue).filter(|lock| lock.term == term).map(|lock| lock.holder);
            if current != Some(holder) && (current.is_some() || action != Action::Take) {
                let reason = format!("another client may be creating or deleting {queue}; try again");
                return Err(Rejection::new(ErrorCode::ConcurrentTransactions, reason));
            }
            let expiry = if action == Action::Release { now } else { now + LOCK_DURATION };
            locks.insert(queue, Lock { holder, term, expiry });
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
        let holder = self.env.random.number();
        let request = |action| LockQueue { queue: queue.to_owned(), holder, action };
        let deadline = Instant::now() + LEADER_TIMEOUT;
        while let Err(rejection) = self.ask_coordinator(queue, &request(Action::Take)).await {
            if rejection.code != ErrorCode::ConcurrentTransactions || Instant::now() >= deadline {
                return Err(rejection.into());
            }
            sleep(RETRY_BACKOFF).await;
        }
        let trusted_until = Mutex::new(Instant::now());
        let lost = async {
            loop {
                let asked = Instant::now();
                if let Err(rejection) = self.ask_coordinator(queue, &request(Action::Renew)).await {
                    return rejection;
                }
                *trusted_until.lock() = asked + TRUSTED_FOR;
                sleep(RENEWAL_INTERVAL).await;
            }
        };
        let mut change = pin!(change);
        // Each renewal wakes this task, and is polled first.
        let while_trusted = poll_fn(|context| {
            let is_trusted = Instant::now() < *trusted_until.lock();
            if is_trusted { change.as_mut().poll(context) } else { Poll::Pending }
        });
        let result = tokio::select! {
            biased;
            rejection = lost => return Err(rejection.into()),
            result = while_trusted => result,
        };
        let (service, release) = (self.clone(), request(Action::Release));
        model::spawn(async move { service.ask_coordinator(&release.queue, &release).await });
        result
    }
}
