//! A format-independent interface for writing the samples of a metric, with their labels.

use model::Times;

/// The suffix of all counter names.
pub(crate) const COUNTER_ENDING: &str = "_total";

/// The kind of a metric.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Kind {
    Gauge,
    /// A monotonically increasing value. Its name ends with [`COUNTER_ENDING`].
    Counter,
    /// The distribution of durations, in seconds.
    Histogram,
}

impl Kind {
    pub(crate) fn name(self) -> &'static str {
        match self {
            Kind::Gauge => "gauge",
            Kind::Counter => "counter",
            Kind::Histogram => "histogram",
        }
    }
}

/// The value of a label.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Label<'a> {
    Text(&'a str),
    Number(i64),
}

/// The names and values of a series' labels.
pub(crate) type Labels<'a> = [(&'a str, Label<'a>)];

/// Writes the values of one metric in some format.
pub(crate) trait Samples {
    /// Writes a value of a gauge or a counter.
    fn add(&mut self, labels: &Labels<'_>, value: f64);

    /// Writes a histogram of durations.
    fn times(&mut self, labels: &Labels<'_>, times: &Times);

    /// Writes the only value of a metric without labels.
    fn one(&mut self, value: f64) {
        self.add(&[], value);
    }
}
