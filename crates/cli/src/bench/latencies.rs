//! A histogram of latencies.

use std::time::Duration;

use hdrhistogram::Histogram;

/// The maximum recorded latency: ten minutes. Higher values are clamped to it.
const MAX_LATENCY_US: u64 = 10 * 60 * 1_000_000;

/// Latencies in µs, with three significant digits.
pub(super) struct Latencies(Histogram<u64>);

impl Default for Latencies {
    fn default() -> Self {
        Latencies(Histogram::new_with_bounds(1, MAX_LATENCY_US, 3).expect("bounds and digits that a histogram takes"))
    }
}

impl Latencies {
    pub(super) fn record(&mut self, latency: Duration) {
        self.0.saturating_record(u64::try_from(latency.as_micros()).unwrap_or(u64::MAX).max(1));
    }

    /// Adds the latencies of another connection.
    pub(super) fn add(&mut self, other: &Latencies) {
        // The histograms have the same bounds.
        self.0.add(&other.0).expect("histograms of the same bounds");
    }

    /// Returns the latency in milliseconds at a quantile from 0 to 1.
    pub(super) fn ms_at(&self, quantile: f64) -> f64 {
        self.0.value_at_quantile(quantile) as f64 / 1000.0
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn latencies_of_all_connections_are_put_together() {
        let (mut one, mut other) = (Latencies::default(), Latencies::default());
        (1..=900).for_each(|_| one.record(Duration::from_millis(1)));
        (1..=99).for_each(|_| other.record(Duration::from_millis(20)));
        other.record(Duration::from_secs(3600));
        one.add(&other);
        let ms = |share| one.ms_at(share).round();
        assert_eq!((ms(0.5), ms(0.9), ms(0.99), ms(0.999)), (1.0, 1.0, 20.0, 20.0));
        assert!(one.ms_at(1.0) >= 600_000.0, "what is longer than the longest counts as that");
    }
}
