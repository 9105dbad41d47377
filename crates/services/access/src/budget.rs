//! The memory budget that the requests and responses of all connections share (`queued.max.request.bytes`).
//!
//! A connection may always have one request of up to [`FREE_BYTES`] in flight, so heartbeats and small requests are
//! never blocked by others. Anything more must reserve a *share* (a number of bytes) of the budget. A larger request
//! reserves its share once its first bytes have been read, and an additional request before it starts. A response
//! counts against the budget while it is being sent.
//!
//! A client is disconnected if it holds a share, makes no progress, and others wait for memory.
//!
//! Kafka counts a request as soon as its length prefix has arrived, and has no limit by default. Here a length prefix
//! costs nothing if the request itself never arrives.

use std::future::Future;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::task::Poll;
use std::time::Duration;

use tokio::sync::{Mutex, Notify};
use tokio::time::timeout;

/// The size of a request that needs no share of the budget. A connection also buffers only this much of a frame until
/// the request has its share.
pub const FREE_BYTES: usize = 64 * 1024;

/// A client that blocks others is disconnected after this long without progress.
const STALLED_AFTER: Duration = Duration::from_secs(5);

/// The reason why a wait for a client has ended.
#[derive(Debug)]
pub enum WaitError {
    /// The client has made no progress for the idle time.
    Idle,
    /// The client has made no progress while others wait for its memory.
    Stalled,
}

/// A number of bytes that connections take shares of.
pub struct Budget {
    limit: usize,
    used: AtomicUsize,
    waiting: AtomicUsize,
    /// The queue of waiting connections. The lock is fair, and only its holder waits for `freed`.
    turn: Mutex<()>,
    freed: Notify,
}

/// A share of the budget. Dropping the share gives it back.
pub struct Share {
    budget: Arc<Budget>,
    bytes: usize,
}

impl Budget {
    /// Creates a budget of `limit` bytes. A share of any size is granted as long as at least one byte is free, so that
    /// the largest request fits too. The real bound is therefore `limit` plus one request.
    pub(crate) fn new(limit: usize) -> Arc<Self> {
        Arc::new(Budget {
            limit,
            used: AtomicUsize::new(0),
            waiting: AtomicUsize::new(0),
            turn: Mutex::new(()),
            freed: Notify::new(),
        })
    }

    /// Takes a share without waiting, for bytes that are in memory already.
    pub fn take(self: &Arc<Self>, bytes: usize) -> Share {
        self.used.fetch_add(bytes, Ordering::Relaxed);
        Share { budget: self.clone(), bytes }
    }

    /// Waits until at least one byte of the budget is free, and takes a share. Shares are granted in order. Otherwise a
    /// busy connection would take back each share that it releases, and others would starve.
    pub async fn reserve(self: &Arc<Self>, bytes: usize) -> Share {
        if !self.is_short()
            && let Some(share) = self.try_reserve(bytes)
        {
            return share;
        }
        let _waiting = Waiting::new(self);
        let _turn = self.turn.lock().await;
        loop {
            let freed = self.freed.notified(); // before the check, so that no notification is missed
            if let Some(share) = self.try_reserve(bytes) {
                return share;
            }
            freed.await;
        }
    }

    /// Waits up to `idle` for `done`, a read from or write to a client. If the client holds a share while other
    /// connections wait for memory, the timeout is only [`STALLED_AFTER`].
    pub async fn wait<T>(
        &self,
        idle: Duration,
        holds_share: bool,
        done: impl Future<Output = T>,
    ) -> Result<T, WaitError> {
        let mut done = pin!(done);
        if let Poll::Ready(result) = futures::poll!(done.as_mut()) {
            return Ok(result); // without reading the clock
        }
        let mut remaining = idle;
        loop {
            let time_limit = if holds_share { remaining.min(STALLED_AFTER) } else { remaining };
            match timeout(time_limit, done.as_mut()).await {
                Ok(result) => return Ok(result),
                Err(_) if holds_share && self.is_short() => return Err(WaitError::Stalled),
                Err(_) => remaining = remaining.saturating_sub(time_limit),
            }
            if remaining.is_zero() {
                return Err(WaitError::Idle);
            }
        }
    }

    /// Returns true if a connection waits for a share.
    fn is_short(&self) -> bool {
        self.waiting.load(Ordering::Relaxed) > 0
    }

    fn try_reserve(self: &Arc<Self>, bytes: usize) -> Option<Share> {
        let more = |used: usize| (used < self.limit).then_some(used + bytes);
        self.used.try_update(Ordering::AcqRel, Ordering::Acquire, more).ok()?;
        Some(Share { budget: self.clone(), bytes })
    }
}

impl Drop for Share {
    fn drop(&mut self) {
        let before = self.budget.used.fetch_sub(self.bytes, Ordering::AcqRel);
        // Below the limit, shares are granted immediately, so there are no waiters to wake.
        if before >= self.budget.limit {
            self.budget.freed.notify_waiters();
        }
    }
}

/// Counts a waiting connection until this value is dropped, even if the wait is cancelled.
struct Waiting<'a>(&'a Budget);

impl<'a> Waiting<'a> {
    fn new(budget: &'a Budget) -> Self {
        budget.waiting.fetch_add(1, Ordering::Relaxed);
        Waiting(budget)
    }
}

impl Drop for Waiting<'_> {
    fn drop(&mut self) {
        self.0.waiting.fetch_sub(1, Ordering::Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt;

    use super::*;

    #[tokio::test]
    async fn a_share_is_given_while_any_of_the_budget_is_left() {
        let budget = Budget::new(100);
        let first = budget.reserve(60).await;
        let _second = budget.reserve(60).await; // above the limit by less than itself
        assert!(budget.reserve(1).now_or_never().is_none());
        drop(first);
        assert!(budget.reserve(1).now_or_never().is_some());
    }

    #[tokio::test]
    async fn waiting_requests_wake_when_memory_is_given_back() {
        let budget = Budget::new(100);
        let held = budget.take(250);
        let waiter = tokio::spawn({
            let budget = budget.clone();
            async move { budget.reserve(10).await.bytes }
        });
        while !budget.is_short() {
            tokio::task::yield_now().await;
        }
        drop(held);
        assert_eq!(waiter.await.unwrap(), 10);
        assert!(!budget.is_short());
        assert_eq!(budget.used.load(Ordering::Relaxed), 0, "all was given back");
    }

    #[tokio::test]
    async fn a_new_request_does_not_overtake_one_that_waits() {
        let budget = Budget::new(100);
        let held = budget.take(100);
        let mut first = pin!(budget.reserve(100));
        assert!(first.as_mut().now_or_never().is_none());
        drop(held);
        assert!(budget.reserve(1).now_or_never().is_none());
        assert!(first.now_or_never().is_some());
    }

    #[tokio::test]
    async fn cancelled_waits_are_not_counted() {
        let budget = Budget::new(1);
        let _held = budget.take(1);
        assert!(budget.reserve(1).now_or_never().is_none());
        assert!(!budget.is_short());
    }
}
