//! The figures of a queue, and its rates. It needs no timer, so an idle queue costs nothing.

use crate::Stats;

/// The rates are those of the last complete window.
const WINDOW_MS: i64 = 5000;

/// The figures of a queue: now, and at the starts of the current and the previous window.
#[derive(Clone, Copy, Default)]
pub struct Meter {
    /// The current figures.
    pub stats: Stats,
    window: i64,
    starts: [[u64; 3]; 2],
}

impl Meter {
    /// Notes the current figures.
    pub fn update(&mut self, stats: Stats, now_ms: i64) {
        let (window, totals) = (now_ms / WINDOW_MS, [self.stats.published, self.stats.delivered, self.stats.accepted]);
        match window - self.window {
            0 => {}
            1 => self.starts = [totals, self.starts[0]],
            _ => self.starts = [totals, totals],
        }
        (self.stats, self.window) = (stats, window);
    }

    /// Returns the published, delivered and accepted messages per second.
    pub fn rates(mut self, now_ms: i64) -> [f64; 3] {
        self.update(self.stats, now_ms);
        let [current, previous] = self.starts;
        std::array::from_fn(|index| (current[index] - previous[index]) as f64 * 1000.0 / WINDOW_MS as f64)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_rate_covers_the_last_complete_window_and_then_falls_to_zero() {
        let mut meter = Meter::default();
        meter.update(Stats { published: 10, ..Stats::default() }, 100_000);
        meter.update(Stats { published: 50, delivered: 5, ..Stats::default() }, 104_999);
        assert_eq!(meter.rates(104_999), [0.0; 3]);
        assert_eq!(meter.rates(105_000), [10.0, 1.0, 0.0]);
        assert_eq!(meter.rates(110_000), [0.0; 3]);
    }
}
