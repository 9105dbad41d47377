//! The changes that the next checkpoint must write. They are kept here until a durable manifest contains them.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::Arc;

use bytes::Bytes;
use model::PartitionId;

use crate::garbage::Garbage;
use crate::manifest_keys::{PARTITION_PREFIX, coordinator_record_key, partition_key};
use crate::partition::Partition;

/// The work of the next checkpoint: changes that no durable manifest holds yet, and files to remove once a manifest has
/// stopped naming them.
#[derive(Default)]
pub(crate) struct PendingCheckpoint {
    pending: CheckpointChanges,
    pub(crate) garbage: Garbage,
    /// The keys that the running checkpoint writes.
    pub(crate) in_flight: BTreeSet<Bytes>,
    /// The number of logs in the latest checkpoint.
    pub(crate) synced_logs: usize,
    /// The number of times that an installed snapshot has replaced this member's state.
    pub(crate) replaced: u64,
}

/// The changes that a checkpoint writes. They are put back if the checkpoint fails.
#[derive(Default)]
pub(crate) struct CheckpointChanges {
    /// The partitions whose state has changed.
    pub(crate) dirty: BTreeSet<PartitionId>,
    /// The new values of the manifest's keys. `None` deletes a key.
    pub(crate) edits: BTreeMap<Bytes, Option<Bytes>>,
    pub(crate) garbage_generation: u64,
    /// The value of [`PendingCheckpoint::replaced`] when the checkpoint began.
    pub(crate) replaced: u64,
}

impl PendingCheckpoint {
    /// Records that a partition was closed. `groups` are the keys of the partition's coordinator records that the
    /// manifest may hold.
    pub(crate) fn closed(&mut self, partition: Arc<Partition>, groups: Vec<(Bytes, Option<Bytes>)>, delay_ms: i64) {
        let id = partition.id;
        self.pending.edits.insert(partition_key(PARTITION_PREFIX, id).freeze(), None);
        self.pending.edits.extend(groups.into_iter().map(|(key, value)| (coordinator_record_key(id, &key), value)));
        self.garbage.add_partition(partition, delay_ms);
    }

    /// Sets a value of the manifest, or deletes it.
    pub(crate) fn set(&mut self, key: Bytes, value: Option<Bytes>) {
        self.pending.edits.insert(key, value);
    }

    /// Records that a compaction has replaced segments. The next checkpoint names the new segments, then the old files
    /// may be removed. Call this after the compaction, so that a checkpoint which begins now describes the new
    /// segments.
    pub(crate) fn compacted(&mut self, id: PartitionId, replaced: Vec<PathBuf>, delay_ms: i64) {
        self.pending.dirty.insert(id);
        self.garbage.add_files(replaced, delay_ms);
    }

    /// Records that a log has dropped segments. Their files may be removed once the manifest no longer references them.
    /// The caller must mark the partition as changed, so that the next checkpoint removes these references.
    pub(crate) fn dropped(&mut self, files: Vec<PathBuf>, delay_ms: i64) {
        self.garbage.add_files(files, delay_ms);
    }

    /// Takes the changes out for a checkpoint. Garbage that is added from now on waits for the checkpoint after it.
    pub(crate) fn take(&mut self) -> CheckpointChanges {
        let garbage_generation = self.garbage.next_generation();
        CheckpointChanges { garbage_generation, replaced: self.replaced, ..std::mem::take(&mut self.pending) }
    }

    /// Prepares for installing a snapshot from another member. Pending changes of the old state must no longer reach
    /// the manifest. They are turned into deletions, since the manifest may hold keys that the new state does not have.
    pub(crate) fn replace(&mut self) {
        self.replaced += 1;
        self.pending.edits.extend(std::mem::take(&mut self.in_flight).into_iter().map(|key| (key, None)));
        self.pending.edits.values_mut().for_each(|value| *value = None);
    }

    /// Puts the changes of a failed checkpoint back, so that the next checkpoint writes them.
    pub(crate) fn put_back(&mut self, mut failed: CheckpointChanges) {
        if failed.replaced != self.replaced {
            return; // the failed checkpoint belongs to a state that was replaced
        }
        self.pending.dirty.append(&mut failed.dirty);
        for (key, value) in failed.edits {
            self.pending.edits.entry(key).or_insert(value); // changes made since then are newer
        }
    }
}
