//! The follower's side of Raft's "install snapshot": copies the leader's state and installs it.
//!
//! The work runs in a separate task, and the leader polls until it is done. It can't run inside the leader's request:
//! requests time out after some seconds, and copying a state may take hours.

use std::sync::Arc;
use std::time::Duration;

use openraft::async_runtime::watch::WatchReceiver;
use tokio::sync::{oneshot, watch};
use tokio::time::timeout;

use super::encoding::decode_stored_membership;
use super::types::{Snapshot, SnapshotMeta, log_id};
use super::{Failure, Raft, SharedMember, messages};
use crate::Conflict;
use crate::transport::{Install, InstallProgress, TermVote};

/// The maximum time until the leader gets a response, even if the work is not done. It must be well below the timeout
/// of calls between brokers.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(2);

/// The result of an installation: the vote of the leader that this member follows afterwards, or a failure. `None`
/// while the installation runs.
type Outcome = Option<Result<TermVote, ()>>;

/// The installation that is running, or ran last.
#[derive(Debug)]
pub(super) struct Installation {
    install: Install,
    outcome: watch::Receiver<Outcome>,
    /// Dropping this sender cancels the copying, when this state is no longer wanted. It does not cancel the install
    /// step that follows the copying.
    _stop_copying: oneshot::Sender<()>,
}

/// Installs the leader's state, or reports that the work is not done yet. The leader repeats its request until then.
///
/// Each step may fail or be interrupted on either side, and is repeated when this leader or the next one asks again.
/// The copied files are stored beside the current state until they are installed. The journal is purged after that.
///
/// Returns the vote of the leader that this member follows. If that leader is newer than the sender, nothing was
/// installed.
pub(super) async fn install(
    raft: &Raft,
    shared: &Arc<SharedMember>,
    install: Install,
) -> Result<(TermVote, InstallProgress), Failure> {
    let term_vote = install.term_vote;
    let ours = raft.with_raft_state(|state| *state.vote_ref()).await?;
    if !matches!(
        ours.partial_cmp(&messages::vote(term_vote)),
        Some(std::cmp::Ordering::Less | std::cmp::Ordering::Equal)
    ) {
        // The sender's vote is outdated, so it does not lead any more. Our vote in the reply tells it so.
        return Ok((messages::term_vote(&ours), InstallProgress::Installed));
    }
    if has(raft, &install) {
        return Ok((term_vote, InstallProgress::Installed));
    }
    let mut outcome = start_or_join(raft, shared, install);
    Ok(match timeout(ANSWER_TIMEOUT, outcome.wait_for(Option::is_some)).await {
        Err(_) => (term_vote, InstallProgress::Installing),
        Ok(Ok(outcome)) => (*outcome)
            .and_then(Result::ok)
            .map_or((term_vote, InstallProgress::Failed), |ours| (ours, InstallProgress::Installed)),
        Ok(Err(_)) => (term_vote, InstallProgress::Failed), // another state replaced it
    })
}

/// Returns true if this member has applied all entries of the offered state.
fn has(raft: &Raft, install: &Install) -> bool {
    raft.data_metrics().borrow_watched().last_applied >= Some(log_id(install.applied.id))
}

/// Starts an installation, or joins it if the same one is running or has succeeded. An installation of a different
/// state is cancelled.
fn start_or_join(raft: &Raft, shared: &Arc<SharedMember>, install: Install) -> watch::Receiver<Outcome> {
    let mut installation = shared.installation.lock();
    if let Some(running) = &*installation
        && running.install == install
        && !matches!(*running.outcome.borrow(), Some(Err(())))
    {
        return running.outcome.clone();
    }
    let (_stop_copying, superseded) = oneshot::channel();
    let (done, outcome) = watch::channel(None);
    *installation = Some(Installation { install: install.clone(), outcome: outcome.clone(), _stop_copying });
    let (raft, shared) = (raft.clone(), shared.clone());
    model::spawn(async move {
        // The previous installation releases its files before this lock is free.
        let _one_by_one = shared.installing.lock().await;
        let (leader, index) = (install.term_vote.candidate, install.applied.id.index);
        let installed = tokio::select! {
            biased;
            _ = superseded => return,
            fetched = shared.catch_up.fetch(shared.group, leader, index, install.offer.clone()) => match fetched {
                // The guard must live until the state is installed.
                Ok(_kept) => install_fetched(&raft, install).await.map_err(|err| err.to_string()),
                Err(err) => {
                    // With entries from a newer leader, or a newer state, this member rightly has more than the offer.
                    let is_behind = shared.log.state().committed < Some(install.applied.id) && !has(&raft, &install);
                    if is_behind && err.get_ref().is_some_and(|err| err.is::<Conflict>()) {
                        shared.note_contradicted();
                    }
                    Err(err.to_string())
                }
            },
        };
        shared.log_problem(installed.as_ref().err());
        done.send_replace(Some(installed.map_err(drop)));
    });
    outcome
}

async fn install_fetched(raft: &Raft, install: Install) -> Result<TermVote, Failure> {
    let Install { term_vote, applied, offer } = install;
    let last_membership = decode_stored_membership(&applied.membership).ok_or("its members can't be read")?;
    let meta = SnapshotMeta { last_log_id: Some(log_id(applied.id)), last_membership };
    let snapshot = Snapshot { meta, snapshot: Ok(offer) };
    let response = raft.install_full_snapshot(messages::vote(term_vote), snapshot).await?;
    Ok(messages::term_vote(&response.vote))
}
