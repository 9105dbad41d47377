//! The fraction of time for which the threads that serve clients are idle.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

/// The averaging period. It is long enough that a scrape every 15 seconds misses nothing.
const MEAN_OVER: Duration = Duration::from_secs(30);

/// A moving mean, from 0 (always busy) to 1 (always idle).
pub struct Idle(AtomicU64);

impl Default for Idle {
    fn default() -> Self {
        Idle(AtomicU64::new(1_f64.to_bits()))
    }
}

impl Idle {
    /// Adds a sample: the threads were idle for the fraction `share` of the last `time`. Only one task calls this.
    pub fn note(&self, share: f64, time: Duration) {
        let weight = (time.as_secs_f64() / MEAN_OVER.as_secs_f64()).min(1.0);
        let mean = self.share() + (share.clamp(0.0, 1.0) - self.share()) * weight;
        self.0.store(mean.to_bits(), Ordering::Relaxed);
    }

    /// Returns the mean.
    pub fn share(&self) -> f64 {
        f64::from_bits(self.0.load(Ordering::Relaxed))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_mean_follows_within_a_minute_or_two() {
        let idle = Idle::default();
        let note = |share, seconds| {
            (0..seconds * 4).for_each(|_| idle.note(share, Duration::from_millis(250)));
            (idle.share() * 10.0).round()
        };
        assert_eq!((note(0.5, 1), note(0.5, 120), note(2.0, 120), note(-1.0, 120)), (10.0, 5.0, 10.0, 0.0));
    }
}
