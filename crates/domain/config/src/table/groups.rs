//! The broker's settings for consumer groups, streams groups, and their offsets.

use super::{BY_FEATURE, NO_JVM, NO_LOADING, NO_POOLS, ONE_TASK_ASSIGNOR, OWN_COORDINATOR, PLAIN_INTERNAL};
use crate::rule::Rule;
use crate::setting::{Setting, class, int, list, long, short, string};

/// Sorted by name, since look-ups rely on it. Names, types, defaults and bounds are Kafka's, but for the exceptions in
/// `tests/definitions.rs`. `later` and `idle` settings are accepted without effect, and `rejected` ones must keep their
/// defaults.
#[rustfmt::skip]
pub(super) const SETTINGS: &[Setting] = &[
    int("group.consumer.assignment.interval.ms").default("1000").at_least(0).cluster_wide()
        .works("Default of the group setting consumer.assignment.interval.ms."),
    list("group.consumer.assignors").default("uniform,range").rule(Rule::NotEmpty)
        .works("Assignors offered to consumer groups: uniform and range. The first is the default."),
    int("group.consumer.heartbeat.interval.ms").default("5000").at_least(1)
        .works("Default of the group setting consumer.heartbeat.interval.ms."),
    int("group.consumer.max.assignment.interval.ms").default("15000").at_least(0)
        .works("Maximum value of the group setting consumer.assignment.interval.ms."),
    int("group.consumer.max.heartbeat.interval.ms").default("15000").at_least(1)
        .works("Maximum value of the group setting consumer.heartbeat.interval.ms."),
    int("group.consumer.max.session.timeout.ms").default("60000").at_least(1)
        .works("Maximum value of the group setting consumer.session.timeout.ms."),
    int("group.consumer.max.size").default("2147483647").at_least(1)
        .works("Maximum number of members in a consumer group."),
    string("group.consumer.migration.policy").default("bidirectional").rule(Rule::OneOfAnyCase(&["DISABLED", "DOWNGRADE", "UPGRADE", "BIDIRECTIONAL"]))
        .works("Decides if a classic group with members may become a consumer group (upgrade), and the reverse (downgrade)."),
    int("group.consumer.min.assignment.interval.ms").default("0").at_least(0)
        .works("Minimum value of the group setting consumer.assignment.interval.ms."),
    int("group.consumer.min.heartbeat.interval.ms").default("5000").at_least(1)
        .works("Minimum value of the group setting consumer.heartbeat.interval.ms."),
    int("group.consumer.min.session.timeout.ms").default("45000").at_least(1)
        .works("Minimum value of the group setting consumer.session.timeout.ms."),
    int("group.consumer.session.timeout.ms").default("45000").at_least(1)
        .works("Default of the group setting consumer.session.timeout.ms."),
    int("group.coordinator.append.linger.ms").default("-1").at_least(-1)
        .idle(OWN_COORDINATOR, "Time that the coordinator gathers records before it writes them."),
    int("group.coordinator.background.threads").default("2").at_least(1)
        .idle(NO_POOLS, "Threads for slow work of the coordinator."),
    int("group.coordinator.cached.buffer.max.bytes").default("1048588").at_least(524_288).cluster_wide()
        .idle(OWN_COORDINATOR, "Maximum buffer that the coordinator keeps for its next write."),
    list("group.coordinator.rebalance.protocols").default("classic,consumer,streams").one_of(&["consumer", "classic", "share", "streams"])
        .idle(BY_FEATURE, "Group protocols that are served."),
    int("group.coordinator.threads").default("4").at_least(1)
        .idle(NO_POOLS, "Threads of the group coordinator."),
    int("group.initial.rebalance.delay.ms").default("3000")
        .works("Time that the first rebalance of a classic group waits for more members."),
    int("group.max.session.timeout.ms").default("1800000")
        .works("Maximum session timeout that a member of a classic group may request."),
    int("group.max.size").default("2147483647").at_least(1)
        .works("Maximum number of members in a classic group."),
    int("group.min.session.timeout.ms").default("6000")
        .works("Minimum session timeout that a member of a classic group may request."),
    int("group.streams.assignment.interval.ms").default("1000").at_least(0).cluster_wide()
        .works("Default of the group setting streams.assignment.interval.ms."),
    list("group.streams.assignors").default("sticky").rule(Rule::NotEmpty)
        .idle(ONE_TASK_ASSIGNOR, "Task assignors offered to streams groups; the first is the default."),
    int("group.streams.heartbeat.interval.ms").default("5000").at_least(1)
        .works("Default of the group setting streams.heartbeat.interval.ms."),
    int("group.streams.initial.rebalance.delay.ms").default("3000").at_least(0)
        .works("Default of the group setting streams.initial.rebalance.delay.ms."),
    int("group.streams.max.assignment.interval.ms").default("15000").at_least(0)
        .works("Maximum value of the group setting streams.assignment.interval.ms."),
    int("group.streams.max.heartbeat.interval.ms").default("15000").at_least(1)
        .works("Maximum value of the group setting streams.heartbeat.interval.ms."),
    int("group.streams.max.session.timeout.ms").default("60000").at_least(1)
        .works("Maximum value of the group setting streams.session.timeout.ms."),
    int("group.streams.max.size").default("2147483647").at_least(1)
        .works("Maximum number of members in a streams group."),
    int("group.streams.max.standby.replicas").default("2").at_least(0)
        .works("Maximum value of the group setting streams.num.standby.replicas."),
    int("group.streams.min.assignment.interval.ms").default("0").at_least(0)
        .works("Minimum value of the group setting streams.assignment.interval.ms."),
    int("group.streams.min.heartbeat.interval.ms").default("5000").at_least(1)
        .works("Minimum value of the group setting streams.heartbeat.interval.ms."),
    int("group.streams.min.session.timeout.ms").default("45000").at_least(1)
        .works("Minimum value of the group setting streams.session.timeout.ms."),
    int("group.streams.num.standby.replicas").default("0").at_least(0)
        .works("Default of the group setting streams.num.standby.replicas."),
    list("group.streams.rack.aware.assignment.tags").default("")
        .works("Default of the group setting streams.rack.aware.assignment.tags."),
    int("group.streams.session.timeout.ms").default("45000").at_least(1)
        .works("Default of the group setting streams.session.timeout.ms."),
    class("group.streams.topology.description.plugin.class")
        .rejected(NO_JVM, "Java class that stores descriptions of topologies."),
    int("offset.metadata.max.bytes").default("4096")
        .works("Maximum length of a committed offset's metadata, in characters."),
    int("offsets.commit.timeout.ms").default("5000").at_least(1)
        .works("Timeout for writing a commit, or the deletion of a group or of offsets."),
    int("offsets.load.buffer.size").default("5242880").at_least(1)
        .idle(NO_LOADING, "Bytes read at a time when offsets are loaded."),
    long("offsets.retention.check.interval.ms").default("600000").at_least(1)
        .works("Interval at which expired offsets are deleted."),
    int("offsets.retention.minutes").default("10080").at_least(1)
        .works("Time for which the offsets of an empty group are kept."),
    int("offsets.topic.compression.codec").default("0")
        .idle(PLAIN_INTERNAL, "Codec of `__consumer_offsets`."),
    int("offsets.topic.num.partitions").default("50").at_least(1)
        .works("Number of partitions of `__consumer_offsets`. It has an effect only when the topic is created."),
    short("offsets.topic.replication.factor").default("3").at_least(1)
        .works("Number of replicas of `__consumer_offsets`. In a cluster with fewer brokers, each broker gets one."),
    int("offsets.topic.segment.bytes").default("104857600").at_least(1)
        .works("Segment size of `__consumer_offsets`. It has an effect only when the topic is created. Values below 1 MiB, the minimum of segment.bytes, are rejected. Kafka accepts them, and then cannot create the topic."),
];
