//! Checkpoints of a shard: the partition logs are synced, then the manifest records their files. After that the journal
//! can drop the entries that the checkpoint covers.
//!
//! The values in the manifest are MessagePack with named fields, except for coordinator records, whose format the crate
//! `coordinator` defines. Every version reads the manifests of earlier versions: [keys](crate::manifest_keys) and
//! fields keep their names and meanings, and a new field needs a default.

use std::collections::BTreeMap;
use std::io;
use std::sync::OnceLock;

use bytes::Bytes;
use log::{LogDescription, SyncJob};
use manifest::ManifestError;
use model::{Executor, Mutex, TopicName};
use raft::{Applied, EntryId};
use serde::{Deserialize, Serialize};

use crate::entry::PartitionSettings;
use crate::fsm::{Machine, PartitionState};
use crate::health::Health;
use crate::manifest_keys::{META_KEY, PARTITION_PREFIX, coordinator_record_key, partition_key};
use crate::partition::{Arrival, EpochBase, KnownProducers, MirrorState, MoveState, Placement};
use crate::producers::Producers;
use crate::transactions::Transactions;

/// The maximum number of logs that a checkpoint syncs at a time. Concurrent syncs share the flushes of the disk's cache and the
/// commits of the file system. But the journal's syncs wait behind all that they have in the disk's queue.
const MAX_CONCURRENT_SYNCS: usize = 16;

/// The number of logs that are worth another thread.
const LOGS_PER_THREAD: usize = 4;

/// The manifest value of the key `m`: the state of the shard as a whole.
#[derive(Serialize, Deserialize)]
pub(crate) struct Meta {
    /// Term, node and index of the last entry that the checkpoint includes.
    pub(crate) term: u64,
    pub(crate) node: i32,
    pub(crate) index: u64,
    #[serde(with = "serde_bytes")]
    pub(crate) membership: Vec<u8>,
    /// The shard's clock: the latest time in any applied entry.
    pub(crate) clock_ms: i64,
    /// The feature level.
    pub(crate) level: u16,
    /// The version of the newest cluster image that an applied entry was based on.
    #[serde(default)]
    pub(crate) image_version: u64,
}

impl Meta {
    pub(crate) fn applied(&self) -> Applied {
        let id = EntryId { term: self.term, node: self.node, index: self.index };
        Applied { id, membership: self.membership.clone().into() }
    }
}

/// The manifest value of a key `p...`: the state of one partition.
#[derive(Serialize, Deserialize)]
pub(crate) struct PartitionRecord {
    pub(crate) topic: TopicName,
    pub(crate) epoch_base: EpochBase,
    /// The state of a move to or from another shard.
    #[serde(default)]
    pub(crate) stage: MoveState,
    #[serde(default)]
    pub(crate) arrival: Option<Arrival>,
    pub(crate) settings: PartitionSettings,
    pub(crate) log: LogDescription,
    #[serde(default)]
    pub(crate) producers: Producers,
    #[serde(default)]
    pub(crate) transactions: Transactions,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) mirror: Option<MirrorState>,
}

impl PartitionRecord {
    /// Returns the manifest's value for a partition with this log.
    pub(crate) fn of(state: &PartitionState, log: LogDescription) -> Self {
        let partition = &state.partition;
        let Placement { epoch_base, move_state: stage, mirror } = *partition.placement();
        PartitionRecord {
            topic: partition.topic.clone(),
            epoch_base,
            stage,
            arrival: partition.arrival,
            settings: state.settings.clone(),
            log,
            producers: state.producers.clone(),
            transactions: partition.transactions().clone(),
            mirror,
        }
    }

    pub(crate) fn placement(&self) -> Placement {
        Placement { epoch_base: self.epoch_base, move_state: self.stage, mirror: self.mirror }
    }
}

impl Machine {
    /// Captures the state at `applied`. The returned job makes the state durable while more entries are applied.
    pub(crate) fn begin_checkpoint(&mut self, applied: Applied) -> Box<dyn FnOnce() -> io::Result<()> + Send> {
        self.delete_obsolete(&applied);
        if self.waits.is_none() && self.health.is_stalled() {
            self.health.recover(); // all entries that waited for the disk are applied by now
        }
        if !self.health.accepts_writes() {
            let err = format!("no checkpoint of {}: {}", self.group, self.health.reason());
            return Box::new(move || Err(io::Error::other(err)));
        }
        // Changes that are made from here on belong to the next checkpoint.
        let mut pending = self.unsaved().take();
        pending.dirty.append(&mut self.dirty);
        let mut syncs = Vec::new();
        for id in &pending.dirty {
            if let Some(state) = self.partitions.get_mut(id) {
                syncs.push(capture(state, self.clock_ms, &mut pending.edits));
            }
        }
        pending.edits.insert(Bytes::from_static(META_KEY), Some(self.meta(&applied)));
        self.applied = Some(applied);
        self.unsaved().in_flight = pending.edits.keys().cloned().collect();
        let (unsaved, manifest, health) = (self.unsaved.clone(), self.manifest.clone(), self.health.clone());
        self.unsaved().synced_logs = syncs.len();
        let executor = self.executor.clone();
        Box::new(move || {
            if let Err(err) = sync_logs(syncs, &*executor, &health) {
                unsaved.lock().put_back(pending);
                return Err(err);
            }
            let edits = pending.edits.iter().map(|(key, value)| (key.clone(), value.clone())).collect();
            // Checked under the manifest's lock. A snapshot that is installed after this check also commits after this
            // commit, and deletes the keys written here.
            let manifest = manifest.lock();
            if unsaved.lock().replaced != pending.replaced {
                return Err(io::Error::other("the state was replaced by another member's meanwhile"));
            }
            let committed = manifest.commit(edits);
            drop(manifest);
            let mut unsaved = unsaved.lock();
            match committed {
                Ok(()) => unsaved.garbage.release(pending.garbage_generation),
                Err(err) => {
                    if matches!(err, ManifestError::Failed { .. }) {
                        health.fail(&err);
                    }
                    unsaved.put_back(pending);
                    return Err(io::Error::other(err));
                }
            }
            Ok(())
        })
    }

    fn meta(&self, applied: &Applied) -> Bytes {
        pack(&Meta {
            term: applied.id.term,
            node: applied.id.node,
            index: applied.id.index,
            membership: applied.membership.clone().into(),
            clock_ms: self.clock_ms,
            level: self.level,
            image_version: self.view.image_version(),
        })
    }
}

/// Runs the jobs concurrently, and returns the first error. The jobs that have not begun by then leave their work to the next
/// checkpoint.
fn sync_logs(jobs: Vec<SyncJob>, executor: &dyn Executor, health: &Health) -> io::Result<()> {
    let threads = jobs.len().div_ceil(LOGS_PER_THREAD).min(MAX_CONCURRENT_SYNCS);
    let (jobs, failure) = (Mutex::new(jobs.into_iter()), OnceLock::new());
    let next = || jobs.lock().next().filter(|_| failure.get().is_none());
    executor.concurrently(threads, &|| {
        while let Some(job) = next() {
            if let Err(err) = sync_log(job, health) {
                failure.get_or_init(|| err);
            }
        }
    });
    failure.into_inner().map_or(Ok(()), Err)
}

fn sync_log(job: SyncJob, health: &Health) -> io::Result<()> {
    // A shutdown waits for the checkpoint, and thousands of partitions take seconds to sync.
    if health.are_checkpoints_cancelled() {
        return Err(io::Error::other("the shard is stopping"));
    }
    job.run().map_err(|err| {
        if err.is_final() {
            health.fail(&err);
        }
        io::Error::other(err)
    })
}

/// Adds a partition's manifest values to `edits`, and returns the job that must sync its files first. Also drops
/// expired producers and obsolete aborted transactions, and tells compaction up to which offset it may compact.
fn capture(state: &mut PartitionState, now_ms: i64, edits: &mut BTreeMap<Bytes, Option<Bytes>>) -> SyncJob {
    let id = state.partition.id;
    let (log, sync) = state.partition.log.begin_checkpoint();
    state.producers.forget_expired(now_ms, state.settings.producer_expiration_ms);
    let gone_below = state.partition.log.log_start().max(state.partition.log.cleaned_to());
    state.partition.transactions().forget_aborted_below(gone_below);
    state.remember_producers(log.next_offset);
    let record = PartitionRecord::of(state, log);
    edits.insert(partition_key(PARTITION_PREFIX, id).freeze(), Some(pack(&record)));
    if let Some(mut records) = state.partition.coordinator_store() {
        edits.extend(records.take_dirty().into_iter().map(|(key, value)| (coordinator_record_key(id, &key), value)));
    }
    sync
}

impl PartitionState {
    /// Publishes, for compaction, a copy of the producers and transactions in the log up to `next_offset`.
    pub(crate) fn remember_producers(&self, next_offset: i64) {
        let transactions = self.partition.transactions();
        let known = KnownProducers {
            below: next_offset.min(transactions.first_unstable_offset()),
            last_batches: self.producers.last_batches(),
            aborted: transactions.aborted().into(),
        };
        drop(transactions);
        self.partition.set_known_producers(known);
    }
}

pub(crate) fn pack(value: &impl Serialize) -> Bytes {
    rmp_serde::to_vec_named(value).expect("writing to memory cannot fail").into()
}
