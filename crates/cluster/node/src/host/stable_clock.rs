//! A wall clock that ignores short-lived jumps. All code that deletes data by age reads this clock.

use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};

use model::{Clock, Mutex};

/// The largest step of the wall clock that is accepted immediately.
const MAX_STEP_MS: u64 = 10_000;

/// The drift of the wall clock that is not noted. It exceeds the rounding of both clocks.
const MAX_DRIFT_MS: u64 = 10;

/// How long a larger jump must persist before it is accepted.
const JUMP_DELAY_MS: i64 = 300_000;

/// The wall clock, without the jumps that last less than five minutes.
pub struct StableClock {
    wall: Arc<dyn Clock>,
    uptime_ms: Box<dyn Fn() -> i64 + Send + Sync>,
    offsets: Mutex<Offsets>,
    /// The accepted offset, or `i64::MIN` during a jump. While the wall clock agrees with it, a reading takes no lock.
    steady_ms: AtomicI64,
}

/// Differences between the wall clock and the uptime.
struct Offsets {
    accepted_ms: i64,
    /// The difference after a jump, and the uptime at which it was first seen.
    pending: Option<(i64, i64)>,
}

impl StableClock {
    /// Creates the clock. `uptime_ms` must be a monotonic clock.
    pub fn new(wall: Arc<dyn Clock>, uptime_ms: impl Fn() -> i64 + Send + Sync + 'static) -> Self {
        let accepted_ms = wall.now_ms() - uptime_ms();
        let offsets = Mutex::new(Offsets { accepted_ms, pending: None });
        StableClock { wall, uptime_ms: Box::new(uptime_ms), offsets, steady_ms: accepted_ms.into() }
    }
}

impl Clock for StableClock {
    fn now_ms(&self) -> i64 {
        let (wall_ms, uptime_ms) = (self.wall.now_ms(), (self.uptime_ms)());
        let offset_ms = wall_ms - uptime_ms;
        if offset_ms.abs_diff(self.steady_ms.load(Ordering::Relaxed)) <= MAX_DRIFT_MS {
            return wall_ms;
        }
        let mut offsets = self.offsets.lock();
        let is_close = |other_ms: i64| offset_ms.abs_diff(other_ms) <= MAX_STEP_MS;
        if !is_close(offsets.accepted_ms) {
            self.steady_ms.store(i64::MIN, Ordering::Relaxed);
            let jump_s = (offset_ms - offsets.accepted_ms) / 1000;
            offsets.pending.take_if(|(pending_ms, _)| !is_close(*pending_ms));
            let (_, since_ms) = *offsets.pending.get_or_insert_with(|| {
                tracing::warn!(jump_s, "the clock has jumped; retention uses the new time if it lasts for 5 minutes");
                (offset_ms, uptime_ms)
            });
            if uptime_ms - since_ms < JUMP_DELAY_MS {
                return uptime_ms + offsets.accepted_ms;
            }
            tracing::warn!(jump_s, "the clock jump has lasted; retention uses the new time now");
        }
        *offsets = Offsets { accepted_ms: offset_ms, pending: None };
        self.steady_ms.store(offset_ms, Ordering::Relaxed);
        wall_ms
    }
}

/// Returns the time since boot, including time spent suspended. So waking a laptop does not look like a clock jump.
pub(crate) fn machine_uptime_ms() -> i64 {
    os::uptime().as_millis() as i64
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicI64, Ordering::Relaxed};

    use super::*;

    const MONTH_MS: i64 = 30 * 86_400_000;

    #[derive(Default)]
    struct Machine {
        uptime_ms: AtomicI64,
        error_ms: AtomicI64,
    }

    impl Clock for Machine {
        fn now_ms(&self) -> i64 {
            self.uptime_ms.load(Relaxed) + self.error_ms.load(Relaxed)
        }
    }

    /// Returns the stable clock's error at each time, given the wall clock's error then. The first time is the start.
    fn errors(readings: &[(i64, i64)]) -> Vec<i64> {
        let machine = Arc::new(Machine { error_ms: readings[0].1.into(), ..Machine::default() });
        let uptime = machine.clone();
        let clock = StableClock::new(machine.clone(), move || uptime.uptime_ms.load(Relaxed));
        let read = |(seconds, error_ms): &(i64, i64)| {
            machine.uptime_ms.store(seconds * 1000, Relaxed);
            machine.error_ms.store(*error_ms, Relaxed);
            clock.now_ms() - seconds * 1000
        };
        readings.iter().map(read).collect()
    }

    #[test]
    fn short_jumps_are_ignored_however_often_they_come() {
        for jump in [MONTH_MS, -MONTH_MS] {
            assert_eq!(errors(&[(0, 0), (400, jump), (699, jump), (700, 0), (701, jump), (1000, jump)]), [0; 6]);
            assert_eq!(errors(&[(0, 0), (1, jump), (6, 0)]), [0; 3]);
        }
    }

    #[test]
    fn small_steps_are_followed_immediately_and_jumps_once_they_have_lasted() {
        assert_eq!(errors(&[(0, 0), (1, 9000), (2, 18_000)]), [0, 9000, 18_000]);
        for jump in [MONTH_MS, -MONTH_MS] {
            assert_eq!(errors(&[(0, 0), (400, jump), (700, jump), (701, jump)]), [0, 0, jump, jump]);
        }
    }
}
