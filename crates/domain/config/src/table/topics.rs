//! The broker's settings for creating, changing and deleting topics.

use super::NO_JVM;
use crate::setting::{Setting, boolean, class, int};

/// Sorted by name, since look-ups rely on it. Names, types, defaults and bounds are Kafka's, but for the exceptions in
/// `tests/definitions.rs`. `later` and `idle` settings are accepted without effect, and `rejected` ones must keep their
/// defaults.
#[rustfmt::skip]
pub(super) const SETTINGS: &[Setting] = &[
    class("alter.config.policy.class.name")
        .rejected(NO_JVM, "Java class that can reject changes of settings."),
    boolean("auto.create.topics.enable").default("true")
        .works("Creates a topic when a client first requests it."),
    class("create.topic.policy.class.name")
        .rejected(NO_JVM, "Java class that can reject new topics."),
    int("default.replication.factor").default("1")
        .works("Number of replicas of a new topic, if the request does not specify it. If unset, 3 in a cluster of at least three brokers."),
    boolean("delete.topic.enable").default("true")
        .works("Allows clients to delete topics."),
    int("max.request.partition.size.limit").default("2000").at_least(1)
        .works("Maximum number of partitions in a response to DescribeTopicPartitions."),
    int("num.partitions").default("1").at_least(1)
        .works("Number of partitions of a new topic, if the request does not specify it."),
];
