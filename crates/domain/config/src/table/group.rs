//! The settings of a group (`org.apache.kafka.coordinator.group.GroupConfig`): consumer groups of the new protocol,
//! share groups and streams groups. Classic groups bring their own timeouts. The hidden settings also have a broker
//! setting in Kafka, which is internal there.

use super::{NO_OFFLOAD, ONE_TASK_ASSIGNOR, WARM_UPS};
use crate::rule::Rule;
use crate::setting::{Inherit, Setting, boolean, int, list, long, string};

const fn from(name: &'static str) -> Inherit {
    Inherit { name, unit: 1 }
}

/// Sorted by name, since look-ups rely on it. Names, types, defaults and bounds are Kafka's, but for the exceptions in
/// `tests/definitions.rs`. `later` and `idle` settings are accepted without effect, and `rejected` ones must keep their
/// defaults.
#[rustfmt::skip]
pub(super) const SETTINGS: &[Setting] = &[
    int("consumer.assignment.interval.ms").default("1000").at_least(0).inherits(&[from("group.consumer.assignment.interval.ms")])
        .works("Minimum time between two assignments of a consumer group."),
    boolean("consumer.assignor.offload.enable").default("true").internal()
        .idle(NO_OFFLOAD, "Runs assignors outside of the coordinator's thread."),
    int("consumer.heartbeat.interval.ms").default("5000").at_least(1).inherits(&[from("group.consumer.heartbeat.interval.ms")])
        .works("Interval at which the members of a consumer group must send heartbeats."),
    int("consumer.session.timeout.ms").default("45000").at_least(1).inherits(&[from("group.consumer.session.timeout.ms")])
        .works("Time without a heartbeat after which a member is removed from its consumer group."),
    boolean("errors.deadletterqueue.copy.record.enable").default("false")
        .works("Copies the record's key and value to the dead letter."),
    string("errors.deadletterqueue.topic.name").default("")
        .works("Dead-letter topic of a share group, for records that a member has rejected or that exceeded the delivery limit. If empty, such records are dropped. A failed record stays unfinished until its dead letter is written."),
    boolean("queue.dead.letter.headers.enable").default("false")
        .works("Copies the record's headers and timestamp to the dead letter. Kafka does not have this setting."),
    boolean("queue.delay.enable").default("false")
        .works("Delivers a record with the header `queue.delay.ms` that many milliseconds after its timestamp, and one with `queue.due.ms` at that time. Kafka does not have this setting."),
    string("queue.order").default("log").one_of(&["log", "key", "priority"])
        .works("Order in which a share group gets the records of a partition. With `key`, one member at a time has the records of a key, in their order. With `priority`, records with a higher header `queue.priority` (0 to 9) come first. Kafka does not have this setting."),
    int("queue.retry.pause.factor").default("2").between(1, 100)
        .works("Factor by which the backoff grows with each redelivery. Kafka does not have this setting."),
    long("queue.retry.pause.max.ms").default("3600000").at_least(0)
        .works("Maximum backoff before a redelivery. Kafka does not have this setting."),
    long("queue.retry.pause.ms").default("0").at_least(0)
        .works("Backoff before the first redelivery of a record that was not processed. Kafka does not have this setting."),
    int("share.assignment.interval.ms").default("1000").at_least(0).inherits(&[from("group.share.assignment.interval.ms")])
        .works("Minimum time between two assignments of a share group."),
    boolean("share.assignor.offload.enable").default("true").internal()
        .idle(NO_OFFLOAD, "Runs assignors outside of the coordinator's thread."),
    string("share.auto.offset.reset").default("latest").rule(Rule::ShareAutoOffsetReset)
        .works("Start position of a share group in a partition that is new to the group."),
    int("share.delivery.count.limit").default("5").at_least(2).inherits(&[from("group.share.delivery.count.limit")])
        .works("Maximum number of deliveries of a record."),
    int("share.heartbeat.interval.ms").default("5000").at_least(1).inherits(&[from("group.share.heartbeat.interval.ms")])
        .works("Interval at which the members of a share group must send heartbeats."),
    string("share.isolation.level").default("read_uncommitted").one_of(&["read_committed", "read_uncommitted"])
        .works("Decides if records of open and aborted transactions are delivered."),
    int("share.partition.max.record.locks").default("2000").at_least(100).inherits(&[from("group.share.partition.max.record.locks")])
        .works("Maximum number of a partition's records that are in flight at the same time."),
    int("share.record.lock.duration.ms").default("30000").at_least(1000).inherits(&[from("group.share.record.lock.duration.ms")])
        .works("Time for which a delivered record is locked for its member."),
    boolean("share.renew.acknowledge.enable").default("true")
        .works("Lets a member renew its lock on a record."),
    int("share.session.timeout.ms").default("45000").at_least(1).inherits(&[from("group.share.session.timeout.ms")])
        .works("Time without a heartbeat after which a member is removed from its share group."),
    long("streams.acceptable.recovery.lag").default("10000").at_least(0).internal()
        .works("Maximum lag of a client that may get an active task."),
    int("streams.assignment.interval.ms").default("1000").at_least(0).inherits(&[from("group.streams.assignment.interval.ms")])
        .works("Minimum time between two assignments of a streams group."),
    string("streams.assignor.name").inherits(&[from("group.streams.assignors")])
        .idle(ONE_TASK_ASSIGNOR, "Task assignor of the group. If unset, the first one in group.streams.assignors."),
    boolean("streams.assignor.offload.enable").default("true").internal()
        .idle(NO_OFFLOAD, "Runs assignors outside of the coordinator's thread."),
    int("streams.heartbeat.interval.ms").default("5000").at_least(1).inherits(&[from("group.streams.heartbeat.interval.ms")])
        .works("Interval at which the members of a streams group must send heartbeats."),
    int("streams.initial.rebalance.delay.ms").default("3000").at_least(0).inherits(&[from("group.streams.initial.rebalance.delay.ms")])
        .works("Time that the first assignment waits for more members."),
    int("streams.num.standby.replicas").default("0").at_least(0).inherits(&[from("group.streams.num.standby.replicas")])
        .works("Number of standby copies of each task."),
    int("streams.num.warmup.replicas").default("2").at_least(0).internal()
        .later(WARM_UPS, "Maximum number of copies that warm up at once."),
    list("streams.rack.aware.assignment.tags").default("").inherits(&[from("group.streams.rack.aware.assignment.tags")])
        .works("Client tags over which standby tasks are spread."),
    int("streams.session.timeout.ms").default("45000").at_least(1).inherits(&[from("group.streams.session.timeout.ms")])
        .works("Time without a heartbeat after which a member is removed from its streams group."),
    int("streams.task.offset.interval.ms").default("60000").at_least(1).internal()
        .works("Interval at which clients report the offsets of their tasks."),
];
