//! The broker's settings for nodes and the traffic between them.

use super::{BOTH_ROLES, BROKER_CONNECTIONS, CHECKPOINTS, NO_TIERS, ONE_DIRECTORY, OWN_CONTROLLER, RAFT_COPIES};
use crate::setting::{Setting, boolean, int, list, long, string};

/// Sorted by name, since look-ups rely on it. Names, types, defaults and bounds are Kafka's, but for the exceptions in
/// `tests/definitions.rs`. `later` and `idle` settings are accepted without effect, and `rejected` ones must keep their
/// defaults.
#[rustfmt::skip]
pub(super) const SETTINGS: &[Setting] = &[
    int("alter.log.dirs.replication.quota.window.num").default("11").at_least(1)
        .idle(ONE_DIRECTORY, "Number of samples that measure moves between directories."),
    int("alter.log.dirs.replication.quota.window.size.seconds").default("1").at_least(1)
        .idle(ONE_DIRECTORY, "Length of a sample that measures moves between directories."),
    boolean("auto.leader.rebalance.enable").default("true")
        .works("Returns leadership to the preferred replicas automatically."),
    int("broker.heartbeat.interval.ms").default("2000")
        .later(BROKER_CONNECTIONS, "Interval of a broker's heartbeats to the controller."),
    int("broker.id").default("-1")
        .works("Old name of node.id. If both are set, they must be equal."),
    string("broker.rack")
        .works("Rack of this broker. Clients are told the rack, and replicas are spread over racks."),
    int("broker.session.timeout.ms").default("9000")
        .works("Time without a heartbeat after which the controller fences a broker."),
    boolean("controlled.shutdown.enable").default("true")
        .works("Transfers leadership to other brokers before this broker stops."),
    list("controller.listener.names").default("")
        .idle(OWN_CONTROLLER, "Listeners of the controller."),
    int("controller.quorum.append.linger.ms").default("25").at_least(0)
        .idle(OWN_CONTROLLER, "Time that the controller gathers records before it writes them."),
    boolean("controller.quorum.auto.join.enable").default("false")
        .idle(OWN_CONTROLLER, "Makes a new controller a voter automatically."),
    list("controller.quorum.bootstrap.servers").default("")
        .idle(OWN_CONTROLLER, "Bootstrap servers of the controller quorum."),
    int("controller.quorum.election.backoff.max.ms").default("1000").at_least(0)
        .idle(OWN_CONTROLLER, "Maximum backoff before the next election."),
    int("controller.quorum.election.timeout.ms").default("1000").at_least(0)
        .idle(OWN_CONTROLLER, "Timeout of an election."),
    int("controller.quorum.fetch.max.bytes").default("1048576").at_least(1)
        .idle(OWN_CONTROLLER, "Bytes of the metadata log fetched at a time."),
    int("controller.quorum.fetch.snapshot.max.bytes").default("1048576").at_least(1)
        .idle(OWN_CONTROLLER, "Bytes of a metadata snapshot fetched at a time."),
    int("controller.quorum.fetch.timeout.ms").default("2000").at_least(0)
        .idle(OWN_CONTROLLER, "Time without a response from the leader after which a voter starts an election."),
    int("controller.quorum.request.timeout.ms").default("2000").at_least(0)
        .idle(OWN_CONTROLLER, "Timeout of a request between controllers."),
    int("controller.quorum.retry.backoff.ms").default("20").at_least(0)
        .idle(OWN_CONTROLLER, "Backoff before a request between controllers is retried."),
    list("controller.quorum.voters").default("")
        .idle(OWN_CONTROLLER, "The voters, as `id@host:port`."),
    int("controller.socket.timeout.ms").default("30000")
        .later(BROKER_CONNECTIONS, "Timeout of a request to the controller."),
    boolean("follower.fetch.last.tiered.offset.enable").default("false").cluster_wide()
        .idle(NO_TIERS, "Starts a new follower at the offset where remote storage ends."),
    int("initial.broker.registration.timeout.ms").default("60000")
        .later(BROKER_CONNECTIONS, "Timeout for a broker's registration at its start."),
    long("leader.imbalance.check.interval.seconds").default("300").at_least(1)
        .later(BROKER_CONNECTIONS, "Interval at which leadership is compared with the preferred replicas."),
    string("metadata.log.dir")
        .idle(OWN_CONTROLLER, "Directory of the metadata log."),
    long("metadata.log.max.record.bytes.between.snapshots").default("20971520").at_least(1)
        .idle(OWN_CONTROLLER, "Bytes of the metadata log between two snapshots."),
    long("metadata.log.max.snapshot.interval.ms").default("3600000").at_least(0)
        .idle(OWN_CONTROLLER, "Time between two metadata snapshots."),
    int("metadata.log.segment.bytes").default("1073741824").at_least(8_388_608)
        .idle(OWN_CONTROLLER, "Segment size of the metadata log."),
    long("metadata.log.segment.ms").default("604800000")
        .idle(OWN_CONTROLLER, "Age at which the metadata log starts a new segment."),
    int("metadata.max.idle.interval.ms").default("500").at_least(0)
        .idle(OWN_CONTROLLER, "Interval at which an idle controller writes a record."),
    long("metadata.max.retention.bytes").default("104857600")
        .idle(OWN_CONTROLLER, "Size of the metadata log above which its oldest part is deleted."),
    long("metadata.max.retention.ms").default("604800000")
        .idle(OWN_CONTROLLER, "Age above which the oldest part of the metadata log is deleted."),
    int("node.id").default("1").at_least(0)
        .works("Id of this broker, unique in its cluster."),
    int("num.replica.fetchers").default("1").at_least(1).cluster_wide()
        .idle(RAFT_COPIES, "Threads that copy from another broker."),
    list("process.roles").default("broker,controller").one_of(&["broker", "controller"])
        .idle(BOTH_ROLES, "Roles of the node: broker, controller, or both."),
    int("replica.fetch.backoff.ms").default("1000").at_least(0)
        .idle(RAFT_COPIES, "Backoff of a follower after an error."),
    int("replica.fetch.max.bytes").default("1048576").at_least(0)
        .idle(RAFT_COPIES, "Bytes of a partition that a follower fetches at once."),
    int("replica.fetch.min.bytes").default("1")
        .idle(RAFT_COPIES, "Bytes that a follower waits for."),
    int("replica.fetch.response.max.bytes").default("10485760").at_least(0)
        .idle(RAFT_COPIES, "Bytes that a follower fetches at once."),
    int("replica.fetch.wait.max.ms").default("500")
        .idle(RAFT_COPIES, "Maximum time that a follower's fetch waits for replica.fetch.min.bytes."),
    long("replica.high.watermark.checkpoint.interval.ms").default("5000")
        .idle(CHECKPOINTS, "Interval at which high watermarks are written to disk."),
    long("replica.lag.time.max.ms").default("30000")
        .works("Time after which a follower that has not caught up leaves the in-sync replicas."),
    string("replica.selector.class")
        .works("`org.apache.kafka.common.replica.RackAwareReplicaSelector` lets consumers read from an in-sync replica in their own rack (KIP-392): `client.rack` must equal that replica's `broker.rack`. If unset, consumers read from the leader. Set the same value on all brokers."),
    int("replica.socket.receive.buffer.bytes").default("65536")
        .idle(RAFT_COPIES, "Receive buffer of a follower's socket."),
    int("replica.socket.timeout.ms").default("30000")
        .idle(RAFT_COPIES, "Timeout of a follower's request."),
    int("replication.quota.window.num").default("11").at_least(1)
        .later(BROKER_CONNECTIONS, "Number of samples that measure the copying of replicas for its throttle."),
    int("replication.quota.window.size.seconds").default("1").at_least(1)
        .later(BROKER_CONNECTIONS, "Length of a sample that measures the copying of replicas."),
    int("request.timeout.ms").default("30000")
        .later(BROKER_CONNECTIONS, "Timeout of a request to another broker."),
];
