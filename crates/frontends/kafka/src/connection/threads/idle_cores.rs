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
    /// Also returns true if the machine does not report its idle time, or if that time decreases, as with some versions of
    /// lxcfs.
    pub(super) fn has_one(&mut self, now: Instant, idle_seconds: Option<f64>) -> bool {
        let Some(idle_seconds) = idle_seconds else { return self.0.is_none() };
        let (begun, before) = *self.0.get_or_insert((now, idle_seconds));
        if now - begun < WINDOW {
            return false;
        }
        self.0 = Some((now, idle_seconds));
        let idle_cores = (idle_seconds - before) / (now - begun).as_secs_f64();
        !(0.0..MIN_IDLE_CORES).contains(&idle_cores)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_core_is_idle_if_a_whole_window_says_so_or_there_is_no_sample() {
        let (mut cores, start) = (IdleCores::default(), Instant::now());
        let mut has_one = |millis, idle| cores.has_one(start + Duration::from_millis(millis), idle);
        assert!(has_one(0, None));
        assert!(!has_one(0, Some(100.0)) && !has_one(500, Some(100.5)), "the window is too short");
        assert!(!has_one(1000, Some(100.6)));
        assert!(has_one(2000, Some(101.4)));
        assert!(!has_one(2500, None), "one read has failed");
        assert!(has_one(3000, Some(50.0)), "the counter is faulty");
    }
}
