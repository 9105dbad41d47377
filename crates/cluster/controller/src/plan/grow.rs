//! Plans shards for new brokers, and balances the load across brokers. Only the leader of the controller's Raft group
//! plans this, so the rules here may differ between versions.

use std::collections::BTreeSet;

use model::BrokerId;

use super::load::{Loads, weight};
use super::{Known, Policy, in_rack_of};
use crate::command::{ChangeShardMembers, CreateShards, MembersChange};
use crate::image::{BrokerImage, ClusterImage, ShardImage};
use crate::placement::{Layout, missing_shards};

/// Plans new shards, so that each broker leads `shards.per.broker` shards for each replication factor in use. New
/// partitions go to these shards too.
pub fn new_shards(image: &ClusterImage, known: &Known, policy: &Policy) -> Option<CreateShards> {
    let spread = |replication_factor| Layout::Spread { partitions: 1, replication_factor };
    let layouts: Vec<Layout> = factors_in_use(image).into_iter().map(spread).collect();
    let wishes = missing_shards(image, &layouts, policy.shards_per_broker, &known.leaderless_shards(policy));
    (!wishes.is_empty()).then_some(CreateShards { wishes })
}

/// Returns the replication factors that partitions have.
pub(super) fn factors_in_use(image: &ClusterImage) -> BTreeSet<usize> {
    image.shards().filter(|shard| shard.partitions > 0).map(|shard| shard.members.len()).collect()
}

/// Balances the load of brokers: the partitions that they store, and those that they lead. A step replaces one member
/// of a shard by another broker, or changes the order of the members.
///
/// Steps are planned only while no shard is changing its members and no broker is temporarily offline, for at most
/// [`Policy::moves`] shards at a time. Each step reduces the sum of the squares of all loads, so balancing always
/// terminates and never reverses a step.
pub fn rebalance(image: &ClusterImage, known: &Known, policy: &Policy, now_ms: i64) -> Option<ChangeShardMembers> {
    let nobody_is_away =
        image.brokers().all(|broker| broker.is_available() || policy.needs_replacement(broker, now_ms));
    let leaderless = known.leaderless_shards(policy);
    let usable = || image.shards().filter(|shard| !leaderless.contains(&shard.id));
    let nothing_changes = usable().all(|shard| known.matches_image(image, shard.id) == Some(true));
    if !nobody_is_away || !nothing_changes {
        return None;
    }
    let mut loads = Loads::of(image);
    let mut shards: Vec<MembersChange> = Vec::new();
    while shards.len() < policy.moves {
        let movable = usable().filter(|shard| !shard.pinned);
        let free = movable.filter(|shard| !shards.iter().any(|change| change.shard == shard.id));
        let steps = free.flat_map(|shard| steps(image, shard, &loads));
        let best = steps.min_by_key(|(change, shard, to)| (*change, shard.id, to.clone()));
        let Some((_, shard, to)) = best else { break };
        loads.change(&shard.members, &to, weight(shard));
        shards.push(MembersChange { shard: shard.id, from: shard.members.clone(), to });
    }
    (!shards.is_empty()).then_some(ChangeShardMembers { shards })
}

/// Returns the changes to one shard that improve the balance enough, each with its [`imbalance_change`]. An empty shard
/// never changes, because [`new_shards`] would recreate it on the old brokers.
fn steps<'a>(image: &ClusterImage, shard: &'a ShardImage, loads: &Loads) -> Vec<(i64, &'a ShardImage, Vec<BrokerId>)> {
    if shard.partitions == 0 {
        return Vec::new();
    }
    let available: Vec<&BrokerImage> =
        image.brokers().map(AsRef::as_ref).filter(|broker| broker.is_available()).collect();
    let orders = (1..shard.members.len()).map(|place| {
        let mut members = shard.members.clone();
        members.swap(0, place);
        members
    });
    // Improvements are negative numbers, and so is the threshold. A step copies partitions, so a small improvement is
    // not worth it.
    let threshold = -tenth_of_average(loads, &available) * weight(shard);
    let all = exchanges(image, shard, &available).into_iter().chain(orders);
    all.map(|to| (imbalance_change(loads, shard, &to), shard, to)).filter(|(change, ..)| *change < threshold).collect()
}

/// Returns a tenth of the average load of a broker.
fn tenth_of_average(loads: &Loads, available: &[&BrokerImage]) -> i64 {
    let all: i64 = available.iter().map(|broker| loads.carried(broker.id)).sum();
    all / (10 * available.len().max(1) as i64)
}

/// Returns every member list that results from replacing one available member with another broker, without putting more
/// members into the same rack.
fn exchanges(image: &ClusterImage, shard: &ShardImage, available: &[&BrokerImage]) -> Vec<Vec<BrokerId>> {
    let mut all = Vec::new();
    for leaving in available.iter().filter(|broker| shard.members.contains(&broker.id)) {
        let staying: Vec<BrokerId> = shard.members.iter().copied().filter(|id| *id != leaving.id).collect();
        let shared = in_rack_of(image, leaving, &staying);
        for coming in available.iter().filter(|broker| !shard.members.contains(&broker.id)) {
            if in_rack_of(image, coming, &staying) <= shared {
                let exchange = |id: &BrokerId| if *id == leaving.id { coming.id } else { *id };
                all.push(shard.members.iter().map(exchange).collect());
            }
        }
    }
    all
}

/// Returns the change to the sum of the squares of all loads, stored and led, if a shard gets the members `to`. It is
/// negative if the balance improves.
fn imbalance_change(loads: &Loads, shard: &ShardImage, to: &[BrokerId]) -> i64 {
    let from = &shard.members;
    // (load + more)² - load²
    let square_change = |load: i64, is_on: bool, was_on: bool| {
        let more = weight(shard) * (i64::from(is_on) - i64::from(was_on));
        more * (2 * load + more)
    };
    let affected = from.iter().chain(to.iter().filter(|id| !from.contains(id)));
    affected
        .map(|id| {
            square_change(loads.carried(*id), to.contains(id), from.contains(id))
                + square_change(loads.led(*id), to.first() == Some(id), from.first() == Some(id))
        })
        .sum()
}
