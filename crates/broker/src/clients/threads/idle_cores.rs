//! Tells if the machine has an idle core. Without one, more threads add wake-ups and no throughput.

use std::time::Duration;

use tokio::time::Instant;

/// The idle time of all cores together, in cores, that is worth another thread.
const MIN_IDLE_CORES: f64 = 0.7;

/// The time over which the idle time is averaged.
const WINDOW: Duration = Duration::from_secs(1);

/// The start of the current window, and the machine's total idle time then, in seconds.
#[derive(Default)]
pub(super) struct IdleCores(Option<(Instant, f64)>);

impl IdleCores {
    /// Takes a sample of the machine's total idle time. Returns true if it ends a window in which a core was idle.
    /// Without a sample, discards the window and returns true.
    pub(super) fn has_one(&mut self, now: Instant, idle_seconds: Option<f64>) -> bool {
        let Some(idle_seconds) = idle_seconds else {
            self.0 = None;
            return true;
        };
        let (begun, before) = *self.0.get_or_insert((now, idle_seconds));
        if now - begun < WINDOW {
            return false;
        }
        self.0 = Some((now, idle_seconds));
        idle_seconds - before >= MIN_IDLE_CORES * (now - begun).as_secs_f64()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_core_is_idle_if_a_whole_window_says_so_or_there_is_no_sample() {
        let (mut cores, start) = (IdleCores::default(), Instant::now());
        let mut has_one = |millis, idle| cores.has_one(start + Duration::from_millis(millis), idle);
        assert!(!has_one(0, Some(100.0)) && !has_one(500, Some(100.5)), "the window is too short");
        assert!(!has_one(1000, Some(100.6)));
        assert!(has_one(2000, Some(101.4)));
        assert!(has_one(2500, None));
        assert!(!has_one(9000, Some(200.0)), "a new window begins");
    }
}
