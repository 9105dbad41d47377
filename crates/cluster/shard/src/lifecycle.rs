//! Applies the entries that change whole partitions: open, close, new settings, new log start offset. The result must
//! depend on the entry and on replicated state only, so that all replicas agree.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use log::PartitionLog;
use model::{ErrorCode, PartitionId, TopicName};

use crate::entry::{AdvanceStart, Configure, OpenPartition};
use crate::fsm::{Machine, PartitionState};
use crate::outcome::Outcome;
use crate::partition::{Arrival, EpochBase, MirrorState, MoveState, Partition, Placement};
use crate::producers::Producers;

/// Returns the directory of a partition's files: `topics/<name>/<partition>-<topic id>`. The topic id distinguishes a
/// deleted topic from a new topic of the same name; the name is only for human readers. A partition that came from
/// another shard, or was recreated, has the suffix `-<shard>-<entry>`, because its old replica may be on the
/// same broker. Existing data directories use these names, so they can't change.
pub(crate) fn partition_dir(topics: &Path, topic: &TopicName, id: PartitionId, arrival: Option<Arrival>) -> PathBuf {
    let suffix = arrival.map(|it| format!("-{}-{}", it.shard.0, it.entry)).unwrap_or_default();
    topics.join(topic.as_str()).join(format!("{}-{}{suffix}", id.index, id.topic))
}

impl Machine {
    pub(crate) fn open_partitions(&mut self, index: u64, partitions: Vec<OpenPartition>) -> Outcome {
        for open in partitions {
            if self.partitions.contains_key(&open.id) {
                continue; // a leader that does not know if the entry was applied proposes it again
            }
            self.dirty.insert(open.id);
            let arrival = open.is_recreated.then_some(Arrival { shard: self.group, entry: index });
            self.create_partition(open, arrival, MoveState::Serving);
        }
        self.view.announce();
        Outcome::Done
    }

    /// Creates a partition without records.
    pub(crate) fn create_partition(&mut self, open: OpenPartition, arrival: Option<Arrival>, move_state: MoveState) {
        let OpenPartition { id, topic, settings, epoch_base, start_offset, is_mirror, .. } = open;
        let dir = partition_dir(&self.topics, &topic, id, arrival);
        let log = PartitionLog::create(self.files.clone(), dir, settings.log.clone(), start_offset);
        let mirror = is_mirror.then(MirrorState::default);
        let placement = Placement { epoch_base: EpochBase { epoch: epoch_base }, move_state, mirror };
        let partition = Partition::new(id, topic, log, settings.clone(), arrival, placement);
        self.add_partition(PartitionState {
            partition: Arc::new(partition),
            settings,
            producers: Producers::default(),
        });
    }

    /// Adds a partition to the state and to the view. Call this before the partition's directory exists: a sweep
    /// removes directories of partitions that are in no view.
    pub(crate) fn add_partition(&mut self, state: PartitionState) {
        self.view.insert(state.partition.clone());
        self.partitions.insert(state.partition.id, state);
    }

    pub(crate) fn close_partitions(&mut self, ids: Vec<PartitionId>) -> Outcome {
        for id in ids {
            self.close_partition(id);
        }
        self.view.announce();
        Outcome::Done
    }

    /// Closes a partition. Its files are removed after the next checkpoint.
    pub(crate) fn close_partition(&mut self, id: PartitionId) {
        if let Some(state) = self.partitions.remove(&id) {
            let delay_ms = state.settings.file_delete_delay_ms;
            // The keys of a coordinator's records, to be deleted from the manifest.
            let records = state.partition.coordinator_store().map(|mut records| {
                records.clear();
                records.take_dirty()
            });
            self.discard_objects(state.partition.log.objects(), delay_ms);
            // Add the partition to the garbage before removing it from the view: `partitions_with_files` must always
            // find it in one of the two.
            self.unsaved().closed(state.partition, records.unwrap_or_default(), delay_ms);
            self.view.remove(id);
        }
    }

    pub(crate) fn configure(&mut self, changes: Vec<Configure>) -> Outcome {
        for change in changes {
            if let Some(state) = self.partitions.get_mut(&change.id) {
                state.partition.configure(change.settings.clone());
                state.settings = change.settings;
                self.dirty.insert(change.id);
            }
        }
        Outcome::Done
    }

    /// Moves log start offsets up. The files of dropped segments are removed after the next checkpoint. Ignores an
    /// offset below the log start or beyond the log end.
    pub(crate) fn advance_start(&mut self, moves: AdvanceStart) -> Outcome {
        let mut outcome = Outcome::Done;
        for start in moves.partitions {
            let Some(state) = self.partitions.get(&start.id) else { continue };
            if !state.partition.is_open() {
                outcome = Outcome::Rejected(ErrorCode::NotLeaderOrFollower);
                continue;
            }
            let log = &state.partition.log;
            if start.offset > log.log_start() && start.offset <= log.log_end() {
                log.advance_start(start.offset);
                state.partition.changed();
                self.release_dropped(start.id);
                self.dirty.insert(start.id);
            }
        }
        outcome
    }

    /// Schedules the removal of the files and objects below a partition's new log start offset.
    pub(crate) fn release_dropped(&mut self, id: PartitionId) {
        let Some(state) = self.partitions.get(&id) else { return };
        let (log, delay_ms) = (&state.partition.log, state.settings.file_delete_delay_ms);
        let (dropped, objects) = (log.take_dropped(), log.take_dropped_objects());
        self.unsaved().dropped(dropped, delay_ms);
        self.discard_objects(objects, delay_ms);
    }
}
