//! AlterPartitionReassignments: moves partitions to the requested replicas. Each partition goes to a shard with exactly
//! these members. The shard is *pinned*, which means that balancing leaves it alone. A partition whose current shard
//! already has these members is not copied, but [pinned](crate::PartitionImage::is_pinned) where it is.

use std::collections::{BTreeMap, BTreeSet};

use model::{BrokerId, ErrorCode, PartitionId, RaftGroupId};

use super::plans::Planning;
use super::{Controller, unexpected};
use crate::apply::{Outcome, Rejection};
use crate::command::{Command, MovePartitions, PartitionMove, ShardRequest};
use crate::error::SubmitError;
use crate::image::ClusterImage;
use crate::placement::check_replicas;

/// The requested replicas of a partition.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Reassignment {
    /// The partition.
    pub partition: PartitionId,
    /// The new replicas, the preferred leader first. `None` cancels the current move.
    pub replicas: Option<Vec<BrokerId>>,
}

impl Controller {
    /// Moves partitions to other brokers, or cancels moves. Each partition succeeds or fails by itself. `Ok` means that
    /// the move has begun, or that nothing must move.
    pub async fn reassign(&self, wishes: &[Reassignment]) -> Result<Vec<Result<(), Rejection>>, SubmitError> {
        let planning = Planning {
            missing_shards: missing_pinned_shards,
            plan: |image: &ClusterImage, wishes: &[&Reassignment]| {
                let mut plan = Plan::new(image);
                wishes.iter().map(|wish| plan.partition_move(wish)).collect()
            },
            command: |moves| Command::MovePartitions(MovePartitions { moves }),
            results: |outcome| match outcome {
                Outcome::PartitionsMoving(results) => Ok(results),
                other => Err(unexpected(&other)),
            },
        };
        self.plan_and_submit(wishes, planning).await
    }
}

/// Returns the pinned shards that must be created: one for each requested replica list that has none yet. Invalid lists
/// are skipped; [`Plan::partition_move`] reports their errors later.
fn missing_pinned_shards(image: &ClusterImage, wishes: &[&Reassignment]) -> Vec<ShardRequest> {
    let members = wishes.iter().filter_map(|wish| wish.replicas.as_deref());
    let distinct: BTreeSet<&[BrokerId]> = members.filter(|members| check_replicas(image, members).is_ok()).collect();
    let wish = |members: &[BrokerId]| ShardRequest { members: members.to_vec(), at_least: 1, pinned: true };
    let is_missing = |wish: &ShardRequest| !image.shards().any(|shard| wish.matches(shard));
    distinct.into_iter().map(wish).filter(is_missing).collect()
}

/// Chooses the shards of partitions, based on one image.
struct Plan<'a> {
    image: &'a ClusterImage,
    /// The number of partitions in each shard, including those that are moving there.
    loads: BTreeMap<RaftGroupId, u32>,
}

impl<'a> Plan<'a> {
    fn new(image: &'a ClusterImage) -> Self {
        let mut loads: BTreeMap<RaftGroupId, u32> = image.shards().map(|shard| (shard.id, shard.partitions)).collect();
        for (_, moving) in image.moves() {
            *loads.entry(moving.to).or_default() += 1;
        }
        Plan { image, loads }
    }

    /// Returns the move of one partition, or Kafka's error. The error is stale if a shard must be created first.
    fn partition_move(&mut self, wish: &Reassignment) -> Result<PartitionMove, Rejection> {
        let unknown = "This server does not host this topic-partition.";
        let place = self.image.partition(wish.partition);
        let from = place.ok_or_else(|| Rejection::new(ErrorCode::UnknownTopicOrPartition, unknown))?.shard;
        let to = match &wish.replicas {
            None => None,
            Some(replicas) => {
                check_replicas(self.image, replicas)?;
                Some(self.shard(wish.partition, from, replicas).ok_or_else(|| Rejection::stale("no such shard yet"))?)
            }
        };
        Ok(PartitionMove { partition: wish.partition, from, to })
    }

    /// Returns a shard whose members are `replicas`. Prefers the partition's current shard, then the target of its move
    /// in progress, then the pinned shard with the fewest partitions.
    fn shard(&mut self, partition: PartitionId, from: RaftGroupId, replicas: &[BrokerId]) -> Option<RaftGroupId> {
        let has_these_members = |id: &RaftGroupId| self.image.shard(*id).is_some_and(|shard| shard.members == replicas);
        let target = self.image.move_of(partition).map(|moving| moving.to);
        if let Some(same) = [Some(from), target].into_iter().flatten().find(has_these_members) {
            return Some(same);
        }
        let pinned = self.image.shards().filter(|shard| shard.pinned).map(|shard| shard.id);
        let best = pinned.filter(has_these_members).min_by_key(|id| (self.loads.get(id).copied().unwrap_or(0), *id))?;
        *self.loads.entry(best).or_default() += 1;
        Some(best)
    }
}
