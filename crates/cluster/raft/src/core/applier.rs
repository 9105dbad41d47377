//! Runs a group's [`StateMachine`](crate::StateMachine) on the group's worker, where it may block on the disk.
//!
//! openraft considers an entry applied once it has passed the entry on. In this file, "applied" means that the state
//! machine has applied the entry. The two differ while the disk is full: the state machine then rejects entries. These
//! entries wait in the journal, and each checkpoint first tries to apply them.

use std::io;
use std::ops::Range;
use std::panic::AssertUnwindSafe;
use std::sync::Arc;

use futures::FutureExt;
use openraft::LogIdOptionExt;
use tokio::sync::{mpsc, oneshot, watch};

use super::backlog::Backlog;
use super::encoding::decode_stored_membership;
use super::erased::ErasedMachine;
use super::types::{LogEntry, LogId, Payload, Response, SnapshotMeta, StoredMembership, entry_id, log_id};
use crate::Applied;

/// A state machine, and its position in the log.
pub(super) struct State {
    pub(super) machine: ErasedMachine,
    /// The last entry that the state contains.
    applied: Option<LogId>,
    /// The index after the last committed entry.
    committed_end: u64,
    membership: StoredMembership,
    /// The latest term whose first entry has arrived here. If the disk is full, that entry may not be applied yet.
    term_started: watch::Sender<u64>,
}

impl State {
    /// Returns `None` if this version can't read the checkpoint's membership.
    pub(super) fn new(machine: ErasedMachine, term_started: watch::Sender<u64>) -> Option<Self> {
        let (applied, membership) = match machine.applied() {
            Some(Applied { id, membership }) => (Some(log_id(id)), decode_stored_membership(&membership)?),
            None => (None, StoredMembership::default()),
        };
        Some(State { machine, applied, committed_end: applied.next_index(), membership, term_started })
    }

    /// Returns the last applied entry, and the members as of that entry.
    pub(super) fn position(&self) -> SnapshotMeta {
        SnapshotMeta { last_log_id: self.applied, last_membership: self.membership.clone() }
    }

    /// Continues after the last entry of an installed snapshot.
    pub(super) fn set_position(&mut self, SnapshotMeta { last_log_id, last_membership }: SnapshotMeta) {
        (self.applied, self.membership) = (last_log_id, last_membership);
        self.committed_end = self.committed_end.max(last_log_id.next_index());
    }

    /// Returns the indexes of the committed entries that wait in the journal.
    pub(super) fn waiting(&self) -> Range<u64> {
        self.applied.next_index()..self.committed_end
    }

    /// Applies a committed entry. The entry waits in the journal instead if an earlier one does, or if the state machine
    /// can't apply it yet.
    pub(super) fn apply(&mut self, entry: &LogEntry) -> Option<Response> {
        let id = entry_id(entry.id);
        self.committed_end = self.committed_end.max(id.index + 1);
        let response = self.apply_if_next(entry);
        // Only now, because another thread then reports at once that the leader is ready.
        if let Payload::Blank = entry.payload {
            self.term_started.send_if_modified(|term| {
                let is_later = id.term > *term;
                *term = id.term.max(*term);
                is_later
            });
        }
        response
    }

    fn apply_if_next(&mut self, entry: &LogEntry) -> Option<Response> {
        let id = entry_id(entry.id);
        if id.index != self.applied.next_index() {
            return None;
        }
        let response = match &entry.payload {
            Payload::Proposed(bytes) => Some(self.machine.apply(id, bytes)?),
            Payload::Blank => {
                self.machine.term_started(id);
                None
            }
            Payload::Membership(membership) => {
                let membership = openraft::Membership::clone(membership);
                self.membership = StoredMembership::new(Some(entry.id), membership);
                None
            }
        };
        self.applied = Some(entry.id);
        response
    }
}

type Job = Box<dyn FnOnce(&mut State) + Send>;

/// The maximum number of jobs that wait for the worker.
const MAX_QUEUED_JOBS: usize = 8;

/// The handle through which openraft's tasks reach the [`State`].
pub(super) struct Applier {
    jobs: mpsc::Sender<Job>,
    backlog: Arc<Backlog>,
}

impl Applier {
    /// Returns the handle, and the work that the group's worker must run. The work ends when the handle is dropped, or when
    /// the state machine panics.
    pub(super) fn new(mut state: State, backlog: Arc<Backlog>) -> (Self, impl Future<Output = ()>) {
        let (sender, mut jobs) = mpsc::channel::<Job>(MAX_QUEUED_JOBS);
        let applier = Applier { jobs: sender, backlog: backlog.clone() };
        let work = async move {
            while let Some(job) = jobs.recv().await {
                job(&mut state);
                backlog.finish(state.committed_end);
            }
        };
        (applier, AssertUnwindSafe(work).catch_unwind().map(drop))
    }

    /// Queues a job for the group's worker. Fails if the state machine has panicked.
    pub(super) async fn queue(&self, job: impl FnOnce(&mut State) + Send + 'static) -> io::Result<()> {
        let slot = self.jobs.reserve().await.map_err(|_| io::Error::other("the state machine has panicked"))?;
        self.backlog.add();
        slot.send(Box::new(job));
        Ok(())
    }

    /// Runs a job on the group's worker, after those that are queued.
    ///
    /// # Panics
    /// If the state machine has panicked, which ends the group anyway.
    pub(super) async fn run<T: Send + 'static>(&self, job: impl FnOnce(&mut State) -> T + Send + 'static) -> T {
        let (done, result) = oneshot::channel();
        self.queue(move |state| drop(done.send(job(state)))).await.ok(); // a failure drops `done`
        result.await.expect("the state machine has not panicked")
    }
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use journal::EntryId;

    use super::*;
    use crate::StateMachine;
    use crate::core::erase;

    /// Panics at each proposal, and if its term is announced before it has started the term.
    struct Strict(watch::Receiver<u64>);

    impl StateMachine for Strict {
        type Response = ();

        fn applied(&self) -> Option<Applied> {
            None
        }

        fn apply(&mut self, _: EntryId, _: &Bytes) -> Option<()> {
            panic!("asked to")
        }

        fn term_started(&mut self, id: EntryId) {
            assert!(*self.0.borrow() < id.term);
        }

        fn checkpoint(&mut self, _: Applied) -> Box<dyn FnOnce() -> io::Result<()> + Send> {
            Box::new(|| Ok(()))
        }
    }

    fn state() -> (State, watch::Receiver<u64>) {
        let (term_started, terms) = watch::channel(0);
        (State::new(erase(Strict(terms.clone())), term_started).unwrap(), terms)
    }

    fn first_entry(payload: Payload) -> LogEntry {
        LogEntry { id: log_id(EntryId { term: 7, node: 1, index: 0 }), payload }
    }

    #[test]
    fn a_term_is_announced_after_the_state_machine_has_started_it() {
        let (mut state, terms) = state();
        state.apply(&first_entry(Payload::Blank));
        assert_eq!(*terms.borrow(), 7);
    }

    #[tokio::test]
    async fn jobs_are_rejected_after_a_panic() {
        let (applier, work) = Applier::new(state().0, Arc::default());
        applier.queue(|state| drop(state.apply(&first_entry(Payload::Proposed(Bytes::new()))))).await.unwrap();
        work.await;
        assert!(applier.queue(|_| ()).await.is_err());
    }
}
