//! The part of the cluster's metadata that a coordinator needs to assign partitions.

use std::collections::BTreeMap;

use model::TopicId;

use crate::group_type::GroupType;

/// The topics of the cluster, and the settings of groups. The broker implements this with the cluster image.
pub trait Cluster {
    /// Returns a number that changes whenever the topics or settings change. While it stays the same, a coordinator does
    /// not look up the topics of a group again.
    fn version(&self) -> u64;

    /// Returns a topic's id and the number of its partitions.
    fn topic(&self, name: &str) -> Option<(TopicId, i32)>;

    /// Returns the name of a topic.
    fn topic_name(&self, id: TopicId) -> Option<String>;

    /// Calls `visit` with the names of all topics.
    fn each_topic(&self, visit: &mut dyn FnMut(&str));

    /// Returns the settings of a consumer, share or streams group: the group's overrides, or the broker's defaults.
    fn group_settings(&self, group_type: GroupType, group: &str) -> GroupSettings;

    /// Returns the additional settings that only streams groups have.
    fn streams_settings(&self, _group: &str) -> StreamsSettings {
        StreamsSettings::default()
    }
}

/// The settings of one consumer group, in milliseconds. Those of share groups begin with `share.`, and those of streams
/// groups with `streams.`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct GroupSettings {
    /// `consumer.session.timeout.ms`: the time without a heartbeat after which a member is removed.
    pub session_timeout_ms: i32,
    /// `consumer.heartbeat.interval.ms`: the time between two heartbeats of a member.
    pub heartbeat_interval_ms: i32,
    /// `consumer.assignment.interval.ms`: the minimum time between two target assignments.
    pub assignment_interval_ms: i32,
}

impl Default for GroupSettings {
    /// Returns Kafka's defaults.
    fn default() -> Self {
        GroupSettings { session_timeout_ms: 45_000, heartbeat_interval_ms: 5_000, assignment_interval_ms: 1_000 }
    }
}

/// The settings that only streams groups have. The comments give Kafka's names.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StreamsSettings {
    /// `streams.initial.rebalance.delay.ms`: the time that the first assignment waits for more members.
    pub initial_rebalance_delay_ms: i32,
    /// `streams.num.standby.replicas`: the number of standby replicas of each stateful task.
    pub standby_replicas: i32,
    /// `streams.rack.aware.assignment.tags`: the client tags across which the standby replicas are spread.
    pub rack_aware_tags: Vec<String>,
    /// `streams.task.offset.interval.ms`: the interval at which members report the changelog offsets of their tasks.
    pub task_offset_interval_ms: i32,
    /// `streams.acceptable.recovery.lag`: the maximum lag at which a replica of a task is considered caught up.
    pub acceptable_recovery_lag: i64,
}

impl Default for StreamsSettings {
    /// Returns Kafka's defaults.
    fn default() -> Self {
        StreamsSettings {
            initial_rebalance_delay_ms: 3_000,
            standby_replicas: 0,
            rack_aware_tags: Vec::new(),
            task_offset_interval_ms: 60_000,
            acceptable_recovery_lag: 10_000,
        }
    }
}

impl StreamsSettings {
    /// Returns the settings that an assignment depends on, keyed by the names under which they are stored with the
    /// group. If a name or a value differs from the stored ones, the group gets a new assignment. So renaming a key
    /// here makes all streams groups rebalance.
    pub(crate) fn assignment_configs(&self) -> BTreeMap<String, String> {
        let standbys = ("num.standby.replicas".to_owned(), self.standby_replicas.to_string());
        let tags = ("rack.aware.assignment.tags".to_owned(), self.rack_aware_tags.join(","));
        [standbys, tags].into_iter().filter(|(_, value)| !value.is_empty()).collect()
    }
}
