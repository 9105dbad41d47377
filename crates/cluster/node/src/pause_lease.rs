//! Detects that this broker was paused for so long that the others may have given up on it.
//!
//! A change of the bindings waits only for brokers that are not gone. So a broker that wakes up from a long pause may
//! have old bindings, and its connections may already have new messages to route. A timer can't close them in time,
//! because their tasks may run first. So each operation of a connection checks the lease.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use tokio::time::Instant;

/// The period in which this broker has run without a long pause.
pub struct PauseLease {
    started: Instant,
    /// The time of the last renewal, in milliseconds since `started`.
    renewed_ms: AtomicU64,
    /// The number of times that the lease has expired.
    epoch: AtomicU64,
}

/// The epoch of the lease in which a connection was opened.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct LeaseEpoch(u64);

impl Default for PauseLease {
    fn default() -> Self {
        PauseLease { started: Instant::now(), renewed_ms: AtomicU64::new(0), epoch: AtomicU64::new(0) }
    }
}

impl PauseLease {
    /// Renews the lease. If it was older than `duration`, calls `on_expiry` first, and begins a new epoch.
    pub fn renew(&self, duration: Duration, on_expiry: impl FnOnce()) {
        let now_ms = self.now_ms();
        if self.has_expired(now_ms, duration) {
            on_expiry();
            self.epoch.fetch_add(1, Ordering::SeqCst);
        }
        self.renewed_ms.fetch_max(now_ms, Ordering::SeqCst);
    }

    /// Returns the current epoch.
    pub fn epoch(&self) -> LeaseEpoch {
        LeaseEpoch(self.epoch.load(Ordering::SeqCst))
    }

    /// Returns true if the lease has not expired since `epoch` began.
    pub fn has_held(&self, epoch: LeaseEpoch, duration: Duration) -> bool {
        // The time is read first, because a renewal changes it last.
        !self.has_expired(self.now_ms(), duration) && self.epoch() == epoch
    }

    fn has_expired(&self, now_ms: u64, duration: Duration) -> bool {
        Duration::from_millis(now_ms.saturating_sub(self.renewed_ms.load(Ordering::SeqCst))) >= duration
    }

    fn now_ms(&self) -> u64 {
        u64::try_from(self.started.elapsed().as_millis()).unwrap_or(u64::MAX)
    }
}

#[cfg(test)]
mod tests {
    use tokio::time::advance;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_pause_ends_the_epoch_before_and_after_the_next_renewal() {
        let (lease, duration) = (PauseLease::default(), Duration::from_secs(3));
        let first = lease.epoch();
        for _ in 0..5 {
            advance(Duration::from_secs(2)).await;
            assert!(lease.has_held(first, duration));
            lease.renew(duration, || panic!("the lease has not expired"));
        }
        advance(duration).await;
        assert!(!lease.has_held(first, duration));
        let mut has_expired = false;
        lease.renew(duration, || has_expired = true);
        assert!(has_expired);
        assert!(!lease.has_held(first, duration));
        assert!(lease.has_held(lease.epoch(), duration));
    }
}
