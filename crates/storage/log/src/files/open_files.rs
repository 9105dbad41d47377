//! The open files of all partition logs of a broker. Files are opened when needed, and their number is bounded.

use std::collections::VecDeque;
use std::path::Path;
use std::sync::{Arc, OnceLock};

use disk::{Disk, File, Open};
use model::Mutex;

use crate::LogError;
use crate::files::open_segment::OpenSegment;
use crate::segments::name::{Kind, Name};
use crate::tiering::{RemoteBlocks, RemoteFile};
use crate::write::write_back::WriteBack;
use crate::write::write_buffer::BufferMemory;

/// The number of busy segments that are rechecked each time a segment is opened, to find those that were synced or sent
/// since. Each open adds about one busy segment, so checking two makes the queue shrink.
const BUSY_PER_OPEN: usize = 2;

/// The maximum number of offset indexes that stay open. A reader of another index opens it for each look-up.
const MAX_OPEN_INDEXES: usize = 256;

/// Returns the number of descriptors that a cache of this many segments needs for indexes. Each segment needs one more.
pub fn index_descriptors(segments: usize) -> usize {
    (segments / 8).min(MAX_OPEN_INDEXES)
}

/// The permission to keep an index open. The slots in use are counted by the references.
pub(crate) type IndexSlot = Arc<()>;

/// The most recently used segments of all logs, whose files stay open.
///
/// Segments hold weak references to their open files, so that a log needs no look-up. The clock algorithm (second
/// chance) selects the segment to close. It works like an LRU, but needs no list that changes with each use.
///
/// A segment with unsynced bytes stays open until a checkpoint has synced it. If no other segment can be closed, the
/// unsynced segment is synced and then closed. The reason: Linux reports a failed write-back only to the handles that
/// were open at the time. After reopening the file, the next fsync could succeed although bytes are lost.
///
/// A segment that is part of a response stays open too, since the response keeps its descriptor. The segment that takes the
/// last place gives its readers copies, so a response with any number of partitions needs no more descriptors.
pub(crate) struct OpenFiles {
    disk: Arc<dyn Disk>,
    capacity: usize,
    open: Mutex<OpenSegments>,
    index_slots: IndexSlot,
    /// The memory for the newest batches of all logs.
    pub(crate) buffer_memory: BufferMemory,
    pub(crate) write_back: WriteBack,
    /// The cache of blocks that were read from the bucket, if a bucket is set.
    pub(crate) remote: OnceLock<Arc<RemoteBlocks>>,
}

/// The open segments.
#[derive(Default)]
struct OpenSegments {
    /// The segments in the order of the clock.
    ring: VecDeque<Arc<OpenSegment>>,
    /// The segments that the clock algorithm selected for closing, but that stay open because they are [busy](OpenSegment::is_busy).
    busy: VecDeque<Arc<OpenSegment>>,
}

impl OpenFiles {
    pub(crate) fn new(disk: Arc<dyn Disk>, capacity: usize, buffer_bytes: usize) -> Self {
        OpenFiles {
            disk,
            capacity: capacity.max(1),
            open: Mutex::default(),
            index_slots: IndexSlot::default(),
            write_back: WriteBack::default(),
            buffer_memory: BufferMemory::new(buffer_bytes),
            remote: OnceLock::new(),
        }
    }

    pub(crate) fn disk(&self) -> &Arc<dyn Disk> {
        &self.disk
    }

    /// Returns the maximum number of segments that may be open.
    pub(crate) fn capacity(&self) -> usize {
        self.capacity
    }

    /// Returns the number of open segments.
    pub(crate) fn count(&self) -> usize {
        self.open.lock().len()
    }

    /// Returns a slot for an open index, if one is free.
    pub(crate) fn index_slot(&self) -> Option<IndexSlot> {
        let slot = self.index_slots.clone();
        (Arc::strong_count(&slot) - 1 <= index_descriptors(self.capacity)).then_some(slot)
    }

    /// Opens the files of a segment. Closes another segment if too many are open. `sync_failed` is set if bytes of this
    /// segment can't be synced when it is closed.
    pub(crate) fn open(
        &self,
        dir: &Arc<Path>,
        name: Name,
        how: Open,
        sync_failed: &Arc<Mutex<bool>>,
    ) -> Result<Arc<OpenSegment>, LogError> {
        let path = Kind::Log.path(dir, name);
        let log = self.disk.open(&path, how).map_err(LogError::io(&path))?;
        Ok(self.add(OpenSegment::new(dir.clone(), name, log, sync_failed.clone())))
    }

    /// Adds a segment whose files are in the bucket.
    pub(crate) fn add_remote(
        &self,
        dir: &Arc<Path>,
        name: Name,
        files: [RemoteFile; 3],
        sync_failed: &Arc<Mutex<bool>>,
    ) -> Arc<OpenSegment> {
        let [log, offset_index, time_index] = files.map(|file| Arc::new(file) as Arc<dyn File>);
        let segment = OpenSegment::new(dir.clone(), name, log, sync_failed.clone());
        self.add(segment.with_indexes(offset_index, time_index))
    }

    fn add(&self, segment: OpenSegment) -> Arc<OpenSegment> {
        let segment = Arc::new(segment);
        let evicted = self.open.lock().insert(segment.clone(), self.capacity);
        drop(evicted); // close the files after releasing the lock
        segment
    }

    /// Closes the files of the segments for which `is_meant` is true, after syncing them if necessary.
    pub(crate) fn close(&self, is_meant: impl Fn(&OpenSegment) -> bool) {
        let closed = self.open.lock().remove_where(is_meant);
        drop(closed); // close the files after releasing the lock
    }

    /// Closes the files of the segments for which `is_gone` is true, without a sync. The disk frees the space of a deleted
    /// segment only when its files are closed.
    pub(crate) fn forget(&self, is_gone: impl Fn(&OpenSegment) -> bool) {
        let gone = self.open.lock().remove_where(is_gone);
        gone.iter().for_each(|segment| segment.forget_unsynced());
    }
}

impl OpenSegments {
    fn len(&self) -> usize {
        self.ring.len() + self.busy.len()
    }

    /// Adds a segment, and returns the segments to close.
    fn insert(&mut self, segment: Arc<OpenSegment>, capacity: usize) -> Vec<Arc<OpenSegment>> {
        for _ in 0..BUSY_PER_OPEN.min(self.busy.len()) {
            let Some(oldest) = self.busy.pop_front() else { break };
            // The front of the ring is closed first. A free segment goes there, since the clock has already passed it.
            if oldest.is_busy() { self.busy.push_back(oldest) } else { self.ring.push_front(oldest) }
        }
        let mut evicted = Vec::new();
        while self.len() >= capacity {
            match self.ring.pop_front() {
                Some(oldest) if oldest.take_used() => self.ring.push_back(oldest),
                Some(oldest) if oldest.is_busy() => self.busy.push_back(oldest),
                Some(oldest) => evicted.push(oldest),
                // Only busy segments are left. Producers write to partitions in turn, so the oldest is needed next.
                // Closing that one would make every append wait for a sync.
                None => {
                    let newest = self.busy.iter().rposition(|it| !it.is_being_sent()).unwrap_or(0);
                    evicted.extend(self.busy.remove(newest));
                }
            }
        }
        if self.ring.is_empty() && !self.busy.is_empty() {
            segment.give_only_copies();
        }
        self.ring.push_back(segment);
        evicted
    }

    fn remove_where(&mut self, is_meant: impl Fn(&OpenSegment) -> bool) -> Vec<Arc<OpenSegment>> {
        let mut taken = Vec::new();
        for segments in [&mut self.ring, &mut self.busy] {
            segments.retain(|segment| {
                let stays = !is_meant(segment);
                if !stays {
                    taken.push(segment.clone());
                }
                stays
            });
        }
        taken
    }
}
