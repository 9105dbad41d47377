//! Kafka's broker metrics, under the names that the JMX exporter gives them with the usual rules, such as Strimzi's. As
//! in Kafka, each broker reports its own values.

use metrics::{LedReplica, Replica, Snapshot, Traffic};

use super::definition::{Series, counter, gauge};
use crate::samples::Label::{Number, Text};
use crate::samples::Samples;

pub(super) const SERIES: &[Series] = &[
    gauge("kafka_server_replicamanager_partitioncount", "Partitions with a replica on this broker.", |now, out| {
        out.one(now.replicas.len() as f64);
    }),
    gauge("kafka_server_replicamanager_leadercount", "Partitions that this broker leads.", |now, out| {
        count(now, out, |_| true);
    }),
    gauge(
        "kafka_server_replicamanager_underreplicatedpartitions",
        "Partitions that this broker leads, and of which a replica is not in sync.",
        |now, out| count(now, out, |led| led.in_sync < led.replicas),
    ),
    gauge(
        "kafka_server_replicamanager_underminisrpartitioncount",
        "Partitions that this broker leads, with fewer replicas in sync than min.insync.replicas.",
        |now, out| count(now, out, |led| led.in_sync < led.min_in_sync),
    ),
    gauge(
        "kafka_controller_kafkacontroller_activecontrollercount",
        "1 on the broker that leads the controller, else 0.",
        // The controller's Raft group is the first.
        |now, out| out.one(f64::from(now.raft.first().is_some_and(|controller| controller.leads))),
    ),
    gauge(
        "kafka_controller_kafkacontroller_offlinepartitionscount",
        "Partitions of the cluster without a leader; 0 on brokers that do not lead the controller.",
        |now, out| {
            let partitions = now.cluster.iter().flat_map(|cluster| &cluster.topics).flat_map(|topic| &topic.partitions);
            out.one(partitions.filter(|partition| partition.leader.is_none()).count() as f64);
        },
    ),
    counter(
        "kafka_controller_controllerstats_uncleanleaderelections_total",
        "Always 0: a leader has all acknowledged records.",
        |_, out| out.one(0.0),
    ),
    gauge(
        "kafka_log_logmanager_offlinelogdirectorycount",
        "1 if the data directory can't be written until a restart, else 0.",
        |now, out| out.one(f64::from(now.has_failed_disk)),
    ),
    gauge("kafka_log_log_size", "Bytes of the partition's log on this broker.", |now, out| {
        replicas(now, out, |replica| replica.size_bytes as f64);
    })
    .by_partition(),
    gauge(
        "kafka_cluster_partition_replicascount",
        "Replicas of the partition, at its leader; 0 on other brokers.",
        |now, out| led(now, out, |led| led.replicas as f64),
    )
    .by_partition(),
    gauge(
        "kafka_cluster_partition_underminisr",
        "1 at the leader if fewer replicas are in sync than min.insync.replicas, else 0.",
        |now, out| led(now, out, |led| f64::from(led.in_sync < led.min_in_sync)),
    )
    .by_partition(),
    gauge(
        "kafka_cluster_partition_atminisr",
        "1 at the leader if exactly min.insync.replicas replicas are in sync, else 0.",
        |now, out| led(now, out, |led| f64::from(led.in_sync == led.min_in_sync)),
    )
    .by_partition(),
    counter("kafka_server_brokertopicmetrics_bytesin_total", "Bytes of records from producers.", |now, out| {
        traffic(now, out, |traffic| traffic.bytes_in);
    }),
    counter("kafka_server_brokertopicmetrics_bytesout_total", "Bytes of records to consumers.", |now, out| {
        traffic(now, out, |traffic| traffic.bytes_out);
    }),
    counter("kafka_server_brokertopicmetrics_messagesin_total", "Records from producers.", |now, out| {
        traffic(now, out, |traffic| traffic.records_in);
    }),
    counter(
        "kafka_server_brokertopicmetrics_totalproducerequests_total",
        "Produce requests, counted once for each partition in them.",
        |now, out| traffic(now, out, |traffic| traffic.produce_requests),
    ),
    counter(
        "kafka_server_brokertopicmetrics_totalfetchrequests_total",
        "Fetch requests, counted once for each partition in them.",
        |now, out| traffic(now, out, |traffic| traffic.fetch_requests),
    ),
    counter(
        "kafka_server_brokertopicmetrics_failedproducerequests_total",
        "Produce requests that failed for a partition, except for requests to the wrong broker.",
        |now, out| traffic(now, out, |traffic| traffic.failed_produce_requests),
    ),
    counter(
        "kafka_server_brokertopicmetrics_failedfetchrequests_total",
        "Fetch requests that failed for a partition, except for requests to the wrong broker or with an offset out \
         of range.",
        |now, out| traffic(now, out, |traffic| traffic.failed_fetch_requests),
    ),
    gauge(
        "kafka_network_socketserver_networkprocessoravgidle_percent",
        "Fraction of time in which the network threads are idle, from 0 to 1.",
        |now, out| out.one(now.idle),
    ),
    gauge(
        "kafka_server_kafkarequesthandlerpool_requesthandleravgidle_percent",
        "Same value as kafka_network_socketserver_networkprocessoravgidle_percent: one thread does both jobs here.",
        |now, out| out.one(now.idle),
    ),
    gauge("kafka_server_socket_server_metrics_connection_count", "Connected clients.", |now, out| {
        for (listener, connections) in &now.connections {
            out.add(&[("listener", Text(listener))], *connections as f64);
        }
    }),
];

/// Writes the number of partitions that this broker leads and for which `matches` is true.
fn count(now: &Snapshot, out: &mut dyn Samples, matches: impl Fn(&LedReplica) -> bool) {
    out.one(now.replicas.iter().filter_map(|replica| replica.led.as_ref()).filter(|led| matches(led)).count() as f64);
}

/// Writes a value for each partition that has a replica on this broker.
fn replicas(now: &Snapshot, out: &mut dyn Samples, value: impl Fn(&Replica) -> f64) {
    for replica in &now.replicas {
        let labels = [("topic", Text(replica.topic.as_str())), ("partition", Number(replica.partition.into()))];
        out.add(&labels, value(replica));
    }
}

/// Writes a value for each partition that this broker leads, and 0 for the others.
fn led(now: &Snapshot, out: &mut dyn Samples, value: impl Fn(&LedReplica) -> f64) {
    replicas(now, out, |replica| replica.led.as_ref().map_or(0.0, &value));
}

/// Writes the total over all topics without a label, then the value of each topic, as Kafka does.
fn traffic(now: &Snapshot, out: &mut dyn Samples, value: impl Fn(&Traffic) -> u64) {
    out.one(value(&now.all_traffic) as f64);
    for (topic, traffic) in &now.traffic {
        out.add(&[("topic", Text(topic.as_str()))], value(traffic) as f64);
    }
}
