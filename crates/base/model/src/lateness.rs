//! The delay of a broker's own timers, as an estimate of the delay on other brokers.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

/// The mean delay of this process's timers.
///
/// On a machine with overloaded CPUs, every process is scheduled late. A broker whose own timers are delayed cannot
/// tell a slow peer from a dead one, so it must extend its timeouts.
#[derive(Debug, Default)]
pub struct TimerDelay {
    mean_us: AtomicU64,
}

/// Each sample has a weight of 1/128 in the exponential moving average, so the mean reflects the last few seconds of a
/// broker's heartbeats.
const SMOOTHING: i64 = 128;

/// The cap on a single sample. A process that was frozen for a minute does not prove that the machine is busy.
const MAX_DELAY: Duration = Duration::from_millis(500);

/// The tolerated delay, as a multiple of the mean. With a mean of 50 ms, one heartbeat in hundreds is half a second
/// late.
const TIMEOUT_FACTOR: u32 = 10;

impl TimerDelay {
    /// Adds the delay of one timer to the mean.
    pub fn note(&self, late: Duration) {
        let late_us = late.min(MAX_DELAY).as_micros() as i64;
        let changed = |mean_us: u64| {
            let difference = late_us - mean_us as i64;
            // The step is rounded away from zero, or the mean would never reach zero again.
            let step = difference / SMOOTHING + difference.signum() * i64::from(difference % SMOOTHING != 0);
            Some((mean_us as i64 + step) as u64)
        };
        self.mean_us.try_update(Ordering::Relaxed, Ordering::Relaxed, changed).ok();
    }

    /// Returns the extra time to wait for other brokers on a busy machine.
    pub fn time_limit(&self) -> Duration {
        Duration::from_micros(self.mean_us.load(Ordering::Relaxed)) * TIMEOUT_FACTOR
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn after(lateness: &TimerDelay, count: usize, late_ms: u64) -> u128 {
        (0..count).for_each(|_| lateness.note(Duration::from_millis(late_ms)));
        lateness.time_limit().as_millis()
    }

    #[test]
    fn time_limit_comes_with_a_busy_machine_and_goes_with_it() {
        let lateness = TimerDelay::default();
        assert!(after(&lateness, 100, 1) <= 10, "a timer's own resolution");
        assert!((450..=500).contains(&after(&lateness, 500, 50)));
        assert!(after(&lateness, 1000, 1) <= 12);
    }

    #[test]
    fn one_long_pause_does_not_make_a_broker_patient() {
        assert!(after(&TimerDelay::default(), 1, 60_000) < 50);
    }
}
