//! Plans the changes that a cluster makes automatically. All planners are pure functions of the cluster image, and of
//! what the planning broker currently knows about the other brokers.
//!
//! The leader of the controller's Raft group calls [`commands`] periodically and submits the result. Each broker calls
//! [`leadership_transfers`] for the shards that it leads. No state is kept between calls: a plan that was lost, or
//! rejected as stale, is computed again from the new state. A planner may change between versions, but it must never
//! undo another planner's work, or the cluster would not converge (`tests/growth.rs`).
//!
//! | module | plans |
//! |---|---|
//! | `liveness` | fenced brokers |
//! | `replication` | three replicas for all partitions, when a cluster grows to three brokers |
//! | `controllers` | voters of the controller's group |
//! | `replace` | replacements for lost and drained brokers |
//! | `internal` | more replicas for internal topics |
//! | `shrink` | the removal of empty shards |
//! | `merge` | moves that empty surplus shards |
//! | `grow` | new shards, and load balancing |
//! | `leaders` | leadership transfers |
//! | `load` | (helper: computes the load of each broker) |

mod controllers;
mod grow;
mod internal;
mod leaders;
mod liveness;
mod load;
mod merge;
mod replace;
mod replication;
mod shrink;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use model::{BrokerId, RaftGroupId};
use raft::MemberId;
use uuid::Uuid;

use crate::command::Command;
use crate::image::{BrokerImage, ClusterImage, ShardImage};

pub use controllers::controllers;
pub use grow::{new_shards, rebalance};
pub use internal::internal_growth;
pub use leaders::{LeadershipTransfer, leadership_transfers};
pub use liveness::liveness;
pub use merge::merges;
pub use replace::replacements;
pub use replication::{add_members, first_replication, shards_below};
pub use shrink::unused_shards;

/// A broker's knowledge of the others, from heartbeats and the reports in them.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Known {
    /// The known brokers, including this one. Nothing is planned for brokers without an entry here.
    pub brokers: BTreeMap<BrokerId, Seen>,
    /// The Raft groups with a leader, including the controller's, as their leaders report them.
    pub groups: BTreeMap<RaftGroupId, GroupSeen>,
    /// How long each shard has been [empty](ClusterImage::empty_shards), as observed by the planning broker.
    pub empty: BTreeMap<RaftGroupId, Duration>,
    /// How long each shard has had no leader, as observed by the planning broker.
    pub leaderless: BTreeMap<RaftGroupId, Duration>,
    /// The brokers that can't write, or are much slower than the others. Balancing moves no replica to them.
    pub impaired: BTreeSet<BrokerId>,
    /// The brokers that can't write or are slow, even if all others are as slow.
    pub bad_disks: BTreeSet<BrokerId>,
    /// The brokers whose disk has failed or hangs. A copy can't cause that, whereas it can fill a disk or slow it down.
    pub broken: BTreeSet<BrokerId>,
}

/// The state of a broker, as heartbeats show it. It holds durations instead of timestamps, so that a jump of the wall
/// clock does not fence a broker.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Seen {
    /// The time since the last heartbeat; zero for the planning broker itself. If no heartbeat has arrived yet, this is
    /// the time since the planning broker began to listen, so that a new controller leader does not fence all other
    /// brokers.
    pub silent: Duration,
    /// How long heartbeats have been arriving without interruption, and without a report of a bad disk or of a stop.
    pub steady: Duration,
    /// True if the broker's process is known to be dead.
    pub gone: bool,
    /// The data directory of the process that is connected with this broker id, or `None` if none is connected.
    pub directory: Option<Uuid>,
}

/// The state of a Raft group, as its leader reports it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct GroupSeen {
    /// The leader.
    pub leader: BrokerId,
    /// The voters. During a membership change, those of both the old and the new set.
    pub voters: BTreeSet<MemberId>,
    /// True while the members are changing.
    pub is_changing: bool,
    /// The in-sync replicas, including the leader: members that have all of the leader's entries, or had them a short
    /// time ago.
    pub in_sync: BTreeSet<BrokerId>,
}

/// The time limits and other limits of the planners.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Policy {
    /// The time without a heartbeat after which a broker is fenced (`broker.session.timeout.ms`).
    pub session_timeout: Duration,
    /// The time after which an offline broker is replaced by other brokers (`broker.replacement.ms`).
    pub replacement: Duration,
    /// The time for which a broker must be live without a break before it gets leadership.
    pub steady: Duration,
    /// The time for which a shard must be empty before it is removed. A new shard is empty until its creator uses it.
    pub empty: Duration,
    /// The time without a leader after which a shard is not expected to elect one by itself.
    pub leaderless: Duration,
    /// The maximum number of shards that change their members at a time. Each of them copies its partitions.
    pub moves: usize,
    /// The value of `shards.per.broker` for brokers that registered without one.
    pub shards_per_broker: u32,
    /// The replication factor of internal topics, once there are that many brokers.
    pub internal_replicas: usize,
}

impl Default for Policy {
    /// Uses Kafka's session timeout, and allows half an hour to restart or repair a machine.
    fn default() -> Self {
        Policy {
            session_timeout: Duration::from_secs(9),
            replacement: Duration::from_secs(30 * 60),
            steady: Duration::from_secs(5),
            empty: Duration::from_secs(5),
            leaderless: Duration::from_secs(10),
            moves: 2,
            shards_per_broker: 1,
            internal_replicas: 3,
        }
    }
}

/// Returns the commands that the leader of the controller's group should submit now. Only the most urgent kind of
/// command is returned, because later planners need an image with the results of the earlier ones. Call this about once
/// per second.
///
/// `now_ms` is the wall clock, in milliseconds since 1970.
pub fn commands(image: &ClusterImage, known: &Known, policy: &Policy, now_ms: i64) -> Vec<Command> {
    let fences = liveness(image, known, policy, now_ms);
    if !fences.is_empty() {
        return fences.into_iter().map(Command::FenceBroker).collect();
    }
    let next = first_replication(image, known, policy)
        .map(Command::ChangeShardMembers)
        .or_else(|| controllers(image, known, policy, now_ms).map(Command::SetControllers))
        .or_else(|| replacements(image, known, policy, now_ms).map(Command::ChangeShardMembers))
        .or_else(|| internal_growth(image, known, policy).map(Command::ChangeShardMembers))
        .or_else(|| unused_shards(image, known, policy).map(Command::RemoveShards))
        .or_else(|| new_shards(image, known, policy).map(Command::CreateShards))
        .or_else(|| merges(image, known, policy).map(Command::MovePartitions))
        .or_else(|| rebalance(image, known, policy, now_ms).map(Command::ChangeShardMembers));
    next.into_iter().collect()
}

impl Policy {
    /// Returns true if a broker should be replaced: it is drained, or has been offline for `replacement` by the wall
    /// clock.
    fn needs_replacement(&self, broker: &BrokerImage, now_ms: i64) -> bool {
        let time_limit = i64::try_from(self.replacement.as_millis()).unwrap_or(i64::MAX);
        let is_over = |since: i64| now_ms.saturating_sub(since) >= time_limit;
        broker.drained || (broker.fenced && broker.away_since_ms.is_some_and(is_over))
    }
}

impl Known {
    /// Returns true if a group's voters are those of the image, or `None` if no leader reports the group.
    fn matches_image(&self, image: &ClusterImage, group: RaftGroupId) -> Option<bool> {
        self.groups.get(&group).map(|seen| !seen.is_changing && seen.voters == image.voters(group))
    }

    /// Returns true if a group's leader reports a broker as a voter.
    fn is_voter(&self, group: RaftGroupId, id: BrokerId) -> bool {
        self.groups.get(&group).is_some_and(|seen| seen.voters.iter().any(|voter| voter.broker() == id))
    }

    /// Returns the shards that have had no leader for `Policy::leaderless`. The planners no longer count on these
    /// shards.
    pub fn leaderless_shards(&self, policy: &Policy) -> BTreeSet<RaftGroupId> {
        let is_for_long = |(_, time): &(&RaftGroupId, &Duration)| **time >= policy.leaderless;
        self.leaderless.iter().filter(is_for_long).map(|(shard, _)| *shard).collect()
    }

    /// Returns true if a group can change its members: the leader and a majority are live.
    fn can_change_members(&self, image: &ClusterImage, group: RaftGroupId) -> bool {
        let is_live = |id: BrokerId| image.broker(id).is_some_and(|broker| !broker.fenced);
        self.groups.get(&group).is_some_and(|seen| {
            let live = seen.voters.iter().filter(|voter| is_live(voter.broker())).count();
            is_live(seen.leader) && live > seen.voters.len() / 2
        })
    }

    /// Returns how many more shards may start a membership change without exceeding `Policy::moves`. A change from or to
    /// a bad disk may never end, and does not count.
    fn free_changes(&self, image: &ClusterImage, policy: &Policy) -> usize {
        let is_stuck = |shard: &ShardImage| {
            self.groups.get(&shard.id).is_some_and(|seen| self.impaired.contains(&seen.leader))
                || shard.members.iter().any(|id| self.broken.contains(id) && !self.is_voter(shard.id, *id))
        };
        let is_moving = |shard: &&std::sync::Arc<ShardImage>| {
            self.matches_image(image, shard.id) == Some(false) && !is_stuck(shard)
        };
        policy.moves.saturating_sub(image.shards().filter(is_moving).count())
    }
}

/// Returns the number of `members` in the same rack as `broker`. Brokers without a rack count as one rack.
fn in_rack_of(image: &ClusterImage, broker: &BrokerImage, members: &[BrokerId]) -> usize {
    let others = members.iter().filter(|id| **id != broker.id).filter_map(|id| image.broker(*id));
    others.filter(|other| other.rack == broker.rack).count()
}
