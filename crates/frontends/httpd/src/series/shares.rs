//! The metrics of share groups and queues. Only the active controller reports the gauges, for the whole cluster.

use metrics::{ShareGroup, Snapshot};

use super::definition::{Series, counter, gauge};
use crate::samples::Label::Text;
use crate::samples::Samples;

pub(super) const SERIES: &[Series] = &[
    gauge(
        "tidelog_sharegroup_ready_records",
        "Records that wait for a member of the share group, or for an earlier record of their key.",
        |now, out| {
            groups(now, out, |group| Some(group.ready as f64));
        },
    ),
    gauge(
        "tidelog_sharegroup_acquired_records",
        "Records in flight: delivered to members, and not acknowledged yet.",
        |now, out| {
            groups(now, out, |group| Some(group.acquired as f64));
        },
    ),
    gauge(
        "tidelog_sharegroup_delayed_records",
        "Records that are due later: by the header queue.delay.ms or queue.due.ms, or after a failed attempt.",
        |now, out| {
            groups(now, out, |group| Some(group.delayed as f64));
        },
    ),
    gauge(
        "tidelog_sharegroup_failed_records",
        "Failed records whose dead letter is not written yet. If the value stays above 0, `tidelog queue describe` \
         shows the problem.",
        |now, out| {
            groups(now, out, |group| Some(group.failed as f64));
        },
    ),
    gauge(
        "tidelog_sharegroup_dead_letters",
        "Dead letters in the group's dead-letter topic. It includes those of other groups that share the topic, and \
         excludes redriven ones.",
        |now, out| {
            groups(now, out, |group| Some(group.dead? as f64));
        },
    ),
    gauge(
        "tidelog_sharegroup_oldest_timestamp_seconds",
        "Timestamp of the first batch with an unfinished record, in seconds since 1970. It ignores records that are \
         not due yet.",
        |now, out| {
            groups(now, out, |group| Some(group.oldest_ms? as f64 / 1000.0));
        },
    ),
    counter(
        "tidelog_sharegroup_dropped_records_total",
        "Failed records that share groups without a dead-letter topic have dropped, at the leaders on this broker. \
         The log lists the groups.",
        |now, out| out.one(now.work.dropped_records as f64),
    ),
    counter(
        "tidelog_sharegroup_deleted_records_total",
        "Records that retention or `delete-records` removed before a share group had finished them, including unread \
         markers and aborted records. The log lists the groups.",
        |now, out| out.one(now.work.deleted_unfinished as f64),
    ),
];

/// Writes a value for each share group. Omits groups for which `value` is `None`: they have no dead-letter topic, or no
/// unfinished records.
fn groups(now: &Snapshot, out: &mut dyn Samples, value: impl Fn(&ShareGroup) -> Option<f64>) {
    for group in now.cluster.iter().flat_map(|cluster| &cluster.shares) {
        if let Some(value) = value(group) {
            out.add(&[("sharegroup", Text(&group.name))], value);
        }
    }
}
