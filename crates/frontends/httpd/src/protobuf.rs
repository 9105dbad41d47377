//! Prometheus's protobuf exposition format: length-delimited `io.prometheus.client.MetricFamily` messages. Only this
//! format supports native histograms, whose buckets Prometheus stores as a single series.
//!
//! The field numbers are those of Prometheus's `metrics.proto`. The comment beside each number is the field's name there.

use metrics::Snapshot;
use model::{BUCKETS, Times, bucket_limit};

use crate::samples::{Kind, Label, Labels, Samples};
use crate::series::Series;

/// The native histogram schema (resolution) in which each bucket's upper bound is twice the previous one, as in our
/// histograms.
const SCHEMA_OF_DOUBLES: i64 = 0;

/// Writes a metric, or nothing if it has no value.
pub(crate) fn write(out: &mut Vec<u8>, series: &Series, snapshot: &Snapshot) {
    let mut metrics = Metrics { out: Vec::new(), kind: series.kind };
    (series.samples)(snapshot, &mut metrics);
    if metrics.out.is_empty() {
        return;
    }
    let mut head = Vec::new();
    bytes_field(&mut head, 1, series.name.as_bytes()); // name
    bytes_field(&mut head, 2, series.help.as_bytes()); // help
    let kind = match series.kind {
        Kind::Counter => 0,
        Kind::Gauge => 1,
        Kind::Histogram => 4,
    };
    varint_field(&mut head, 3, kind); // type
    varint(out, (head.len() + metrics.out.len()) as u64);
    out.append(&mut head);
    out.append(&mut metrics.out);
}

/// The encoded entries of a metric family's repeated `metric` field.
struct Metrics {
    out: Vec<u8>,
    kind: Kind,
}

impl Samples for Metrics {
    fn add(&mut self, labels: &Labels<'_>, value: f64) {
        let mut content = Vec::new();
        double_field(&mut content, 1, value); // value
        let field = if self.kind == Kind::Counter { 3 } else { 2 }; // counter, gauge
        self.metric(labels, field, &content);
    }

    fn times(&mut self, labels: &Labels<'_>, times: &Times) {
        let mut content = Vec::new();
        varint_field(&mut content, 1, times.count()); // sample_count
        double_field(&mut content, 2, times.sum_ns as f64 / 1e9); // sample_sum
        // The classic buckets, as in the text formats, for servers that store both classic and native histograms.
        let mut below = 0;
        for (place, count) in times.buckets.iter().enumerate() {
            below += count;
            let mut bucket = Vec::new();
            varint_field(&mut bucket, 1, below); // cumulative_count
            double_field(&mut bucket, 2, bucket_limit(place)); // upper_bound
            bytes_field(&mut content, 3, &bucket); // bucket
        }
        // The native buckets. Our first bucket has no lower bound, so it becomes the zero bucket.
        varint_field(&mut content, 5, zigzag(SCHEMA_OF_DOUBLES)); // schema
        double_field(&mut content, 6, bucket_limit(0)); // zero_threshold
        varint_field(&mut content, 7, times.buckets[0]); // zero_count
        // The other buckets form one span. A native bucket with the upper bound 2^n has the index n.
        let mut span = Vec::new();
        varint_field(&mut span, 1, zigzag(bucket_limit(1).log2() as i64)); // offset
        varint_field(&mut span, 2, BUCKETS as u64 - 1); // length
        bytes_field(&mut content, 12, &span); // positive_span
        // Each count is encoded as a delta from the previous one.
        let (mut deltas, mut before) = (Vec::new(), 0);
        for count in times.buckets[1..].iter().map(|count| i64::try_from(*count).unwrap_or(i64::MAX)) {
            varint(&mut deltas, zigzag(count - before));
            before = count;
        }
        bytes_field(&mut content, 13, &deltas); // positive_delta
        self.metric(labels, 7, &content); // histogram
    }
}

impl Metrics {
    /// Writes a metric with its labels. `field` is the protobuf field number for this metric type.
    fn metric(&mut self, labels: &Labels<'_>, field: u64, content: &[u8]) {
        let mut metric = Vec::new();
        for (name, label) in labels {
            let mut pair = Vec::new();
            bytes_field(&mut pair, 1, name.as_bytes()); // name
            match label {
                // value
                Label::Text(value) => bytes_field(&mut pair, 2, value.as_bytes()),
                Label::Number(value) => bytes_field(&mut pair, 2, value.to_string().as_bytes()),
            }
            bytes_field(&mut metric, 1, &pair); // label
        }
        bytes_field(&mut metric, field, content);
        bytes_field(&mut self.out, 4, &metric); // metric
    }
}

fn varint(out: &mut Vec<u8>, mut value: u64) {
    while value >= 0x80 {
        out.push(value as u8 | 0x80);
        value >>= 7;
    }
    out.push(value as u8);
}

fn zigzag(value: i64) -> u64 {
    ((value << 1) ^ (value >> 63)).cast_unsigned()
}

// A field starts with its number and its wire type: 0 for varint, 1 for 64-bit, 2 for length-delimited.

fn varint_field(out: &mut Vec<u8>, field: u64, value: u64) {
    varint(out, field << 3);
    varint(out, value);
}

fn double_field(out: &mut Vec<u8>, field: u64, value: f64) {
    varint(out, field << 3 | 1);
    out.extend_from_slice(&value.to_le_bytes());
}

fn bytes_field(out: &mut Vec<u8>, field: u64, value: &[u8]) {
    varint(out, field << 3 | 2);
    varint(out, value.len() as u64);
    out.extend_from_slice(value);
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[test]
    fn a_family_is_written_as_prometheus_reads_it() {
        let series = Series {
            name: "a_total",
            kind: Kind::Counter,
            help: "b.",
            is_by_partition: false,
            samples: |_, out| {
                out.add(&[("c", Label::Number(300))], 1.0);
            },
        };
        let mut out = Vec::new();
        write(&mut out, &series, &Snapshot::default());
        let expected = b"\x26\x0a\x07a_total\x12\x02b.\x18\x00\x22\x15\x0a\x08\x0a\x01c\x12\x03300\x1a\x09\x09\0\0\0\0\0\0\xf0\x3f";
        assert_eq!(out, expected);
    }

    #[test]
    fn native_buckets_are_those_of_the_histogram() {
        let histogram = model::Histogram::default();
        [0, 1, 1, 100].into_iter().for_each(|seconds| histogram.count(Duration::from_secs(seconds)));
        let mut metrics = Metrics { out: Vec::new(), kind: Kind::Histogram };
        metrics.times(&[], &histogram.times());
        // A span of 23 buckets starting at 2^-15: the 16th ends at 1 second, the last holds values above 64 seconds.
        let mut native = vec![0x62, 4, 0x08, 29, 0x10, 23, 0x6a, 23];
        native.extend([0; 15]);
        native.extend([4, 3, 0, 0, 0, 0, 0, 2]);
        assert!(metrics.out.ends_with(&native), "{:?}", metrics.out);
    }
}
