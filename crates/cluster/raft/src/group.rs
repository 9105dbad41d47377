//! The handle of a Raft group: start, propose, checkpoint, shut down. Its calls that concern other members are in
//! `cluster.rs`.

use std::fmt;
use std::future::Future;
use std::marker::PhantomData;
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::task::{Context, Poll};

use bytes::Bytes;
use journal::{EntryId, Journal};
use model::{Executor, RaftGroupId};
use tokio::sync::{OwnedSemaphorePermit, Semaphore, oneshot, watch};

use crate::core::{self, ENTRY_OVERHEAD_BYTES, OutcomeSender, Proposed, Running, Written};
use crate::{Config, LogSummary, ProposeError, RaftError, StateMachine, Status};

/// The handle of one Raft group on this broker. Clones are cheap. The group runs on its own worker, and ends when all
/// handles are dropped.
pub struct Group<S: StateMachine> {
    shared: Arc<Shared>,
    machine: PhantomData<fn() -> S>,
}

struct Shared {
    group: RaftGroupId,
    /// Tells if the group ended because the journal failed.
    journal: Journal,
    /// The size of the largest proposal.
    limit: usize,
    /// The maximum bytes of unanswered proposals. `budget` has one permit for each remaining byte.
    budget_bytes: usize,
    budget: Arc<Semaphore>,
    running: Running,
}

impl<S: StateMachine> Group<S> {
    /// Starts the group on its own worker. The group applies the journal's entries after the state machine's last
    /// checkpoint, and stands for election at once if it has no other voter.
    ///
    /// Resolves once the group runs. Wait for [`Status::ready`] before proposing.
    pub async fn start(
        config: Config,
        journal: Journal,
        machine: S,
        executor: Arc<dyn Executor>,
    ) -> Result<Self, RaftError> {
        let (group, limit) = (config.group, config.max_proposed_bytes);
        let budget_bytes = config.budget_bytes();
        let running = core::start(config, journal.clone(), core::erase(machine), executor).await?;
        let budget = Arc::new(Semaphore::new(budget_bytes));
        let shared = Shared { group, journal, limit, budget_bytes, budget, running };
        Ok(Group { shared: Arc::new(shared), machine: PhantomData })
    }

    /// Queues one entry; entries keep the order of these calls. Waits while the group's budget of bytes is used up,
    /// or the journal is behind by as much, unless this member loses its majority meanwhile.
    ///
    /// The cache of recent entries keeps the payload. So the payload must own its bytes, and not be a slice of a larger
    /// buffer.
    pub async fn propose(&self, payload: Bytes) -> Result<Proposal<S::Response>, ProposeError> {
        let shared = &*self.shared;
        let group = shared.group;
        let bytes = payload.len() + ENTRY_OVERHEAD_BYTES;
        if bytes > shared.limit {
            return Err(ProposeError::TooLarge { group, bytes, limit: shared.limit });
        }
        let bytes = bytes.min(shared.budget_bytes);
        self.admit()?;
        let journal = shared.journal.clone();
        let ended = || ended(group, &journal);
        let free = shared.budget.clone().try_acquire_many_owned(bytes as u32).ok();
        let permit = match free.filter(|_| !shared.running.shared.is_journal_behind()) {
            Some(permit) => permit,
            None => Box::pin(self.wait_for_budget(bytes as u32)).await?,
        };
        let (sender, written) = oneshot::channel();
        let answer = OutcomeSender { sender, permit };
        shared.running.raft.client_write_ff(Proposed(payload), Some(answer)).await.map_err(|_| ended())?;
        Ok(Proposal { group, journal, written, response: PhantomData })
    }

    /// Waits until `bytes` of the budget are free. A leader without a majority commits nothing, and so frees nothing:
    /// the wait fails as soon as the group stops admitting proposals.
    async fn wait_for_budget(&self, bytes: u32) -> Result<OwnedSemaphorePermit, ProposeError> {
        let ended = || ended(self.shared.group, &self.shared.journal);
        let mut status = self.status();
        let mut permit = pin!(async {
            let permit = self.shared.budget.clone().acquire_many_owned(bytes).await;
            self.running().shared.wait_for_journal().await;
            permit
        });
        loop {
            self.admit()?;
            tokio::select! {
                biased;
                changed = status.changed() => changed.map_err(|_| ended())?,
                permit = &mut permit => return permit.map_err(|_| ended()),
            }
        }
    }

    /// Returns a watch on the group's leader, term and readiness. Its sender is dropped once the group has ended.
    pub fn status(&self) -> watch::Receiver<Status> {
        self.shared.running.status.clone()
    }

    /// Takes a checkpoint, then purges the entries that it contains from the journal. Entries that another member lacks
    /// are kept, within [`Config::max_retained_bytes`]. If the checkpoint fails, the group and the previous checkpoint
    /// stay as they are.
    pub async fn checkpoint(&self) -> Result<(), RaftError> {
        self.running().checkpoint(&self.shared.journal).await
    }

    /// Ends the group, and resolves when none of its tasks runs any more. Unanswered proposals resolve with an error,
    /// and may survive or be lost.
    pub async fn shutdown(&self) {
        let mut status = self.status();
        self.shared.running.stop.send_replace(true);
        while status.changed().await.is_ok() {}
    }

    /// Returns this member's last entry and the voters that it knows.
    pub fn log_summary(&self) -> LogSummary {
        LogSummary { last: self.shared.journal.group(self.id()).state().last, voters: self.members().voters }
    }

    pub(crate) fn running(&self) -> &Running {
        &self.shared.running
    }

    /// Returns the id of the group.
    pub fn id(&self) -> RaftGroupId {
        self.shared.group
    }

    fn admit(&self) -> Result<(), ProposeError> {
        let group = self.shared.group;
        let status = *self.shared.running.status.borrow();
        match status {
            Status { failed: true, .. } => Err(ProposeError::Storage { group }),
            Status { stopped: true, .. } => Err(ProposeError::Stopped { group }),
            Status { ready: true, .. } => Ok(()),
            Status { leader: None, .. } => Err(ProposeError::NotLeader { group, leader: None }),
            Status { leader: Some(_), .. } => Err(ProposeError::NotReady { group }),
        }
    }
}

impl<S: StateMachine> Clone for Group<S> {
    fn clone(&self) -> Self {
        Group { shared: self.shared.clone(), machine: PhantomData }
    }
}

impl<S: StateMachine> fmt::Debug for Group<S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Group").field("id", &self.shared.group).finish_non_exhaustive()
    }
}

/// A queued entry. It resolves when the entry is applied, or when this member can no longer know if it was.
#[must_use = "the answer tells where the entry stands"]
pub struct Proposal<R: Send + fmt::Debug + 'static> {
    group: RaftGroupId,
    journal: Journal,
    written: oneshot::Receiver<Written>,
    response: PhantomData<fn() -> R>,
}

impl<R: Send + fmt::Debug + 'static> Future for Proposal<R> {
    type Output = Result<(EntryId, R), ProposeError>;

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Self::Output> {
        Pin::new(&mut self.written).poll(context).map(|written| {
            let outcome = written.ok().and_then(|written| core::outcome(self.group, written));
            let (id, response) = outcome.unwrap_or_else(|| Err(ended(self.group, &self.journal)))?;
            Ok((id, *response.downcast().expect("this group's state machine has answered")))
        })
    }
}

/// Returns the error for a group that has ended.
fn ended(group: RaftGroupId, journal: &Journal) -> ProposeError {
    if journal.failed() { ProposeError::Storage { group } } else { ProposeError::Stopped { group } }
}
