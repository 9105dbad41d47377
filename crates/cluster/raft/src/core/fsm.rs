//! The state machine that openraft sees. It passes entries to the group's own state machine (see `applier`), and "builds
//! a snapshot" by taking a checkpoint.

use std::io;
use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use futures::{Stream, StreamExt};
use journal::EntryId;
use model::{Executor, Mutex};
use openraft::LogIdOptionExt;
use openraft::storage::{EntryResponder, RaftSnapshotBuilder, RaftStateMachine};
use tokio::sync::{mpsc, oneshot};
use tokio::time::Instant;

use super::applier::{Applier, State};
use super::encoding::encode_stored_membership;
use super::log_store::{LogStore, READ_BYTES, next_index};
use super::shared::SharedMember;
use super::types::{EntryResponse, LogId, Offer, Snapshot, SnapshotMeta, StoredMembership, Types, entry_id};
use crate::Applied;

/// The last entry in a checkpoint, or the error.
pub(super) type CheckpointResult = io::Result<Option<LogId>>;

/// The response channel of a caller that waits for a checkpoint.
pub(crate) type CheckpointWaiter = oneshot::Sender<CheckpointResult>;

/// Our state machine, with the data that openraft needs about it.
pub(crate) struct Machine {
    pub(super) applier: Applier,
    pub(super) executor: Arc<dyn Executor>,
    pub(super) log: LogStore,
    /// The last durable checkpoint.
    pub(super) checkpointed: Arc<Mutex<SnapshotMeta>>,
    /// The callers that wait for the next checkpoint.
    pub(super) waiters: mpsc::Receiver<CheckpointWaiter>,
    /// Set once openraft has started. From then on, openraft asks for a snapshot only to send it to another member.
    pub(super) runs: Arc<AtomicBool>,
    /// Cloned by each job that may touch the state machine's files, so that the group ends only after the job.
    pub(super) alive: Alive,
    pub(super) shared: Arc<SharedMember>,
}

/// A guard: the group does not finish stopping until all clones of this sender are dropped.
pub(super) type Alive = mpsc::Sender<()>;

impl Machine {
    /// Returns the last entry of the last durable checkpoint.
    pub(super) fn checkpointed_id(&self) -> Option<LogId> {
        self.checkpointed.lock().last_log_id
    }

    /// Applies the entries that are known to be committed, in pieces bounded in bytes. openraft would do that too, but
    /// its pieces are bounded only by the number of entries.
    pub(super) async fn replay(&self) -> io::Result<()> {
        let committed_end = EntryId::index_after(self.log.log().state().committed);
        self.apply_stored(self.checkpointed_id().next_index()..committed_end).await
    }

    /// Applies committed entries from the journal, until the state machine rejects one. Their proposers are gone, or were
    /// told that the entries wait.
    async fn apply_stored(&self, indexes: Range<u64>) -> io::Result<()> {
        let mut rest = self.log.bounds(indexes);
        while !rest.is_empty() {
            let entries = self.log.read(rest.clone()).await?;
            rest.start = next_index(&entries);
            let apply = move |state: &mut State| {
                entries.iter().for_each(|entry| drop(state.apply(entry)));
                state.waiting().start
            };
            if self.applier.run(apply).await != rest.start {
                break;
            }
        }
        Ok(())
    }
}

/// Returns the position of a state as the state machine stores it, or `None` if nothing is applied.
fn stored_position(meta: &SnapshotMeta) -> Option<Applied> {
    Some(Applied { id: entry_id(meta.last_log_id?), membership: encode_stored_membership(&meta.last_membership) })
}

impl RaftStateMachine<Types> for Machine {
    type SnapshotData = Offer;
    type SnapshotBuilder = Checkpoint;

    async fn applied_state(&mut self) -> io::Result<(Option<LogId>, StoredMembership)> {
        let SnapshotMeta { last_log_id, last_membership } = self.applier.run(|state| state.position()).await;
        Ok((last_log_id, last_membership))
    }

    async fn apply<Entries>(&mut self, entries: Entries) -> io::Result<()>
    where
        Entries: Stream<Item = io::Result<EntryResponder<Types>>> + Unpin + Send,
    {
        let mut entries = entries.fuse();
        while !entries.is_done() {
            let (mut piece, mut bytes) = (Vec::new(), 0);
            while bytes < READ_BYTES
                && let Some((entry, responder)) = entries.next().await.transpose()?
            {
                bytes += entry.memory_bytes();
                piece.push((entry, responder));
            }
            let Some((last, _)) = piece.last() else { break };
            self.shared.release_entries(entry_id(last.id));
            let shared = self.shared.clone();
            let apply = move |state: &mut State| {
                let begun = Instant::now();
                for (entry, responder) in piece {
                    let response = state.apply(&entry);
                    if let Some(responder) = responder {
                        responder.send(EntryResponse::new(response));
                    }
                }
                shared.applies.count(begun.elapsed());
            };
            // Only small pieces wait in the queue, so that it is bounded in bytes.
            if bytes < READ_BYTES { self.applier.queue(apply).await? } else { self.applier.run(apply).await }
        }
        Ok(())
    }

    async fn get_snapshot_builder(&mut self) -> Checkpoint {
        let waiters = std::iter::from_fn(|| self.waiters.try_recv().ok()).collect();
        let waiting = self.applier.run(|state| state.waiting()).await;
        let read_error = self.apply_stored(waiting).await.err();
        let (checkpointed_id, alive) = (self.checkpointed_id(), self.alive.clone());
        let begin = move |state: &mut State| {
            let meta = state.position();
            let is_unsaved = meta.last_log_id != checkpointed_id || state.machine.needs_checkpoint();
            let job = stored_position(&meta).filter(|_| is_unsaved).map(|applied| -> CheckpointJob {
                let job = match read_error {
                    None => state.machine.checkpoint(applied),
                    Some(error) => Box::new(|| Err(error)),
                };
                Box::new(move || {
                    let outcome = job();
                    drop(alive);
                    outcome
                })
            });
            (meta, job)
        };
        let (meta, job) = self.applier.run(begin).await;
        let (executor, checkpointed) = (self.executor.clone(), self.checkpointed.clone());
        Checkpoint { job: Mutex::new(job), meta, executor, checkpointed, waiters }
    }

    async fn install_snapshot(&mut self, meta: &SnapshotMeta, offer: Offer) -> io::Result<()> {
        let (Some(applied), Ok(offer)) = (stored_position(meta), offer) else {
            return Err(io::Error::new(io::ErrorKind::InvalidInput, "a snapshot of nothing"));
        };
        let position = meta.clone();
        self.applier.run(|state| state.machine.install(applied, offer).map(|()| state.set_position(position))).await?;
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
        let (meta, offer) = self.applier.run(|state| (state.position(), state.machine.offer())).await;
        Ok(Some(Snapshot { meta, snapshot: offer.map_err(|error| error.to_string().into()) }))
    }
}

/// The blocking part of a checkpoint.
pub(super) type CheckpointJob = Box<dyn FnOnce() -> io::Result<()> + Send>;

/// A checkpoint in progress: the state is captured, but the files are not synced yet.
pub(crate) struct Checkpoint {
    // openraft requires `Sync`. All its calls are exclusive, so nobody waits for this mutex.
    job: Mutex<Option<CheckpointJob>>,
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
