//! The metrics exposition formats, and content negotiation.

use metrics::Snapshot;

use crate::series::Series;
use crate::{protobuf, text};

/// A format of metrics.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Format {
    /// Prometheus's text format, which every scraper supports.
    Text,
    /// The OpenMetrics text format, which Prometheus prefers.
    OpenMetrics,
    /// Prometheus's protocol buffers, the only format with native histograms.
    Protobuf,
}

impl Format {
    /// Chooses the format that the `Accept` header prefers. Falls back to the plain text format if it lists no known
    /// one.
    pub(crate) fn accepted(accept: &str) -> Self {
        let mut best = (Format::Text, 0.0);
        for kind in accept.split(',') {
            let mut parts = kind.split(';').map(str::trim);
            let format = match parts.next() {
                Some("application/openmetrics-text") => Format::OpenMetrics,
                Some("application/vnd.google.protobuf") if kind.contains("delimited") => Format::Protobuf,
                Some("text/plain") => Format::Text,
                _ => continue,
            };
            let weight = parts.find_map(|part| part.strip_prefix("q=")).map_or(1.0, |q| q.parse().unwrap_or(0.0));
            if weight > best.1 {
                best = (format, weight);
            }
        }
        best.0
    }

    pub(crate) fn content_type(self) -> &'static str {
        match self {
            Format::Text => "text/plain; version=0.0.4; charset=utf-8",
            Format::OpenMetrics => "application/openmetrics-text; version=1.0.0; charset=utf-8",
            Format::Protobuf => {
                "application/vnd.google.protobuf; proto=io.prometheus.client.MetricFamily; encoding=delimited"
            }
        }
    }

    /// Writes a metric, or nothing if it has no value.
    pub(crate) fn write(self, out: &mut Vec<u8>, series: &Series, snapshot: &Snapshot) {
        match self {
            Format::Text | Format::OpenMetrics => text::write(out, series, snapshot, self == Format::OpenMetrics),
            Format::Protobuf => protobuf::write(out, series, snapshot),
        }
    }

    /// Returns the bytes after the last metric.
    pub(crate) fn end(self) -> &'static [u8] {
        if self == Format::OpenMetrics { b"# EOF\n" } else { b"" }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_best_known_format_is_chosen() {
        let protobuf = "application/vnd.google.protobuf;proto=io.prometheus.client.MetricFamily;encoding=delimited";
        let openmetrics = "application/openmetrics-text;version=1.0.0;q=0.8,text/plain;version=0.0.4;q=0.5,*/*;q=0.1";
        for (accept, format) in [
            ("", Format::Text),
            ("*/*", Format::Text),
            ("text/html, text/plain", Format::Text),
            (openmetrics, Format::OpenMetrics),
            ("text/plain;q=0.5,application/openmetrics-text; q=0.7", Format::OpenMetrics),
            (&format!("{protobuf},{openmetrics}"), Format::Protobuf),
            (&format!("{protobuf};q=0.3,{openmetrics}"), Format::OpenMetrics),
        ] {
            assert_eq!(Format::accepted(accept), format, "{accept}");
        }
    }
}
