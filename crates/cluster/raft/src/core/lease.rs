//! The lease that a member grants to its leader. During the lease the member votes for no other candidate, so that the
//! leader may serve reads locally. openraft keeps the lease; this module adds what openraft does not know:
//!
//! * A lease outlives the process that granted it. So a restarted member grants no vote for the duration of a lease,
//!   unless the candidate is the leader that holds the lease.
//! * A candidate may claim that the leader's lease has ended, because the leader is transferring its leadership or is
//!   dead. The candidate can be wrong: a firewall that rejects connections makes a live leader look dead. So a voter
//!   accepts the claim only if it has learned of the transfer or the death itself.

use std::time::Duration;

use openraft::async_runtime::watch::WatchReceiver;
use tokio::sync::watch;
use tokio::time::{Instant, timeout};

use super::encoding::decode_vote;
use super::types::entry_id;
use super::{Failure, Raft, SharedMember, messages};
use crate::MemberId;
use crate::transport::{ElectionRequest, Reply, TermVote};

/// How long a voter waits to learn for itself that its leader's lease has ended. All members learn this within
/// milliseconds, but the candidate's request may arrive first.
const LEASE_END_TIMEOUT: Duration = Duration::from_millis(100);

/// The lease state that openraft does not track: a lease granted before a restart, and a lease that ended early.
#[derive(Debug)]
pub(super) struct Lease {
    started: Instant,
    /// The leader that this member followed before the broker restarted.
    before_start: Option<TermVote>,
    /// The last leader that is known to need no lease any more.
    ended: watch::Sender<Option<TermVote>>,
}

impl Lease {
    /// Creates the state of a member that starts with this vote in its journal.
    pub(super) fn new(me: MemberId, vote: Option<&[u8]>) -> Self {
        let vote = vote.and_then(decode_vote).map(|vote| messages::term_vote(&vote));
        let before_start = vote.filter(|vote| vote.elected && vote.candidate != me);
        Lease { started: Instant::now(), before_start, ended: watch::Sender::new(None) }
    }

    /// Returns the leader that this member followed before the restart, unless that leader's lease is known to have
    /// ended.
    pub(super) fn before_start(&self) -> Option<TermVote> {
        self.before_start.filter(|leader| *self.ended.borrow() != Some(*leader))
    }

    /// Returns the latest time at which this member may have granted a lease to the leader of `term` before the
    /// restart.
    pub(super) fn granted(&self, term: u64) -> Option<Instant> {
        self.before_start().filter(|leader| leader.term == term).map(|_| self.started)
    }

    /// Notes that a leader needs no lease any more: it transfers its leadership, or its process is dead.
    pub(super) fn end(&self, leader: TermVote) {
        self.ended.send_replace(Some(leader));
    }
}

/// Answers a request for a pre-vote, which changes nothing here.
pub(super) async fn pre_vote(raft: &Raft, shared: &SharedMember, candidacy: ElectionRequest) -> Result<Reply, Failure> {
    if is_bound(shared, candidacy.term_vote.candidate) || shared.has_missed_repair(&candidacy) {
        return reject(raft).await;
    }
    Ok(messages::vote_reply(&raft.pre_vote(messages::vote_request(candidacy)).await?))
}

/// Answers a request for a vote.
pub(super) async fn vote(raft: &Raft, shared: &SharedMember, mut candidacy: ElectionRequest) -> Result<Reply, Failure> {
    candidacy.transferred = candidacy.transferred && has_ended(raft, shared).await?;
    if (!candidacy.transferred && is_bound(shared, candidacy.term_vote.candidate))
        || shared.has_missed_repair(&candidacy)
    {
        return reject(raft).await;
    }
    Ok(messages::vote_reply(&raft.vote(messages::vote_request(candidacy)).await?))
}

/// Returns true if `candidate` must not get the vote, because a leader may still rely on a lease that this member
/// granted before its restart. That leader itself may get the vote, since a leader never resumes its old term.
fn is_bound(shared: &SharedMember, candidate: MemberId) -> bool {
    let lasts = shared.lease.started.elapsed() < Duration::from_millis(shared.timings.election_max_ms);
    lasts && shared.lease.before_start().is_some_and(|leader| leader.candidate != candidate)
}

/// Returns true if this member knows that its leader needs no lease any more.
async fn has_ended(raft: &Raft, shared: &SharedMember) -> Result<bool, Failure> {
    let leader = messages::term_vote(&raft.with_raft_state(|state| *state.vote_ref()).await?);
    if !leader.elected {
        return Ok(true); // candidates have no lease
    }
    if leader.candidate == shared.me {
        return Ok(shared.has_ended_own_lease(leader.term));
    }
    let mut ended = shared.lease.ended.subscribe();
    let has_ended = timeout(LEASE_END_TIMEOUT, ended.wait_for(|ended| *ended == Some(leader))).await;
    Ok(matches!(has_ended, Ok(Ok(_))))
}

/// Rejects a vote. The reply contains this member's last entry all the same: after the death of a leader, the other
/// members compare it with theirs.
async fn reject(raft: &Raft) -> Result<Reply, Failure> {
    let vote = raft.with_raft_state(|state| *state.vote_ref()).await?;
    let last = raft.data_metrics().borrow_watched().last_log.map(entry_id);
    Ok(Reply::Vote { term_vote: messages::term_vote(&vote), last, granted: false })
}
