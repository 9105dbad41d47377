//! Deferred removal of files that are no longer needed. A file is unlinked only when no durable manifest references it
//! and its delay (`file.delete.delay.ms`) has passed. Files that remain when the broker stops are removed at the next
//! start, since no manifest references them.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use bytes::Bytes;
use disk::Disk;
use log::LogDescription;
use model::PartitionId;
use serde::{Deserialize, Serialize};

use crate::limits::{MAX_PIN_MS, MAX_PINS, MAX_STATE_BYTES, PIN_IDLE_MS, URGENT_PIN_IDLE_MS};
use crate::partition::Partition;

/// The files that wait to be removed.
#[derive(Default)]
pub(crate) struct Garbage {
    items: Vec<Item>,
    /// The generation of items that are added now. Each checkpoint begins a new generation.
    generation: u64,
    /// The items of generations below this one are no longer referenced by a durable manifest.
    released: u64,
    /// One pin for each snapshot offer that members may be fetching.
    pins: BTreeMap<PinId, Pin>,
}

/// The id of a snapshot offer. The leader keeps the offered files under this id. No id is used twice, since a leader
/// never resumes its term after a restart.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
pub(crate) struct PinId {
    pub(crate) term: u64,
    pub(crate) serial: u64,
}

impl PinId {
    /// Returns a suffix for names of files that belong to this offer only.
    pub(crate) fn tag(self) -> String {
        format!("{}-{}", self.term, self.serial)
    }
}

/// Blocks the removal of files that a leader has offered to a lagging member. The deadlines are set during garbage
/// collection, because only then is the current time known.
#[derive(Default)]
struct Pin {
    idle_until_ms: Option<i64>,
    ends_ms: Option<i64>,
    /// The description of the offered state.
    state: Bytes,
    /// The offered logs.
    logs: BTreeMap<PartitionId, LogDescription>,
    /// The generation in which the pin was made. The items of earlier ones are not offered.
    generation: u64,
}

/// Files to remove after a delay.
struct Item {
    files: GarbageFiles,
    delay_ms: i64,
    /// The time at which the delay ends. The delay starts at the next garbage collection. It is not measured by the
    /// shard's clock, which may be wrong.
    due_ms: Option<i64>,
    generation: u64,
}

/// Files that are removed together.
enum GarbageFiles {
    Files(Vec<PathBuf>),
    /// All files of a closed partition.
    Partition(Arc<Partition>),
}

impl Garbage {
    pub(crate) fn add_files(&mut self, files: Vec<PathBuf>, delay_ms: i64) {
        if !files.is_empty() {
            self.add(GarbageFiles::Files(files), delay_ms);
        }
    }

    /// Requests a checkpoint, by adding an item without files.
    pub(crate) fn request_checkpoint(&mut self) {
        self.add(GarbageFiles::Files(Vec::new()), 0);
    }

    pub(crate) fn add_partition(&mut self, partition: Arc<Partition>, delay_ms: i64) {
        self.add(GarbageFiles::Partition(partition), delay_ms);
    }

    fn add(&mut self, files: GarbageFiles, delay_ms: i64) {
        self.items.push(Item { files, delay_ms, due_ms: None, generation: self.generation });
    }

    /// Returns the closed partitions whose files are still here.
    pub(crate) fn partitions(&self) -> impl Iterator<Item = &Arc<Partition>> {
        self.items.iter().filter_map(|item| match &item.files {
            GarbageFiles::Partition(partition) => Some(partition),
            GarbageFiles::Files(_) => None,
        })
    }

    /// Begins a new generation for a checkpoint, and returns the generation that the checkpoint covers.
    pub(crate) fn next_generation(&mut self) -> u64 {
        let current = self.generation;
        self.generation += 1;
        current
    }

    /// Releases the items up to `generation`, because the checkpoint of that generation is durable.
    pub(crate) fn release(&mut self, generation: u64) {
        self.released = self.released.max(generation + 1);
    }

    /// Returns true if another checkpoint would release items.
    pub(crate) fn wants_checkpoint(&self) -> bool {
        self.items.iter().any(|item| item.generation >= self.released)
    }

    /// Blocks the removal of the files that are in use now, until the pin expires. If there are too many pins, the
    /// oldest ones are dropped.
    pub(crate) fn pin(&mut self, id: PinId) {
        self.pins.insert(id, Pin { generation: self.generation, ..Pin::default() });
        while self.pins.len() > MAX_PINS {
            self.pins.pop_first();
        }
    }

    /// Stores the description of the state that was pinned. Drops the oldest pins if all descriptions together are too
    /// large.
    pub(crate) fn describe(&mut self, id: PinId, state: Bytes, logs: BTreeMap<PartitionId, LogDescription>) {
        if let Some(pin) = self.pins.get_mut(&id) {
            (pin.state, pin.logs) = (state, logs);
        }
        while self.pins.len() > 1 && self.pins.values().map(|pin| pin.state.len() as u64).sum::<u64>() > MAX_STATE_BYTES
        {
            self.pins.pop_first();
        }
    }

    /// Returns the description of the pinned state, if the pin has not expired. Each call resets the pin's idle
    /// timeout.
    pub(crate) fn use_pin(&mut self, id: PinId) -> Option<Bytes> {
        let pin = self.pins.get_mut(&id)?;
        pin.idle_until_ms = None;
        Some(pin.state.clone())
    }

    /// Makes all items due, and lets the pins that nobody uses expire soon.
    pub(crate) fn hurry(&mut self, now_ms: i64) {
        self.items.iter_mut().for_each(|item| item.due_ms = Some(i64::MIN));
        let soon_ms = now_ms.saturating_add(URGENT_PIN_IDLE_MS);
        for pin in self.pins.values_mut() {
            pin.idle_until_ms = Some(pin.idle_until_ms.map_or(soon_ms, |until_ms| until_ms.min(soon_ms)));
        }
    }

    /// Takes the items whose files may be removed at `now_ms`. Also ends the pins that have expired, so it must be
    /// called regularly.
    pub(crate) fn take_due(&mut self, now_ms: i64) -> DueFiles {
        for item in &mut self.items {
            item.due_ms.get_or_insert(now_ms.saturating_add(item.delay_ms));
        }
        self.pins.retain(|_, pin| {
            let idle_until = *pin.idle_until_ms.get_or_insert(now_ms.saturating_add(PIN_IDLE_MS));
            let ends = *pin.ends_ms.get_or_insert(now_ms.saturating_add(MAX_PIN_MS));
            now_ms < idle_until && now_ms < ends
        });
        let unused = self.pins.values().map(|pin| pin.generation).fold(self.released, u64::min);
        let is_due = |item: &mut Item| item.generation < unused && item.due_ms <= Some(now_ms);
        DueFiles(self.items.extract_if(.., is_due).map(|item| item.files).collect())
    }

    /// Takes the files of a partition that neither a durable manifest nor an offer references, whatever their delay. An
    /// offer that is still being described needs none of them, since no checkpoint begins meanwhile.
    pub(crate) fn take_of(&mut self, partition: &Partition) -> DueFiles {
        let dir = partition.log.dir();
        let logs = self.pins.values().filter_map(|pin| pin.logs.get(&partition.id));
        let offered: BTreeSet<PathBuf> = logs.flat_map(|log| log.files(dir)).map(|file| file.path).collect();
        let mut taken = Vec::new();
        self.items.retain_mut(|item| match &mut item.files {
            GarbageFiles::Files(files) if item.generation < self.released => {
                taken.extend(files.extract_if(.., |file| file.starts_with(dir) && !offered.contains(file)));
                !files.is_empty()
            }
            _ => true,
        });
        DueFiles(vec![GarbageFiles::Files(taken)])
    }
}

/// Items whose files may be removed now.
pub(crate) struct DueFiles(Vec<GarbageFiles>);

impl DueFiles {
    /// Unlinks the files. A file that cannot be removed is logged and left for the next start.
    pub(crate) fn remove(self, disk: &dyn Disk) {
        for files in self.0 {
            match files {
                GarbageFiles::Files(files) => files.iter().for_each(|file| report(file, disk.remove_file(file))),
                GarbageFiles::Partition(partition) => {
                    if let Err(err) = partition.log.delete_all_files() {
                        tracing::warn!(%err, "a deleted partition's files could not be removed");
                    }
                }
            }
        }
    }
}

fn report(path: &Path, removed: io::Result<()>) {
    if let Err(err) = removed
        && err.kind() != io::ErrorKind::NotFound
    {
        tracing::warn!(path = %path.display(), %err, "a file that is no longer needed could not be removed");
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn due(garbage: &mut Garbage, now_ms: i64) -> usize {
        garbage.take_due(now_ms).0.len()
    }

    #[test]
    fn nothing_goes_before_a_manifest_has_stopped_naming_it() {
        let mut garbage = Garbage::default();
        garbage.add_files(vec!["a".into()], 0);
        assert_eq!(due(&mut garbage, 10), 0);
        let checkpoint = garbage.next_generation();
        garbage.add_files(vec!["b".into()], 0);
        garbage.release(checkpoint);
        assert_eq!(due(&mut garbage, 10), 1, "b was dropped after the checkpoint began");
        assert!(garbage.wants_checkpoint());
    }

    #[test]
    fn nothing_goes_before_its_delay_is_over() {
        let mut garbage = Garbage::default();
        garbage.add_files(vec!["a".into()], 100);
        let checkpoint = garbage.next_generation();
        garbage.release(checkpoint);
        assert_eq!([5, 104, 105].map(|now_ms| due(&mut garbage, now_ms)), [0, 0, 1]);
        assert!(!garbage.wants_checkpoint());
    }

    #[test]
    fn a_pin_keeps_only_the_files_that_were_in_use_when_it_was_made() {
        let mut garbage = Garbage::default();
        for (serial, file) in [(1, "before"), (2, "offered")] {
            garbage.add_files(vec![file.into()], 0);
            let checkpoint = garbage.next_generation();
            garbage.release(checkpoint);
            garbage.pin(PinId { term: 1, serial });
        }
        assert_eq!([0, PIN_IDLE_MS - 1, PIN_IDLE_MS].map(|now_ms| due(&mut garbage, now_ms)), [1, 0, 1]);
    }
}
