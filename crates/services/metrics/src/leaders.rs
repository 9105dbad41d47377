//! The leaders and in-sync replicas of many partitions.

use std::collections::BTreeMap;

use controller::{ClusterImage, TopicImage};
use model::{BrokerId, RaftGroupId};

use crate::service::Metrics;

/// The leader of a partition, and the number of its replicas in sync.
#[derive(Clone, Copy, Default)]
pub(crate) struct PartitionLeader {
    pub(crate) leader: Option<BrokerId>,
    pub(crate) in_sync: usize,
}

/// Looks up each shard once, since all its partitions have the same leader and replicas.
pub(crate) struct LeaderCache<'a> {
    broker: &'a Metrics,
    pub(crate) image: &'a ClusterImage,
    known: BTreeMap<RaftGroupId, PartitionLeader>,
}

impl<'a> LeaderCache<'a> {
    pub(crate) fn new(broker: &'a Metrics, image: &'a ClusterImage) -> Self {
        LeaderCache { broker, image, known: BTreeMap::new() }
    }

    pub(crate) fn of(&mut self, topic: &TopicImage, index: i32) -> PartitionLeader {
        let Some(place) = topic.partition(index) else { return PartitionLeader::default() };
        if let Some(known) = self.known.get(&place.shard) {
            return *known;
        }
        let leadership = self.broker.leadership(self.image, topic, index);
        let lead =
            leadership.map(|it| PartitionLeader { leader: it.leader, in_sync: it.in_sync.len() }).unwrap_or_default();
        // A partition that is not open yet has no leader, although others of its shard have one.
        if lead.leader.is_some() {
            self.known.insert(place.shard, lead);
        }
        lead
    }
}
