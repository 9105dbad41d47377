//! Plans more replicas for internal topics that were created while there were too few brokers. Only the leader of the
//! controller's Raft group plans this, so the rules here may differ between versions.

use std::collections::BTreeSet;

use model::RaftGroupId;

use super::{Known, Policy, add_members};
use crate::command::ChangeShardMembers;
use crate::image::ClusterImage;

/// Grows the shards that hold internal topics to [`Policy::internal_replicas`] members, once there are that many
/// brokers.
///
/// Partitions that an administrator has reassigned keep the number of replicas that they were given.
///
/// Other topics in these shards get the new replicas too. Only shards that were created while the cluster was smaller
/// are affected: internal topics that are created later start in shards with enough members.
pub fn internal_growth(image: &ClusterImage, known: &Known, policy: &Policy) -> Option<ChangeShardMembers> {
    let available = image.brokers().filter(|broker| broker.is_available()).count();
    if available < policy.internal_replicas {
        return None;
    }
    let internal = image.topics().filter(|topic| topic.is_internal()).flat_map(|topic| &topic.partitions);
    let internal: BTreeSet<RaftGroupId> = internal.map(|partition| partition.shard).collect();
    let is_ready =
        |id: &RaftGroupId| known.matches_image(image, *id) == Some(true) && known.can_change_members(image, *id);
    let shards = internal.into_iter().filter(is_ready).filter_map(|id| image.shard(id));
    let small = shards.filter(|shard| !shard.pinned && shard.members.len() < policy.internal_replicas);
    let small = small.map(AsRef::as_ref).take(known.free_changes(image, policy));
    add_members(image, &known.impaired, small, policy.internal_replicas)
}
