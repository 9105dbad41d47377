//! Consumers that read from a follower in their own rack (KIP-392).
//!
//! Instead of records, the leader answers with the id of an in-sync replica in the consumer's rack, and the consumer
//! reads there. A follower's log contains only committed records, so all of it may be read, and its end is its high
//! watermark.
//!
//! Followers serve fewer consumers than in Kafka. A follower serves only consumers that specify their rack, and only if
//! it has been fully caught up within the last `replica.lag.time.max.ms`. All other consumers read from the leader, so
//! the high watermark they see never decreases.

use std::sync::Arc;
use std::time::Duration;

use access::Listener;
use controller::ClusterImage;
use model::BrokerId;
use node::{CLOSE_BEHIND, Replica};
use raft::Follower;

use crate::service::Partitions;

/// The replicas that may answer a request.
#[derive(Clone)]
pub enum Nearness {
    /// Only the leader.
    Leader,
    /// The replica that received the request.
    ThisReplica,
    /// A replica in this rack, if the consumer can reach it by this listener, and otherwise the leader.
    Rack(String, Arc<Listener>),
}

impl Partitions {
    /// Returns the replica in the consumer's rack from which the consumer should read, starting at `offset`. Returns
    /// `None` if the consumer should read from this broker, the leader.
    pub(super) fn preferred_replica(
        &self,
        image: &ClusterImage,
        led: &Replica<'_>,
        offset: i64,
        (rack, listener): (&str, &Listener),
    ) -> Option<BrokerId> {
        let is_near = |id: BrokerId| {
            let broker = image.broker(id).filter(|broker| !broker.fenced && broker.rack.as_deref() == Some(rack));
            broker.is_some_and(|broker| broker.listeners.contains_key(&listener.name))
        };
        let log = &led.partition.log;
        let near = image.replicas(led.place).iter().copied().filter(|id| is_near(*id));
        let near: Vec<BrokerId> = near.collect();
        if near.is_empty() || near.contains(&self.id()) || !(log.log_start()..=log.log_end()).contains(&offset) {
            return None;
        }
        let shard = led.shard.id();
        let followers = led.shard.group().followers().into_iter();
        let may_serve = |it: &Follower| {
            let id = it.member.broker();
            it.keeps_up(CLOSE_BEHIND)
                && near.contains(&id)
                && self.links.leaders.is_readable(shard, id)
                && self.reached_within(Duration::ZERO, id)
        };
        // Rank as Kafka does: the longest log first, then the most recently caught up, then the highest id.
        let furthest = followers.filter(may_serve).max_by_key(|it| (it.matched, it.caught_up, it.member.broker()));
        furthest.map(|it| it.member.broker())
    }
}
