//! Plans more members for shards, which raises the replication factor of all their partitions without moving them.
//! Only the proposer plans this, so the rules here may differ between versions.

use std::collections::BTreeSet;
use std::sync::Arc;

use model::{BrokerId, RaftGroupId};

use super::controllers::{VOTERS, is_becoming_three};
use super::load::{Loads, weight};
use super::{Known, Policy};
use crate::command::{ChangeShardMembers, MembersChange};
use crate::image::{ClusterImage, ShardImage};

/// Gives all partitions three replicas when a cluster grows to three brokers. Partitions with a manual
/// assignment keep their replicas.
///
/// The controller's group gets its three voters only afterwards. So the image tells that this was done, and topics that
/// are created later keep their replication factor. All shards change at once, so that the voters wait for no copy.
pub fn first_replication(image: &ClusterImage, known: &Known, policy: &Policy) -> Option<ChangeShardMembers> {
    let shards = awaiting_replication(image, known, policy).into_iter();
    add_members(image, &known.impaired, shards.filter(|shard| known.can_change_members(image, shard.id)), VOTERS)
}

/// Returns the shards that [`first_replication`] must still change. A shard that has been without a leader for
/// [`Policy::leaderless`] is not waited for.
pub(super) fn awaiting_replication<'a>(image: &'a ClusterImage, known: &Known, policy: &Policy) -> Vec<&'a ShardImage> {
    if !is_becoming_three(image) {
        return Vec::new();
    }
    let is_electing = |id: RaftGroupId| known.leaderless.get(&id).is_some_and(|time| *time < policy.leaderless);
    let mut shards = shards_below(image, VOTERS);
    shards.retain(|shard| !shard.pinned && (known.can_change_members(image, shard.id) || is_electing(shard.id)));
    shards
}

/// Returns the shards that have or expect partitions, and have fewer members than `factor`.
pub fn shards_below(image: &ClusterImage, factor: usize) -> Vec<&ShardImage> {
    let empty = image.empty_shards();
    image.shards().map(Arc::as_ref).filter(|shard| shard.members.len() < factor && !empty.contains(&shard.id)).collect()
}

/// Gives each of these shards `factor` members, unless too few brokers are available. Where possible, new members are
/// not `impaired`, and in other racks than the current members. Then the lowest load decides.
///
/// Each shard must have a leader: a shard whose members have changed can't be bootstrapped any more.
pub fn add_members<'a>(
    image: &ClusterImage,
    impaired: &BTreeSet<BrokerId>,
    shards: impl Iterator<Item = &'a ShardImage>,
    factor: usize,
) -> Option<ChangeShardMembers> {
    let mut loads = Loads::of(image);
    let mut changes = Vec::new();
    for shard in shards {
        let mut to: Vec<BrokerId> = shard.members.clone();
        while to.len() < factor
            && let Some(best) = loads.best_new_member(image, impaired, &to, &to)
        {
            to.push(best);
        }
        if to.len() == factor {
            loads.change(&shard.members, &to, weight(shard));
            changes.push(MembersChange { shard: shard.id, from: shard.members.clone(), to });
        }
    }
    (!changes.is_empty()).then_some(ChangeShardMembers { shards: changes })
}
