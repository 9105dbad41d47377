//! Measures how long the disk takes for the journal's writes, so that a broker can tell that its disk is slow.

use std::time::Duration;

use tokio::time::Instant;

/// The time of a single write from which it counts as a stall.
const STALL: Duration = Duration::from_secs(1);

/// The period that the mean reflects.
const MEAN_PERIOD: Duration = Duration::from_secs(5);

/// The idle time after which a slow disk is probed. Without writes, nobody would notice that it has recovered.
const PROBE_INTERVAL: Duration = Duration::from_secs(1);

/// The time that a healthy disk may need for each byte, at 20 MB/s. A large write is not slow because of its size.
const TIME_PER_BYTE: Duration = Duration::from_nanos(50);

/// The time that the journal's writes take, with their syncs.
#[derive(Clone, Copy, Debug, Default)]
pub struct Latency {
    mean: Duration,
    last: Duration,
    last_ended: Option<Instant>,
    /// The time since which a request has waited for the current write.
    busy_since: Option<Instant>,
}

impl Latency {
    /// The mean time of a write from which a disk counts as slow.
    pub const SLOW: Duration = Duration::from_millis(200);

    /// Returns the mean time of recent writes. Each counts by its duration, as it does for a request that arrives at a
    /// random moment.
    pub fn mean(&self) -> Duration {
        self.mean
    }

    /// Returns true if writes keep taking long. One slow write is not enough, since the process may have been frozen.
    pub fn is_slow(&self) -> bool {
        self.mean >= Self::SLOW
    }

    /// Returns the time that the next write is likely to take: the mean, unless the current or the last write has
    /// stalled.
    pub fn expected(&self) -> Duration {
        let latest = self.last.max(self.current());
        if latest >= STALL { latest.max(self.mean) } else { self.mean }
    }

    /// Returns how long the current write has taken so far.
    pub fn current(&self) -> Duration {
        self.busy_since.map_or(Duration::ZERO, |since| since.elapsed())
    }

    /// Notes that a request waits for the disk.
    pub(crate) fn begin(&mut self) {
        self.busy_since.get_or_insert_with(Instant::now);
    }

    /// Notes the end of a write. With `has_more`, requests wait for the next one.
    pub(crate) fn end(&mut self, bytes: u64, has_more: bool) {
        let now = Instant::now();
        let Some(begun) = std::mem::replace(&mut self.busy_since, has_more.then_some(now)) else { return };
        self.last = (now - begun).saturating_sub(TIME_PER_BYTE * u32::try_from(bytes).unwrap_or(u32::MAX));
        let since_previous = now - self.last_ended.replace(now).unwrap_or(begun);
        // A quick write also stands for the idle time before it.
        let covered = if self.last > self.mean { self.last } else { since_previous };
        let weight = covered.div_duration_f64(MEAN_PERIOD).min(0.5);
        let mean = self.mean.mul_f64(1.0 - weight) + self.last.mul_f64(weight);
        self.mean = if self.mean < Self::SLOW / 4 { mean.min(Self::SLOW * 3 / 4) } else { mean };
    }

    /// Returns true if the disk may be slow, and has had nothing to write for a while.
    pub(crate) fn needs_probe(&self) -> bool {
        let is_idle = self.busy_since.is_none() && self.last_ended.is_some_and(|at| at.elapsed() >= PROBE_INTERVAL);
        is_idle && self.mean.max(self.last) >= Self::SLOW
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    async fn write(latency: &mut Latency, ms: u64, bytes: u64) {
        latency.begin();
        tokio::time::advance(Duration::from_millis(ms)).await;
        latency.end(bytes, false);
    }

    #[tokio::test(start_paused = true)]
    async fn a_disk_is_slow_after_its_second_slow_write_and_until_probes_are_quick() {
        let mut latency = Latency::default();
        write(&mut latency, 60_000, 0).await;
        assert!(!latency.is_slow() && latency.expected() == Duration::from_mins(1));
        write(&mut latency, 800, 0).await;
        assert!(latency.is_slow());
        tokio::time::advance(PROBE_INTERVAL).await;
        while latency.needs_probe() {
            write(&mut latency, 1, 0).await;
            tokio::time::advance(PROBE_INTERVAL).await;
        }
        assert!(!latency.is_slow() && latency.expected() < Latency::SLOW);
    }

    #[tokio::test(start_paused = true)]
    async fn large_writes_and_rare_delays_make_no_disk_slow() {
        let mut latency = Latency::default();
        for round in 0..10_000 {
            let (ms, bytes) = [(2_000, 100 << 20), (400, 0)].get(round % 1_000).copied().unwrap_or((3, 4096));
            write(&mut latency, ms, bytes).await;
            assert!(latency.expected() < Latency::SLOW, "round {round}");
        }
    }
}
