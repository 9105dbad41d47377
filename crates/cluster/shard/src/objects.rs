//! Tracks segments in the bucket (object storage). The shard's state records which segments are uploaded, and which
//! objects are unused.
//!
//! An object is *spare* (unused) until a segment references it, and again after that segment is deleted. Each spare
//! object has a time from which the leader may delete it. So no object is leaked, whatever happens to the broker that
//! uploads it, and the bucket never has to be listed. An upload has three steps:
//!
//! 1. An entry registers the new object as spare, to be deleted after a day.
//! 2. The leader uploads the object.
//! 3. An entry records the segment as uploaded. This entry is rejected if the object has expired meanwhile.
//!
//! The spare objects are the same on all replicas, even on a replica whose local segments do not match those in the
//! bucket.

use std::collections::BTreeMap;
use std::ops::Range;

use bytes::Bytes;
use log::{LogError, StoredRange, Upload};
use model::ErrorCode;

use crate::checkpoint::pack;
use crate::entry::{Objects, StoredSegments};
use crate::fsm::Machine;
use crate::manifest_keys::object_key;
use crate::outcome::Outcome;
use crate::partition::{KnownProducers, Partition};

/// The names of the objects that no segment references, each with the time from which it may be deleted.
pub(crate) type SpareObjects = BTreeMap<String, i64>;

impl Machine {
    pub(crate) fn change_objects(&mut self, change: Objects) -> Outcome {
        for (name, due_ms) in change.spare {
            self.set_spare(name, Some(due_ms));
        }
        for name in change.deleted {
            self.set_spare(name, None);
        }
        let mut outcome = Outcome::Done;
        for stored in change.stored {
            if let Err(error) = self.store_segments(stored) {
                outcome = Outcome::Rejected(error);
            }
        }
        outcome
    }

    fn store_segments(&mut self, stored: StoredSegments) -> Result<(), ErrorCode> {
        let open = self.partitions.get(&stored.id).filter(|state| state.partition.is_open());
        let state = open.ok_or(ErrorCode::UnknownTopicOrPartition)?;
        let delay_ms = state.settings.file_delete_delay_ms;
        let partition = state.partition.clone();
        let log = &partition.log;
        if stored.term != self.term {
            return Err(ErrorCode::NotLeaderOrFollower);
        }
        let (added, replaced) = (log.objects_added_by(&stored.range), log.objects_replaced_by(&stored.range));
        let are_there = added.iter().all(|name| self.spare_objects.lock().contains_key(name));
        if !are_there || stored.range.end() <= log.log_start() {
            return Err(ErrorCode::OffsetOutOfRange);
        }
        if partition.store(stored) {
            self.unsaved().dropped(log.take_dropped(), delay_ms);
            self.dirty.insert(partition.id);
        } else if log.objects().iter().any(|name| replaced.contains(name)) {
            let (topic, index) = (&partition.topic, partition.id.index);
            tracing::error!(%topic, index, "this replica can't follow a compaction in the bucket, and will lack old records: \
                restart this broker with an empty data directory");
        }
        added.into_iter().for_each(|name| self.set_spare(name, None));
        self.discard_objects(replaced, delay_ms);
        Ok(())
    }

    /// Marks objects as spare, to be deleted after `delay_ms`. They are not deleted while the manifest in a backup
    /// references them.
    pub(crate) fn discard_objects(&mut self, names: Vec<String>, delay_ms: i64) {
        if !names.is_empty() {
            self.unsaved().garbage.request_checkpoint();
        }
        for name in names {
            self.set_spare(name, Some(self.clock_ms.saturating_add(delay_ms)));
        }
    }

    /// Replaces the spare objects by those of another member.
    pub(crate) fn replace_spare_objects(&mut self, objects: SpareObjects) {
        let old: Vec<String> = self.spare_objects.lock().keys().cloned().collect();
        for name in old {
            self.set_spare(name, None);
        }
        for (name, due_ms) in objects {
            self.set_spare(name, Some(due_ms));
        }
    }

    /// Marks an object as spare with the deletion time `due_ms`. `None` removes it from the spare objects.
    fn set_spare(&mut self, name: String, due_ms: Option<i64>) {
        let value: Option<Bytes> = due_ms.map(|due_ms| pack(&due_ms));
        self.unsaved().set(object_key(&name), value);
        let mut objects = self.spare_objects.lock();
        match due_ms {
            Some(due_ms) => objects.insert(name, due_ms),
            None => objects.remove(&name),
        };
    }
}

impl Partition {
    /// Builds the part of an entry that records the segments of `range` as uploaded.
    pub fn stored_segments(&self, term: u64, range: StoredRange) -> StoredSegments {
        let below = if range.is_first() { range.end() } else { 0 };
        StoredSegments { id: self.id, term, aborted: self.transactions().aborted_below(below).to_vec(), range }
    }

    /// Returns the upload of a [substitute](log::PartitionLog::substitute) for a segment that is lost. Blocks.
    ///
    /// # Errors
    /// Errors of the disk.
    pub fn substitute_segment(&self, base_offset: i64) -> Result<Option<Upload>, LogError> {
        let aborted = self.transactions().aborted().to_vec();
        self.log.substitute(base_offset, &aborted)
    }

    /// Returns the [substitutes](log::PartitionLog::substitute_batches) for batches that are lost.
    pub fn substitute_batches(&self, offsets: Range<i64>) -> Bytes {
        let aborted = self.transactions().aborted().to_vec();
        self.log.substitute_batches(offsets, &aborted)
    }

    /// Replaces this replica's segments with the uploaded ones. Returns false if the uploaded range does not fit the
    /// local log.
    fn store(&self, stored: StoredSegments) -> bool {
        // Readers must get records and aborted transactions that belong together.
        let mut transactions = self.transactions();
        if !self.log.store(&stored.range) {
            return false;
        }
        if stored.range.is_first() {
            transactions.replace_aborted_below(stored.range.end(), stored.aborted);
            // Compaction must not rely on the transactions of the last checkpoint any more.
            self.set_known_producers(KnownProducers { below: 0, ..self.known_producers() });
        }
        // The leader's next compaction pass removes the markers of these transactions, so forgetting them can't wait
        // for a checkpoint.
        transactions.forget_aborted_below(self.log.cleaned_to());
        true
    }
}
