//! Generates `docs/reference/metrics.md` from the metric tables.

use super::TABLES;

const HEAD: &str = "# Metrics

Each broker serves `GET /metrics` on its [HTTP port](configuration.md), by default `http://localhost:9644/metrics`, in
the text formats of Prometheus and OpenMetrics, or as Prometheus's protocol buffers, which have native histograms.
[Monitoring](../monitoring.md) explains how to use them.

Metrics with a `*` have a value for each partition or AMQP queue, and are omitted with `metrics.partitions.enable=false`.
";

/// Returns the page as Markdown.
pub fn reference_page() -> String {
    let mut page = HEAD.to_owned();
    for (title, series) in TABLES {
        page.push_str(&format!("\n## {title}\n\n| metric | kind | meaning |\n|---|---|---|\n"));
        for series in *series {
            let mark = if series.is_by_partition { " *" } else { "" };
            page.push_str(&format!("| `{}`{mark} | {} | {} |\n", series.name, series.kind.name(), series.help));
        }
    }
    page
}
