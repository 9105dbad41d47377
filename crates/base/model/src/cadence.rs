//! Common times for a broker's periodic work.

use std::time::Duration;

use tokio::time::Instant;

use crate::Clock;

/// A common multiple of all intervals.
const CYCLE_MS: i64 = 3_000;

/// The origin from which a broker counts the intervals of its periodic work.
///
/// Waking up costs an idle broker more than the work that it wakes up for. Timers that count from the same origin expire
/// together, so their tasks share a wake-up, and their messages to another broker share a packet.
#[derive(Debug, Clone, Copy)]
pub struct Cadence {
    origin: Instant,
}

impl Default for Cadence {
    /// Starts now.
    fn default() -> Self {
        Cadence { origin: Instant::now() }
    }
}

impl Cadence {
    /// Returns a cadence that brokers with synchronized clocks share. Each then gets the heartbeats of all others at about the
    /// time of its own, while it is awake anyway. Nothing else depends on the clock.
    pub fn by(clock: &dyn Clock) -> Self {
        let (now, passed) = (Instant::now(), Duration::from_millis(clock.now_ms().rem_euclid(CYCLE_MS).unsigned_abs()));
        Cadence { origin: now.checked_sub(passed).unwrap_or(now) }
    }

    /// Returns the next time that is a multiple of `interval` after the origin. It is later than now.
    pub fn next(self, interval: Duration) -> Instant {
        let now = Instant::now();
        let passed = (now - self.origin).as_nanos() % interval.as_nanos().max(1);
        now + interval - Duration::from_nanos_u128(passed)
    }
}

#[cfg(test)]
mod tests {
    use tokio::time::advance;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn timers_that_start_at_different_times_expire_together() {
        let (origin, cadence, ms) = (Instant::now(), Cadence::default(), Duration::from_millis);
        assert_eq!(cadence.next(ms(150)) - origin, ms(150));
        advance(ms(149)).await;
        assert_eq!(cadence.next(ms(150)) - origin, ms(150));
        advance(ms(151)).await;
        assert_eq!([150, 250, 500].map(|interval| cadence.next(ms(interval)) - origin), [ms(450), ms(500), ms(500)]);
    }

    #[tokio::test(start_paused = true)]
    async fn brokers_that_start_at_different_times_share_a_cadence() {
        struct At(i64);
        impl Clock for At {
            fn now_ms(&self) -> i64 {
                self.0
            }
        }
        let first = Cadence::by(&At(1_700_000_000_123));
        advance(Duration::from_millis(77_777)).await;
        let second = Cadence::by(&At(1_700_000_077_900));
        for interval in [150, 250, 600, 1000].map(Duration::from_millis) {
            assert_eq!(first.next(interval), second.next(interval));
        }
    }
}
