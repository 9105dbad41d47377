//! Plans the voters of the controller's Raft group. Only the group's leader plans, and the other brokers apply its
//! command, so the rules here may differ between versions.

use std::cmp::Reverse;

use model::{BrokerId, RaftGroupId};

use super::replication::awaiting_replication;
use super::{Known, Policy, in_rack_of};
use crate::command::SetControllers;
use crate::image::{BrokerImage, ClusterImage};

/// The number of voters that a smaller group grows to, once there are that many brokers. Two voters tolerate no more
/// failures than one. A cluster that was bootstrapped with more voters keeps that number.
pub(super) const VOTERS: usize = 3;

/// Grows the controller's group to three voters once there are three brokers, and replaces lost and drained voters.
/// Returns `None` while the last change is not complete, or no leader reports the voters.
pub fn controllers(image: &ClusterImage, known: &Known, policy: &Policy, now_ms: i64) -> Option<SetControllers> {
    if known.matches_image(image, RaftGroupId::CONTROLLER) != Some(true) {
        return None;
    }
    let from = image.controllers();
    let is_kept = |id: &BrokerId| image.broker(*id).is_some_and(|broker| !policy.needs_replacement(broker, now_ms));
    let mut to: Vec<BrokerId> = from.iter().copied().filter(is_kept).collect();
    let grows = is_becoming_three(image) && awaiting_replication(image, known, policy).is_empty();
    let voter_count = if grows { VOTERS } else { from.len() };
    while to.len() < voter_count {
        let Some(next) = next_voter(image, &to) else { break };
        to.push(next.id);
    }
    // A lost voter without a replacement stays, because it may come back. A drained one leaves only after its shards,
    // so that a drain that can't finish costs no voter. It waits for an offline successor if the group needs one.
    let needs_successor = to.len() < VOTERS && image.brokers().filter(|broker| !broker.drained).count() >= VOTERS;
    let has_left = |id: &BrokerId| {
        let has_shards = image.shards().any(|shard| shard.members.contains(id));
        image.broker(*id).is_some_and(|broker| broker.drained) && !has_shards && !needs_successor
    };
    let stay: Vec<BrokerId> = from.iter().copied().filter(|id| !to.contains(id) && !has_left(id)).collect();
    to.extend(stay.into_iter().take(from.len().saturating_sub(to.len())));
    let is_same = to.len() == from.len() && to.iter().all(|id| from.contains(id));
    (!to.is_empty() && !is_same).then(|| SetControllers { from: from.to_vec(), to })
}

/// Returns true if three brokers are available, and the controller's group does not have three voters yet.
pub(super) fn is_becoming_three(image: &ClusterImage) -> bool {
    image.controllers().len() < VOTERS && image.brokers().filter(|broker| broker.is_available()).count() >= VOTERS
}

/// Picks the next voter: the broker with the lowest id in the rack with the fewest voters.
fn next_voter<'a>(image: &'a ClusterImage, voters: &[BrokerId]) -> Option<&'a BrokerImage> {
    let free = image.brokers().filter(|broker| broker.is_available() && !voters.contains(&broker.id));
    free.map(AsRef::as_ref).max_by_key(|broker| (Reverse(in_rack_of(image, broker, voters)), Reverse(broker.id)))
}
