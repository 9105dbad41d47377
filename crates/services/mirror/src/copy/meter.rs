//! The bytes that a mirror copies on this broker: their rate, its limit, and the time that the lag will take.

use std::collections::VecDeque;
use std::time::Duration;

use model::Mutex;
use tokio::time::Instant;

/// The size limit of a fetch response. Each broker of the source can have one in memory, and its copy in an entry.
const MAX_FETCH_BYTES: u64 = 8 << 20;

/// The time between two samples, and the number of samples from which rates are computed.
const SAMPLE_INTERVAL: Duration = Duration::from_secs(1);
const SAMPLES: usize = 15;

/// The size limit of the first fetch, and the smallest one.
const FIRST_FETCH_BYTES: u64 = 1 << 20;
const MIN_FETCH_BYTES: u64 = 64 << 10;

/// A fetch that takes longer makes the next one smaller.
const SLOW_FETCH: Duration = Duration::from_secs(8);

/// The size limit of fetches on one connection. It keeps them far from their timeout on a slow link.
pub(super) struct Window(u64);

impl Default for Window {
    fn default() -> Self {
        Window(FIRST_FETCH_BYTES)
    }
}

impl Window {
    pub(super) fn bytes(&self) -> i32 {
        i32::try_from(self.0).unwrap_or(i32::MAX)
    }

    /// Takes the size of a response, or `None` after a failure, and the time that the fetch took.
    pub(super) fn adapt(&mut self, bytes: Option<usize>, time: Duration) {
        if time > SLOW_FETCH {
            self.0 = (self.0 / if bytes.is_some() { 2 } else { 8 }).max(MIN_FETCH_BYTES);
        } else if time < SLOW_FETCH / 4 && bytes.is_some_and(|bytes| bytes as u64 > self.0 / 2) {
            self.0 = (self.0 * 2).min(MAX_FETCH_BYTES);
        }
    }
}

pub(crate) struct Meter {
    bytes_per_second: Option<u64>,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    copied_bytes: u64,
    /// The time at which the bytes so far are within the limit.
    paid_at: Option<Instant>,
    samples: VecDeque<Sample>,
}

#[derive(Clone, Copy)]
struct Sample {
    at: Instant,
    copied_bytes: u64,
    lag: i64,
}

impl Meter {
    pub(crate) fn new(bytes_per_second: Option<u64>) -> Self {
        Meter { bytes_per_second: bytes_per_second.map(|limit| limit.max(1)), state: Mutex::default() }
    }

    /// Returns the size limit of a fetch. Under a rate limit it is small, so that the load is even.
    pub(super) fn fetch_bytes(&self) -> i32 {
        let bytes = self.bytes_per_second.map_or(MAX_FETCH_BYTES, |limit| (limit / 4).clamp(1, MAX_FETCH_BYTES));
        i32::try_from(bytes).unwrap_or(i32::MAX)
    }

    /// Counts fetched bytes. Returns the time before which the caller must not fetch again.
    pub(super) fn spend(&self, bytes: usize, begun: Instant) -> Instant {
        let Some(limit) = self.bytes_per_second.filter(|_| bytes > 0) else { return begun };
        let paid_at = &mut self.state.lock().paid_at;
        let cost = Duration::from_secs_f64(bytes as f64 / limit as f64);
        *paid_at.insert(paid_at.unwrap_or(begun).max(begun) + cost)
    }

    pub(super) fn count_copied(&self, bytes: usize) {
        self.state.lock().copied_bytes += bytes as u64;
    }

    pub(crate) fn copied_bytes(&self) -> u64 {
        self.state.lock().copied_bytes
    }

    /// Takes a sample if one is due.
    pub(super) fn sample(&self, lag: impl FnOnce() -> i64) {
        let at = Instant::now();
        if self.state.lock().samples.back().is_some_and(|last| at < last.at + SAMPLE_INTERVAL) {
            return;
        }
        let (lag, mut state) = (lag(), self.state.lock());
        // The estimate starts at the peak: the lag is unknown at first, and jumps when partitions are added.
        let retained = if state.samples.iter().all(|sample| sample.lag < lag) { 1 } else { SAMPLES - 1 };
        let (dropped, copied_bytes) = (state.samples.len().saturating_sub(retained), state.copied_bytes);
        state.samples.drain(..dropped);
        state.samples.push_back(Sample { at, copied_bytes, lag });
    }

    /// Returns the recent bytes per second, and the milliseconds until the lag is zero, unless it does not shrink.
    pub(crate) fn rates(&self) -> (u64, Option<i64>) {
        let samples = &self.state.lock().samples;
        let (Some(first), Some(last)) = (samples.front(), samples.back()) else { return (0, Some(0)) };
        let seconds = |since: &Sample| (last.at - since.at).as_secs_f64().max(SAMPLE_INTERVAL.as_secs_f64());
        let peak = samples.iter().rev().max_by_key(|sample| sample.lag).unwrap_or(last);
        let remaining_ms = match last.lag {
            0 => Some(0),
            lag => (peak.lag > lag).then(|| (1000.0 * seconds(peak) * lag as f64 / (peak.lag - lag) as f64) as i64),
        };
        (((last.copied_bytes - first.copied_bytes) as f64 / seconds(first)) as u64, remaining_ms)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn the_estimate_follows_the_shrinking_of_the_lag_since_its_peak() {
        let meter = Meter::new(None);
        for (lag, remaining_ms) in [(0, Some(0)), (1000, None), (900, Some(9000)), (800, Some(8000)), (2000, None)] {
            meter.count_copied(500);
            meter.sample(|| lag);
            assert_eq!(meter.rates().1, remaining_ms, "at a lag of {lag}");
            tokio::time::advance(SAMPLE_INTERVAL).await;
        }
        assert_eq!(meter.rates().0, 500);
    }

    #[test]
    fn fetches_grow_on_a_fast_link_and_stay_within_their_timeout_on_a_slow_one() {
        let mut window = Window::default();
        let mut fetch = |bytes_per_second: f64| {
            let (bytes, timeout) = (window.bytes(), Duration::from_secs(30));
            let time = Duration::from_secs_f64(f64::from(bytes) / bytes_per_second);
            window.adapt((time < timeout).then_some(bytes as usize), time.min(timeout));
            (bytes, time < timeout)
        };
        assert_eq!([1e8; 5].map(&mut fetch)[4], (8 << 20, true));
        assert_eq!([1e5; 3].map(&mut fetch), [(8 << 20, false), (1 << 20, true), (512 << 10, true)]);
    }

    #[tokio::test(start_paused = true)]
    async fn workers_share_the_limit_and_idle_time_is_not_saved_up() {
        let (meter, begun) = (Meter::new(Some(1000)), Instant::now());
        assert_eq!(meter.spend(500, begun) - begun, Duration::from_millis(500));
        assert_eq!(meter.spend(500, begun) - begun, Duration::from_secs(1));
        let later = begun + Duration::from_secs(60);
        assert_eq!(meter.spend(500, later) - later, Duration::from_millis(500));
    }
}
