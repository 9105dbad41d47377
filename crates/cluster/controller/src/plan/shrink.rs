//! Plans the removal of shards without partitions. Each shard costs heartbeats, a thread and memory on all its members.
//! A shard that [`new_shards`](super::new_shards) would create again must stay.

use std::collections::BTreeMap;

use model::RaftGroupId;

use super::grow::factors_in_use;
use super::{Known, Policy};
use crate::command::RemoveShards;
use crate::image::ClusterImage;
use crate::placement::max_shards;

/// Removes shards that have been empty for [`Policy::empty`]:
///
/// * all pinned shards, which were created for manual replica assignments;
/// * all shards that have had no leader for [`Policy::leaderless`], for example because their disks are lost. They hold
///   no data, and a broker that comes back removes its replica;
/// * all shards with a replication factor that no partition has, unless the cluster has no partitions at all
///   and enough brokers that are not drained;
/// * any other shards in excess of `max_shards`.
///
/// Removing more would only cause the shards to be created again.
///
/// If another command concurrently puts a partition into such a shard, the first command wins: either the shard stays,
/// or the partition must go to another shard.
pub fn unused_shards(image: &ClusterImage, known: &Known, policy: &Policy) -> Option<RemoveShards> {
    let (empty, in_use) = (image.empty_shards(), factors_in_use(image));
    let staying = image.brokers().map(AsRef::as_ref).filter(|broker| !broker.drained); // fenced ones may come back
    let max_factor = image.brokers().filter(|broker| !broker.drained).count().max(1);
    let retained = max_shards(staying, policy.shards_per_broker);
    // The number of shards with each replication factor.
    let mut of_factor: BTreeMap<usize, usize> = BTreeMap::new();
    for shard in image.shards().filter(|shard| !shard.pinned) {
        *of_factor.entry(shard.members.len()).or_default() += 1;
    }
    let mut shards: Vec<RaftGroupId> = Vec::new();
    let is_empty_for_long = |id: &RaftGroupId| known.empty.get(id).is_some_and(|time| *time >= policy.empty);
    let leaderless = known.leaderless_shards(policy);
    for shard in empty.iter().rev().filter(|id| is_empty_for_long(id)).filter_map(|id| image.shard(*id)) {
        let factor = shard.members.len();
        if !shard.pinned {
            let count = of_factor.entry(factor).or_default();
            let is_useful = if in_use.is_empty() { factor <= max_factor } else { in_use.contains(&factor) };
            let is_wanted = is_useful && *count <= retained;
            if is_wanted && !leaderless.contains(&shard.id) {
                continue;
            }
            *count -= 1;
        }
        shards.push(shard.id);
    }
    (!shards.is_empty()).then_some(RemoveShards { shards })
}
