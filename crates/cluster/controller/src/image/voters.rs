//! Computes the members that each Raft group should have: the image's brokers with their data directories.
//!
//! The leader of a Raft group changes the membership to match, adding new members as learners first. A broker that
//! registers with a new, empty data directory has a new voter identity in all its groups.

use std::collections::BTreeSet;

use model::{BrokerId, RaftGroupId, has_majority};
use raft::MemberId;

use super::{BrokerImage, ClusterImage, ShardImage};

impl ClusterImage {
    /// Returns the voters that a group should have, or none if the shard does not exist.
    pub fn voters(&self, group: RaftGroupId) -> BTreeSet<MemberId> {
        match group {
            RaftGroupId::CONTROLLER => self.voters_of(&self.controllers),
            shard => self.shard(shard).map(|shard| self.voters_of(&shard.members)).unwrap_or_default(),
        }
    }

    /// Returns the learners that a group should have. In the controller's group, every other broker is a learner.
    pub fn learners(&self, group: RaftGroupId) -> BTreeSet<MemberId> {
        let others = |id: &BrokerId| group == RaftGroupId::CONTROLLER && !self.controllers.contains(id);
        self.brokers().filter(|broker| others(&broker.id)).map(|broker| broker.voter()).collect()
    }

    /// Returns a shard's founders: the initial voters of its Raft group. A founder without Raft state for the group
    /// bootstraps the group with this set. No other broker may bootstrap it.
    pub fn founders(&self, shard: &ShardImage) -> BTreeSet<MemberId> {
        let founder = |(id, directory): (&BrokerId, &uuid::Uuid)| MemberId::new(*id, *directory);
        match &shard.founders {
            Some(founders) => founders.iter().map(founder).collect(),
            None => self.voters_of(&shard.members),
        }
    }

    /// Returns true if a shard's Raft group can still be bootstrapped: a majority of its founders still have their
    /// original data directories, and are not both fenced and drained. Otherwise a leaderless shard depends on replicas
    /// that have its Raft state.
    pub fn can_be_founded(&self, shard: &ShardImage) -> bool {
        let is_same = |known: &BrokerImage, founder: &MemberId| known.voter() == *founder && !known.is_given_up();
        let is_here = |founder: &MemberId| self.broker(founder.broker()).is_some_and(|known| is_same(known, founder));
        has_majority(self.founders(shard).iter(), is_here)
    }

    /// Returns the voters with which `me` may bootstrap a shard's group, or none if `me` is not among the founders.
    pub fn bootstrap_of(&self, shard: &ShardImage, me: MemberId) -> BTreeSet<MemberId> {
        Some(self.founders(shard)).filter(|founders| founders.contains(&me)).unwrap_or_default()
    }

    fn voters_of(&self, ids: &[BrokerId]) -> BTreeSet<MemberId> {
        ids.iter().filter_map(|id| self.broker(*id)).map(|broker| broker.voter()).collect()
    }
}
