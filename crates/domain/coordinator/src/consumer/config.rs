//! The broker's settings for consumer, share and streams groups, and the policy for groups that change their type.

use super::Assignor;

/// The broker's settings for consumer groups. The comments give Kafka's names.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ConsumerConfig {
    /// `group.consumer.max.size`: the maximum number of members of one group.
    pub max_size: usize,
    /// `group.share.max.size`: the maximum number of members of one share group.
    pub share_max_size: usize,
    /// `group.streams.max.size`: the maximum number of members of one streams group.
    pub streams_max_size: usize,
    /// `group.consumer.assignors`: the assignors that members may ask for. The first is the default.
    pub assignors: Vec<Assignor>,
    /// `group.consumer.migration.policy`: whether groups may change their type while they have members.
    pub migration: Migration,
}

impl Default for ConsumerConfig {
    /// Returns Kafka's defaults.
    fn default() -> Self {
        ConsumerConfig {
            max_size: i32::MAX as usize,
            share_max_size: 200,
            streams_max_size: i32::MAX as usize,
            assignors: vec![Assignor::Uniform, Assignor::Range],
            migration: Migration::Bidirectional,
        }
    }
}

/// The changes of type that are allowed for groups with members.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Migration {
    /// No group changes its type, and no group has members of both protocols.
    Disabled,
    /// A classic group becomes a consumer group when the first member of the new protocol joins.
    Upgrade,
    /// A consumer group becomes a classic group when the last member of the new protocol leaves.
    Downgrade,
    /// Both.
    Bidirectional,
}

impl Migration {
    /// Returns the policy with this name, ignoring case.
    pub fn from_name(name: &str) -> Option<Self> {
        match name.to_ascii_lowercase().as_str() {
            "disabled" => Some(Migration::Disabled),
            "upgrade" => Some(Migration::Upgrade),
            "downgrade" => Some(Migration::Downgrade),
            "bidirectional" => Some(Migration::Bidirectional),
            _ => None,
        }
    }

    pub(crate) fn may_upgrade(self) -> bool {
        matches!(self, Migration::Upgrade | Migration::Bidirectional)
    }

    pub(crate) fn may_downgrade(self) -> bool {
        matches!(self, Migration::Downgrade | Migration::Bidirectional)
    }
}
