//! Detects that this broker was paused for so long that the others may have given up on it.
//!
//! A change waits only for brokers that are not gone. So a broker that wakes up from a long pause may have old topics
//! or bindings, and its connections may already have new messages for them. A timer can't stop them in time, because
//! their tasks may run first. So each operation checks the lease.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use model::Mutex;
use tokio::time::Instant;

/// The period in which this broker has run without a long pause.
pub(crate) struct PauseLease {
    started: Instant,
    /// The time of the last renewal, in milliseconds since `started`.
    renewed_ms: AtomicU64,
    /// The number of times that the lease has expired.
    epoch: AtomicU64,
    /// The last epoch in which this broker has learned of the changes before it.
    confirmed: AtomicU64,
    /// Counts the start, each expiry, and each call of [`interrupt`](Self::interrupt).
    pub(crate) interruptions: AtomicU64,
    pub(crate) interrupted_at: Mutex<Instant>,
}

/// The epoch of the lease in which a connection was opened.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct LeaseEpoch(u64);

impl Default for PauseLease {
    fn default() -> Self {
        PauseLease {
            started: Instant::now(),
            renewed_ms: 0.into(),
            epoch: 1.into(),
            confirmed: 0.into(),
            interruptions: 1.into(),
            interrupted_at: Mutex::new(Instant::now()),
        }
    }
}

impl PauseLease {
    /// Renews the lease. If it was older than `duration`, begins a new epoch.
    pub(crate) fn renew(&self, duration: Duration) {
        let now_ms = self.now_ms();
        if self.has_expired(now_ms, duration) {
            self.interrupt();
            self.epoch.fetch_add(1, Ordering::SeqCst);
        }
        self.renewed_ms.fetch_max(now_ms, Ordering::SeqCst);
    }

    /// Notes that this broker may have missed changes until now.
    pub(crate) fn interrupt(&self) {
        *self.interrupted_at.lock() = Instant::now();
        self.interruptions.fetch_add(1, Ordering::SeqCst);
    }

    /// Returns the current epoch.
    pub(crate) fn epoch(&self) -> LeaseEpoch {
        LeaseEpoch(self.epoch.load(Ordering::SeqCst))
    }

    /// Returns true if the lease has not expired since `epoch` began.
    pub(crate) fn has_held(&self, epoch: LeaseEpoch, duration: Duration) -> bool {
        // The time is read first, because a renewal changes it last.
        !self.has_expired(self.now_ms(), duration) && self.epoch() == epoch
    }

    /// Notes that this broker has learned of the changes before `epoch` began.
    pub(crate) fn confirm(&self, epoch: LeaseEpoch) {
        self.confirmed.store(epoch.0, Ordering::SeqCst);
    }

    /// Returns true if the lease has not expired since the confirmed epoch began.
    pub(crate) fn is_confirmed(&self, duration: Duration) -> bool {
        self.has_held(LeaseEpoch(self.confirmed.load(Ordering::SeqCst)), duration)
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
            lease.renew(duration);
        }
        advance(duration).await;
        assert!(!lease.has_held(first, duration));
        lease.renew(duration);
        assert_eq!(lease.interruptions.load(Ordering::SeqCst), 2);
        assert!(!lease.has_held(first, duration));
        assert!(lease.has_held(lease.epoch(), duration));
    }
}
