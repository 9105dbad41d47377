//! Feature levels (KIP-584): the levels that this version supports, and those that the cluster has agreed to use.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

/// A feature as this version supports it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Feature {
    /// Kafka's name for the feature.
    pub name: &'static str,
    /// The lowest supported level.
    pub min: i16,
    /// The highest level that this version fully supports.
    pub max: i16,
    /// The highest level that Kafka 4.4.0 knows. This is the goal for `max`.
    pub kafka: i16,
}

/// All features, sorted by name.
///
/// Raise `max` only in the change that fully supports the new level. Clients choose their protocols by these levels,
/// and a level that a cluster has finalized must be supported forever.
pub const FEATURES: &[Feature] = &[
    Feature { name: AMQP_VERSION, min: 0, max: 2, kafka: 0 },
    Feature { name: "eligible.leader.replicas.version", min: 0, max: 0, kafka: 1 },
    Feature { name: GROUP_VERSION, min: 0, max: 1, kafka: 1 },
    Feature { name: METADATA_VERSION, min: 7, max: 33, kafka: 33 },
    Feature { name: MIRROR_VERSION, min: 0, max: 2, kafka: 0 },
    Feature { name: QUEUE_VERSION, min: 0, max: 6, kafka: 0 },
    Feature { name: SHARE_VERSION, min: 0, max: 2, kafka: 2 },
    Feature { name: STREAMS_VERSION, min: 0, max: 1, kafka: 1 },
    Feature { name: TRANSACTION_VERSION, min: 0, max: 2, kafka: 2 },
];

/// The feature for AMQP, which level 1 enables. Level 2 has policies, declared virtual hosts, consistent-hash exchanges and
/// RabbitMQ's password hashes. Kafka does not have it.
pub const AMQP_VERSION: &str = "amqp.version";

/// The feature for mirrors, which level 1 enables. Level 2 has rollbacks and more kinds of credentials, and remembers
/// what an administrator has deleted. It is specific to Tidelog.
pub const MIRROR_VERSION: &str = "mirror.version";

/// The feature for queues. Level 1 stores the delayed records beyond a partition's limit, and lets the settings of a push
/// queue change. At level 2, brokers create the queues of share groups. Level 3 has leases, order by key, deduplication
/// and access keys, which SQS needs. Level 4 has lists, and checks routes in the controller. Level 5 stores the time of a
/// replay, and level 6 the names of deleted queues for which dead letters wait. Kafka does not have it.
pub const QUEUE_VERSION: &str = "queue.version";

/// The feature for groups. Level 1 enables consumer groups (KIP-848).
pub const GROUP_VERSION: &str = "group.version";

/// The feature for share groups (KIP-932), which level 1 enables.
pub const SHARE_VERSION: &str = "share.version";

/// The feature for Kafka Streams groups (KIP-1071), which level 1 enables.
pub const STREAMS_VERSION: &str = "streams.version";

/// The feature for transactions. From level 2, each transaction has its own producer epoch (KIP-890). Levels 0 and 1
/// are equivalent here; in Kafka, they differ in the coordinator's record format.
const TRANSACTION_VERSION: &str = "transaction.version";

/// The feature that stands for Kafka's release. Level 33 is `4.4-IV2`.
pub const METADATA_VERSION: &str = "metadata.version";

/// Returns the feature with this name.
pub fn feature(name: &str) -> Option<&'static Feature> {
    FEATURES.iter().find(|feature| feature.name == name)
}

/// Returns the features for which this version supports a level above 0.
pub fn supported() -> impl Iterator<Item = &'static Feature> {
    FEATURES.iter().filter(|feature| feature.max > 0)
}

/// Returns the levels of a new cluster: the highest supported ones.
pub fn initial_levels() -> BTreeMap<String, i16> {
    supported().map(|feature| (feature.name.to_owned(), feature.max)).collect()
}

/// The feature levels that the cluster uses. A feature at level 0 is not listed.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct FinalizedFeatures {
    /// The level of each feature by its name. All levels are above 0.
    pub levels: BTreeMap<String, i16>,
    /// The index of the command that last changed a level. ApiVersions calls it the epoch.
    pub epoch: u64,
}

impl FinalizedFeatures {
    /// Returns the level of a feature, or 0 if the feature is off.
    pub fn level(&self, name: &str) -> i16 {
        self.levels.get(name).copied().unwrap_or(0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_level_is_promised_that_kafka_does_not_know() {
        for feature in
            FEATURES.iter().filter(|feature| ![AMQP_VERSION, MIRROR_VERSION, QUEUE_VERSION].contains(&feature.name))
        {
            assert!(feature.min <= feature.max && feature.max <= feature.kafka, "{feature:?}");
        }
        assert!(FEATURES.is_sorted_by_key(|feature| feature.name));
    }

    #[test]
    fn a_fresh_cluster_finalizes_what_is_served_and_nothing_at_level_0() {
        let levels = initial_levels();
        assert_eq!(levels.get(METADATA_VERSION), Some(&33));
        assert!(levels.iter().all(|(name, level)| feature(name).is_some_and(|it| (1..=it.max).contains(level))));
    }
}
