//! Changes the members of a Raft group (joint consensus), one safe step after another.
//!
//! Each step starts from the last membership in the log. So a call may be interrupted, or the leader may die, at any
//! time: the next call resumes the change, even on another leader.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use journal::EntryId;
use openraft::ChangeMembers;
use openraft::error::ChangeMembershipError::UncommittedLeaderLog;
use openraft::error::{ClientWriteError, RaftError};
use tokio::time::{Instant, sleep, timeout};

use super::leadership_transfer::transfer_leadership;
use super::types::Types;
use super::{Raft, SharedMember, followers, members};
use crate::{ChangeError, MemberId, Members};

/// The maximum number of entries that a learner may lack when it becomes a voter. Commits may have to wait until it has
/// them.
const MAX_NEW_VOTER_LAG: u64 = 1000;
/// Time after which the change fails if a new voter makes no progress.
const NO_PROGRESS_TIMEOUT: Duration = Duration::from_secs(10);
/// The maximum time for a membership to be committed, or to hear from a majority of the next voters.
const STEP_TIMEOUT: Duration = Duration::from_secs(10);
/// The interval at which openraft's state is polled.
const POLL_INTERVAL: Duration = Duration::from_millis(20);

type Step = ChangeMembers<MemberId, ()>;

/// Changes the current members to these voters and learners. Returns [`ChangeError::NotLeader`] if this member has
/// transferred its leadership because it will not be a voter.
pub(super) async fn set_members(
    raft: &Raft,
    shared: &SharedMember,
    voters: &BTreeSet<MemberId>,
    learners: &BTreeSet<MemberId>,
) -> Result<(), ChangeError> {
    if voters.is_empty() {
        return Err(ChangeError::NoVoters { group: shared.group });
    }
    let all_members: BTreeSet<MemberId> = voters.union(learners).copied().collect();
    loop {
        ensure_leads(raft, shared)?;
        let now = members(raft);
        if !now.committed {
            wait_for_commit(raft, shared).await?;
            continue;
        }
        if must_transfer_leadership(&now, voters, shared.me) {
            let successor = transfer_leadership(raft, shared, &|voter| voters.contains(&voter)).await?;
            // The new leader must be asked for the rest of the change.
            return Err(ChangeError::NotLeader { group: shared.group, leader: Some(successor.broker()) });
        }
        let Some(step) = next_step(&now, voters, &all_members) else { return Ok(()) };
        if let Step::ReplaceAllVoters(voters) = &step {
            let new = voters - &now.all_voters();
            wait_for_catch_up(raft, shared, &new).await?;
            wait_for_majority(raft, shared, voters).await?;
        }
        change(raft, shared, step).await?;
    }
}

/// Returns the next step towards these voters and members (voters and learners), or `None` if nothing is left to do.
fn next_step(now: &Members, voters: &BTreeSet<MemberId>, all_members: &BTreeSet<MemberId>) -> Option<Step> {
    let all = now.all();
    let [current] = &now.voters[..] else {
        // An earlier change was interrupted between the joint membership and the final one, and must end first. An
        // empty change makes openraft write the final membership, with only the newer set of voters.
        return Some(Step::AddVoterIds(BTreeSet::new()));
    };
    let missing: BTreeMap<MemberId, ()> = all_members.difference(&all).map(|voter| (*voter, ())).collect();
    if !missing.is_empty() {
        return Some(Step::AddNodes(missing));
    }
    if current != voters {
        return Some(Step::ReplaceAllVoters(voters.clone()));
    }
    let extra: BTreeSet<MemberId> = all.difference(all_members).copied().collect();
    (!extra.is_empty()).then_some(Step::RemoveNodes(extra))
}

/// Returns true if another member must lead before the next step: this member is not among the next voters, but a
/// current voter is. Never returns true during a joint membership.
fn must_transfer_leadership(now: &Members, voters: &BTreeSet<MemberId>, me: MemberId) -> bool {
    matches!(&now.voters[..], [current] if !voters.contains(&me) && !current.is_disjoint(voters))
}

fn ensure_leads(raft: &Raft, shared: &SharedMember) -> Result<(), ChangeError> {
    use openraft::async_runtime::watch::WatchReceiver;
    let leader = raft.server_metrics().borrow_watched().current_leader;
    match leader {
        Some(leader) if leader == shared.me => Ok(()),
        leader => Err(ChangeError::NotLeader { group: shared.group, leader: leader.map(MemberId::broker) }),
    }
}

/// Waits until the last membership in the log is committed.
async fn wait_for_commit(raft: &Raft, shared: &SharedMember) -> Result<(), ChangeError> {
    let group = shared.group;
    let committed = async {
        while !members(raft).committed {
            ensure_leads(raft, shared)?;
            sleep(POLL_INTERVAL).await;
        }
        Ok(())
    };
    timeout(STEP_TIMEOUT, committed).await.unwrap_or(Err(ChangeError::TimedOut { group }))
}

/// Waits until the new voters have nearly all entries. Gives up when they make no progress.
async fn wait_for_catch_up(raft: &Raft, shared: &SharedMember, new: &BTreeSet<MemberId>) -> Result<(), ChangeError> {
    let group = shared.group;
    let (mut before, mut progress_at) = (BTreeMap::new(), Instant::now());
    loop {
        ensure_leads(raft, shared)?;
        let (followers, end) = followers(raft, shared);
        let has: BTreeMap<MemberId, u64> = followers
            .iter()
            .filter(|follower| new.contains(&follower.member))
            .map(|follower| (follower.member, EntryId::index_after(follower.matched)))
            .collect();
        let lacking = new.iter().find(|voter| has.get(voter).copied().unwrap_or(0) + MAX_NEW_VOTER_LAG < end);
        // Each new voter must have at least one entry. This proves that the voter responds, even if the whole log is
        // shorter than the tolerated lag.
        let Some(lacking) = lacking.or_else(|| new.iter().find(|voter| has.get(voter).is_none_or(|has| *has == 0)))
        else {
            return Ok(());
        };
        if has != before {
            (before, progress_at) = (has, Instant::now());
        }
        if progress_at.elapsed() > NO_PROGRESS_TIMEOUT {
            return Err(ChangeError::Behind { group, voter: *lacking });
        }
        sleep(POLL_INTERVAL).await;
    }
}

/// Waits until a majority of the next voters has answered a message that was sent after this call began. After the
/// change nothing is committed without such a majority, so voters that have just gone silent could block the group.
async fn wait_for_majority(raft: &Raft, shared: &SharedMember, voters: &BTreeSet<MemberId>) -> Result<(), ChangeError> {
    let begun = Instant::now();
    let majority = async {
        loop {
            ensure_leads(raft, shared)?;
            let (followers, _) = followers(raft, shared);
            let answered = followers.iter().filter(|follower| follower.heard >= Some(begun)).map(|it| it.member);
            let answered = answered.chain([shared.me]).filter(|voter| voters.contains(voter)).count();
            if answered > voters.len() / 2 {
                return Ok(());
            }
            sleep(POLL_INTERVAL).await;
        }
    };
    timeout(STEP_TIMEOUT, majority).await.unwrap_or(Err(ChangeError::TimedOut { group: shared.group }))
}

async fn change(raft: &Raft, shared: &SharedMember, step: Step) -> Result<(), ChangeError> {
    let group = shared.group;
    tracing::info!("raft group {group} changes its members: {step:?}");
    let keeps_removed_voters = true; // as learners, until the step `RemoveNodes`
    let changed = async {
        loop {
            match raft.change_membership(step.clone(), keeps_removed_voters).await {
                // A new leader must first commit an entry of its own.
                Err(RaftError::APIError(ClientWriteError::ChangeMembershipError(UncommittedLeaderLog(_)))) => {
                    sleep(POLL_INTERVAL).await;
                }
                result => return result,
            }
        }
    };
    match timeout(STEP_TIMEOUT, changed).await {
        Err(_) => Err(ChangeError::TimedOut { group }),
        Ok(Ok(_)) => Ok(()),
        Ok(Err(error)) => retry_or_fail(shared, error),
    }
}

/// Translates openraft's rejection of a change: `Ok` means to read the members again and retry, an error means to give
/// up.
fn retry_or_fail(shared: &SharedMember, error: RaftError<Types, ClientWriteError<Types>>) -> Result<(), ChangeError> {
    let group = shared.group;
    let RaftError::APIError(error) = error else { return Err(ChangeError::Stopped { group }) };
    match error {
        ClientWriteError::ForwardToLeader(forward) | ClientWriteError::LogEntryDiscarded(forward) => {
            Err(ChangeError::NotLeader { group, leader: forward.leader_id.map(MemberId::broker) })
        }
        // The members have changed since they were read. The next loop reads them again.
        ClientWriteError::ChangeMembershipError(error) => {
            tracing::debug!("raft group {group}: {error}");
            Ok(())
        }
        ClientWriteError::PreconditionFailed(_) => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use uuid::Uuid;

    use super::*;

    fn voters(brokers: &[i32]) -> BTreeSet<MemberId> {
        brokers.iter().map(|broker| MemberId { broker: *broker, directory: Uuid::nil() }).collect()
    }

    fn members(sets: &[&[i32]], learners: &[i32]) -> Members {
        let sets = sets.iter().map(|set| voters(set)).collect();
        Members { voters: sets, learners: voters(learners), committed: true }
    }

    fn nodes(brokers: &[i32]) -> BTreeMap<MemberId, ()> {
        voters(brokers).into_iter().map(|voter| (voter, ())).collect()
    }

    #[test]
    fn new_members_learn_then_vote_then_old_ones_go() {
        let next = |now: &Members| next_step(now, &voters(&[2, 3, 4]), &voters(&[2, 3, 4, 9]));
        assert_eq!(next(&members(&[&[1, 2, 3]], &[])), Some(Step::AddNodes(nodes(&[4, 9]))));
        assert_eq!(next(&members(&[&[1, 2, 3]], &[4, 9])), Some(Step::ReplaceAllVoters(voters(&[2, 3, 4]))));
        let joint = members(&[&[1, 2, 3], &[2, 3, 4]], &[9]);
        assert_eq!(next(&joint), Some(Step::AddVoterIds(voters(&[]))));
        assert_eq!(next(&members(&[&[2, 3, 4]], &[1, 9])), Some(Step::RemoveNodes(voters(&[1]))));
        assert_eq!(next(&members(&[&[2, 3, 4]], &[9])), None);
    }

    #[test]
    fn a_leader_that_goes_hands_over_as_soon_as_one_that_stays_votes() {
        let me = MemberId { broker: 1, directory: Uuid::nil() };
        let must = |now: &[&[i32]], then: &[i32]| must_transfer_leadership(&members(now, &[]), &voters(then), me);
        assert!(must(&[&[1, 2, 3]], &[3, 4]));
        assert!(!must(&[&[1, 2, 3]], &[1, 4]), "stays");
        assert!(!must(&[&[1]], &[4]), "nobody who stays votes yet");
        assert!(!must(&[&[1], &[4]], &[4]), "half done");
        assert!(must(&[&[4]], &[4]), "does not vote any more");
    }
}
