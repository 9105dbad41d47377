//! The cluster's metadata, as the coordinators of groups see it.

use std::sync::Arc;

use config::{BrokerConfig, group_value};
use controller::{ClusterImage, Resource, Settings};
use coordinator::{Cluster, GroupSettings, GroupType, StreamsSettings};
use model::TopicId;
use node::Node;

/// The cluster image, and the broker's defaults for groups.
pub(crate) struct ClusterView {
    image: Arc<ClusterImage>,
    config: Arc<BrokerConfig>,
}

impl ClusterView {
    pub(crate) fn now(node: &Node) -> Self {
        ClusterView { image: node.image(), config: node.config() }
    }
}

impl ClusterView {
    /// Returns the effective value of a group's setting.
    fn value(&self, group: &str, name: &str) -> Option<String> {
        let none = Settings::new();
        let own = self.image.settings(&Resource::Group(group.to_owned())).unwrap_or(&none);
        group_value(name, own, &self.config)
    }
}

impl Cluster for ClusterView {
    fn version(&self) -> u64 {
        self.image.version()
    }

    fn topic(&self, name: &str) -> Option<(TopicId, i32)> {
        let topic = self.image.topic(name)?;
        Some((topic.id, i32::try_from(topic.partitions.len()).unwrap_or(i32::MAX)))
    }

    fn topic_name(&self, id: TopicId) -> Option<String> {
        self.image.topic_by_id(id).map(|topic| topic.name.to_string())
    }

    fn each_topic(&self, visit: &mut dyn FnMut(&str)) {
        self.image.topics().for_each(|topic| visit(topic.name.as_str()));
    }

    fn group_settings(&self, group_type: GroupType, group: &str) -> GroupSettings {
        let number = |name: &str| self.value(group, &format!("{}.{name}", group_type.name()))?.parse().ok();
        let defaults = GroupSettings::default();
        GroupSettings {
            session_timeout_ms: number("session.timeout.ms").unwrap_or(defaults.session_timeout_ms),
            heartbeat_interval_ms: number("heartbeat.interval.ms").unwrap_or(defaults.heartbeat_interval_ms),
            assignment_interval_ms: number("assignment.interval.ms").unwrap_or(defaults.assignment_interval_ms),
        }
    }

    fn streams_settings(&self, group: &str) -> StreamsSettings {
        let number = |name: &str| self.value(group, name)?.parse::<i64>().ok();
        let small = |name: &str| number(name).and_then(|value| i32::try_from(value).ok());
        let tags = self.value(group, "streams.rack.aware.assignment.tags").unwrap_or_default();
        let defaults = StreamsSettings::default();
        StreamsSettings {
            initial_rebalance_delay_ms: small("streams.initial.rebalance.delay.ms")
                .unwrap_or(defaults.initial_rebalance_delay_ms),
            standby_replicas: small("streams.num.standby.replicas").unwrap_or(defaults.standby_replicas),
            rack_aware_tags: tags.split(',').map(str::trim).filter(|tag| !tag.is_empty()).map(str::to_owned).collect(),
            task_offset_interval_ms: small("streams.task.offset.interval.ms")
                .unwrap_or(defaults.task_offset_interval_ms),
            acceptable_recovery_lag: number("streams.acceptable.recovery.lag")
                .unwrap_or(defaults.acceptable_recovery_lag),
        }
    }
}
