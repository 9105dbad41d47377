//! Chooses the shards of new partitions. These are pure functions of the image, which the proposer calls.
//!
//! `apply` only checks that the chosen shards still exist. At worst, a choice based on an outdated image is less
//! balanced.

mod layout;
mod queue;
mod shards;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};

use model::{BrokerId, ErrorCode, RaftGroupId, TopicId};

use crate::apply::{Rejection, check_name};
use crate::command::{NewPartitions, NewTopic};
use crate::image::{ClusterImage, PartitionImage, TopicImage};
use queue::Queue;

pub use layout::{Defaults, Growth, Layout, TopicSpec, check_replicas};
pub use shards::missing_shards;
pub(crate) use shards::{max_shards, pins_assignments, shards_to_lead};

/// The maximum number of partitions that one request may create, as in Kafka. An entry must stay small enough to be
/// replicated and applied within a few heartbeats.
pub const MAX_PARTITIONS_PER_REQUEST: usize = 10_000;

/// Chooses the shards of `partitions` partitions of one topic, with `replication_factor` replicas each. The partitions
/// are spread evenly over the shards with that many members, starting with the shard that has the fewest partitions.
pub fn assign(
    image: &ClusterImage,
    partitions: usize,
    replication_factor: usize,
) -> Result<Vec<PartitionImage>, Rejection> {
    Planner::new(image).spread(partitions, replication_factor, &mut BTreeMap::new())
}

/// Chooses the shards of the topics in one request. Each topic sees the load that the topics before it will add.
#[derive(Debug)]
pub struct Planner<'a> {
    image: &'a ClusterImage,
    /// The shards that may get new partitions, by their members and by whether they are pinned.
    by_members: BTreeMap<(&'a [BrokerId], bool), Vec<RaftGroupId>>,
    /// The number of partitions in each shard, including planned ones.
    loads: BTreeMap<RaftGroupId, u32>,
    /// The number of partitions that were planned so far, for [`MAX_PARTITIONS_PER_REQUEST`].
    planned: usize,
    /// The brokers that get replicas only if there is no other choice.
    avoided: BTreeSet<BrokerId>,
}

/// The number of partitions of one topic in each shard.
type TopicLoad = BTreeMap<RaftGroupId, u32>;

impl<'a> Planner<'a> {
    /// Creates a planner that starts from `image`.
    pub fn new(image: &'a ClusterImage) -> Self {
        let mut by_members: BTreeMap<_, Vec<RaftGroupId>> = BTreeMap::new();
        for shard in image.shards() {
            by_members.entry((shard.members.as_slice(), shard.pinned)).or_default().push(shard.id);
        }
        let loads = image.shards().map(|shard| (shard.id, shard.partitions)).collect();
        Planner { image, by_members, loads, planned: 0, avoided: BTreeSet::new() }
    }

    /// Keeps new partitions away from these shards, because they have no leader.
    #[must_use]
    pub fn without(mut self, leaderless: &BTreeSet<RaftGroupId>) -> Self {
        self.by_members.values_mut().for_each(|shards| shards.retain(|shard| !leaderless.contains(shard)));
        self
    }

    /// Keeps new partitions away from these brokers, as far as the replication factor allows.
    #[must_use]
    pub fn avoiding(self, avoided: BTreeSet<BrokerId>) -> Self {
        Planner { avoided, ..self }
    }

    /// Plans a new topic. Returns its part of the command, or Kafka's error. A validate-only request gets its response
    /// from this too.
    pub fn plan_topic(&mut self, spec: &TopicSpec, id: TopicId) -> Result<NewTopic, Rejection> {
        check_name(self.image, &spec.name)?;
        let partitions = self.place(&spec.layout, TopicLoad::new(), "partitions")?;
        Ok(NewTopic { id, name: spec.name.clone(), partitions, configs: spec.configs.clone() })
    }

    /// Plans more partitions for a topic (CreatePartitions). Returns the topic's part of the command, or Kafka's error.
    pub fn plan_growth(&mut self, growth: &Growth) -> Result<NewPartitions, Rejection> {
        let unknown = "This server does not host this topic-partition.";
        let topic = self.image.topic(growth.topic.as_str());
        let topic = topic.ok_or_else(|| Rejection::new(ErrorCode::UnknownTopicOrPartition, unknown))?;
        let replication_factor = replication_factor(self.image, topic)?;
        let layout = growth.layout(self.image, topic, replication_factor)?;
        let mut topic_load = TopicLoad::new();
        for partition in &topic.partitions {
            *topic_load.entry(partition.shard).or_default() += 1;
        }
        let partitions = self.place(&layout, topic_load, "additional partitions")?;
        let current = u32::try_from(topic.partitions.len()).expect("apply bounds the partitions of a topic");
        Ok(NewPartitions { topic: topic.id, current, shards: partitions.iter().map(|place| place.shard).collect() })
    }

    /// Chooses a new shard for a partition that can't stay in its current shard.
    pub(crate) fn plan_successor(&mut self, layout: &Layout) -> Result<RaftGroupId, Rejection> {
        let places = self.place(layout, TopicLoad::new(), "partitions")?;
        places.first().map(|place| place.shard).ok_or_else(|| Rejection::stale("There is no such shard yet."))
    }

    /// Chooses the shards for a layout. `what` names the partitions in the error message.
    fn place(
        &mut self,
        layout: &Layout,
        mut topic_load: TopicLoad,
        what: &str,
    ) -> Result<Vec<PartitionImage>, Rejection> {
        self.planned = self.planned.saturating_add(layout.partitions());
        if self.planned > MAX_PARTITIONS_PER_REQUEST {
            let message = format!("Excessively large number of {what} per request.");
            return Err(Rejection::new(ErrorCode::PolicyViolation, message));
        }
        match layout {
            Layout::Spread { partitions, replication_factor } => {
                self.spread(*partitions, *replication_factor, &mut topic_load)
            }
            Layout::Assigned(replicas) => {
                layout::check_assigned(self.image, replicas)?;
                let mut places = Vec::with_capacity(replicas.len());
                let pinned = pins_assignments(self.image);
                for members in replicas {
                    let shards = self.by_members.get(&(members.as_slice(), pinned)).cloned().unwrap_or_default();
                    places.extend(self.place_among(&shards, 1, &mut topic_load)?);
                }
                Ok(places)
            }
        }
    }

    fn spread(
        &mut self,
        partitions: usize,
        replication_factor: usize,
        topic_load: &mut TopicLoad,
    ) -> Result<Vec<PartitionImage>, Rejection> {
        layout::check_replication_factor(self.image, replication_factor)?;
        // The lowest rank wins. Partitions with a leader that is offline would have to wait for a failover first.
        let rank = |members: &[BrokerId]| {
            let is_available = self.image.broker(members[0]).is_some_and(|broker| broker.is_available());
            let avoided = members.iter().filter(|id| self.avoided.contains(id)).count();
            (!is_available || self.avoided.contains(&members[0]), avoided)
        };
        let candidates = self
            .by_members
            .iter()
            .filter(|((members, pinned), ids)| !pinned && members.len() == replication_factor && !ids.is_empty())
            .map(|((members, _), ids)| (rank(members), ids));
        let best = candidates.clone().map(|(rank, _)| rank).min();
        let shards: Vec<RaftGroupId> =
            candidates.filter(|(rank, _)| Some(*rank) == best).flat_map(|(_, ids)| ids).copied().collect();
        self.place_among(&shards, partitions, topic_load)
    }

    /// Chooses a shard for each partition. Prefers the shard with the fewest partitions of this topic, so that a busy
    /// topic uses all leaders. Ties are broken by, in order: the leader with the fewest partitions of this topic, the
    /// shard with the fewest partitions overall, the leader with the fewest partitions overall, and the lowest shard
    /// id.
    fn place_among(
        &mut self,
        shards: &[RaftGroupId],
        partitions: usize,
        topic_load: &mut TopicLoad,
    ) -> Result<Vec<PartitionImage>, Rejection> {
        let mut queue = Queue::new(self.image, shards, topic_load, &self.loads);
        let mut places = Vec::with_capacity(partitions);
        for _ in 0..partitions {
            let id = queue.next_shard().ok_or_else(|| Rejection::stale("There is no such shard yet."))?;
            *topic_load.entry(id).or_default() += 1;
            *self.loads.entry(id).or_default() += 1;
            places.push(PartitionImage::new(id));
        }
        Ok(places)
    }
}

/// Returns the replication factor of a new internal topic: one replica per broker, at most `wanted`. Fenced brokers are
/// included, and catch up when they return. Otherwise a broker restart could leave all groups dependent on one disk.
/// Drained brokers are not included, or their drain could not finish.
pub fn internal_replicas(image: &ClusterImage, wanted: usize) -> usize {
    wanted.min(image.brokers().filter(|broker| !broker.drained).count().max(1))
}

/// Returns the replication factor of a topic, which is that of its first partition.
pub fn replication_factor(image: &ClusterImage, topic: &TopicImage) -> Result<usize, Rejection> {
    let first = topic.partitions.first().and_then(|partition| image.shard_of(partition));
    first.map(|shard| shard.members.len()).ok_or_else(|| Rejection::stale("The topic has no shard."))
}
