//! The lease that a member grants to its leader. During the lease the member votes for no other candidate, so that the
//! leader may serve reads locally. This module enforces the lease in place of openraft, which ties it to the timeouts
//! of an election.
//!
//! * A heartbeat renews the lease without waiting for the disk. So a slow disk costs no leader its majority.
//! * A lease outlives the process that granted it. So a restarted member grants no vote for the duration of a lease,
//!   unless the candidate is the leader that holds the lease.
//! * A candidate may claim that the leader's lease has ended, because the leader is transferring its leadership or is
//!   dead. The candidate can be wrong: a firewall that rejects connections makes a live leader look dead. So a voter
//!   accepts the claim only if it has learned of the transfer or the death itself.

use std::time::Duration;

use model::Mutex;
use openraft::async_runtime::watch::WatchReceiver;
use tokio::sync::watch;
use tokio::time::{Instant, timeout};

use super::encoding::decode_vote;
use super::{Failure, Raft, SharedMember, is_in_lease, messages};
use crate::MemberId;
use crate::transport::{Append, ElectionRequest, Reply, TermVote};

/// How long a voter waits to learn for itself that its leader's lease has ended. All members learn this within
/// milliseconds, but the candidate's request may arrive first.
const LEASE_END_TIMEOUT: Duration = Duration::from_millis(100);

/// The state that decides whether this member may vote, besides the leader that it has heard last.
#[derive(Debug)]
pub(super) struct Lease {
    started: Instant,
    /// The candidate that had this member's vote before the broker restarted. It may lead even if the journal does not
    /// say so, because that mark is saved late.
    pub(super) before_start: Option<TermVote>,
    /// The last leader that is known to need no lease any more.
    ended: watch::Sender<Option<TermVote>>,
    vote_saved_at: Mutex<Option<Instant>>,
    /// The term of this member's last candidacy. It is sent before the vote is saved.
    pub(super) candidacy: watch::Sender<u64>,
}

impl Lease {
    /// Creates the state of a member that starts with this vote in its journal.
    pub(super) fn new(me: MemberId, vote: Option<&[u8]>) -> Self {
        let vote = vote.and_then(decode_vote).map(|vote| messages::term_vote(&vote));
        let started = Instant::now();
        Lease {
            started,
            before_start: vote.filter(|vote| vote.candidate != me),
            ended: watch::Sender::new(None),
            vote_saved_at: Mutex::new(Some(started)),
            candidacy: watch::Sender::new(0),
        }
    }

    /// Notes that a leader needs no lease any more: it transfers its leadership, or its process is dead.
    pub(super) fn end(&self, leader: TermVote) {
        self.ended.send_replace(Some(leader));
    }

    /// Returns true if the leader of `term` is known to need no lease any more.
    pub(super) fn has_ended_in(&self, term: u64) -> bool {
        self.ended.borrow().is_some_and(|leader| leader.term == term)
    }

    /// Returns the time at which the last vote was saved, or `None` while one is being saved.
    pub(super) fn vote_saved_at(&self) -> Option<Instant> {
        *self.vote_saved_at.lock()
    }

    /// Awaits the write of a vote, and records when it ends.
    pub(super) async fn while_saving_vote<T>(&self, write: impl Future<Output = T>) -> T {
        *self.vote_saved_at.lock() = None;
        let result = write.await;
        *self.vote_saved_at.lock() = Some(Instant::now());
        result
    }
}

/// Returns the leader that this member follows, and the end of its lease, which may be in the past.
pub(super) fn granted(raft: &Raft, shared: &SharedMember) -> Option<(TermVote, Instant)> {
    let term = raft.server_metrics().borrow_watched().vote.leader_id.term;
    let is_current = |(leader, _): &(TermVote, Instant)| leader.term >= term;
    let before_start = shared.lease.before_start.map(|leader| (leader, shared.lease.started));
    let (leader, heard) = shared.leader_heard().filter(is_current).or(before_start.filter(is_current))?;
    Some((leader, heard + Duration::from_millis(shared.timings.election_max_ms)))
}

/// Passes an append to openraft, which responds once the entries up to its last one are on the disk. So a heartbeat does not
/// wait for later entries.
pub(super) async fn append(raft: &Raft, shared: &SharedMember, append: Append) -> Result<Reply, Failure> {
    shared.heard(&append);
    Ok(messages::append_reply(&raft.append_entries(messages::append_request(append)?).await?))
}

/// Answers a request for a pre-vote, which changes nothing here, and does not wait for the disk.
pub(super) async fn pre_vote(raft: &Raft, shared: &SharedMember, candidacy: ElectionRequest) -> Reply {
    let is_granted = may_vote(raft, shared, &candidacy).await
        && shared.lease.vote_saved_at().is_some()
        && candidacy.last.map(messages::comparable) >= shared.last_entry();
    reply(raft, shared, is_granted)
}

/// Answers a request for a vote.
pub(super) async fn vote(raft: &Raft, shared: &SharedMember, candidacy: ElectionRequest) -> Result<Reply, Failure> {
    // This comes first, since no heartbeat may be answered between the check of the lease and the vote.
    let own = raft.with_raft_state(|state| *state.vote_ref()).await?;
    if !may_vote(raft, shared, &candidacy).await {
        return Ok(reply(raft, shared, false));
    }
    Ok(messages::vote_reply(&raft.vote(messages::vote_request(candidacy, own)).await?))
}

/// Returns true if no leader relies on a lease from this member. The leader itself may get the vote, since a leader never
/// resumes its old term.
async fn may_vote(raft: &Raft, shared: &SharedMember, candidacy: &ElectionRequest) -> bool {
    let is_free = |ended: &Option<TermVote>| {
        granted(raft, shared).is_none_or(|(leader, until)| {
            until <= Instant::now()
                || leader.candidate == candidacy.term_vote.candidate
                || (candidacy.transferred && *ended == Some(leader))
        })
    };
    let mut ended = shared.lease.ended.subscribe();
    if candidacy.transferred {
        timeout(LEASE_END_TIMEOUT, ended.wait_for(is_free)).await.ok(); // checked again below
    }
    let own = messages::term_vote(&raft.server_metrics().borrow_watched().vote);
    let leads = own.elected && own.candidate == shared.me;
    let has_own_lease = leads && !shared.has_ended_own_lease(own.term) && is_in_lease(raft, shared);
    is_free(&ended.borrow()) && !has_own_lease && !shared.has_missed_repair(candidacy)
}

/// Returns a reply with this member's last entry. After the death of a leader, the other members compare it with theirs.
fn reply(raft: &Raft, shared: &SharedMember, granted: bool) -> Reply {
    let term_vote = messages::term_vote(&raft.server_metrics().borrow_watched().vote);
    Reply::Vote { term_vote, last: shared.last_entry(), granted }
}
