//! Decides when this member stands for election. openraft's own timer is off, because it assumes a fast disk.
//!
//! An election takes as long as the members need to save their votes, and no timeout ends it. Instead, a member that is
//! saving a vote neither stands nor grants a [pre-vote](super::lease::pre_vote), and nobody stands without a majority
//! of pre-votes. So a second election begins only if a majority has finished its part in the first one. For that, the
//! voters must hear of a candidate [at once](request_votes_early), and not when it has saved its own vote.

use std::collections::BTreeSet;
use std::future::pending;
use std::sync::Arc;
use std::time::Duration;

use futures::StreamExt;
use futures::stream::FuturesUnordered;
use journal::EntryId;
use model::BrokerId;
use openraft::async_runtime::watch::WatchReceiver;
use openraft::raft::TransferLeaderRequest;
use tokio::time::{Instant, sleep, sleep_until, timeout};

use super::peer::Peer;
use super::{Raft, SharedMember, members, messages};
use crate::MemberId;
use crate::transport::{ElectionRequest, Reply, Request, TermVote};

/// The maximum time for other voters to report their last entry after the leader has died.
const LAST_ENTRY_TIMEOUT: Duration = Duration::from_millis(50);

/// How long this member delays its candidacy for each voter that is a better candidate: one with more entries, or with
/// as many and a lower id.
const ELECTION_DELAY: Duration = Duration::from_millis(100);

/// The head start of a new group's preferred leader, which may start its replica later than the others. The winner of
/// the [first election](crate::FIRST_ELECTED_TERM) would otherwise be the one whose random delay ends first.
const HEAD_START: Duration = Duration::from_millis(1800);

/// The interval at which the preferred leader asks if the other founders have started.
const HEAD_START_INTERVAL: Duration = Duration::from_millis(20);

/// Stands for election whenever no leader has been heard for too long. Runs until it is dropped.
pub(super) async fn run(raft: &Raft, shared: &Arc<SharedMember>, first_leader: Option<BrokerId>) {
    futures::join!(stand_when_due(raft, shared, first_leader), request_votes_early(raft, shared));
}

/// Requests the votes while this candidate saves its own. openraft repeats the requests afterwards, and counts only the
/// replies to those. So it does no harm if this member crashes before its vote is saved.
async fn request_votes_early(raft: &Raft, shared: &Arc<SharedMember>) {
    let mut candidacies = shared.lease.candidacy.subscribe();
    while candidacies.changed().await.is_ok() {
        let term_vote = TermVote { term: *candidacies.borrow_and_update(), candidate: shared.me, elected: false };
        let transferred = shared.lease.has_ended_in(term_vote.term - 1);
        let request = Request::Vote(ElectionRequest { term_vote, last: shared.last_entry(), transferred });
        let time_limit = Duration::from_millis(shared.timings.election_min_ms);
        call_voters(shared, members(raft).all_voters(), &request, time_limit).count().await;
    }
}

async fn stand_when_due(raft: &Raft, shared: &Arc<SharedMember>, first_leader: Option<BrokerId>) {
    let mut server = raft.server_metrics();
    let mut random = fastrand::Rng::with_seed(shared.seed());
    let mut attempted = Instant::now();
    loop {
        let delay = Duration::from_millis(random.u64(shared.timings.election_min_ms..shared.timings.election_max_ms));
        let due = || {
            let from = without_leader_from(raft, shared);
            let vote = raft.server_metrics().borrow_watched().vote;
            match first_leader.filter(|_| vote.leader_id.term <= 1 && !vote.committed) {
                Some(first) if first != shared.me.broker() => {
                    attempted.max(from + HEAD_START + shared.lateness.time_limit()) + delay
                }
                Some(_) if attempted < from + HEAD_START => attempted.max(from) + HEAD_START_INTERVAL,
                _ => attempted.max(from) + delay,
            }
        };
        while !may_stand(raft, shared) || due() > Instant::now() {
            if may_stand(raft, shared) {
                // While a leader is heard, all groups look at the same moments, so that an idle broker wakes up rarely.
                let next_look = shared.cadence.next(Duration::from_millis(shared.timings.election_max_ms));
                sleep_until(due().min(next_look)).await;
            } else if server.changed().await.is_err() {
                pending::<()>().await;
            }
        }
        // A leader or another candidate may be heard while the pre-votes are collected.
        if wins_pre_vote(raft, shared, members(raft).all_voters(), false).await && due() <= Instant::now() {
            raft.trigger().elect(false).await.ok(); // fails only if the group has ended
        }
        attempted = Instant::now();
    }
}

/// Returns true if this member votes and does not lead. A voter that is being removed stands until that is committed,
/// because it may have the only log that can win.
fn may_stand(raft: &Raft, shared: &SharedMember) -> bool {
    let server = raft.server_metrics();
    let server = server.borrow_watched();
    let memberships = [&server.membership_config, &server.committed_membership_config];
    server.current_leader != Some(shared.me)
        && server.membership_config.nodes().any(|(member, ())| *member != shared.me)
        && memberships.iter().any(|it| it.voter_ids().any(|voter| voter == shared.me))
}

/// Returns the time at which this member stops waiting for its leader, or for the candidate that has its vote.
fn without_leader_from(raft: &Raft, shared: &SharedMember) -> Instant {
    let voted = shared.lease.vote_saved_at().unwrap_or_else(Instant::now);
    let leased = super::lease::granted(raft, shared).map(|(_, until)| until + shared.lateness.time_limit());
    voted.max(leased.unwrap_or(voted))
}

/// Returns true if this member and the `asked` voters that would vote for it are a majority.
async fn wins_pre_vote(raft: &Raft, shared: &Arc<SharedMember>, asked: BTreeSet<MemberId>, transferred: bool) -> bool {
    let members = members(raft);
    let mut granted = BTreeSet::from([shared.me]);
    let time_limit = Duration::from_millis(shared.timings.election_min_ms);
    let mut replies = call_voters(shared, asked, &pre_vote(shared, transferred), time_limit);
    while !members.voters.iter().all(|voters| (voters & &granted).len() > voters.len() / 2) {
        let Some(reply) = replies.next().await else { return false };
        granted.extend(reply.filter(|reply| reply.is_granted).map(|reply| reply.voter));
    }
    true
}

/// A voter's response to a request for a vote or a pre-vote.
struct Ballot {
    voter: MemberId,
    last: Option<EntryId>,
    is_granted: bool,
}

fn pre_vote(shared: &SharedMember, transferred: bool) -> Request {
    // Earlier versions reject a pre-vote for an old term. A candidate learns the current term only from the real vote.
    let term_vote = TermVote { term: u64::MAX, candidate: shared.me, elected: false };
    Request::PreVote(ElectionRequest { term_vote, last: shared.last_entry(), transferred })
}

/// Sends a request for a vote or a pre-vote to each other voter. A voter that does not respond in time yields `None`.
fn call_voters(
    shared: &Arc<SharedMember>,
    voters: BTreeSet<MemberId>,
    request: &Request,
    time_limit: Duration,
) -> FuturesUnordered<impl Future<Output = Option<Ballot>> + use<>> {
    let call = |voter| {
        let (peer, request) = (Peer::new(voter, shared.clone()), request.clone());
        let read = move |reply| match reply {
            Reply::Vote { last, granted, .. } => Some(Ballot { voter, last, is_granted: granted }),
            _ => None,
        };
        async move { timeout(time_limit, peer.call(request, read)).await.ok()?.ok() }
    };
    voters.into_iter().filter(|voter| *voter != shared.me).map(call).collect()
}

/// Starts an election immediately if this member's leader was the process `incarnation` of `broker`, which is known to
/// be dead.
///
/// Nobody needs to wait for the lease of a dead leader, so the request for votes is marked as a leadership transfer. A
/// lease lets a leader answer reads by itself. A dead process answers nothing, and the broker's next process never
/// resumes the old term. The other voters must have heard of the death too, see [`lease`](super::lease).
///
/// The leader's appends carry its incarnation. So a late report of a death can't disturb a broker that has restarted
/// and was elected again. Even if the report is wrong, Raft's usual rules on terms and majorities decide who leads and
/// which entries survive.
pub(super) async fn process_died(raft: &Raft, shared: &Arc<SharedMember>, broker: i32, incarnation: u64) {
    shared.progress.lock().note_death(broker, Instant::now());
    let Some(gone) = shared.dead_leader(incarnation).filter(|term_vote| term_vote.candidate.broker == broker) else {
        return;
    };
    shared.lease.end(gone); // so that this member may vote for another one at once
    let Ok(vote) = raft.with_raft_state(|state| *state.vote_ref()).await else { return };
    let mut voters = members(raft).all_voters();
    voters.remove(&gone.candidate);
    if vote != messages::vote(gone) || !voters.contains(&shared.me) {
        return; // this member has heard of another leader or candidate since, or is a learner
    }
    let better = count_better_candidates(shared, voters.clone()).await;
    sleep(ELECTION_DELAY * better).await;
    if better > 0 && !wins_pre_vote(raft, shared, voters, true).await {
        return; // a better candidate is still saving its vote
    }
    // The request names the vote that it replaces. If this member has voted for another candidate meanwhile, nothing
    // happens.
    if let Ok(Err(err)) = raft.handle_transfer_leader(TransferLeaderRequest::new(vote, shared.me, None)).await {
        tracing::debug!("raft group {}: does not stand for election: {err}", shared.group);
    }
}

/// Counts the other voters that have more entries than this member, or as many and a lower id.
async fn count_better_candidates(shared: &Arc<SharedMember>, voters: BTreeSet<MemberId>) -> u32 {
    let last = shared.last_entry();
    let replies: Vec<_> = call_voters(shared, voters, &pre_vote(shared, false), LAST_ENTRY_TIMEOUT).collect().await;
    let is_better = |other: &Ballot| other.last > last || (other.last == last && other.voter < shared.me);
    replies.into_iter().flatten().filter(is_better).count() as u32
}
