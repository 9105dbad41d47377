//! Empties surplus shards, so that [`unused_shards`](super::unused_shards) removes them. A cluster has such shards after
//! most of its brokers were removed, or if an earlier version created too many.

use std::collections::{BTreeMap, BTreeSet};

use model::{BrokerId, PartitionId};

use super::{Known, Policy};
use crate::command::{MovePartitions, PartitionMove};
use crate::image::{ClusterImage, ShardImage};
use crate::placement::max_shards;

/// The maximum number of partitions that move at a time.
const MAX_MOVES: usize = 16;

/// Moves partitions out of one shard, if more shards of its replication factor are in use than `max_shards` allows.
/// Plans nothing while a broker is offline, or while another move or membership change is in progress. Pinned shards
/// and partitions are left alone.
pub fn merges(image: &ClusterImage, known: &Known, policy: &Policy) -> Option<MovePartitions> {
    let is_stable = image.brokers().all(|broker| broker.is_available())
        && image.moves().next().is_none()
        && image.shards().all(|shard| known.matches_image(image, shard.id) == Some(true));
    if !is_stable {
        return None;
    }
    let mut by_factor: BTreeMap<usize, Vec<&ShardImage>> = BTreeMap::new();
    for shard in image.shards().filter(|shard| !shard.pinned && shard.partitions > 0) {
        by_factor.entry(shard.members.len()).or_default().push(shard);
    }
    let limit = max_shards(image.brokers().map(AsRef::as_ref), policy.shards_per_broker);
    let shards = by_factor.into_values().find(|shards| shards.len() > limit)?;
    let with_pins = image.shards_of_pinned_partitions();
    let from = shards
        .iter()
        .filter(|shard| !with_pins.contains(&shard.id))
        .min_by_key(|shard| (shard.partitions, shard.id))?;
    let members = |shard: &ShardImage| -> BTreeSet<BrokerId> { shard.members.iter().copied().collect() };
    // Prefer a target shard with the same brokers, and then one with the same preferred leader.
    let distance = |to: &ShardImage| (members(from).difference(&members(to)).count(), from.members[0] != to.members[0]);
    let to = shards.iter().filter(|to| to.id != from.id).min_by_key(|to| (distance(to), to.partitions, to.id))?;
    let partitions = image.topics().flat_map(|topic| {
        let here = topic.numbered().filter(|(_, place)| place.shard == from.id);
        here.map(|(index, _)| PartitionId { topic: topic.id, index })
    });
    let moves = partitions.take(MAX_MOVES).map(|partition| PartitionMove { partition, from: from.id, to: Some(to.id) });
    Some(MovePartitions { moves: moves.collect() })
}
