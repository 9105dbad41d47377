//! Plans shards for new brokers, and balances the load across brokers. Only the leader of the controller's Raft group
//! plans this, so the rules here may differ between versions.

use std::cell::LazyCell;
use std::collections::{BTreeMap, BTreeSet};

use model::BrokerId;

use super::load::{Loads, weight};
use super::{Known, Policy, in_rack_of};
use crate::command::{ChangeShardMembers, CreateShards, MembersChange};
use crate::image::{BrokerImage, ClusterImage, ShardImage};
use crate::placement::{Layout, missing_shards, shards_to_lead};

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
/// of a shard by another broker, or changes the order of the members. Brokers lead in proportion to their `shards.per.broker`.
///
/// Steps are planned only while no shard is changing its members and no broker is temporarily offline, for at most
/// [`Policy::moves`] shards at a time. Each step reduces the sum of the squares of all loads, so balancing always
/// terminates and never reverses a step. No step keeps a member whose disk is broken: such a shard has no replica to spare.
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
    let can_take = |broker: &&BrokerImage| broker.is_available() && !known.impaired.contains(&broker.id);
    let available: Vec<&BrokerImage> = image.brokers().map(AsRef::as_ref).filter(can_take).collect();
    let size = |broker: &BrokerImage| i64::from(shards_to_lead(broker, policy.shards_per_broker).max(1));
    let sizes: BTreeMap<BrokerId, i64> = image.brokers().map(|broker| (broker.id, size(broker))).collect();
    let mut shards: Vec<MembersChange> = Vec::new();
    let with_pins = LazyCell::new(|| image.shards_of_pinned_partitions());
    while shards.len() < policy.moves {
        let movable = usable().filter(|shard| !shard.pinned);
        let free = movable.filter(|shard| !shards.iter().any(|change| change.shard == shard.id));
        let balance = Balance::new(image, &available, &loads, &sizes);
        let steps = free.flat_map(|shard| balance.steps(shard)).filter(|(_, shard, _)| !with_pins.contains(&shard.id));
        let steps = steps.filter(|(.., to)| !to.iter().any(|id| known.broken.contains(id)));
        let best = steps.min_by_key(|(change, shard, to)| (*change, shard.id, to.clone()));
        let Some((_, shard, to)) = best else { break };
        loads.change(&shard.members, &to, weight(shard));
        shards.push(MembersChange { shard: shard.id, from: shard.members.clone(), to });
    }
    (!shards.is_empty()).then_some(ChangeShardMembers { shards })
}

/// The state of the balance, from which the next step is chosen.
struct Balance<'a> {
    image: &'a ClusterImage,
    available: &'a [&'a BrokerImage],
    loads: &'a Loads,
    /// A tenth of the average load of a broker. A step copies partitions, so a smaller improvement is not worth it.
    min_gain: i64,
    /// The `shards.per.broker` of all brokers, and their mean.
    sizes: &'a BTreeMap<BrokerId, i64>,
    mean_size: i64,
    /// The lowest stored load of the available brokers.
    min_stored: i64,
    /// The available broker of each size that leads least.
    least_leading: Vec<BrokerId>,
}

impl<'a> Balance<'a> {
    fn new(
        image: &'a ClusterImage,
        available: &'a [&'a BrokerImage],
        loads: &'a Loads,
        sizes: &'a BTreeMap<BrokerId, i64>,
    ) -> Self {
        let stored = || available.iter().map(|broker| loads.stored(broker.id));
        let mut least_leading: Vec<BrokerId> = available.iter().map(|broker| broker.id).collect();
        least_leading.sort_by_key(|id| (sizes[id], loads.led(*id)));
        least_leading.dedup_by_key(|id| sizes[id]);
        Balance {
            image,
            available,
            loads,
            min_gain: stored().sum::<i64>() / (10 * available.len().max(1) as i64),
            sizes,
            mean_size: sizes.values().sum::<i64>() / sizes.len().max(1) as i64,
            min_stored: stored().min().unwrap_or(0),
            least_leading,
        }
    }

    /// Returns the changes to one shard that improve the balance enough, each with its [`Self::imbalance_change`]. An empty shard
    /// never changes, because [`new_shards`] would recreate it on the old brokers.
    fn steps<'s>(&self, shard: &'s ShardImage) -> Vec<(i64, &'s ShardImage, Vec<BrokerId>)> {
        if shard.partitions == 0 {
            return Vec::new();
        }
        let orders = (1..shard.members.len()).map(|place| {
            let mut members = shard.members.clone();
            members.swap(0, place);
            members
        });
        let all = self.exchanges(shard).into_iter().chain(orders);
        all.map(|to| (self.imbalance_change(shard, &to), shard, to))
            .filter(|(change, ..)| self.is_enough(shard, *change))
            .collect()
    }

    /// Returns the member lists that result from replacing one available member with another broker, without putting more
    /// members into the same rack.
    fn exchanges(&self, shard: &ShardImage) -> Vec<Vec<BrokerId>> {
        let mut all = Vec::new();
        let members = shard.members.iter().filter_map(|id| self.image.broker(*id));
        for leaving in members.filter(|member| member.is_available() && self.may_gain(shard, member.id)) {
            let staying: Vec<BrokerId> = shard.members.iter().copied().filter(|id| *id != leaving.id).collect();
            let shared = in_rack_of(self.image, leaving, &staying);
            for coming in self.available.iter().filter(|broker| !shard.members.contains(&broker.id)) {
                if in_rack_of(self.image, coming, &staying) <= shared {
                    let exchange = |id: &BrokerId| if *id == leaving.id { coming.id } else { *id };
                    all.push(shard.members.iter().map(exchange).collect());
                }
            }
        }
        all
    }

    /// Returns false if even the least loaded broker would not improve the balance enough in place of a member. So in a
    /// balanced cluster, no shard is compared with every broker.
    fn may_gain(&self, shard: &ShardImage, leaving: BrokerId) -> bool {
        let weight = weight(shard);
        let stored = square_change(self.loads.stored(leaving), -weight) + square_change(self.min_stored, weight);
        let coming = self.least_leading.iter().map(|id| self.led_change(*id, weight)).min().unwrap_or(0);
        let leads = shard.preferred_leader() == Some(leaving);
        self.is_enough(shard, stored + if leads { self.led_change(leaving, -weight) + coming } else { 0 })
    }

    /// Returns true if a step for a shard with this [`Self::imbalance_change`] is worth its cost.
    fn is_enough(&self, shard: &ShardImage, change: i64) -> bool {
        change < -self.min_gain * weight(shard)
    }

    /// Returns the change to the sum of the squares of all loads, stored and led, if a shard gets the members `to`. It is
    /// negative if the balance improves.
    fn imbalance_change(&self, shard: &ShardImage, to: &[BrokerId]) -> i64 {
        let from = &shard.members;
        let more = |is_on: bool, was_on: bool| weight(shard) * (i64::from(is_on) - i64::from(was_on));
        let affected = from.iter().chain(to.iter().filter(|id| !from.contains(id)));
        affected
            .map(|id| {
                square_change(self.loads.stored(*id), more(to.contains(id), from.contains(id)))
                    + self.led_change(*id, more(to.first() == Some(id), from.first() == Some(id)))
            })
            .sum()
    }

    /// Returns the change to the square of the load that a broker leads. That of a large broker counts less.
    fn led_change(&self, id: BrokerId, more: i64) -> i64 {
        let square = |load: i64| load * load * self.mean_size / self.sizes.get(&id).unwrap_or(&self.mean_size);
        square(self.loads.led(id) + more) - square(self.loads.led(id))
    }
}

/// Returns (load + more)² - load².
fn square_change(load: i64, more: i64) -> i64 {
    more * (2 * load + more)
}
