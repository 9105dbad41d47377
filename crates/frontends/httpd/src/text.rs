//! The text formats of Prometheus (0.0.4) and OpenMetrics (1.0.0). They differ in how counter families are named, and
//! in the `# EOF` line that ends an OpenMetrics response.
//!
//! The usual crate for this does not escape label values, so a single client with a quote in its name would corrupt the
//! whole response. It would also keep an object per series, and a broker can have a hundred thousand series.

use std::io::Write;

use metrics::Snapshot;
use model::{Times, bucket_limit};

use crate::samples::{COUNTER_ENDING, Kind, Label, Labels, Samples};
use crate::series::Series;

/// Writes a metric, or nothing if it has no value.
pub(crate) fn write(out: &mut Vec<u8>, series: &Series, snapshot: &Snapshot, is_openmetrics: bool) {
    let (name, kind, help) = (series.name, series.kind, series.help);
    let family =
        if is_openmetrics && kind == Kind::Counter { name.strip_suffix(COUNTER_ENDING).unwrap_or(name) } else { name };
    let before = out.len();
    write_to(out, format_args!("# HELP {family} {help}\n# TYPE {family} {}\n", kind.name()));
    let without_samples = out.len();
    (series.samples)(snapshot, &mut Lines { out: &mut *out, name });
    if out.len() == without_samples {
        out.truncate(before);
    }
}

/// The lines of one metric.
struct Lines<'a> {
    out: &'a mut Vec<u8>,
    name: &'static str,
}

impl Samples for Lines<'_> {
    fn add(&mut self, labels: &Labels<'_>, value: f64) {
        self.line("", labels, value);
    }

    fn times(&mut self, labels: &Labels<'_>, times: &Times) {
        let mut below = 0;
        for (bucket, count) in times.buckets.iter().enumerate() {
            below += count;
            let limit = match bucket_limit(bucket) {
                limit if limit.is_finite() => format!("{limit:?}"),
                _ => "+Inf".to_owned(),
            };
            self.line("_bucket", &[labels, &[("le", Label::Text(&limit))]].concat(), below as f64);
        }
        self.line("_sum", labels, times.sum_ns as f64 / 1e9);
        self.line("_count", labels, below as f64);
    }
}

impl Lines<'_> {
    fn line(&mut self, ending: &str, labels: &Labels<'_>, value: f64) {
        let out = &mut *self.out;
        out.extend_from_slice(self.name.as_bytes());
        out.extend_from_slice(ending.as_bytes());
        let mut before = b'{';
        for (name, label) in labels {
            out.push(before);
            out.extend_from_slice(name.as_bytes());
            out.extend_from_slice(b"=\"");
            match label {
                Label::Text(value) => escape(out, value),
                Label::Number(value) => write_to(out, format_args!("{value}")),
            }
            out.push(b'"');
            before = b',';
        }
        if before == b',' {
            out.push(b'}');
        }
        match value {
            // Print whole numbers as integers, which is exact and shorter than float notation.
            value if value.fract() == 0.0 && value.abs() < 1e15 => write_to(out, format_args!(" {}\n", value as i64)),
            value if value.is_infinite() => out.extend_from_slice(if value > 0.0 { b" +Inf\n" } else { b" -Inf\n" }),
            value => write_to(out, format_args!(" {value}\n")),
        }
    }
}

fn escape(out: &mut Vec<u8>, value: &str) {
    for byte in value.bytes() {
        match byte {
            b'\\' => out.extend_from_slice(b"\\\\"),
            b'"' => out.extend_from_slice(b"\\\""),
            b'\n' => out.extend_from_slice(b"\\n"),
            byte => out.push(byte),
        }
    }
}

fn write_to(out: &mut Vec<u8>, what: std::fmt::Arguments<'_>) {
    out.write_fmt(what).expect("writing to memory cannot fail");
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    fn written(write: impl FnOnce(&mut dyn Samples)) -> String {
        let mut out = Vec::new();
        write(&mut Lines { out: &mut out, name: "some" });
        String::from_utf8(out).unwrap()
    }

    #[test]
    fn labels_are_escaped() {
        let written = written(|some| some.add(&[("a", Label::Text("\\ \"x\"\n{ü}")), ("b", Label::Number(-3))], 1.0));
        assert_eq!(written, "some{a=\"\\\\ \\\"x\\\"\\n{ü}\",b=\"-3\"} 1\n");
    }

    #[test]
    fn values_are_written_as_they_are() {
        let numbers = [0.0, -1.0, 9_007_199_254_740.0, 0.5, 1e300, f64::INFINITY, f64::NAN];
        let numbers = numbers.map(|value| written(|some| some.one(value)));
        assert_eq!(numbers[..4], ["some 0\n", "some -1\n", "some 9007199254740\n", "some 0.5\n"]);
        assert!(numbers[4].len() > 300 && numbers[5] == "some +Inf\n" && numbers[6] == "some NaN\n");
    }

    #[test]
    fn the_buckets_of_a_histogram_add_up() {
        let histogram = model::Histogram::default();
        [1, 1, 3, 100].into_iter().for_each(|seconds| histogram.count(Duration::from_secs(seconds)));
        let written = written(|some| some.times(&[("api", Label::Text("Fetch"))], &histogram.times()));
        for line in [
            "some_bucket{api=\"Fetch\",le=\"0.5\"} 0",
            "some_bucket{api=\"Fetch\",le=\"1.0\"} 2",
            "some_bucket{api=\"Fetch\",le=\"4.0\"} 3",
            "some_bucket{api=\"Fetch\",le=\"+Inf\"} 4",
            "some_sum{api=\"Fetch\"} 105",
            "some_count{api=\"Fetch\"} 4",
        ] {
            assert!(written.lines().any(|written| written == line), "{line} is not in\n{written}");
        }
    }
}
