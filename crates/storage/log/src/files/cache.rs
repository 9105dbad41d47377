//! The resources that all partition logs of a broker share: open files, and the memory for write buffers.

use std::sync::atomic::Ordering;
use std::sync::{Arc, Weak};

use bucket::Bucket;
use disk::Disk;
use model::Mutex;

use crate::files::open_files::OpenFiles;
use crate::log_state::SharedLog;
use crate::tiering::RemoteBlocks;
use crate::write::flush::Cause;
use crate::write::write_back::WriteBack;
use crate::write::write_behind::WriteBehind;

/// Memory for the write buffers of all logs, which hold their newest batches. With 10,000 partitions each gets 6 KiB,
/// so that one write still covers many small batches.
pub const BUFFER_MEMORY_BYTES: usize = 64 << 20;

/// A bounded cache that keeps the most recently used segments of all logs open. It also owns the memory for the write
/// buffers of all logs, which hold their newest batches, and writes these buffers to the files.
pub struct FileCache {
    pub(crate) open: Arc<OpenFiles>,
    /// The logs that may have something in their write buffer.
    buffered: Mutex<Vec<Weak<SharedLog>>>,
    write_behind: WriteBehind,
}

impl FileCache {
    /// Creates a cache of at most `capacity` open segments (at least 1) on `disk`.
    pub fn new(disk: Arc<dyn Disk>, capacity: usize) -> Arc<Self> {
        Self::with_buffer_memory(disk, capacity, BUFFER_MEMORY_BYTES)
    }

    /// Creates a cache whose logs keep at most `bytes` of their newest batches in memory before they write them. With 0
    /// each batch is written at once.
    pub fn with_buffer_memory(disk: Arc<dyn Disk>, capacity: usize, bytes: usize) -> Arc<Self> {
        Arc::new(FileCache {
            open: Arc::new(OpenFiles::new(disk, capacity, bytes)),
            buffered: Mutex::default(),
            write_behind: WriteBehind::default(),
        })
    }

    /// Sets the bucket (object storage) that holds old segments, and the size of the cache for reads from it. Only the
    /// first call has an effect.
    pub fn set_bucket(&self, bucket: Bucket, cache_bytes: usize) {
        self.open.remote.get_or_init(|| Arc::new(RemoteBlocks::new(bucket, cache_bytes)));
    }

    /// Returns the bytes that were read from the bucket since the start.
    pub fn bytes_from_bucket(&self) -> u64 {
        self.open.remote.get().map_or(0, |remote| remote.read_bytes.load(Ordering::Relaxed))
    }

    /// Returns the disk that the files are on.
    pub fn disk(&self) -> &Arc<dyn Disk> {
        self.open.disk()
    }

    /// Returns the queue of full write buffers.
    pub fn write_behind(&self) -> &WriteBehind {
        &self.write_behind
    }

    /// Returns the write-back of all logs.
    pub fn write_back(&self) -> &WriteBack {
        &self.open.write_back
    }

    /// Returns the number of open segments.
    pub fn open_segments(&self) -> usize {
        self.open.count()
    }

    /// Closes all segments without a sync, as a crash would. No checkpoint of their logs may follow.
    pub fn abandon(&self) {
        self.open.forget(|_| true);
    }

    /// Adds a log to the list of those with a write buffer.
    pub(crate) fn list_buffered(&self, log: &Arc<SharedLog>) {
        self.buffered.lock().push(Arc::downgrade(log));
    }

    /// Writes the buffered batches of all logs, and the index entries of those without an append since the last call. The
    /// entries of a busy log wait, because each checkpoint would have to sync them. Blocks.
    pub fn write_buffers(&self) {
        let logs = std::mem::take(&mut *self.buffered.lock());
        for log in logs.iter().filter_map(Weak::upgrade) {
            // Done before the write, so that an append during the write lists the log again.
            let is_busy = Arc::make_mut(&mut log.state().buffer).begin_round();
            if is_busy {
                self.list_buffered(&log);
            }
            log.try_to_write_buffer(&log.write_lock(), if is_busy { Cause::Batches } else { Cause::Flush });
        }
    }

    /// Writes the buffers of all logs completely. Blocks.
    pub fn flush_buffers(&self) {
        let logs = self.buffered.lock().clone();
        for log in logs.iter().filter_map(Weak::upgrade) {
            log.try_to_write_buffer(&log.write_lock(), Cause::Flush);
        }
    }

    /// Returns an upper bound on the bytes of batches that are not in their files yet.
    pub fn buffered_bytes(&self) -> u64 {
        self.open.buffer_memory.reserved_bytes() as u64
    }

    /// Returns true if [`write_buffers`](Self::write_buffers) may have something to write.
    pub fn has_buffered(&self) -> bool {
        !self.buffered.lock().is_empty()
    }
}

impl std::fmt::Debug for FileCache {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("FileCache")
            .field("capacity", &self.open.capacity())
            .field("open", &self.open_segments())
            .finish()
    }
}
