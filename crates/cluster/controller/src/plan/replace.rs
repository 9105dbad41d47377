//! Plans replacements for lost and drained brokers in their shards. Only the leader of the controller's Raft group
//! plans this, so the rules here may differ between versions.

use model::BrokerId;

use super::load::{Loads, weight};
use super::{Known, Policy};
use crate::command::{ChangeShardMembers, MembersChange};
use crate::image::{ClusterImage, ShardImage};

/// Replaces shard members that have been offline for longer than `broker.replacement.ms`, or are drained, and new
/// members whose disk breaks before they have their copy. The replacement is the broker that shares a rack with the
/// fewest other members, with ties broken by lowest load. It takes the old member's position in the member list, and
/// so may become the preferred leader.
///
/// At most [`Policy::moves`] shards change at a time. A shard stays unchanged if no other broker is available, or if it
/// has no majority to agree on the change.
pub fn replacements(image: &ClusterImage, known: &Known, policy: &Policy, now_ms: i64) -> Option<ChangeShardMembers> {
    let needs_replacement =
        |id: &BrokerId| image.broker(*id).is_some_and(|broker| policy.needs_replacement(broker, now_ms));
    let mut free_changes = known.free_changes(image, policy);
    let mut loads = Loads::of(image);
    let mut shards = Vec::new();
    for shard in image.shards().filter(|shard| known.can_change_members(image, shard.id)) {
        // A shard whose membership change is stuck on a lost member may change again. It already counts towards the
        // limit.
        let is_moving = known.matches_image(image, shard.id) == Some(false);
        if !is_moving && free_changes == 0 {
            continue;
        }
        if let Some(to) = with_successors(image, known, shard, &loads, &needs_replacement) {
            loads.change(&shard.members, &to, weight(shard));
            free_changes = if is_moving { free_changes } else { free_changes - 1 };
            shards.push(MembersChange { shard: shard.id, from: shard.members.clone(), to });
        }
    }
    (!shards.is_empty()).then_some(ChangeShardMembers { shards })
}

/// Returns a shard's members with the lost and drained ones replaced, or `None` if nothing changes.
fn with_successors(
    image: &ClusterImage,
    known: &Known,
    shard: &ShardImage,
    loads: &Loads,
    needs_replacement: &impl Fn(&BrokerId) -> bool,
) -> Option<Vec<BrokerId>> {
    let mut members = shard.members.clone();
    for place in 0..members.len() {
        let id = members[place];
        let cannot_copy = known.broken.contains(&id) && !known.is_voter(shard.id, id);
        if !needs_replacement(&id) && !cannot_copy {
            continue;
        }
        let staying: Vec<BrokerId> = members.iter().copied().filter(|other| *other != id).collect();
        if let Some(best) = loads.best_new_member(image, &known.impaired, &members, &staying)
            && (needs_replacement(&id) || !known.impaired.contains(&best))
        {
            members[place] = best;
        }
    }
    (members != shard.members).then_some(members)
}
