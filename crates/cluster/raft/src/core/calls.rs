//! The calls that a Raft group's handle makes into openraft. They do not depend on the type of the state machine.
//!
//! The calls return boxed futures. An async function is compiled again in each crate that awaits it, and openraft's
//! code would be compiled again with it.

use std::collections::BTreeSet;
use std::future::ready;
use std::sync::Arc;
use std::task::{Context, Poll, Waker};
use std::time::Duration;

use futures::FutureExt;
use futures::future::BoxFuture;
use journal::Journal;
use model::BrokerId;
use tokio::sync::oneshot;
use tokio::task::unconstrained;
use tokio::time::timeout;

use super::fsm::CheckpointResult;
use super::{
    Failure, Raft, Running, SharedMember, catch_up, change, election, full_disk, install_snapshot, leadership_transfer,
    lease, messages,
};
use crate::transport::{Reply, Request};
use crate::{ChangeError, MemberId, RaftError};

/// The time to wait for a checkpoint before openraft is asked for it again.
const CHECKPOINT_RETRY_DELAY: Duration = Duration::from_secs(1);

impl Running {
    /// See [`Group::receive`](crate::Group::receive).
    pub(crate) fn receive(&self, to: MemberId, request: Request) -> BoxFuture<'static, Result<Reply, RaftError>> {
        let (raft, shared, stop) = (self.raft.clone(), self.shared.clone(), self.stop.clone());
        let group = self.shared.group;
        let answer = self.while_it_runs(async move {
            if to != shared.me {
                return Err(RaftError::NotMe { group, to });
            }
            let answer = answer(&raft, &shared, request).await;
            if shared.is_contradicted() {
                stop.send_replace(true); // see `Group::is_contradicted`
            }
            answer.map_err(|error| RaftError::Unanswered { group, reason: error.to_string().into() })
        });
        let answer = async move { answer.await.unwrap_or(Err(RaftError::Stopped { group })) };
        // The first poll queues the request. Polling here keeps requests in order, whereas separate tasks could reorder
        // them. `unconstrained` keeps tokio from postponing the poll if this task has used up its cooperative budget.
        let mut answer = Box::pin(unconstrained(answer));
        match answer.poll_unpin(&mut Context::from_waker(Waker::noop())) {
            Poll::Ready(answer) => Box::pin(ready(answer)),
            Poll::Pending => answer,
        }
    }

    /// See [`Group::replicated_to`](crate::Group::replicated_to).
    pub(crate) fn replicated_to(&self, index: u64, members: usize) -> BoxFuture<'_, Result<(), ChangeError>> {
        Box::pin(leadership_transfer::replicated_to(&self.raft, &self.shared, index, members))
    }

    /// See [`Group::set_members`](crate::Group::set_members).
    pub(crate) fn set_members<'a>(
        &'a self,
        voters: &'a BTreeSet<MemberId>,
        learners: &'a BTreeSet<MemberId>,
    ) -> BoxFuture<'a, Result<(), ChangeError>> {
        let change = self.while_it_runs(async move {
            let _one_by_one = self.shared.changing.lock().await;
            change::set_members(&self.raft, &self.shared, voters, learners).await
        });
        Box::pin(async move { change.await.unwrap_or(Err(ChangeError::Stopped { group: self.shared.group })) })
    }

    /// See [`Group::transfer_leadership`](crate::Group::transfer_leadership).
    pub(crate) fn transfer_leadership<'a>(
        &'a self,
        to: &'a BTreeSet<MemberId>,
    ) -> BoxFuture<'a, Result<(), ChangeError>> {
        let transfer_leadership = self.while_it_runs(async move {
            let may = |voter| to.contains(&voter);
            leadership_transfer::transfer_leadership(&self.raft, &self.shared, &may).await.map(drop)
        });
        Box::pin(
            async move { transfer_leadership.await.unwrap_or(Err(ChangeError::Stopped { group: self.shared.group })) },
        )
    }

    /// See [`Group::process_died`](crate::Group::process_died).
    pub(crate) fn process_died(&self, broker: BrokerId, incarnation: u64) -> BoxFuture<'_, ()> {
        let stand = self.while_it_runs(election::process_died(&self.raft, &self.shared, broker.0, incarnation));
        Box::pin(async move { stand.await.unwrap_or_default() })
    }

    /// See [`Group::checkpoint`](crate::Group::checkpoint).
    pub(crate) fn checkpoint<'a>(&'a self, journal: &'a Journal) -> BoxFuture<'a, Result<(), RaftError>> {
        let group = self.shared.group;
        let stopped = move || RaftError::Stopped { group };
        let checkpoint = self.while_it_runs(async move {
            let _one_by_one = self.checkpointing.lock().await;
            let (waiter, outcome) = oneshot::channel();
            self.checkpoints.send(waiter).await.map_err(|_| stopped())?;
            let reached = self.when_taken(outcome).await.ok_or_else(stopped)?.map_err(|error| {
                let reason = format!("a checkpoint failed: {error}").into();
                RaftError::Storage { group, reason }
            })?;
            catch_up::purge(&self.raft, &self.shared, journal, reached).await.map_err(|_| stopped())
        });
        Box::pin(async move { checkpoint.await.unwrap_or_else(|| Err(stopped())) })
    }

    /// Asks openraft for a checkpoint repeatedly, until one is taken. openraft ignores the request if it has not yet
    /// noticed that the previous checkpoint finished, so after a single request the caller could wait forever. Returns
    /// `None` if the group has ended.
    async fn when_taken(&self, mut outcome: oneshot::Receiver<CheckpointResult>) -> Option<CheckpointResult> {
        loop {
            self.raft.trigger().snapshot().await.ok()?;
            if let Ok(taken) = timeout(CHECKPOINT_RETRY_DELAY, &mut outcome).await {
                return taken.ok();
            }
        }
    }

    /// Runs `call`, but returns `None` as soon as the group has stopped. openraft would report an error in that case,
    /// although nothing is wrong.
    fn while_it_runs<F: Future>(&self, call: F) -> impl Future<Output = Option<F::Output>> + use<F> {
        let mut status = self.status.clone();
        async move {
            tokio::select! {
                biased;
                _ = status.wait_for(|status| status.stopped) => None,
                done = call => Some(done),
            }
        }
    }
}

/// Answers a request of another member.
async fn answer(raft: &Raft, shared: &Arc<SharedMember>, request: Request) -> Result<Reply, Failure> {
    shared.check_not_hung()?;
    if shared.contradicts(&request) {
        return Err(format!("{} holds other committed entries than its leader", shared.group).into());
    }
    Ok(match request {
        Request::PreVote(candidacy) => lease::pre_vote(raft, shared, candidacy).await,
        Request::Vote(candidacy) => lease::vote(raft, shared, candidacy).await?,
        Request::Append(append) => {
            let applied_end = shared.count_received(&append.entries);
            let reply = full_disk::append(raft, shared, append).await?;
            shared.wait_for_apply(applied_end).await?;
            reply
        }
        Request::TransferLeadership(transfer) => {
            shared.lease.end(transfer.term_vote); // so that this member may vote for the next leader at once
            let answer = raft.handle_transfer_leader(messages::transfer_leader_request(transfer)).await?;
            Reply::TransferLeadership { accepted: answer.is_ok() }
        }
        Request::Install(install) => {
            let (term_vote, progress) = install_snapshot::install(raft, shared, install).await?;
            Reply::Install { term_vote, progress }
        }
    })
}
