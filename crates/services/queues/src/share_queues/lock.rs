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
use model::{ErrorCode, TopicName};
use node::{PeerRequest, kinds};
use peer::BoxFuture;
use serde::{Deserialize, Serialize};
use tokio::sync::watch;
use tokio::time::{Instant, sleep, timeout};

use super::error::ShareQueueError;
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

/// A lock that this broker holds. Dropping it releases the lock.
pub(super) struct HeldLock {
    /// The time until which the lock is certainly held, or the reason why it is lost.
    trusted_until: watch::Receiver<Result<Instant, Rejection>>,
}

impl Queues {
    /// Takes the lock of a queue. Waits while another client has it.
    pub(super) async fn lock_queue(self: &Arc<Self>, queue: &str) -> Result<HeldLock, ShareQueueError> {
        self.backups.check_fence()?;
        let take = LockQueue { queue: queue.to_owned(), holder: self.env.random.number(), action: Action::Take };
        let deadline = Instant::now() + LEADER_TIMEOUT;
        while let Err(rejection) = self.ask_coordinator(queue, &take).await {
            if rejection.code != ErrorCode::ConcurrentTransactions || Instant::now() >= deadline {
                return Err(rejection.into());
            }
            sleep(RETRY_BACKOFF).await;
        }
        let (renewals, trusted_until) = watch::channel(Ok(Instant::now()));
        model::spawn(self.clone().keep_lock(take, renewals));
        Ok(HeldLock { trusted_until })
    }

    /// Renews a lock until it is lost, or its holder is dropped.
    async fn keep_lock(self: Arc<Self>, lock: LockQueue, renewals: watch::Sender<Result<Instant, Rejection>>) {
        let (renew, queue) = (LockQueue { action: Action::Renew, ..lock.clone() }, lock.queue.clone());
        while renewals.borrow().is_ok() && !renewals.is_closed() {
            let asked = Instant::now();
            let renewed = self.ask_coordinator(&queue, &renew).await;
            renewals.send_modify(|until| *until = renewed.map(|()| asked + TRUSTED_FOR));
            timeout(RENEWAL_INTERVAL, renewals.closed()).await.ok();
        }
        // If this fails, the lock expires.
        self.ask_coordinator(&queue, &LockQueue { action: Action::Release, ..lock }).await.ok();
    }
}

impl HeldLock {
    /// Runs `steps`, but only at times when the lock is certainly held. Ends them if it is lost.
    pub(super) async fn guard<T>(
        &self,
        steps: impl Future<Output = Result<T, ShareQueueError>>,
    ) -> Result<T, ShareQueueError> {
        let (mut steps, mut renewals) = (pin!(steps), self.trusted_until.clone());
        loop {
            let until = renewals.borrow_and_update().clone()?;
            let while_trusted =
                poll_fn(|context| if Instant::now() < until { steps.as_mut().poll(context) } else { Poll::Pending });
            tokio::select! {
                biased;
                Ok(()) = renewals.changed() => {}
                result = while_trusted => return result,
            }
        }
    }
}
