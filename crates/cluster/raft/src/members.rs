//! The members of a Raft group, and the progress of their logs.

use std::collections::BTreeSet;
use std::time::Duration;

use journal::EntryId;
use tokio::time::Instant;

use crate::MemberId;

/// The members of a group, according to the last membership in its log.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Members {
    /// The voters. During a change of voters there are two sets, and a commit needs a majority of each. The list is
    /// empty on a broker that has not heard of the group yet.
    pub voters: Vec<BTreeSet<MemberId>>,
    /// The learners: members that receive entries but do not vote.
    pub learners: BTreeSet<MemberId>,
    /// True if this membership is committed. If not, another leader may undo it.
    pub committed: bool,
}

impl Members {
    /// Returns all voters and learners.
    pub fn all(&self) -> BTreeSet<MemberId> {
        self.voters.iter().flatten().chain(&self.learners).copied().collect()
    }

    /// Returns true if no change of members is under way.
    pub fn is_settled(&self) -> bool {
        self.committed && self.voters.len() == 1
    }

    /// Returns the voters, of both sets during a change.
    pub fn all_voters(&self) -> BTreeSet<MemberId> {
        self.voters.iter().flatten().copied().collect()
    }
}

/// The facts about a member's log that decide an election.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct LogSummary {
    /// The last entry. A member votes only for a candidate whose last entry is at least as new as its own.
    pub last: Option<EntryId>,
    /// The voters that the member would request votes from, as in [`Members::voters`].
    pub voters: Vec<BTreeSet<MemberId>>,
}

/// The process that has led a term.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct LeaderProcess {
    /// The term.
    pub term: u64,
    /// See [`Config::incarnation`](crate::Config::incarnation).
    pub incarnation: u64,
}

/// The extent of a member's log.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct LogProgress {
    /// The index after the last entry.
    pub end: u64,
    /// The index after the last entry that went to the state machine. All entries before it are committed. The last
    /// ones may still wait for room on the state machine's disk.
    pub applied: u64,
}

/// Another member, as the leader knows it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Follower {
    /// The member's identity. It may be a voter or a learner.
    pub member: MemberId,
    /// The last entry that the member is known to have on its disk.
    pub matched: Option<EntryId>,
    /// The last time at which the member had all entries that the leader had then, or `None` if never in this leader's
    /// term. Kafka's `replica.lag.time.max.ms` is compared with this time to decide if a replica is in sync.
    pub caught_up: Option<Instant>,
    /// The time at which the leader sent the latest message that the member answered. Leases count from it.
    pub heard: Option<Instant>,
    /// The time at which the leader last learned that a process of the member's broker is dead.
    pub(crate) died: Option<Instant>,
    /// The index after the last entry of the latest state that the leader has offered to the member.
    pub(crate) offered_end: Option<u64>,
}

impl Follower {
    /// Returns true if the member's current process has had all of the leader's entries within this time.
    pub fn keeps_up(&self, within: Duration) -> bool {
        self.caught_up > self.died && self.caught_up.is_some_and(|at| at.elapsed() <= within)
    }

    /// Returns true if this leader has offered its state to the member, which lacked purged entries.
    pub fn has_needed_state(&self) -> bool {
        self.offered_end.is_some()
    }

    /// Returns true if the member's current process has answered this leader.
    pub(crate) fn has_answered(&self) -> bool {
        self.heard > self.died
    }

    /// Returns the index of the first entry that the member needs.
    pub(crate) fn needed_from(&self) -> u64 {
        EntryId::index_after(self.matched).max(self.offered_end.unwrap_or(0))
    }
}
