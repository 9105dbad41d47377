//! A priority queue of the candidate shards for a topic's next partition, least loaded first.

use std::collections::{BTreeMap, BTreeSet};

use model::{BrokerId, RaftGroupId};

use super::TopicLoad;
use crate::image::ClusterImage;

/// A shard's sort key, lowest first: this topic's partitions in the shard, this topic's partitions on the shard's
/// leader, all partitions in the shard, all partitions on the shard's leader, and the shard's id.
type Rank = (u32, u32, u32, u32, RaftGroupId);

/// The number of partitions of this topic, and of all topics.
#[derive(Clone, Copy, Default)]
struct Count {
    of_topic: u32,
    of_all: u32,
}

/// The shards that may get the next partition of a topic, the best one first.
pub(super) struct Queue {
    order: BTreeSet<Rank>,
    /// The preferred leader of each shard, and the partitions in the shard.
    shards: BTreeMap<RaftGroupId, (BrokerId, Count)>,
    /// For each broker, the candidate shards that it leads, and the partitions that it leads across all shards.
    leaders: BTreeMap<BrokerId, (Vec<RaftGroupId>, Count)>,
}

impl Queue {
    pub(super) fn new(
        image: &ClusterImage,
        shards: &[RaftGroupId],
        topic_load: &TopicLoad,
        loads: &BTreeMap<RaftGroupId, u32>,
    ) -> Self {
        let mut queue = Queue { order: BTreeSet::new(), shards: BTreeMap::new(), leaders: BTreeMap::new() };
        let leader = |id: RaftGroupId| image.shard(id).and_then(|shard| shard.preferred_leader());
        let count_in = |counts: &BTreeMap<RaftGroupId, u32>, id: RaftGroupId| counts.get(&id).copied().unwrap_or(0);
        for shard in image.shards() {
            // All shards of a leader count, even those that are not candidates for this topic.
            if let Some(leader) = shard.preferred_leader() {
                let (_, count) = queue.leaders.entry(leader).or_default();
                count.of_topic += count_in(topic_load, shard.id);
                count.of_all += count_in(loads, shard.id);
            }
        }
        for id in shards {
            let Some(leader) = leader(*id) else { continue };
            let count = Count { of_topic: count_in(topic_load, *id), of_all: count_in(loads, *id) };
            queue.shards.insert(*id, (leader, count));
            queue.leaders.entry(leader).or_default().0.push(*id);
        }
        queue.order = shards.iter().map(|id| queue.rank(*id)).collect();
        queue
    }

    /// Returns the best shard, and adds one partition to its counts.
    pub(super) fn next_shard(&mut self) -> Option<RaftGroupId> {
        let (.., id) = *self.order.first()?;
        let (leader, _) = self.shards[&id];
        // The ranks of all shards with this leader are about to change.
        let siblings = self.leaders[&leader].0.clone();
        for sibling in &siblings {
            self.order.remove(&self.rank(*sibling));
        }
        let (shard, leader) = (self.shards.get_mut(&id), self.leaders.get_mut(&leader));
        for count in shard.map(|(_, count)| count).into_iter().chain(leader.map(|(_, count)| count)) {
            count.of_topic += 1;
            count.of_all += 1;
        }
        for sibling in siblings {
            let rank = self.rank(sibling);
            self.order.insert(rank);
        }
        Some(id)
    }

    fn rank(&self, id: RaftGroupId) -> Rank {
        let (leader, shard) = self.shards[&id];
        let (_, leader) = self.leaders[&leader];
        (shard.of_topic, leader.of_topic, shard.of_all, leader.of_all, id)
    }
}
