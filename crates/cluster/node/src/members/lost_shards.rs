//! Finds the shards whose data was lost with the disks of their brokers.
//!
//! A broker that comes back with an empty data directory copies its replicas from the other members. A shard without
//! other members, or without a majority of them, has no replica to copy from and never elects a leader. It gets no new
//! partitions. If no broker has any of its data, its records are lost, and its partitions can only be recreated empty.

use std::collections::BTreeSet;
use std::sync::{Arc, Weak};
use std::time::Duration;

use bytes::Bytes;
use controller::{ClusterImage, Faults, ShardHealth, ShardImage};
use futures::future::join_all;
use model::{BrokerId, RaftGroupId, has_majority};
use peer::Peers;
use raft::MemberId;
use tokio::time::timeout;

use crate::calls::kinds;
use crate::calls::links::Links;
use crate::leadership::report::{decode_groups, encode_groups};
use crate::node::Node;

/// The timeout for a broker to report which shards it has data of.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(1);

impl Links {
    /// Returns true if a member's broker is connected with another data directory.
    pub(crate) fn is_replaced(&self, member: MemberId) -> bool {
        let directory = |peers: &Peers| Some(peers.states().borrow().get(&member.broker())?.identity()?.directory);
        self.peers().and_then(directory).is_some_and(|directory| directory != member.directory)
    }

    /// Returns the shards that have no leader and can't be bootstrapped as new Raft groups. During an election, any
    /// shard may be among them.
    ///
    /// Returns an empty set until all live brokers have reported which groups they lead. Until then, a shard may have a
    /// leader that this broker has not heard from.
    pub(crate) fn leaderless_shards(&self, image: &ClusterImage) -> BTreeSet<RaftGroupId> {
        if self.peers().is_none() || !image.live_brokers().all(|broker| self.leaders.has_reported(broker.id)) {
            return BTreeSet::new();
        }
        let is_given_up = |id: BrokerId| image.broker(id).is_none_or(|broker| broker.is_given_up());
        let is_led = |shard| self.leaders.of(shard).is_some_and(|it| it.members.is_some() && !is_given_up(it.leader));
        let leaderless = image.shards().filter(|shard| !is_led(shard.id) && !image.can_be_founded(shard));
        leaderless.map(|shard| shard.id).collect()
    }
}

/// Tells the controller where new partitions would not work.
#[derive(Debug)]
pub(crate) struct ReportedHealth(pub(crate) Weak<Links>);

impl ShardHealth for ReportedHealth {
    fn faults(&self, image: &ClusterImage) -> Faults {
        let Some(links) = self.0.upgrade() else { return Faults::default() };
        // A broker with a new data directory can register only when its old session has expired.
        let replaced = image.brokers().filter(|broker| links.is_replaced(MemberId::new(broker.id, broker.directory)));
        let replaced: BTreeSet<BrokerId> = replaced.map(|broker| broker.id).collect();
        let lacks_majority = |shard: &&Arc<ShardImage>| {
            let runs =
                |id: &BrokerId| !replaced.contains(id) && !links.conditions.of(*id).stopped.contains(&shard.id.0);
            !has_majority(&shard.members, runs)
        };
        let mut leaderless = &links.leaderless_shards(image) | &links.corrupt_shards.lock();
        leaderless.extend(image.shards().filter(lacks_majority).map(|shard| shard.id));
        Faults { leaderless, impaired: links.impaired_brokers(), replaced }
    }
}

impl Node {
    /// Returns the shards of which no broker has any data. Returns an empty set while any broker is offline, since it
    /// may have data. Drained brokers are the exception: an operator has declared that they will not come back.
    pub async fn lost_shards(&self, image: &ClusterImage) -> BTreeSet<RaftGroupId> {
        let mut lost = self.links.leaderless_shards(image);
        if lost.is_empty() {
            return lost;
        }
        let groups: Vec<RaftGroupId> = lost.iter().copied().collect();
        let holders = image.brokers().filter(|broker| !broker.is_given_up());
        let asked = holders.map(|broker| {
            timeout(ANSWER_TIMEOUT, self.links.ask(broker.id, kinds::HELD_SHARDS, encode_groups(&groups)))
        });
        for answer in join_all(asked).await {
            let Ok(Ok(held)) = answer else { return BTreeSet::new() };
            let held: BTreeSet<RaftGroupId> = decode_groups(&held).collect();
            lost = &lost - &held;
        }
        lost
    }

    /// Handles [`kinds::HELD_SHARDS`]: returns the requested groups for which this broker has entries or files. A new
    /// replica has neither until a leader adds it to the group.
    pub(crate) fn held_shards(&self, question: &[u8]) -> Bytes {
        let is_held = |group: &RaftGroupId| match self.shards.load().get(group) {
            Some(here) => !here.shard.group().members().all().is_empty(),
            None => self.has_local_state(*group) && !self.links.restored.is_empty(*group),
        };
        encode_groups(&decode_groups(question).filter(is_held).collect::<Vec<_>>())
    }
}
