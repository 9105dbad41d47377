//! Limits on memory and disk space that many queues or connections share. Nobody waits here: each user reports what it
//! holds, and takes less while the pool is exhausted.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use tokio::time::Instant;

/// A number of bytes that is shared.
pub(crate) struct Pool {
    limit: usize,
    used: AtomicUsize,
}

/// The part of a pool that one user holds. Dropping it frees that part.
pub(crate) struct Usage {
    pool: Arc<Pool>,
    bytes: AtomicUsize,
}

/// The permission of one client to exceed the limit.
pub(crate) struct Turn {
    pub(crate) connection: u64,
    pub(crate) begun: Instant,
    /// The last time at which the client's input had grown noticeably, or waited for queues, and its size then.
    pub(crate) active: Instant,
    pub(crate) active_bytes: usize,
    /// True once another client has asked for the turn.
    pub(crate) is_wanted: bool,
}

impl Pool {
    pub(crate) fn new(limit: usize) -> Arc<Self> {
        Arc::new(Pool { limit, used: AtomicUsize::new(0) })
    }

    pub(crate) fn used(&self) -> usize {
        self.used.load(Ordering::Relaxed)
    }

    /// Adds a user, which holds nothing yet.
    pub(crate) fn join(self: &Arc<Self>) -> Usage {
        Usage { pool: self.clone(), bytes: AtomicUsize::new(0) }
    }
}

impl Usage {
    pub(crate) fn bytes(&self) -> usize {
        self.bytes.load(Ordering::Relaxed)
    }

    pub(crate) fn set(&self, bytes: usize) {
        if bytes != self.bytes() {
            let before = self.bytes.swap(bytes, Ordering::Relaxed);
            self.pool.used.fetch_add(bytes.wrapping_sub(before), Ordering::Relaxed); // atomics wrap around
        }
    }

    pub(crate) fn is_exhausted(&self) -> bool {
        self.pool.used() >= self.pool.limit
    }

    /// Returns true if the users hold twice the limit or more.
    pub(crate) fn is_far_exceeded(&self) -> bool {
        self.pool.used() / 2 >= self.pool.limit
    }

    /// Returns the bytes that this user may add. It gets at most a quarter of the pool, so that it can't stop the others.
    pub(crate) fn free_share(&self) -> usize {
        let limit = self.pool.limit;
        limit.saturating_sub(self.pool.used()).min((limit / 4).saturating_sub(self.bytes()))
    }
}

impl Drop for Usage {
    fn drop(&mut self) {
        self.set(0);
    }
}
