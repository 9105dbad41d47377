//! The settings that a member of a Raft group starts with.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use model::{BrokerId, Cadence, Clock, RaftGroupId, SystemClock, TimerDelay};
use tokio::runtime::Handle;

use crate::transport::{Alone, Transport};
use crate::{CatchUp, LeaderProcess, MemberId};

/// Returns the vote that a rejoining member starts with, to be saved in its [journal](journal::GroupLog::save_vote).
/// The vote names a leader that the member has heard of, so that the member does not take the group for a new one.
pub fn vote_after(term: u64, leader: MemberId) -> bytes::Bytes {
    crate::core::encode_followed(term, leader)
}

/// Advances the term saved in a member's journal by `terms`. This is for a member whose journal was restored from an
/// older copy, so that the member does not use a term twice.
pub fn skip_terms(log: &journal::GroupLog, me: MemberId, terms: u64, done: journal::Done) {
    match log.state().vote.and_then(|vote| crate::core::encode_later(&vote, me, terms)) {
        Some(vote) => log.save_vote(vote, done),
        None => done(Ok(())), // the member has never voted
    }
}

/// The term in which a new group elects its first leader. Each founder has voted for itself in term 1.
pub const FIRST_ELECTED_TERM: u64 = 2;

/// The maximum number of bytes of unanswered proposals in one group; proposers wait above this limit. A client's
/// largest request (100 MiB) fits, with the bytes that an entry adds, even if all of it is for one group. An entry of
/// this size must fit in one message between brokers (`peer::MAX_MESSAGE_BYTES`).
pub const MAX_PROPOSED_BYTES: usize = 104 * 1024 * 1024;

/// The size of the journal's tail, in bytes, within which entries are retained for lagging members. A member that is
/// further behind copies the leader's state, which costs more. Without this limit, a member that is offline for a long
/// time would make the journal fill the disk.
pub const MAX_RETAINED_BYTES: u64 = 512 * 1024 * 1024;

/// The timeouts of heartbeats and elections. All members of a group should have the same: a leader's lease is safe only
/// if its followers wait at least as long.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Timings {
    /// Milliseconds between two heartbeats of a leader.
    pub heartbeat_ms: u64,
    /// The shortest random delay before a follower stands for election. The delay begins when the leader's lease ends.
    pub election_min_ms: u64,
    /// The longest such delay. It is also the length of a lease: followers vote for no other leader that long.
    pub election_max_ms: u64,
}

impl Timings {
    /// Returns how long a leader may serve reads locally, counted from when it sent a message that a majority responded
    /// to. This is 10% shorter than the lease that followers wait out, since their clocks may run faster than the
    /// leader's.
    pub(crate) fn lease(&self) -> Duration {
        Duration::from_millis(self.election_max_ms * 9 / 10)
    }
}

impl Default for Timings {
    /// With these values, a new leader is elected 0.9 to 1.2 s after the old leader's last heartbeat, and within 1.8 s
    /// if the first election fails. It is faster if the old leader's process is known to be gone
    /// ([`crate::Group::process_died`]). Five heartbeats in a row must be lost before a living leader is replaced.
    fn default() -> Self {
        Timings { heartbeat_ms: 150, election_min_ms: 300, election_max_ms: 600 }
    }
}

/// The settings that a group starts with on this broker.
#[derive(Clone, Debug)]
pub struct Config {
    /// The id of the group.
    pub group: RaftGroupId,
    /// This broker's identity as a member.
    pub me: MemberId,
    /// The first voters. They are used only while the group has no history at all.
    pub bootstrap: BTreeSet<MemberId>,
    /// The broker among the first voters that should win the first election.
    pub first_leader: Option<BrokerId>,
    /// The size of the largest proposal, and of all unanswered proposals together.
    pub max_proposed_bytes: usize,
    /// Bytes of unanswered proposals above which [`crate::Group::propose`] waits, if that is less than
    /// `max_proposed_bytes`. A larger proposal waits until it is the only one.
    pub proposal_budget_bytes: usize,
    /// The connection to the other members.
    pub transport: Arc<dyn Transport>,
    /// Identifies this broker's process, and differs after each restart. Other members use it to check whether a
    /// process that died is the one that was leading.
    pub incarnation: u64,
    /// The last [leader](crate::Group::leader_process) that this member followed before its start, if that is known.
    pub followed: Option<LeaderProcess>,
    /// The timeouts of heartbeats and elections.
    pub timings: Timings,
    /// The wall clock. A leader uses it to detect that its machine was suspended.
    pub clock: Arc<dyn Clock>,
    /// The thread for everything but the state machine, which never blocks. With `None`, all runs on the group's worker.
    pub replication_thread: Option<Handle>,
    /// The times of heartbeats.
    pub cadence: Cadence,
    /// The measured delay of this process's timers. The greater the delay, the longer a follower waits for its leader.
    pub lateness: Arc<TimerDelay>,
    /// The size of the journal's tail, in bytes over all groups, within which entries that another member lacks are
    /// retained after a checkpoint.
    pub max_retained_bytes: u64,
    /// Copies another member's state to this broker.
    pub catch_up: Arc<dyn CatchUp>,
}

impl Config {
    /// Returns the bytes of unanswered proposals above which proposers wait.
    pub(crate) fn budget_bytes(&self) -> usize {
        self.proposal_budget_bytes.min(self.max_proposed_bytes)
    }

    /// Returns the settings of a group whose only voter is this broker.
    pub fn single(group: RaftGroupId, me: MemberId) -> Self {
        let bootstrap = BTreeSet::from([me]);
        Config {
            group,
            me,
            bootstrap,
            first_leader: None,
            max_proposed_bytes: MAX_PROPOSED_BYTES,
            proposal_budget_bytes: MAX_PROPOSED_BYTES,
            transport: Arc::new(Alone),
            incarnation: 0,
            followed: None,
            timings: Timings::default(),
            clock: Arc::new(SystemClock),
            replication_thread: None,
            cadence: Cadence::default(),
            lateness: Arc::default(),
            max_retained_bytes: MAX_RETAINED_BYTES,
            catch_up: Arc::new(Alone),
        }
    }
}
