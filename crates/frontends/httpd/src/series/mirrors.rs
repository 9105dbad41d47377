//! The metrics of mirrors. Each broker reports the partitions that it leads.

use metrics::{Snapshot, TopicMetrics};

use super::definition::{Series, counter, gauge};
use crate::samples::Label::Text;
use crate::samples::Samples;

pub(super) const SERIES: &[Series] = &[
    gauge("tidelog_mirror_lag_records", "Offsets of the source that are not copied yet, as last seen.", |now, out| {
        topics(now, out, |topic| topic.lag.map(|lag| lag as f64));
    }),
    gauge(
        "tidelog_mirror_lag_seconds",
        "Time since the copy last had all records, in the partition that is furthest behind. It grows while the source \
         is unreachable.",
        |now, out| topics(now, out, |topic| topic.lag_ms.map(|ms| ms as f64 / 1000.0)),
    ),
    gauge("tidelog_mirror_stopped_partitions", "Partitions that wait for an operator's decision.", |now, out| {
        topics(now, out, |topic| Some(topic.stopped as f64));
    }),
    gauge(
        "tidelog_mirror_problems",
        "Errors that the mirror is retrying. `tidelog mirror status` lists them.",
        |now, out| {
            now.mirrors.iter().for_each(|it| out.add(&[("mirror", Text(&it.name))], it.problems.len() as f64));
        },
    ),
    counter("tidelog_mirror_copied_bytes_total", "Bytes of batches copied from the source.", |now, out| {
        now.mirrors.iter().for_each(|it| out.add(&[("mirror", Text(&it.name))], it.copied_bytes as f64));
    }),
];

/// Writes a value for each read-only topic that has one.
fn topics(now: &Snapshot, out: &mut dyn Samples, value: fn(&TopicMetrics) -> Option<f64>) {
    for mirror in &now.mirrors {
        for (topic, value) in mirror.topics.iter().filter_map(|topic| Some((topic, value(topic)?))) {
            out.add(&[("mirror", Text(&mirror.name)), ("topic", Text(&topic.name))], value);
        }
    }
}
