//! The free space on the disk, and a forecast of when it will be used up.

use std::collections::VecDeque;
use std::time::Duration;

use model::Mutex;
use tokio::time::Instant;

/// The size and free space of the disk that holds the data directory.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct DiskUsage {
    /// The size of the file system, or `None` if it can't tell.
    pub total_bytes: Option<u64>,
    /// The free bytes.
    pub available_bytes: u64,
    /// The free bytes below which produce requests are rejected.
    pub reserve_bytes: u64,
    /// The time until produce requests are rejected, if the disk continues filling as it did in the last hour. `None`
    /// if it does not fill.
    pub full_in: Option<Duration>,
}

/// The interval between two samples.
const SAMPLE_EVERY: Duration = Duration::from_secs(60);

/// The number of samples. They go back an hour: over a shorter time, a checkpoint or a retention run would look like a
/// trend.
const SAMPLES: usize = 60;

/// The minimum history needed for a forecast.
const MIN_HISTORY: Duration = Duration::from_secs(600);

/// The free space during the last hour.
#[derive(Default)]
pub(crate) struct Forecast {
    samples: Mutex<VecDeque<(Instant, u64)>>,
}

impl Forecast {
    /// Records a measurement of the free space. Keeps at most one sample per [`SAMPLE_EVERY`].
    pub(crate) fn note(&self, available_bytes: u64) {
        let mut samples = self.samples.lock();
        if samples.back().is_none_or(|(at, _)| at.elapsed() >= SAMPLE_EVERY) {
            if samples.len() == SAMPLES {
                samples.pop_front();
            }
            samples.push_back((Instant::now(), available_bytes));
        }
    }

    /// Returns the time until only `reserve_bytes` are free, or `None` if the disk is not filling up or the history is
    /// too short.
    pub(crate) fn full_in(&self, available_bytes: u64, reserve_bytes: u64) -> Option<Duration> {
        let (then, before) = *self.samples.lock().front()?;
        let used = before.checked_sub(available_bytes).filter(|used| *used > 0)?;
        let history = Some(then.elapsed()).filter(|history| *history >= MIN_HISTORY)?;
        let remaining = available_bytes.saturating_sub(reserve_bytes);
        Duration::try_from_secs_f64(remaining as f64 / used as f64 * history.as_secs_f64()).ok()
    }
}

#[cfg(test)]
mod tests {
    use tokio::time::advance;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn the_disk_is_full_when_the_last_hours_use_has_gone_on_for_long_enough() {
        let forecast = Forecast::default();
        let mut free = 10_000;
        for _ in 0..9 {
            forecast.note(free);
            advance(Duration::from_secs(60)).await;
            free -= 10;
        }
        assert_eq!(forecast.full_in(free, 1000), None, "too short a history");
        for _ in 0..200 {
            forecast.note(free);
            advance(Duration::from_secs(30)).await;
            free -= 5;
        }
        let minutes = |reserve| forecast.full_in(free, reserve).map(|time| time.as_secs() / 60);
        assert_eq!((free, minutes(910), minutes(free + 1)), (8910, Some(800), Some(0)));
        assert_eq!(forecast.full_in(20_000, 910), None, "it does not fill");
    }
}
