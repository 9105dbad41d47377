//! The state machine of a shard: it takes committed entries and writes their records to partition logs.
//!
//! Its methods read the shard's state and the entry, and nothing else: no clock, no cluster image, no configuration. So
//! two replicas that applied the same entries have the same bytes.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::PathBuf;
use std::sync::Arc;

use bytes::Bytes;
use log::FileCache;
use manifest::Manifest;
use model::{ErrorCode, Executor, Mutex, PartitionId, RaftGroupId};
use raft::{Applied, EntryId, StateMachine};

use crate::catch_up;
use crate::entry::{self, Command, PartitionSettings};
use crate::health::Health;
use crate::objects::SpareObjects;
use crate::outcome::{Interrupted, Outcome};
use crate::partition::Partition;
use crate::pending_checkpoint::PendingCheckpoint;
use crate::producer_queries::ProducerQueries;
use crate::producers::Producers;
use crate::view::View;

/// The result of an entry that was based on an outdated cluster image.
const STALE_IMAGE: Outcome = Outcome::Rejected(ErrorCode::StaleControllerEpoch);

/// A partition together with the state that only the state machine uses.
pub(crate) struct PartitionState {
    pub(crate) partition: Arc<Partition>,
    pub(crate) settings: PartitionSettings,
    pub(crate) producers: Producers,
}

/// The state machine of a shard. Apply, checkpoint, restore and catch-up are methods of this type, in files of their
/// own.
pub struct Machine {
    pub(crate) group: RaftGroupId,
    pub(crate) files: Arc<FileCache>,
    /// The threads on which a checkpoint syncs logs.
    pub(crate) executor: Arc<dyn Executor>,
    /// The directory of all topics.
    pub(crate) topics: PathBuf,
    pub(crate) manifest: Arc<Mutex<Manifest>>,
    pub(crate) applied: Option<Applied>,
    /// The shard's clock: the latest time in any applied entry.
    pub(crate) clock_ms: i64,
    /// The feature level, which selects the behaviour of the state machine.
    pub(crate) level: u16,
    /// The partitions of the shard.
    pub(crate) partitions: BTreeMap<PartitionId, PartitionState>,
    pub(crate) view: Arc<View>,
    pub(crate) health: Arc<Health>,
    /// The changes that the next checkpoint must write, and the files that wait for removal.
    pub(crate) unsaved: Arc<Mutex<PendingCheckpoint>>,
    /// The partitions that have changed since the last checkpoint.
    pub(crate) dirty: BTreeSet<PartitionId>,
    /// Set while an entry waits to be retried after a disk error: the number of its batches that are already written.
    pub(crate) waits: Option<usize>,
    pub(crate) producer_queries: Arc<ProducerQueries>,
    /// The objects in the bucket that no segment references.
    pub(crate) spare_objects: Arc<Mutex<SpareObjects>>,
    /// The staging directory into which the leader's snapshot is fetched.
    pub(crate) stage: catch_up::StagingDir,
    /// The term of the last applied entry.
    pub(crate) term: u64,
    /// The number of snapshots that this member has offered since it started.
    pub(crate) offers: u64,
}

impl StateMachine for Machine {
    type Response = Outcome;

    fn applied(&self) -> Option<Applied> {
        self.applied.clone()
    }

    /// Applies an entry. If the disk is full despite the reserve, or returns errors, this returns `None` and the entry
    /// is retried later. Meanwhile the shard rejects produce requests and checkpoints, but still serves reads.
    fn apply(&mut self, id: EntryId, payload: &Bytes) -> Option<Outcome> {
        self.term = id.term;
        let done = self.waits.take().unwrap_or(0);
        let outcome = self.apply_entry(id, payload, done).inspect_err(|interrupted| {
            self.health.stall(&interrupted.error);
            self.waits = Some(interrupted.batches_done);
        });
        // Queries are answered after the entry is applied, so that they reflect everything that was proposed before
        // them.
        self.producer_queries.answer(|id| {
            let state = self.partitions.get(&id)?;
            let mut active = state.producers.active(self.clock_ms, state.settings.producer_expiration_ms);
            for producer in &mut active {
                let open = state.partition.open_transaction(producer.id);
                producer.transaction_start = open.map_or(record::NONE, |open| open.first_offset);
            }
            Some(active)
        });
        outcome.ok()
    }

    fn term_started(&mut self, id: EntryId) {
        self.term = id.term;
        tracing::debug!(raft_group = %self.group, term = id.term, index = id.index, "term started");
        self.health.begin_term(id.term);
    }

    fn checkpoint(&mut self, applied: Applied) -> Box<dyn FnOnce() -> std::io::Result<()> + Send> {
        self.begin_checkpoint(applied)
    }

    fn needs_checkpoint(&self) -> bool {
        self.unsaved.lock().garbage.wants_checkpoint()
    }

    fn offer(&mut self) -> io::Result<Bytes> {
        self.make_offer()
    }

    fn install(&mut self, applied: Applied, offer: Bytes) -> io::Result<()> {
        self.install_offer(applied, &offer)
    }
}

impl Machine {
    /// Applies an entry, but skips its first `done` batches, which are written already.
    fn apply_entry(&mut self, id: EntryId, payload: &Bytes, done: usize) -> Result<Outcome, Interrupted> {
        let (clock_ms, command) = match entry::decode(payload) {
            Ok(decoded) => decoded,
            Err(err) => {
                // Decoding gives the same result on every replica, so all replicas reject the entry.
                tracing::error!(raft_group = %self.group, index = id.index, %err, "an entry was not applied");
                return Ok(Outcome::Rejected(ErrorCode::UnknownServerError));
            }
        };
        self.set_clock(self.clock_ms.max(clock_ms));
        Ok(match command {
            Command::Append(appends) => Outcome::Appended(self.append(id.term, appends, done)?),
            Command::AppendInTerm(term, _) if term != id.term => Outcome::Rejected(ErrorCode::NotCoordinator),
            Command::AppendInTerm(_, appends) => Outcome::Appended(self.append(id.term, appends, done)?),
            Command::EndTransaction(end) => {
                let ended = self.end_transaction(id.term, &end);
                Outcome::Ended(ended.map_err(|error| Interrupted { error, batches_done: 0 })?)
            }
            Command::Open(open) => self.as_of(open.as_of, |machine| machine.open_partitions(id.index, open.partitions)),
            Command::Close(close) => self.as_of(close.as_of, |machine| machine.close_partitions(close.ids)),
            Command::Expect(expect) => self.as_of(expect.as_of, |machine| machine.expect(id, expect)),
            Command::Import(import) => self.import(import, done)?,
            Command::Adopt(adopt) => self.adopt(id.term, adopt),
            Command::Depart(depart) => self.as_of(depart.as_of, |machine| machine.depart(id.term, depart)),
            Command::Stay(stay) => self.as_of(stay.as_of, |machine| machine.stay(stay)),
            Command::Copy(copies) => self.copy(copies, done)?,
            Command::SetRoles(roles) if !self.accept_image(roles.as_of) => STALE_IMAGE,
            Command::SetRoles(roles) => {
                self.set_roles(id.term, &roles.partitions).map_err(|error| Interrupted { error, batches_done: 0 })?
            }
            Command::Configure(changes) => self.configure(changes),
            Command::AdvanceStart(moves) => self.advance_start(moves),
            Command::Objects(change) => self.change_objects(change),
            Command::FeatureLevel(feature) => {
                self.level = self.level.max(feature.level);
                Outcome::Done
            }
        })
    }

    /// Runs `act`, which a leader decided on the basis of cluster image `version`. The entry is rejected if an earlier
    /// entry was based on a newer image: a new leader may have an older image than its predecessor, and would close the
    /// partitions that its image does not contain yet.
    fn as_of(&mut self, version: u64, act: impl FnOnce(&mut Self) -> Outcome) -> Outcome {
        if self.accept_image(version) { act(self) } else { STALE_IMAGE }
    }

    /// Records the version of an entry's cluster image. Returns false if an earlier entry had a newer one.
    fn accept_image(&mut self, version: u64) -> bool {
        let newest = version.max(self.view.image_version());
        self.view.set_image_version(newest);
        version == newest
    }

    pub(crate) fn set_clock(&mut self, clock_ms: i64) {
        self.clock_ms = clock_ms;
        self.view.set_clock_ms(clock_ms);
    }

    pub(crate) fn unsaved(&self) -> std::sync::MutexGuard<'_, PendingCheckpoint> {
        self.unsaved.lock()
    }
}

#[cfg(test)]
mod tests;
