//! A stand-in for the crate of this name. openraft uses that crate to count values that Tidelog never reads.
//!
//! The original builds tables for all its resolutions on first use. That takes 27 MB of memory, and 15 ms of a broker's
//! start. This crate has the part of the interface that openraft needs, and counts nothing. The workspace's
//! `Cargo.toml` replaces the original with it. Remove it when the original builds only the tables in use.
//!
//! ```
//! let mut histogram = base2histogram::Histogram::<()>::new();
//! histogram.record(7);
//! assert_eq!(histogram.percentile_stats().samples, 0);
//! ```

use std::fmt;
use std::marker::PhantomData;

/// A histogram that stores nothing.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Histogram<T = ()>(PhantomData<T>);

impl<T> Histogram<T> {
    /// Creates a histogram, which stays empty.
    pub fn new() -> Self {
        Histogram(PhantomData)
    }

    /// Does nothing.
    pub fn record(&mut self, _value: u64) {}

    /// Does nothing.
    pub fn record_n(&mut self, _value: u64, _count: u64) {}

    /// Returns only zeros.
    pub fn percentile_stats(&self) -> PercentileStats {
        PercentileStats::default()
    }
}

/// The statistics of the values.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
#[allow(missing_docs, reason = "percentiles, by their names")]
pub struct PercentileStats {
    /// The number of values.
    pub samples: u64,
    pub p0_1: u64,
    pub p1: u64,
    pub p5: u64,
    pub p10: u64,
    pub p50: u64,
    pub p90: u64,
    pub p99: u64,
    pub p99_9: u64,
}

impl fmt::Display for PercentileStats {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("[not counted]")
    }
}

/// An empty chart.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct AsciiChart;

impl AsciiChart {
    /// Creates an empty chart.
    pub fn new() -> Self {
        AsciiChart
    }

    /// Leaves the chart empty.
    #[must_use]
    #[allow(clippy::should_implement_trait, reason = "the original's name")]
    pub fn add(self, _name: &str, _histogram: Histogram) -> Self {
        self
    }
}

impl fmt::Display for AsciiChart {
    fn fmt(&self, _: &mut fmt::Formatter<'_>) -> fmt::Result {
        Ok(())
    }
}
