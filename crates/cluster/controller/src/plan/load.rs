//! Computes the planned load of each broker from the cluster image.

use std::collections::{BTreeMap, BTreeSet};

use model::BrokerId;

use super::in_rack_of;
use crate::image::{ClusterImage, ShardImage};

/// The load of each broker: its partitions, plus one for each shard, since an idle shard costs heartbeats too.
#[derive(Debug, Default)]
pub(super) struct Loads {
    stored: BTreeMap<BrokerId, i64>,
    led: BTreeMap<BrokerId, i64>,
}

/// Returns the load that a shard puts on each of its members.
pub(super) fn weight(shard: &ShardImage) -> i64 {
    i64::from(shard.partitions) + 1
}

impl Loads {
    pub(super) fn of(image: &ClusterImage) -> Self {
        let mut loads = Loads::default();
        for shard in image.shards() {
            loads.add(&shard.members, weight(shard));
        }
        loads
    }

    /// Updates the loads for a shard whose members change.
    pub(super) fn change(&mut self, from: &[BrokerId], to: &[BrokerId], weight: i64) {
        self.add(from, -weight);
        self.add(to, weight);
    }

    /// Returns the load of the shards that a broker is a member of.
    pub(super) fn stored(&self, id: BrokerId) -> i64 {
        self.stored.get(&id).copied().unwrap_or(0)
    }

    /// Returns the load of the shards that a broker leads, if every shard has its preferred leader.
    pub(super) fn led(&self, id: BrokerId) -> i64 {
        self.led.get(&id).copied().unwrap_or(0)
    }

    /// Returns the best available broker to add to a shard that has these `members`, of which those in `staying` remain.
    /// It shares a rack with the fewest of them, with ties broken by lowest load. Brokers with a bad disk come last.
    pub(super) fn best_new_member(
        &self,
        image: &ClusterImage,
        impaired: &BTreeSet<BrokerId>,
        members: &[BrokerId],
        staying: &[BrokerId],
    ) -> Option<BrokerId> {
        let free = image.brokers().filter(|broker| broker.is_available() && !members.contains(&broker.id));
        let best = free.min_by_key(|broker| {
            (impaired.contains(&broker.id), in_rack_of(image, broker, staying), self.stored(broker.id), broker.id)
        });
        best.map(|broker| broker.id)
    }

    fn add(&mut self, members: &[BrokerId], weight: i64) {
        for id in members {
            *self.stored.entry(*id).or_default() += weight;
        }
        if let Some(leader) = members.first() {
            *self.led.entry(*leader).or_default() += weight;
        }
    }
}
