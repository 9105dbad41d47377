//! The broker's settings for share groups (KIP-932) and their dead letters.

use super::{MAJORITY, NO_LOADING, NO_POOLS, ONE_ASSIGNOR, ONLY_SNAPSHOTS, OWN_COORDINATOR, PLAIN_INTERNAL};
use crate::rule::Rule;
use crate::setting::{Setting, boolean, int, list, short, string};

/// Sorted by name, since look-ups rely on it. Names, types, defaults and bounds are Kafka's, but for the exceptions in
/// `tests/definitions.rs`. `later` and `idle` settings are accepted without effect, and `rejected` ones must keep their
/// defaults.
#[rustfmt::skip]
pub(super) const SETTINGS: &[Setting] = &[
    boolean("errors.deadletterqueue.auto.create.topics.enable").default("false").cluster_wide()
        .works("Creates dead-letter topics when they are needed."),
    string("errors.deadletterqueue.topic.name.prefix").default("dlq.").cluster_wide()
        .works("Only dead-letter topics with this name prefix are created automatically. If empty, any name is allowed."),
    int("group.share.assignment.interval.ms").default("1000").at_least(0).cluster_wide()
        .works("Default of the group setting share.assignment.interval.ms."),
    list("group.share.assignors").default("simple").rule(Rule::NotEmpty)
        .idle(ONE_ASSIGNOR, "Assignors of share groups."),
    int("group.share.delivery.count.limit").default("5").between(2, 10)
        .works("Default of the group setting share.delivery.count.limit."),
    int("group.share.heartbeat.interval.ms").default("5000").at_least(1)
        .works("Default of the group setting share.heartbeat.interval.ms."),
    int("group.share.max.assignment.interval.ms").default("15000").at_least(0)
        .works("Maximum value of the group setting share.assignment.interval.ms."),
    int("group.share.max.delivery.count.limit").default("10").between(5, 25)
        .works("Maximum value of the group setting share.delivery.count.limit."),
    int("group.share.max.heartbeat.interval.ms").default("15000").at_least(1)
        .works("Maximum value of the group setting share.heartbeat.interval.ms."),
    int("group.share.max.partition.max.record.locks").default("200000").between(2000, 200_000)
        .works("Maximum value of the group setting share.partition.max.record.locks."),
    int("group.share.max.record.lock.duration.ms").default("1209600000").between(30_000, 1_209_600_000)
        .works("Maximum value of the group setting share.record.lock.duration.ms."),
    int("group.share.max.session.timeout.ms").default("60000").at_least(1)
        .works("Maximum value of the group setting share.session.timeout.ms."),
    int("group.share.max.share.sessions").default("2000").at_least(1)
        .works("Maximum number of open share sessions."),
    int("group.share.max.size").default("200").between(1, 1000)
        .works("Maximum number of members in a share group."),
    int("group.share.min.assignment.interval.ms").default("0").at_least(0)
        .works("Minimum value of the group setting share.assignment.interval.ms."),
    int("group.share.min.delivery.count.limit").default("2").between(2, 5)
        .works("Minimum value of the group setting share.delivery.count.limit."),
    int("group.share.min.heartbeat.interval.ms").default("5000").at_least(1)
        .works("Minimum value of the group setting share.heartbeat.interval.ms."),
    int("group.share.min.partition.max.record.locks").default("100").between(100, 2000)
        .works("Minimum value of the group setting share.partition.max.record.locks."),
    int("group.share.min.record.lock.duration.ms").default("15000").between(1000, 30_000)
        .works("Minimum value of the group setting share.record.lock.duration.ms."),
    int("group.share.min.session.timeout.ms").default("45000").at_least(1)
        .works("Minimum value of the group setting share.session.timeout.ms."),
    int("group.share.partition.max.record.locks").default("2000").between(100, 200_000)
        .works("Default of the group setting share.partition.max.record.locks."),
    int("group.share.record.lock.duration.ms").default("30000").between(1000, 1_209_600_000)
        .works("Default of the group setting share.record.lock.duration.ms."),
    int("group.share.session.timeout.ms").default("45000").at_least(1)
        .works("Default of the group setting share.session.timeout.ms."),
    int("share.coordinator.append.linger.ms").default("-1").at_least(-1)
        .idle(OWN_COORDINATOR, "Time that the share coordinator gathers records before it writes them."),
    int("share.coordinator.cached.buffer.max.bytes").default("1048588").at_least(524_288).cluster_wide()
        .idle(OWN_COORDINATOR, "Maximum buffer that the share coordinator keeps for its next write."),
    int("share.coordinator.load.buffer.size").default("5242880").at_least(1)
        .idle(NO_LOADING, "Bytes read at a time when share state is loaded."),
    int("share.coordinator.snapshot.update.records.per.snapshot").default("500").between(0, 500)
        .idle(ONLY_SNAPSHOTS, "Updates of share state between two snapshots."),
    int("share.coordinator.state.topic.compression.codec").default("0")
        .idle(PLAIN_INTERNAL, "Codec of `__share_group_state`."),
    short("share.coordinator.state.topic.min.isr").default("2").at_least(1)
        .idle(MAJORITY, "min.insync.replicas of `__share_group_state`."),
    int("share.coordinator.state.topic.num.partitions").default("50").at_least(1)
        .works("Number of partitions of `__share_group_state`. It has an effect only when the topic is created."),
    short("share.coordinator.state.topic.replication.factor").default("3").at_least(1)
        .works("Replicas of `__share_group_state`."),
    int("share.coordinator.state.topic.segment.bytes").default("104857600").at_least(1)
        .works("Segment size of `__share_group_state`."),
    int("share.coordinator.threads").default("1").at_least(1)
        .idle(NO_POOLS, "Threads of the share coordinator."),
    int("share.coordinator.write.timeout.ms").default("5000").at_least(1)
        .works("Timeout for writing a change of share state."),
];
