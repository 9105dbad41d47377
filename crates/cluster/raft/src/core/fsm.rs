//! The state machine that openraft sees. It applies entries to the group's own state machine ([`StateMachine`]), and
//! "builds a snapshot" by taking a checkpoint.
//!
//! openraft considers an entry applied once it has passed the entry to [`Machine`]. In this file, "applied" means that
//! the group's own state machine has applied the entry. The two differ while the disk is full: the group's state
//! machine then rejects entries. These entries wait in the journal, and each checkpoint first tries to apply them.

use std::io;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use bytes::Bytes;
use futures::{Stream, StreamExt};
use journal::EntryId;
use model::{Executor, Mutex};
use openraft::storage::{EntryResponder, RaftLogReader, RaftSnapshotBuilder, RaftStateMachine};
use tokio::sync::{mpsc, oneshot, watch};
use tokio::time::Instant;

use super::encoding::{decode_stored_membership, encode_stored_membership};
use super::log_store::LogStore;
use super::shared::SharedMember;
use super::types::{
    EntryResponse, LogEntry, LogId, Offer, Payload, Response, Snapshot, SnapshotMeta, StoredMembership, Types,
    entry_id, log_id,
};
use crate::{Applied, StateMachine};

/// The last entry in a checkpoint, or the error.
pub(super) type CheckpointResult = io::Result<Option<LogId>>;

/// The response channel of a caller that waits for a checkpoint.
pub(crate) type CheckpointWaiter = oneshot::Sender<CheckpointResult>;

/// A state machine whose type is erased.
pub(crate) type ErasedMachine = Box<dyn StateMachine<Response = Response>>;

/// Erases the type of a state machine.
pub(crate) fn erase<S: StateMachine>(machine: S) -> ErasedMachine {
    Box::new(Erased(machine))
}

struct Erased<S>(S);

impl<S: StateMachine> StateMachine for Erased<S> {
    type Response = Response;

    fn applied(&self) -> Option<Applied> {
        self.0.applied()
    }

    fn apply(&mut self, id: EntryId, payload: &Bytes) -> Option<Response> {
        self.0.apply(id, payload).map(|response| Box::new(response) as Response)
    }

    fn term_started(&mut self, id: EntryId) {
        self.0.term_started(id);
    }

    fn checkpoint(&mut self, applied: Applied) -> Job {
        self.0.checkpoint(applied)
    }

    fn needs_checkpoint(&self) -> bool {
        self.0.needs_checkpoint()
    }

    fn offer(&mut self) -> io::Result<Bytes> {
        self.0.offer()
    }

    fn install(&mut self, applied: Applied, offer: Bytes) -> io::Result<()> {
        self.0.install(applied, offer)
    }
}

/// Our state machine, with the data that openraft needs about it.
pub(crate) struct Machine {
    // openraft requires `Sync`. All its calls are exclusive, so this mutex is never locked.
    machine: Mutex<ErasedMachine>,
    executor: Arc<dyn Executor>,
    log: LogStore,
    /// The last entry that the state contains.
    applied: Option<LogId>,
    /// The index after the last committed entry. Committed entries that are not applied yet wait for the next
    /// checkpoint.
    committed_end: u64,
    membership: StoredMembership,
    /// The last durable checkpoint.
    checkpointed: Arc<Mutex<SnapshotMeta>>,
    /// The callers that wait for the next checkpoint.
    waiters: mpsc::Receiver<CheckpointWaiter>,
    /// The latest term whose first entry has reached this `Machine`. The group's own state machine may not have applied
    /// that entry yet, if its disk is full.
    term_started: watch::Sender<u64>,
    /// Set once openraft has started. From then on, openraft asks for a snapshot only to send it to another member.
    runs: Arc<AtomicBool>,
    /// Cloned by each job that may touch the state machine's files, so that the group ends only after the job.
    alive: Alive,
    shared: Arc<SharedMember>,
}

/// A guard: the group does not finish stopping until all clones of this sender are dropped.
type Alive = mpsc::Sender<()>;

impl Machine {
    /// Returns `None` if this version can't read the checkpoint's membership.
    pub(super) fn new(
        machine: ErasedMachine,
        log: LogStore,
        executor: Arc<dyn Executor>,
        waiters: mpsc::Receiver<CheckpointWaiter>,
        term_started: watch::Sender<u64>,
        alive: Alive,
        shared: Arc<SharedMember>,
    ) -> Option<Self> {
        let (applied, membership) = match machine.applied() {
            Some(Applied { id, membership }) => (Some(log_id(id)), decode_stored_membership(&membership)?),
            None => (None, StoredMembership::default()),
        };
        let checkpointed = SnapshotMeta { last_log_id: applied, last_membership: membership.clone() };
        Some(Machine {
            machine: Mutex::new(machine),
            executor,
            log,
            applied,
            committed_end: next_index(applied),
            membership,
            checkpointed: Arc::new(Mutex::new(checkpointed)),
            waiters,
            term_started,
            runs: Arc::default(),
            alive,
            shared,
        })
    }

    pub(super) fn runs(&self) -> Arc<AtomicBool> {
        self.runs.clone()
    }

    pub(super) fn applied_id(&self) -> Option<LogId> {
        self.applied
    }

    /// Applies an entry. If an earlier entry is still waiting in the journal, only records this entry as committed. If
    /// the state machine can't apply the entry yet, the entry waits in the journal too, and [`Self::applied_id`] does
    /// not change.
    pub(super) fn apply_entry(&mut self, entry: &LogEntry) -> Option<Response> {
        let id = entry_id(entry.id);
        self.committed_end = self.committed_end.max(id.index + 1);
        if let Payload::Blank = entry.payload {
            self.term_started.send_if_modified(|term| {
                let is_later = id.term > *term;
                *term = id.term.max(*term);
                is_later
            });
        }
        if id.index != next_index(self.applied) {
            return None;
        }
        let machine = self.machine.get_mut();
        let response = match &entry.payload {
            Payload::Proposed(bytes) => Some(machine.apply(id, bytes)?),
            Payload::Blank => {
                machine.term_started(id);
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

    /// Applies the committed entries that are waiting in the journal, until the state machine rejects one.
    async fn apply_waiting(&mut self) -> io::Result<()> {
        let rest = next_index(self.applied)..self.committed_end;
        if rest.is_empty() {
            return Ok(());
        }
        let mut log = self.log.clone();
        let mut entries = pin!(log.entries_stream(rest).await);
        while let Some(entry) = entries.next().await {
            let entry = entry?;
            // The proposer was already told that the entry waits.
            drop(self.apply_entry(&entry));
            if self.applied != Some(entry.id) {
                break;
            }
        }
        Ok(())
    }
}

fn next_index(id: Option<LogId>) -> u64 {
    id.map_or(0, |id| id.index + 1)
}

impl RaftStateMachine<Types> for Machine {
    type SnapshotData = Offer;
    type SnapshotBuilder = Checkpoint;

    async fn applied_state(&mut self) -> io::Result<(Option<LogId>, StoredMembership)> {
        Ok((self.applied, self.membership.clone()))
    }

    async fn apply<Entries>(&mut self, mut entries: Entries) -> io::Result<()>
    where
        Entries: Stream<Item = io::Result<EntryResponder<Types>>> + Unpin + Send,
    {
        let begun = Instant::now();
        while let Some(entry) = entries.next().await {
            let (entry, responder) = entry?;
            let response = self.apply_entry(&entry);
            if let Some(responder) = responder {
                responder.send(EntryResponse::new(response));
            }
        }
        self.shared.applies.count(begun.elapsed());
        Ok(())
    }

    async fn get_snapshot_builder(&mut self) -> Checkpoint {
        let waiters = std::iter::from_fn(|| self.waiters.try_recv().ok()).collect();
        let read_error = self.apply_waiting().await.err();
        let meta = SnapshotMeta { last_log_id: self.applied, last_membership: self.membership.clone() };
        let has_applied = self.applied != self.checkpointed.lock().last_log_id;
        let unsaved = self.applied.filter(|_| has_applied || self.machine.get_mut().needs_checkpoint());
        let job = unsaved.map(|id| {
            let applied = Applied { id: entry_id(id), membership: encode_stored_membership(&self.membership) };
            let job = match read_error {
                None => self.machine.get_mut().checkpoint(applied),
                Some(error) => Box::new(|| Err(error)),
            };
            let alive = self.alive.clone();
            let job: Job = Box::new(move || {
                let outcome = job();
                drop(alive);
                outcome
            });
            job
        });
        let (executor, checkpointed) = (self.executor.clone(), self.checkpointed.clone());
        Checkpoint { job: Mutex::new(job), meta, executor, checkpointed, waiters }
    }

    async fn install_snapshot(&mut self, meta: &SnapshotMeta, offer: Offer) -> io::Result<()> {
        let (Some(id), Ok(offer)) = (meta.last_log_id, offer) else {
            return Err(io::Error::new(io::ErrorKind::InvalidInput, "a snapshot of nothing"));
        };
        let applied = Applied { id: entry_id(id), membership: encode_stored_membership(&meta.last_membership) };
        self.machine.get_mut().install(applied, offer)?;
        (self.applied, self.membership) = (Some(id), meta.last_membership.clone());
        self.committed_end = self.committed_end.max(id.index + 1);
        *self.checkpointed.lock() = meta.clone();
        Ok(())
    }

    /// While openraft starts, returns the last checkpoint. Later it returns the current state, for a follower to
    /// install. If the state machine offers no state, the reason is returned inside the snapshot, since an error would
    /// end the group.
    async fn get_current_snapshot(&mut self) -> io::Result<Option<Snapshot>> {
        if !self.runs.load(Ordering::Acquire) {
            let meta = self.checkpointed.lock().clone();
            return Ok(meta.last_log_id.is_some().then_some(Snapshot { meta, snapshot: Err("not asked for".into()) }));
        }
        let meta = SnapshotMeta { last_log_id: self.applied, last_membership: self.membership.clone() };
        let offer = self.machine.get_mut().offer();
        Ok(Some(Snapshot { meta, snapshot: offer.map_err(|error| error.to_string().into()) }))
    }
}

/// The blocking part of a checkpoint.
type Job = Box<dyn FnOnce() -> io::Result<()> + Send>;

/// A checkpoint in progress: the state is captured, but the files are not synced yet.
pub(crate) struct Checkpoint {
    // A mutex only for `Sync`, as in `Machine`.
    job: Mutex<Option<Job>>,
    meta: SnapshotMeta,
    executor: Arc<dyn Executor>,
    checkpointed: Arc<Mutex<SnapshotMeta>>,
    waiters: Vec<CheckpointWaiter>,
}

impl Checkpoint {
    async fn run(&mut self) -> io::Result<()> {
        let Some(job) = self.job.lock().take() else { return Ok(()) };
        self.executor
            .run_blocking(job)
            .await
            .unwrap_or_else(|| Err(io::Error::other("the checkpoint was cancelled")))?;
        *self.checkpointed.lock() = self.meta.clone();
        Ok(())
    }
}

impl RaftSnapshotBuilder<Types> for Checkpoint {
    type SnapshotData = Offer;

    /// Runs the checkpoint. A failure, for example on a full disk, does not stop the group. The caller that requested
    /// the checkpoint gets the error. openraft gets the previous checkpoint, and so purges only entries that the
    /// previous checkpoint contains.
    async fn build_snapshot(&mut self) -> io::Result<Snapshot> {
        let outcome = self.run().await;
        for waiter in self.waiters.drain(..) {
            let result = match &outcome {
                Ok(()) => Ok(self.meta.last_log_id),
                Err(error) => Err(io::Error::new(error.kind(), error.to_string())),
            };
            // The caller may have gone.
            waiter.send(result).ok();
        }
        Ok(Snapshot { meta: self.checkpointed.lock().clone(), snapshot: Err("not asked for".into()) })
    }
}
