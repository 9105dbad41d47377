//! Prometheus's protobuf exposition format: length-delimited `io.prometheus.client.MetricFamily` messages. Only this
//! format supports native histograms, whose buckets Prometheus stores as a single series.
//!
//! The messages are those of Prometheus's `metrics.proto`. Its fields are optional, and a reader can tell a missing
//! field from a zero. They are declared as `required` here, so that zeros are written too.

use metrics::Snapshot;
use model::{BUCKETS, Times, bucket_limit};
use prost::Message;

use crate::samples::{Kind, Label, Labels, Samples};
use crate::series::Series;

/// The native histogram schema (resolution) in which each bucket's upper bound is twice the previous one, as in our
/// histograms.
const SCHEMA_OF_DOUBLES: i32 = 0;

/// Writes a metric, or nothing if it has no value.
pub(crate) fn write(out: &mut Vec<u8>, series: &Series, snapshot: &Snapshot) {
    let mut metrics = Metrics { out: Vec::new(), kind: series.kind };
    (series.samples)(snapshot, &mut metrics);
    if metrics.out.is_empty() {
        return;
    }
    let metric_type = match series.kind {
        Kind::Counter => 0,
        Kind::Gauge => 1,
        Kind::Histogram => 4,
    };
    let header = FamilyHeader { name: series.name.to_owned(), help: series.help.to_owned(), metric_type };
    prost::encode_length_delimiter(header.encoded_len() + metrics.out.len(), out).expect("a vector grows");
    header.encode(out).expect("a vector grows");
    out.append(&mut metrics.out);
}

/// The entries of a metric family. Each is encoded immediately, because a family may have one for every partition.
struct Metrics {
    out: Vec<u8>,
    kind: Kind,
}

impl Samples for Metrics {
    fn add(&mut self, labels: &Labels<'_>, value: f64) {
        let value = Some(Value { value });
        if self.kind == Kind::Counter {
            self.push(labels, Metric { counter: value, ..Metric::default() });
        } else {
            self.push(labels, Metric { gauge: value, ..Metric::default() });
        }
    }

    fn times(&mut self, labels: &Labels<'_>, times: &Times) {
        self.push(labels, Metric { histogram: Some(histogram(times)), ..Metric::default() });
    }
}

impl Metrics {
    fn push(&mut self, labels: &Labels<'_>, mut metric: Metric) {
        for (name, label) in labels {
            let value = match label {
                Label::Text(text) => (*text).to_owned(),
                Label::Number(number) => number.to_string(),
            };
            metric.label.push(LabelPair { name: (*name).to_owned(), value });
        }
        FamilyEntry { metric }.encode(&mut self.out).expect("a vector grows");
    }
}

fn histogram(times: &Times) -> Histogram {
    let mut cumulative_count = 0;
    let classic = times.buckets.iter().enumerate().map(|(index, count)| {
        cumulative_count += count;
        Bucket { cumulative_count, upper_bound: bucket_limit(index) }
    });
    let mut previous = 0;
    let counts = times.buckets[1..].iter().map(|count| i64::try_from(*count).unwrap_or(i64::MAX));
    Histogram {
        sample_count: times.count(),
        sample_sum: times.sum_ns as f64 / 1e9,
        bucket: classic.collect(),
        schema: SCHEMA_OF_DOUBLES,
        // Our first bucket has no lower bound, so it becomes the zero bucket.
        zero_threshold: bucket_limit(0),
        zero_count: times.buckets[0],
        // The other buckets form one span. A native bucket with the upper bound 2^n has the index n.
        positive_span: BucketSpan { offset: bucket_limit(1).log2() as i32, length: BUCKETS as u32 - 1 },
        positive_delta: counts.map(|count| count - std::mem::replace(&mut previous, count)).collect(),
    }
}

/// The first fields of a `MetricFamily`. The [`FamilyEntry`]s that follow belong to the same message.
#[derive(Message)]
struct FamilyHeader {
    #[prost(string, required, tag = 1)]
    name: String,
    #[prost(string, required, tag = 2)]
    help: String,
    #[prost(int32, required, tag = 3)]
    metric_type: i32,
}

/// One entry of the repeated field `metric` of a `MetricFamily`.
#[derive(Message)]
struct FamilyEntry {
    #[prost(message, required, tag = 4)]
    metric: Metric,
}

#[derive(Message)]
struct Metric {
    #[prost(message, repeated, tag = 1)]
    label: Vec<LabelPair>,
    #[prost(message, optional, tag = 2)]
    gauge: Option<Value>,
    #[prost(message, optional, tag = 3)]
    counter: Option<Value>,
    #[prost(message, optional, tag = 7)]
    histogram: Option<Histogram>,
}

#[derive(Message)]
struct LabelPair {
    #[prost(string, required, tag = 1)]
    name: String,
    #[prost(string, required, tag = 2)]
    value: String,
}

/// A `Gauge` or a `Counter`.
#[derive(Message)]
struct Value {
    #[prost(double, required, tag = 1)]
    value: f64,
}

#[derive(Message)]
struct Histogram {
    #[prost(uint64, required, tag = 1)]
    sample_count: u64,
    #[prost(double, required, tag = 2)]
    sample_sum: f64,
    /// The classic buckets, as in the text formats, for servers that store both classic and native histograms.
    #[prost(message, repeated, tag = 3)]
    bucket: Vec<Bucket>,
    #[prost(sint32, required, tag = 5)]
    schema: i32,
    #[prost(double, required, tag = 6)]
    zero_threshold: f64,
    #[prost(uint64, required, tag = 7)]
    zero_count: u64,
    #[prost(message, required, tag = 12)]
    positive_span: BucketSpan,
    /// The count of each native bucket, as the difference from the previous one.
    #[prost(sint64, repeated, tag = 13)]
    positive_delta: Vec<i64>,
}

#[derive(Message)]
struct Bucket {
    #[prost(uint64, required, tag = 1)]
    cumulative_count: u64,
    #[prost(double, required, tag = 2)]
    upper_bound: f64,
}

#[derive(Message)]
struct BucketSpan {
    #[prost(sint32, required, tag = 1)]
    offset: i32,
    #[prost(uint32, required, tag = 2)]
    length: u32,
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
