//! Tidelog-specific metrics, and process metrics under the names that Prometheus's client libraries use.

use metrics::{ClientNumber, DiskUsage, Phase, RaftMember, Snapshot};

use super::definition::{Series, counter, gauge, histogram};
use crate::samples::Label::{Number, Text};
use crate::samples::Samples;

pub(super) const SERIES: &[Series] = &[
    gauge("tidelog_info", "The version and the node.id of this broker; always 1.", |now, out| {
        out.add(&[("version", Text(env!("CARGO_PKG_VERSION"))), ("node_id", Number(now.id.into()))], 1.0);
    }),
    histogram(
        "tidelog_request_seconds",
        "Request latency by API. The phase total is the whole request; commit is the time that Produce waits until a \
         majority has the records on disk; wait is the time that Fetch waits for records.",
        |now, out| {
            for (api, phase, times) in &now.requests {
                out.times(&[("api", Text(api)), ("phase", Text(phase_name(*phase)))], times);
            }
        },
    ),
    histogram("tidelog_journal_sync_seconds", "Duration of journal syncs.", |now, out| {
        out.times(&[], &now.journal.sync_times);
    }),
    counter("tidelog_journal_written_bytes_total", "Bytes written to the journal.", |now, out| {
        out.one(now.journal.bytes as f64);
    }),
    counter("tidelog_journal_writes_total", "Writes to the journal. One write includes all waiting requests.", |now, out| {
        out.one(now.journal.writes as f64);
    }),
    gauge("tidelog_journal_live_bytes", "Bytes in the journal that a restart replays.", |now, out| {
        out.one(now.journal_live_bytes as f64);
    }),
    histogram("tidelog_checkpoint_seconds", "Duration of checkpoints of all shards.", |now, out| {
        out.times(&[], &now.work.checkpoints);
    }),
    counter("tidelog_compaction_read_bytes_total", "Bytes of logs that were compacted.", |now, out| {
        out.one(now.work.compacted_bytes as f64);
    }),
    counter("tidelog_compaction_removed_bytes_total", "Bytes that compaction has removed from logs.", |now, out| {
        out.one(now.work.removed_bytes as f64);
    }),
    counter("tidelog_scrub_read_bytes_total", "Bytes of logs that the scrub has read.", |now, out| {
        out.one(now.work.scrubbed_bytes as f64);
    }),
    gauge("tidelog_scrub_finished_timestamp_seconds", "Time at which the last complete scrub of this broker ended, in seconds since 1970; 0 if there was none.", |now, out| {
        out.one(now.work.scrubbed_ms as f64 / 1000.0);
    }),
    gauge("tidelog_damaged_ranges", "Ranges of offsets on this broker that are corrupt, could not be repaired, and \
                                     are not served. The broker's log lists them.", |now, out| {
        out.one(now.work.corrupt_ranges as f64);
    }),
    counter("tidelog_bucket_written_bytes_total", "Bytes of records that were moved to the bucket of remote.storage.url.", |now, out| {
        out.one(now.work.bucket_bytes[0] as f64);
    }),
    counter("tidelog_bucket_read_bytes_total", "Bytes that were read from the bucket.", |now, out| {
        out.one(now.work.bucket_bytes[1] as f64);
    }),
    counter("tidelog_backup_written_bytes_total", "Bytes of the backup that were uploaded to the bucket of remote.storage.url.", |now, out| {
        out.one(now.work.backup_bytes as f64);
    }),
    gauge("tidelog_backup_age_seconds", "Time since the last backup upload; 0 without a backup.", |now, out| {
        out.one(now.work.backup_age_ms as f64 / 1000.0);
    }),
    gauge("tidelog_bucket_failing_seconds", "Time for which uploads of segments to the bucket have been failing; 0 if the last one succeeded.", |now, out| {
        out.one(now.work.bucket_fails_ms as f64 / 1000.0);
    }),
    gauge("tidelog_bucket_check_age_seconds", "Time since a check last found the backup and all tiered segments readable, or since the start; 0 without checks.", |now, out| {
        out.one(now.work.bucket_check_age_ms as f64 / 1000.0);
    }),
    gauge("tidelog_raft_leader", "The id of the leader that this broker knows for a Raft group, or -1. Group 0 is the controller, the others are shards.", |now, out| {
        raft(now, out, |member| Some(member.leader.map_or(-1.0, f64::from)));
    }),
    gauge("tidelog_raft_leads", "1 if this broker leads the Raft group, else 0.", |now, out| {
        raft(now, out, |member| Some(f64::from(member.leads)));
    }),
    gauge("tidelog_raft_term", "The term of a Raft group. It grows with each election.", |now, out| {
        raft(now, out, |member| Some(member.term as f64));
    }),
    gauge("tidelog_raft_lag_entries", "Lag of the slowest voter in entries, at the leader of a Raft group.", |now, out| {
        raft(now, out, |member| Some(member.lag? as f64));
    }),
    gauge("tidelog_raft_unapplied_entries", "Entries in this broker's log of a Raft group that are not applied yet.", |now, out| {
        raft(now, out, |member| Some(member.end.saturating_sub(member.applied) as f64));
    }),
    histogram("tidelog_raft_apply_seconds", "Time to apply a batch of committed entries of a Raft group.", |now, out| {
        for member in &now.raft {
            out.times(&[("group", Number(member.group.into()))], &member.applies);
        }
    }),
    gauge("tidelog_disk_io_wait_seconds", "Age of the oldest unfinished read, write or sync.", |now, out| {
        out.one(now.io_wait.as_secs_f64());
    }),
    gauge(
        "tidelog_disk_write_latency_seconds",
        "Mean time that recent writes waited for the journal or for segments. From 0.2, the disk is reported as slow.",
        |now, out| out.one(now.write_latency.as_secs_f64()),
    ),
    gauge("tidelog_disk_size_bytes", "Size of the file system with the data directory.", |now, out| {
        disk(now, out, |disk| Some(disk.total_bytes? as f64));
    }),
    gauge("tidelog_disk_available_bytes", "Free bytes on that file system.", |now, out| {
        disk(now, out, |disk| Some(disk.available_bytes as f64));
    }),
    gauge("tidelog_disk_reserve_bytes", "Free bytes below which produce requests are rejected.", |now, out| {
        disk(now, out, |disk| Some(disk.reserve_bytes as f64));
    }),
    gauge("tidelog_disk_full_seconds", "Time until produce requests are rejected, if the disk keeps filling at the \
                                        rate of the last hour; +Inf if it is not filling.", |now, out| {
        disk(now, out, |disk| Some(disk.full_in.map_or(f64::INFINITY, |time| time.as_secs_f64())));
    }),
    gauge("tidelog_topic_partition_expiring_offset", "Records before this offset will be deleted by retention within an eighth of retention.ms, or of retention.bytes.", |now, out| {
        for topic in now.cluster.iter().flat_map(|cluster| &cluster.topics) {
            for partition in &topic.partitions {
                if let Some((_, _, start_soon)) = partition.offsets {
                    let labels = [("topic", Text(&topic.name)), ("partition", Number(partition.index.into()))];
                    out.add(&labels, start_soon as f64);
                }
            }
        }
    })
    .by_partition(),
    gauge("tidelog_consumergroup_commit_timestamp_seconds", "Time of the last commit of the group, in seconds since 1970.", |now, out| {
        let groups = now.cluster.iter().flat_map(|cluster| &cluster.groups);
        for group in groups.filter(|group| group.committed_ms > 0) {
            out.add(&[("consumergroup", Text(&group.name))], group.committed_ms as f64 / 1000.0);
        }
    }),
    gauge("tidelog_client_metric", "The last values that clients have pushed (KIP-714). The label metric has the client's name for it.", |now, out| {
        now.clients.iter().for_each(|number| client(number, out));
    }),
    gauge("tidelog_memory_bytes", "Memory of this process without mapped files.", |now, out| {
        now.process.iter().for_each(|process| out.one(process.anonymous_bytes as f64));
    }),
    gauge("process_resident_memory_bytes", "Memory of this process with mapped files, which the kernel can reclaim.", |now, out| {
        now.process.iter().for_each(|process| out.one(process.resident_bytes as f64));
    }),
    counter("process_cpu_seconds_total", "CPU time of this process.", |now, out| {
        now.process.iter().for_each(|process| out.one(process.cpu_seconds));
    }),
    gauge("process_threads", "Threads of this process.", |now, out| {
        now.process.iter().for_each(|process| out.one(process.threads as f64));
    }),
];

fn phase_name(phase: Phase) -> &'static str {
    match phase {
        Phase::Total => "total",
        Phase::Commit => "commit",
        Phase::Wait => "wait",
    }
}

/// Writes a value for each Raft group that has a member on this broker.
fn raft(now: &Snapshot, out: &mut dyn Samples, value: impl Fn(&RaftMember) -> Option<f64>) {
    for member in &now.raft {
        if let Some(value) = value(member) {
            out.add(&[("group", Number(member.group.into()))], value);
        }
    }
}

fn disk(now: &Snapshot, out: &mut dyn Samples, value: impl Fn(&DiskUsage) -> Option<f64>) {
    if let Some(value) = now.disk.as_ref().and_then(value) {
        out.one(value);
    }
}

/// Writes a metric that a client reported, with its attributes as additional labels.
fn client(number: &ClientNumber, out: &mut dyn Samples) {
    let mut names = vec!["client_id".to_owned(), "client_instance_id".to_owned(), "metric".to_owned()];
    let mut values = vec![&number.client_id, &number.instance, &number.name];
    for (name, value) in &number.attributes {
        let name = label_name(name);
        // Prometheus rejects the whole scrape if a series has a duplicate label.
        if !names.contains(&name) {
            names.push(name);
            values.push(value);
        }
    }
    let labels: Vec<_> = names.iter().zip(values).map(|(name, value)| (name.as_str(), Text(value))).collect();
    out.add(&labels, number.value);
}

/// Converts a name to a valid label name. The result never starts with two underscores, a prefix that Prometheus
/// reserves.
fn label_name(name: &str) -> String {
    let legal = |c: char| if c.is_ascii_alphanumeric() { c } else { '_' };
    let name: String = name.chars().map(legal).collect();
    if name.starts_with(|c: char| c.is_ascii_alphabetic()) { name } else { format!("client_{name}") }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::format::Format;

    #[test]
    fn attributes_from_clients_make_no_illegal_labels() {
        let attributes = [("client_id", "x"), ("node.id", "7"), ("node_id", "8"), ("__name__", "y"), ("", "z")];
        let attributes = attributes.map(|(name, value)| (name.to_owned(), value.to_owned())).to_vec();
        let [client_id, instance, name] = ["\"app\"", "i", "a.rate"].map(str::to_owned);
        let now = Snapshot {
            clients: vec![ClientNumber { client_id, instance, name, attributes, value: 2.0 }],
            ..Snapshot::default()
        };
        let series = SERIES.iter().find(|series| series.name == "tidelog_client_metric").unwrap();
        let mut page = Vec::new();
        Format::Text.write(&mut page, series, &now);
        let labels =
            r#"client_id="\"app\"",client_instance_id="i",metric="a.rate",node_id="7",client___name__="y",client_="z""#;
        let page = String::from_utf8(page).unwrap();
        assert!(page.ends_with(&format!("\ntidelog_client_metric{{{labels}}} 2\n")), "{page}");
    }
}
