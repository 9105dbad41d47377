//! Transfers leadership to another member. Also has the queries about the group: its members, their progress, the
//! majority and the lease.

use std::time::Duration;

use journal::EntryId;
use openraft::LogIdOptionExt;
use openraft::async_runtime::watch::WatchReceiver;
use openraft::raft::VoteRequest;
use tokio::time::{Instant, sleep, timeout};

use super::progress::Moment;
use super::types::entry_id;
use super::{Raft, SharedMember, messages};
use crate::transport::TermVote;
use crate::{ChangeError, Follower, LogProgress, MemberId, Members};

/// Entries that a voter may lack when leadership is transferred to it. The group writes nothing until it has them.
const MAX_SUCCESSOR_LAG: u64 = 1000;
/// The maximum time for a voter to come within [`MAX_SUCCESSOR_LAG`].
const SUCCESSOR_TIMEOUT: Duration = Duration::from_secs(1);
/// The interval at which the voters' progress is polled.
const POLL_INTERVAL: Duration = Duration::from_millis(10);

/// Transfers leadership to the voter with the longest log, among those that `may` accepts. Returns that voter.
pub(super) async fn transfer_leadership(
    raft: &Raft,
    shared: &SharedMember,
    may: &(dyn Fn(MemberId) -> bool + Sync),
) -> Result<MemberId, ChangeError> {
    let group = shared.group;
    let (to, term) = successor(raft, shared, may).await?;
    // Must come before the transfer: as soon as the others hear of it, they no longer wait for our lease to end.
    shared.end_own_lease(term);
    let stopped = |_| ChangeError::Stopped { group };
    raft.trigger().transfer_leader(to).await.map_err(stopped)?;
    let time_limit = Duration::from_millis(shared.timings.election_max_ms * 3);
    model::spawn(step_down_after(time_limit, raft.clone(), term, to)); // the caller may stop waiting
    let mut server = raft.server_metrics();
    let elected = async {
        loop {
            let (leader, now) = {
                let server = server.borrow_watched();
                (server.current_leader, server.vote.leader_id.term)
            };
            match leader {
                Some(leader) if leader == to => return Ok(to),
                Some(leader) if now > term => {
                    return Err(ChangeError::NotLeader { group, leader: Some(leader.broker()) });
                }
                _ => {}
            }
            server.changed().await.map_err(|_| ChangeError::Stopped { group })?;
        }
    };
    timeout(time_limit, elected).await.unwrap_or(Err(ChangeError::TimedOut { group }))
}

/// Ends a leader's `term` by a vote for its successor, unless it has ended within the time limit. Without its election
/// timer, openraft never cancels a transfer. So the leader would neither lead nor stand again, although it may have the only
/// log that can win.
async fn step_down_after(time_limit: Duration, raft: Raft, term: u64, successor: MemberId) {
    sleep(time_limit).await;
    let last_log_id = raft.data_metrics().borrow_watched().last_log;
    let vote = messages::vote(TermVote { term: term + 1, candidate: successor, elected: false });
    let leadership_transfer_from = Some(raft.server_metrics().borrow_watched().vote);
    // openraft rejects this after any other vote, and checks the successor's log when that asks for the vote.
    raft.vote(VoteRequest { vote, last_log_id, leadership_transfer_from }).await.ok();
}

/// Finds a voter that responds and has nearly all entries. Returns that voter and the current term.
async fn successor(
    raft: &Raft,
    shared: &SharedMember,
    may: &(dyn Fn(MemberId) -> bool + Sync),
) -> Result<(MemberId, u64), ChangeError> {
    let group = shared.group;
    let deadline = Instant::now() + SUCCESSOR_TIMEOUT;
    loop {
        let (leader, term, voters) = {
            let server = raft.server_metrics();
            let server = server.borrow_watched();
            // During a change of voters only the newer set counts: the others are about to lose their votes.
            let newest = server.membership_config.membership().get_joint_config().last().cloned();
            (server.current_leader, server.vote.leader_id.term, newest.unwrap_or_default())
        };
        if leader != Some(shared.me) {
            return Err(ChangeError::NotLeader { group, leader: leader.map(MemberId::broker) });
        }
        let (followers, end) = followers(raft, shared);
        let answers = |follower: &&Follower| follower.heard.is_some_and(|at| at.elapsed() < shared.timings.lease());
        let best = followers.iter().filter(|follower| voters.contains(&follower.member) && may(follower.member));
        // A follower that must install a snapshot may lack only a few entries, but gigabytes of state.
        let gets_entries = |it: &&Follower| EntryId::index_after(it.matched) >= shared.purged().max(shared.given_up());
        let best = best.filter(answers).filter(gets_entries).max_by_key(|follower| follower.matched.map(|id| id.index));
        match best {
            Some(best) if EntryId::index_after(best.matched) + MAX_SUCCESSOR_LAG >= end => {
                return Ok((best.member, term));
            }
            _ if Instant::now() >= deadline => return Err(ChangeError::NoSuccessor { group }),
            _ => sleep(POLL_INTERVAL).await,
        }
    }
}

/// Returns the other members as the leader knows them, and the index after the log's last entry. The list is empty if
/// this member does not lead.
pub(crate) fn followers(raft: &Raft, shared: &SharedMember) -> (Vec<Follower>, u64) {
    let (term, data) = (raft.server_metrics().borrow_watched().vote.leader_id.term, raft.data_metrics());
    let data = data.borrow_watched();
    let Some(matched) = &data.replication else { return (Vec::new(), 0) };
    let progress = shared.progress.lock();
    let others = matched.iter().filter(|(voter, _)| **voter != shared.me);
    let followers = others.map(|(member, matched)| progress.follower(term, *member, matched.map(entry_id)));
    (followers.collect(), data.last_log.next_index())
}

/// Returns the index after this member's last entry, and the index after the last entry passed to the state machine.
pub(crate) fn reach(raft: &Raft, shared: &SharedMember) -> LogProgress {
    let applied = shared.backlog.reached();
    // openraft publishes its state a moment after it has passed entries on.
    LogProgress { end: raft.data_metrics().borrow_watched().last_log.next_index().max(applied), applied }
}

/// Returns the members according to the last membership in the log.
pub(crate) fn members(raft: &Raft) -> Members {
    let server = raft.server_metrics();
    let server = server.borrow_watched();
    let (now, committed) = (&server.membership_config, &server.committed_membership_config);
    let membership = now.membership();
    Members {
        voters: membership.get_joint_config().clone(),
        learners: membership.non_write_voter_ids().collect(),
        committed: now.log_id() == committed.log_id(),
    }
}

/// Returns the size of a majority. During a change of voters it is the majority of the larger set.
pub(crate) fn majority(raft: &Raft) -> usize {
    let server = raft.server_metrics();
    let server = server.borrow_watched();
    let configs = server.membership_config.membership().get_joint_config();
    configs.iter().map(|voters| voters.len() / 2 + 1).max().unwrap_or(0)
}

/// Returns true if a majority has answered messages that this leader sent within the lease. None of that majority votes
/// for another candidate yet.
pub(crate) fn is_in_lease(raft: &Raft, shared: &SharedMember) -> bool {
    let server = raft.server_metrics();
    let server = server.borrow_watched();
    let (term, progress) = (server.vote.leader_id.term, shared.progress.lock());
    let now = Moment::now(&*shared.clock);
    let answered = |voter: &&MemberId| {
        let heard = || progress.answered_at(term, **voter).is_some_and(|sent| now.since(sent) < shared.timings.lease());
        **voter == shared.me || heard()
    };
    let mut configs = server.membership_config.membership().get_joint_config().iter();
    configs.all(|voters| voters.iter().filter(answered).count() > voters.len() / 2)
}

/// Waits until this many members have the entry at `index`.
pub(super) async fn replicated_to(
    raft: &Raft,
    shared: &SharedMember,
    index: u64,
    members: usize,
) -> Result<(), ChangeError> {
    let group = shared.group;
    let mut data = raft.data_metrics();
    loop {
        let holders = {
            let data = data.borrow_watched();
            data.replication
                .as_ref()
                .map(|matched| matched.values().flatten().filter(|matched| matched.index >= index).count())
        };
        match holders {
            None => return Err(ChangeError::NotLeader { group, leader: None }),
            Some(holders) if holders >= members => return Ok(()),
            Some(_) => data.changed().await.map_err(|_| ChangeError::Stopped { group })?,
        }
    }
}
