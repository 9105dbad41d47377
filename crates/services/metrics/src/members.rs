//! The Raft groups with a member on this broker: the controller and the shards.

use model::Times;
use raft::{Group, StateMachine};

use crate::service::Metrics;

/// This broker's member of a Raft group.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RaftMember {
    /// The group's number. 0 is the controller, all others are shards.
    pub group: u32,
    /// The `node.id` of the leader, or `None` if this member knows none.
    pub leader: Option<i32>,
    /// True if this member leads.
    pub leads: bool,
    /// The current term. It grows with each election.
    pub term: u64,
    /// The number of voters.
    pub voters: usize,
    /// The number of entries appended to the log since the group was created.
    pub end: u64,
    /// The number of these entries that are applied here.
    pub applied: u64,
    /// On the leader: the number of entries by which the slowest voter lags. `None` on other members, and while the
    /// leader does not know the position of every voter.
    pub lag: Option<u64>,
    /// The durations of applying committed entries, with one sample for each batch of entries.
    pub applies: Times,
}

impl Metrics {
    pub(crate) fn raft_members(&self) -> Vec<RaftMember> {
        let shards = self.shards.load();
        let shards = shards.values().map(|here| self.raft_member(here.shard.group()));
        [self.raft_member(&self.controller.group())].into_iter().chain(shards).collect()
    }

    fn raft_member<S: StateMachine>(&self, group: &Group<S>) -> RaftMember {
        let status = *group.status().borrow();
        let reach = group.reach();
        let voters = group.members().all_voters();
        let leads = status.ready && status.leader == Some(self.id());
        let followers = group.followers();
        let behind = followers.iter().filter(|follower| voters.contains(&follower.member)).map(|follower| {
            let end = follower.matched.map(|id| id.index + 1)?;
            Some(reach.end.saturating_sub(end))
        });
        let lag = behind.collect::<Option<Vec<u64>>>().map(|behind| behind.into_iter().max().unwrap_or(0));
        RaftMember {
            group: group.id().0,
            leader: status.leader.map(|id| id.0),
            leads,
            term: status.term,
            voters: voters.len(),
            end: reach.end,
            applied: reach.applied,
            lag: lag.filter(|_| leads),
            applies: group.apply_times(),
        }
    }
}
