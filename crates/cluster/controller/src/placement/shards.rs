//! Plans the shards that must exist before new partitions can be placed. These are pure functions of the image. Only
//! the proposer calls them, so their rules may differ between versions.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use model::{BrokerId, RaftGroupId};

use super::layout::{Layout, check_assigned};
use crate::command::ShardRequest;
use crate::image::{BrokerImage, ClusterImage, ShardImage};

/// The limit on shards of one replication factor, as a multiple of the number that the brokers should lead. At the
/// limit, no shards are created for [`Layout::Spread`], however often brokers join, leave and are replaced.
const MAX_SHARDS_FACTOR: usize = 2;

/// Returns the shards that must be created before these layouts can be placed.
///
/// For each replication factor in use, every available broker should lead as many shards as its registered
/// `shards.per.broker`, or `per_broker` if it registered no value. A manual replica assignment needs a shard with
/// exactly the assigned members. The `leaderless` shards are not counted, because they get no new partitions.
pub fn missing_shards<'a>(
    image: &ClusterImage,
    layouts: impl IntoIterator<Item = &'a Layout>,
    per_broker: u32,
    leaderless: &BTreeSet<RaftGroupId>,
) -> Vec<ShardRequest> {
    // The total number of shards that each list of members should have.
    let mut totals: BTreeMap<Vec<BrokerId>, u32> = BTreeMap::new();
    let (mut factors, mut assigned) = (BTreeSet::new(), BTreeSet::new());
    for layout in layouts {
        match layout {
            Layout::Spread { replication_factor, .. } => drop(factors.insert(*replication_factor)),
            Layout::Assigned(partitions) if check_assigned(image, partitions).is_ok() => assigned.extend(partitions),
            Layout::Assigned(_) => {}
        }
    }
    for factor in factors {
        raise_totals(image, factor, per_broker, leaderless, &mut totals);
    }
    let spread = totals.into_iter().map(|(members, at_least)| ShardRequest { members, at_least, pinned: false });
    let assigned = assigned.into_iter().map(|members| {
        let wish = ShardRequest { members: members.clone(), at_least: 1, pinned: pins_assignments(image) };
        // A wish specifies a total, and that total includes the leaderless shards.
        let unusable = leaderless.iter().filter_map(|id| image.shard(*id)).filter(|shard| wish.matches(shard)).count();
        ShardRequest { at_least: u32::try_from(unusable + 1).unwrap_or(u32::MAX), ..wish }
    });
    let is_missing = |wish: &ShardRequest| {
        let existing = image.shards().filter(|shard| wish.matches(shard)).count();
        existing < wish.at_least as usize
    };
    spread.chain(assigned).filter(is_missing).collect()
}

/// Returns true if partitions with a manual replica assignment go to pinned shards. With a single broker, an assignment is no
/// choice, and must not keep a topic from getting more replicas when the cluster grows.
pub(crate) fn pins_assignments(image: &ClusterImage) -> bool {
    image.brokers().nth(1).is_some()
}

/// Raises the totals, so that each available broker leads as many shards as it should. A total includes the shards that
/// exist already. Changes nothing if there are too few brokers, or enough shards.
fn raise_totals(
    image: &ClusterImage,
    factor: usize,
    per_broker: u32,
    leaderless: &BTreeSet<RaftGroupId>,
    totals: &mut BTreeMap<Vec<BrokerId>, u32>,
) {
    let candidates = candidates(image, factor);
    if factor == 0 || factor > candidates.len() {
        return;
    }
    // The candidates begin with the available brokers.
    let leaders = &candidates[..image.brokers().filter(|broker| broker.is_available()).count()];
    let is_usable = |shard: &ShardImage| !shard.pinned && !leaderless.contains(&shard.id);
    let of_factor = || image.shards().filter(|shard| shard.members.len() == factor && is_usable(shard));
    if of_factor().count() >= max_shards(leaders.iter().copied(), per_broker) {
        return;
    }
    for (place, leader) in leaders.iter().enumerate() {
        let already_led = of_factor().filter(|shard| shard.members[0] == leader.id).count();
        let already_led = u32::try_from(already_led).unwrap_or(u32::MAX);
        for nth in already_led..shards_to_lead(leader, per_broker) {
            let members = spread_over_racks(&candidates, place, nth as usize, factor);
            let existing = image.shards().filter(|shard| shard.members == members && !shard.pinned).count();
            let existing = u32::try_from(existing).unwrap_or(u32::MAX);
            *totals.entry(members).or_insert(existing) += 1;
        }
    }
}

/// Returns the maximum number of shards that are created for one replication factor with these brokers.
pub(crate) fn max_shards<'a>(brokers: impl Iterator<Item = &'a BrokerImage>, per_broker: u32) -> usize {
    brokers.map(|broker| shards_to_lead(broker, per_broker) as usize).sum::<usize>() * MAX_SHARDS_FACTOR
}

/// Returns the number of shards that a broker should lead for each replication factor.
pub(crate) fn shards_to_lead(broker: &BrokerImage, per_broker: u32) -> u32 {
    broker.shards.unwrap_or(per_broker)
}

/// Returns the brokers that may become members: the available brokers first. If there are fewer than `factor`, fenced
/// and drained brokers follow; they catch up when they return.
fn candidates(image: &ClusterImage, factor: usize) -> Vec<&BrokerImage> {
    let (mut candidates, mut rest): (Vec<&BrokerImage>, Vec<&BrokerImage>) =
        image.brokers().map(AsRef::as_ref).partition(|broker| broker.is_available());
    rest.sort_by_key(|broker| broker.drained);
    let missing = factor.saturating_sub(candidates.len());
    candidates.extend(rest.into_iter().take(missing));
    candidates
}

/// Returns the members of a new shard: the candidate at `leader`, and `factor - 1` others. Candidates from the racks
/// with the fewest members come first, then those that follow the leader in the list. Each further shard of the same
/// leader (`nth`) starts one candidate later, so that it gets other members.
fn spread_over_racks(candidates: &[&BrokerImage], leader: usize, nth: usize, factor: usize) -> Vec<BrokerId> {
    let mut members = vec![candidates[leader]];
    let others = candidates.len() - 1;
    let mut ring: Vec<&BrokerImage> =
        (0..others).map(|step| candidates[(leader + 1 + (nth + step) % others) % candidates.len()]).collect();
    while members.len() < factor {
        let in_rack = |broker: &BrokerImage| members.iter().filter(|member| member.rack == broker.rack).count();
        let best = (0..ring.len()).max_by_key(|at| (Reverse(in_rack(ring[*at])), Reverse(*at)));
        members.push(ring.remove(best.expect("there are at least as many candidates as replicas")));
    }
    members.iter().map(|member| member.id).collect()
}
