//! The metrics of `kafka_exporter`, with the same names and labels, so that its dashboards and alerts keep working
//! without it.
//!
//! Only the active controller reports them, for the whole cluster.

use metrics::{ClusterPartition, Group, GroupPartition, GroupTopic, Snapshot};

use super::definition::{Series, gauge};
use crate::samples::Label::{Number, Text};
use crate::samples::Samples;

pub(super) const SERIES: &[Series] = &[
    gauge("kafka_brokers", "Brokers in the cluster that clients can use.", |now, out| {
        now.cluster.iter().for_each(|cluster| out.one(cluster.brokers.len() as f64));
    }),
    gauge("kafka_broker_info", "The address of each broker; always 1.", |now, out| {
        for broker in now.cluster.iter().flat_map(|cluster| &cluster.brokers) {
            out.add(&[("id", Number(broker.id.into())), ("address", Text(&broker.address))], 1.0);
        }
    }),
    gauge("kafka_topic_partitions", "Partitions of the topic.", |now, out| {
        for topic in now.cluster.iter().flat_map(|cluster| &cluster.topics) {
            out.add(&[("topic", Text(&topic.name))], topic.partitions.len() as f64);
        }
    }),
    gauge("kafka_topic_partition_current_offset", "The log end offset.", |now, out| {
        partitions(now, out, |partition| Some(partition.offsets?.1 as f64));
    })
    .by_partition(),
    gauge("kafka_topic_partition_oldest_offset", "The log start offset.", |now, out| {
        partitions(now, out, |partition| Some(partition.offsets?.0 as f64));
    })
    .by_partition(),
    gauge("kafka_topic_partition_leader", "The id of the leader; missing while there is none.", |now, out| {
        partitions(now, out, |partition| partition.leader.map(f64::from));
    })
    .by_partition(),
    gauge("kafka_topic_partition_replicas", "Replicas of the partition.", |now, out| {
        partitions(now, out, |partition| Some(partition.replicas as f64));
    })
    .by_partition(),
    gauge("kafka_topic_partition_in_sync_replica", "Replicas in sync.", |now, out| {
        partitions(now, out, |partition| Some(partition.in_sync as f64));
    })
    .by_partition(),
    gauge("kafka_topic_partition_leader_is_preferred", "1 if the first replica leads, else 0.", |now, out| {
        partitions(now, out, |partition| Some(f64::from(partition.is_preferred)));
    })
    .by_partition(),
    gauge("kafka_topic_partition_under_replicated_partition", "1 if a replica is not in sync, else 0.", |now, out| {
        partitions(now, out, |partition| Some(f64::from(partition.in_sync < partition.replicas)));
    })
    .by_partition(),
    gauge("kafka_consumergroup_current_offset", "The committed offset.", |now, out| {
        committed(now, out, |partition| Some(partition.offset as f64));
    })
    .by_partition(),
    gauge("kafka_consumergroup_lag", "Consumer lag: the log end offset minus the committed offset.", |now, out| {
        committed(now, out, |partition| Some(partition.lag? as f64));
    })
    .by_partition(),
    gauge(
        "kafka_consumergroup_current_offset_sum",
        "The sum of the committed offsets of all partitions.",
        |now, out| {
            topics(now, out, |topic| Some(topic.partitions.iter().map(|partition| partition.offset).sum()));
        },
    ),
    gauge("kafka_consumergroup_lag_sum", "The sum of the lag of all partitions.", |now, out| {
        topics(now, out, |topic| topic.partitions.iter().map(|partition| partition.lag).sum());
    }),
    gauge("kafka_consumergroup_members", "Members of the group.", |now, out| {
        for group in groups(now) {
            out.add(&[("consumergroup", Text(&group.name))], group.members.into());
        }
    }),
];

fn groups(now: &Snapshot) -> impl Iterator<Item = &Group> {
    now.cluster.iter().flat_map(|cluster| &cluster.groups)
}

/// Writes a value for each partition of the cluster. Omits those for which `value` is `None`.
fn partitions(now: &Snapshot, out: &mut dyn Samples, value: impl Fn(&ClusterPartition) -> Option<f64>) {
    for topic in now.cluster.iter().flat_map(|cluster| &cluster.topics) {
        for partition in &topic.partitions {
            if let Some(value) = value(partition) {
                out.add(&[("topic", Text(&topic.name)), ("partition", Number(partition.index.into()))], value);
            }
        }
    }
}

/// Writes a value for each partition with a committed offset.
fn committed(now: &Snapshot, out: &mut dyn Samples, value: impl Fn(&GroupPartition) -> Option<f64>) {
    for group in groups(now) {
        for topic in &group.topics {
            for partition in &topic.partitions {
                if let Some(value) = value(partition) {
                    let index = Number(partition.index.into());
                    let labels =
                        [("consumergroup", Text(&group.name)), ("topic", Text(&topic.name)), ("partition", index)];
                    out.add(&labels, value);
                }
            }
        }
    }
}

/// Writes a value for each topic with committed offsets.
fn topics(now: &Snapshot, out: &mut dyn Samples, value: impl Fn(&GroupTopic) -> Option<i64>) {
    for group in groups(now) {
        for topic in &group.topics {
            if let Some(value) = value(topic) {
                out.add(&[("consumergroup", Text(&group.name)), ("topic", Text(&topic.name))], value as f64);
            }
        }
    }
}
