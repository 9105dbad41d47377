//! The options of a journal.

use std::time::Duration;

/// The options of a journal. [`Options::default`] is right for a broker.
#[derive(Clone, Debug)]
pub struct Options {
    /// The length of a file. A file is filled with zeros once and then recycled. Existing files keep their length.
    pub file_bytes: u64,
    /// The length of the first file in an empty directory. It is small, so that a new broker is ready at once. Each new
    /// file is eight times as long as the last, up to `file_bytes`.
    pub first_file_bytes: u64,
    /// The largest number of purged files that are kept for recycling. Others are removed.
    pub spare_files: usize,
    /// True to answer an append when it is synced (`durability=fsync`). False to answer it when it is written
    /// (`durability=relaxed`). Votes, memberships and the controller's entries are rare, and are synced in both modes.
    pub sync: bool,
    /// With `durability=fsync`, another thread syncs under load if this is set. The writer then writes during a sync whenever
    /// this many bytes are waiting.
    pub write_ahead_bytes: Option<u64>,
    /// With `durability=relaxed`, the minimum time between two syncs that no request waits for, unless a purge has freed
    /// a file. Entries that are purged within this time are never written to the disk. But a vote may have to wait for the
    /// sync of all that was written in this time.
    pub sync_interval: Duration,
    /// Payload bytes of recent entries that each Raft group keeps in memory, in addition to entries that are not
    /// written yet. Older entries are read from the files.
    pub cache_bytes: usize,
    /// The limit for the caches of all groups together. Each group gets an equal part.
    pub total_cache_bytes: usize,
}

impl Default for Options {
    fn default() -> Self {
        Options {
            file_bytes: 64 << 20,
            first_file_bytes: 256 << 10,
            spare_files: 4,
            sync: true,
            write_ahead_bytes: None,
            sync_interval: Duration::ZERO,
            cache_bytes: 16 << 20,
            total_cache_bytes: usize::MAX,
        }
    }
}
