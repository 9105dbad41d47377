//! The definition of a metric.

use metrics::Snapshot;

use crate::samples::{Kind, Samples};

/// A metric with all its series.
pub(crate) struct Series {
    /// The metric name. Counter names end with `_total`.
    pub(crate) name: &'static str,
    pub(crate) kind: Kind,
    /// The one-line help text.
    pub(crate) help: &'static str,
    /// True if the metric has a series per partition. The cardinality may be too high for Prometheus.
    pub(crate) is_by_partition: bool,
    /// Writes the values.
    pub(crate) samples: fn(&Snapshot, &mut dyn Samples),
}

pub(super) const fn gauge(name: &'static str, help: &'static str, samples: fn(&Snapshot, &mut dyn Samples)) -> Series {
    Series { name, kind: Kind::Gauge, help, is_by_partition: false, samples }
}

pub(super) const fn counter(
    name: &'static str,
    help: &'static str,
    samples: fn(&Snapshot, &mut dyn Samples),
) -> Series {
    Series { name, kind: Kind::Counter, help, is_by_partition: false, samples }
}

pub(super) const fn histogram(
    name: &'static str,
    help: &'static str,
    samples: fn(&Snapshot, &mut dyn Samples),
) -> Series {
    Series { name, kind: Kind::Histogram, help, is_by_partition: false, samples }
}

impl Series {
    pub(super) const fn by_partition(mut self) -> Self {
        self.is_by_partition = true;
        self
    }
}
