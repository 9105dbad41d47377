//! The report of a benchmark: its rates, and percentiles of its latency.

use std::io;
use std::time::Duration;

use super::latencies::Latencies;
use crate::output::{Details, Output, Table};

/// The results of a run.
pub(super) struct Report {
    pub(super) topic: String,
    pub(super) records: u64,
    pub(super) record_bytes: u64,
    pub(super) took: Duration,
    /// Records that were scheduled but not sent. `None` if the run had no rate.
    pub(super) missed: Option<u64>,
    pub(super) latencies: Latencies,
    /// A description of the measured time span.
    pub(super) latency_is: &'static str,
}

impl Report {
    pub(super) fn print(&self, output: Output) -> io::Result<()> {
        let seconds = self.took.as_secs_f64().max(1e-9);
        let per_second = self.records as f64 / seconds;
        let mib = (self.records * self.record_bytes) as f64 / (1024.0 * 1024.0);
        let mut details = Details::new();
        details.field("topic", self.topic.as_str());
        details.field("records", self.records);
        details.field("record bytes", self.record_bytes);
        details.field("seconds", rounded(seconds, 3));
        details.field("records per second", per_second.round() as u64);
        details.field("mib per second", rounded(mib / seconds, 2));
        if let Some(missed) = self.missed {
            details.field("missed", missed);
        }
        details.field("latency is", self.latency_is);
        output.print_details(&details, Some(&table(&self.latencies)))
    }
}

fn rounded(number: f64, digits: i32) -> f64 {
    let scale = 10_f64.powi(digits);
    (number * scale).round() / scale
}

fn table(latencies: &Latencies) -> Table {
    let mut table = Table::new("latency", &["latency", "ms"]);
    for (name, quantile) in [("p50", 0.5), ("p90", 0.9), ("p99", 0.99), ("p99.9", 0.999), ("max", 1.0)] {
        table.row([name.into(), latencies.ms_at(quantile).into()]);
    }
    table
}
