//! Plans leadership transfers for shards. Each broker plans for the shards that it leads, so the rules must never make
//! two brokers pass a shard's leadership back and forth.

use std::collections::BTreeMap;

use model::{BrokerId, RaftGroupId};

use super::{GroupSeen, Known, Policy};
use crate::image::{ClusterImage, ShardImage};

/// A planned transfer of a shard's leadership to another member.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct LeadershipTransfer {
    /// The shard.
    pub shard: RaftGroupId,
    /// The current leader, which must transfer its leadership.
    pub from: BrokerId,
    /// The next leader.
    pub to: BrokerId,
}

/// Returns the planned leadership transfers.
///
/// The preferred leader takes over as soon as it is in sync and has been live for [`Policy::steady`]. Until then, its
/// shards are spread over the other members: a broker that leads at least two more shards than another member transfers
/// one. Each transfer improves the balance, so two brokers with the same information never pass a shard back and forth.
/// A drained broker receives no leadership, and transfers the shards that it leads.
pub fn leadership_transfers(image: &ClusterImage, known: &Known, policy: &Policy) -> Vec<LeadershipTransfer> {
    let shards: Vec<(&ShardImage, &GroupSeen)> =
        image.shards().filter_map(|shard| Some((shard.as_ref(), known.groups.get(&shard.id)?))).collect();
    // An election that needs a slow disk stops writes for several syncs, which balance is not worth.
    let may_change = |seen: &GroupSeen| {
        known.bad_disks.is_empty()
            || !is_available(image, seen.leader)
            || seen.in_sync.difference(&known.bad_disks).count() > seen.voters.len() / 2
    };
    // True for a member to which leadership may be transferred.
    let may_lead = |shard: &ShardImage, seen: &GroupSeen, id: BrokerId| {
        may_change(seen)
            && shard.members.contains(&id)
            && seen.in_sync.contains(&id)
            && is_steady(image, known, policy, id)
    };
    // The preferred leader, or `None` while it should not lead. If it leads already, it only has to be available.
    let preferred = |shard: &ShardImage, seen: &GroupSeen| {
        shard
            .preferred_leader()
            .filter(|id| *id == seen.leader && is_available(image, *id) || may_lead(shard, seen, *id))
    };
    // The number of shards that each broker leads once the preferred leaders have taken over.
    let mut led: BTreeMap<BrokerId, usize> = BTreeMap::new();
    for (shard, seen) in &shards {
        *led.entry(preferred(shard, seen).unwrap_or(seen.leader)).or_default() += 1;
    }
    let mut transfers = Vec::new();
    for (shard, seen) in shards {
        let from = seen.leader;
        let to = preferred(shard, seen).or_else(|| {
            let count = |id: &BrokerId| led.get(id).copied().unwrap_or(0);
            let others = shard.members.iter().copied().filter(|id| *id != from && may_lead(shard, seen, *id));
            let least = others.min_by_key(|id| (count(id), *id))?;
            // With a difference of only one, a transfer would just swap the two counts.
            let leads_more = count(&from) >= count(&least) + 2;
            let must_give_up = !shard.members.contains(&from) || !is_available(image, from);
            (must_give_up || leads_more).then(|| {
                *led.entry(from).or_default() -= 1;
                *led.entry(least).or_default() += 1;
                least
            })
        });
        transfers.extend(to.filter(|to| *to != from).map(|to| LeadershipTransfer { shard: shard.id, from, to }));
    }
    transfers
}

fn is_available(image: &ClusterImage, id: BrokerId) -> bool {
    image.broker(id).is_some_and(|broker| broker.is_available())
}

/// Returns true if a broker has been live for at least `Policy::steady`, with the data directory that it registered.
fn is_steady(image: &ClusterImage, known: &Known, policy: &Policy, id: BrokerId) -> bool {
    let (Some(broker), Some(seen)) = (image.broker(id), known.brokers.get(&id)) else { return false };
    broker.is_available() && !seen.gone && seen.steady >= policy.steady && seen.directory == Some(broker.directory)
}
