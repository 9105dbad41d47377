//! The open files of one segment.

use std::io;
use std::ops::Range;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use disk::{Chunk, File, Map, Open};
use model::Mutex;

use crate::LogError;
use crate::files::open_files::{IndexSlot, OpenFiles};
use crate::files::read_ahead::{distrust_uncached, is_range_cached, read_into_cache};
use crate::files::trusted::TrustedRanges;
use crate::segments::name::{Kind, Name};

/// The number of read positions that are remembered for each segment. This many sequential readers can continue without
/// an index look-up.
const MAX_REMEMBERED_READERS: usize = 8;

/// A segment whose `.log` file is open. The index files are opened when needed.
pub(crate) struct OpenSegment {
    pub(crate) dir: Arc<Path>,
    pub(crate) name: Name,
    pub(crate) log: Arc<dyn File>,
    /// The offset index, if it has got one of the slots for open indexes. Each fetch of a replay reads it.
    offset_index: Mutex<Option<(Arc<dyn File>, IndexSlot)>>,
    /// The offset index and the time index of a segment in the bucket.
    remote_indexes: Option<[Arc<dyn File>; 2]>,
    map: Mutex<Option<Mapping>>,
    /// True if readers get copies, so that the segment can be closed at any time.
    copies: AtomicBool,
    /// True if the segment was used since `OpenFiles` last considered it for eviction.
    used: AtomicBool,
    /// True if batches were written through this handle, and not synced since.
    unsynced: AtomicBool,
    /// `sync_failed` of the [log](crate::log_state::SharedLog).
    sync_failed: Arc<Mutex<bool>>,
    places: Mutex<ReadPositions>,
    pub(crate) trusted: TrustedRanges,
}

/// A memory map of the `.log` file, with its length.
struct Mapping {
    bytes: u64,
    map: Arc<dyn Map>,
}

impl OpenSegment {
    pub(crate) fn new(dir: Arc<Path>, name: Name, log: Arc<dyn File>, sync_failed: Arc<Mutex<bool>>) -> Self {
        OpenSegment {
            dir,
            name,
            log,
            offset_index: Mutex::new(None),
            remote_indexes: None,
            map: Mutex::new(None),
            copies: AtomicBool::new(false),
            used: AtomicBool::new(true),
            unsynced: AtomicBool::new(false),
            sync_failed,
            places: Mutex::default(),
            trusted: TrustedRanges::default(),
        }
    }

    /// Sets the indexes of a segment in the bucket.
    pub(crate) fn with_indexes(mut self, offset_index: Arc<dyn File>, time_index: Arc<dyn File>) -> Self {
        self.remote_indexes = Some([offset_index, time_index]);
        self
    }

    /// Marks the segment as used, which saves it from the next eviction.
    pub(crate) fn touch(&self) {
        self.used.store(true, Ordering::Relaxed);
    }

    /// Returns true if the segment was used since the last call.
    pub(crate) fn take_used(&self) -> bool {
        self.used.swap(false, Ordering::Relaxed)
    }

    /// Returns an index of the segment. Creates a missing file, since an index can be rebuilt.
    pub(crate) fn index(&self, kind: Kind, files: &OpenFiles) -> Result<Arc<dyn File>, LogError> {
        let is_offset_index = kind == Kind::OffsetIndex;
        if let Some([offset_index, time_index]) = &self.remote_indexes {
            return Ok(if is_offset_index { offset_index.clone() } else { time_index.clone() });
        }
        if is_offset_index && let Some((file, _)) = &*self.offset_index.lock() {
            return Ok(file.clone());
        }
        let path = kind.path(&self.dir, self.name);
        let file = files.disk().open(&path, Open::Create).map_err(LogError::io(&path))?;
        if is_offset_index && let Some(slot) = files.index_slot() {
            *self.offset_index.lock() = Some((file.clone(), slot));
        }
        Ok(file)
    }

    /// Closes the offset index, since another file may have its name now.
    pub(crate) fn close_index(&self) {
        self.offset_index.lock().take();
    }

    /// Marks the batches as unsynced. Call this after the write, since a concurrent sync may have missed the write.
    pub(crate) fn wrote(&self) {
        self.unsynced.store(true, Ordering::Release);
    }

    /// Counts all bytes as synced, since no checkpoint will rely on them.
    pub(crate) fn forget_unsynced(&self) {
        self.unsynced.store(false, Ordering::Release);
    }

    /// Returns true if closing the segment would wait for a sync, or would free no descriptor because a response has its map.
    pub(crate) fn is_busy(&self) -> bool {
        self.is_unsynced() || self.is_being_sent()
    }

    pub(crate) fn is_being_sent(&self) -> bool {
        self.map.lock().as_ref().is_some_and(|mapping| Arc::strong_count(&mapping.map) > 1)
    }

    /// Makes [`slice`](Self::slice) return copies.
    pub(crate) fn give_only_copies(&self) {
        self.copies.store(true, Ordering::Relaxed);
    }

    fn is_unsynced(&self) -> bool {
        self.unsynced.load(Ordering::Acquire)
    }

    /// Returns the `.log` file, to be synced now. What was written before counts as synced from here on, so the caller
    /// must set `sync_failed` if the sync fails.
    pub(crate) fn to_sync(&self) -> Arc<dyn File> {
        self.unsynced.swap(false, Ordering::AcqRel);
        self.log.clone()
    }

    /// Returns true if the page cache holds a range of the `.log` file. Otherwise the bytes that now come from the disk
    /// are no longer trusted. So call this before reading the range.
    pub(crate) fn probe(&self, range: Range<u64>) -> bool {
        let is_cached = is_range_cached(&*self.log, range.clone());
        if !is_cached {
            distrust_uncached(&*self.log, &range, &self.trusted);
        }
        is_cached
    }

    /// Returns a range of the mapped `.log` file. A new map covers at least `reach` bytes, so that a growing segment need
    /// not be mapped again. If `cold`, this function waits until the bytes are in memory.
    pub(crate) fn slice(&self, range: Range<u64>, reach: u64, cold: bool) -> io::Result<Chunk> {
        let map = {
            let mut mapping = self.map.lock();
            match &*mapping {
                Some(Mapping { bytes, map }) if range.end <= *bytes => map.clone(),
                _ => {
                    let bytes = range.end.max(reach);
                    let map = self.log.map(bytes)?;
                    *mapping = Some(Mapping { bytes, map: map.clone() });
                    map
                }
            }
        };
        if cold {
            read_into_cache(&*self.log, &*map, &range)?;
        }
        let chunk = map.slice(range)?;
        if self.copies.load(Ordering::Relaxed) { chunk.read().map(Chunk::from) } else { Ok(chunk) }
    }

    /// Returns the position of the first batch that ends at or after `offset`, if an earlier read has
    /// [remembered](Self::remember) it.
    pub(crate) fn remembered(&self, offset: i64) -> Option<u64> {
        self.places.lock().ring.iter().find(|(known, _)| *known == offset).map(|(_, position)| *position)
    }

    /// Remembers the position of the first batch that ends at or after `offset`, and forgets the oldest such position.
    pub(crate) fn remember(&self, offset: i64, position: u64) {
        let mut places = self.places.lock();
        let oldest = places.oldest;
        places.ring[oldest] = (offset, position);
        places.oldest = (oldest + 1) % MAX_REMEMBERED_READERS;
    }
}

impl Drop for OpenSegment {
    /// Syncs the batches that no checkpoint has synced, see [`OpenFiles`](crate::files::open_files::OpenFiles). A checkpoint reads
    /// `sync_failed` after its own syncs, so the lock is kept until the result is known.
    fn drop(&mut self) {
        if !self.is_unsynced() {
            return;
        }
        let mut sync_failed = self.sync_failed.lock();
        if let Err(error) = self.log.sync_data() {
            tracing::error!(file = %Kind::Log.path(&self.dir, self.name).display(), %error, "a closed file is not synced");
            *sync_failed = true;
        }
    }
}

/// A ring of the offsets and file positions that [`OpenSegment::remember`] has stored. Offset -1 marks a free slot.
struct ReadPositions {
    ring: [(i64, u64); MAX_REMEMBERED_READERS],
    oldest: usize,
}

impl Default for ReadPositions {
    fn default() -> Self {
        ReadPositions { ring: [(-1, 0); MAX_REMEMBERED_READERS], oldest: 0 }
    }
}
