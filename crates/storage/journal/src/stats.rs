//! Counters of the journal's work, for the metrics page.

use std::sync::atomic::{AtomicBool, AtomicU32, AtomicU64, Ordering};
use std::time::Duration;

use model::{Histogram, Times};
use tokio::sync::Notify;

use crate::format::Position;

/// The value of `Counters::held_from` while no [`LiveFiles`] exists.
pub(crate) const NOTHING_HELD: u32 = u32::MAX;

/// Counters since the journal was opened.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Stats {
    /// Writes to the disk. Each merges the waiting requests.
    pub writes: u64,
    /// Calls of fdatasync.
    pub syncs: u64,
    /// Bytes written, including heads and padding.
    pub bytes: u64,
    /// Requests in these writes.
    pub requests: u64,
    /// Payload bytes that wait to be written. The callers' budgets limit them.
    pub queued_bytes: u64,
    /// New files that were filled with zeros.
    pub files_zeroed: u64,
    /// Purged files that were recycled.
    pub files_recycled: u64,
    /// The number of times that the writer had to wait for a file.
    pub stalls: u64,
    /// The time of each sync.
    pub sync_times: Times,
}

/// The writer's counters, shared with all handles.
#[derive(Default)]
pub(crate) struct Counters {
    pub(crate) writes: AtomicU64,
    pub(crate) syncs: AtomicU64,
    pub(crate) bytes: AtomicU64,
    pub(crate) requests: AtomicU64,
    pub(crate) files_zeroed: AtomicU64,
    pub(crate) files_recycled: AtomicU64,
    pub(crate) stalls: AtomicU64,
    pub(crate) sync_times: Histogram,
    /// Bytes since the oldest entry that is not purged.
    pub(crate) live_bytes: AtomicU64,
    /// Notifies all listeners when `live_bytes` has shrunk.
    pub(crate) freed: Notify,
    /// The value of `bytes` from which on each write notifies `grown`.
    pub(crate) awaited_bytes: AtomicU64,
    pub(crate) grown: Notify,
    /// The generation of the current file.
    pub(crate) generation: AtomicU64,
    pub(crate) out_of_space: AtomicBool,
    /// See [`Journal::file_error`](crate::Journal::file_error).
    pub(crate) file_error: model::Mutex<Option<String>>,
    /// The [position](crate::format::Position) after the last write that was answered.
    pub(crate) end: AtomicU64,
    /// Files of this generation or later are held for a backup, and are not recycled ([`LiveFiles`](crate::LiveFiles)).
    pub(crate) held_from: AtomicU32,
}

impl Counters {
    /// Creates the counters of a journal whose last write ends at `end`.
    pub(crate) fn new(end: Position) -> Self {
        Counters { end: end.0.into(), held_from: NOTHING_HELD.into(), ..Counters::default() }
    }

    pub(crate) fn count_write(&self, bytes: u64) {
        count(&self.writes, 1);
        if self.bytes.fetch_add(bytes, Ordering::SeqCst) + bytes >= self.awaited_bytes.load(Ordering::SeqCst) {
            self.grown.notify_one();
        }
    }

    pub(crate) fn set_live_bytes(&self, bytes: u64) {
        if self.live_bytes.swap(bytes, Ordering::Relaxed) > bytes {
            self.freed.notify_waiters();
        }
    }

    pub(crate) fn count_sync(&self, time: Duration) {
        self.sync_times.count(time);
        count(&self.syncs, 1);
    }

    pub(crate) fn snapshot(&self, queued_bytes: u64) -> Stats {
        let get = |counter: &AtomicU64| counter.load(Ordering::Relaxed);
        Stats {
            writes: get(&self.writes),
            syncs: get(&self.syncs),
            bytes: get(&self.bytes),
            requests: get(&self.requests),
            queued_bytes,
            files_zeroed: get(&self.files_zeroed),
            files_recycled: get(&self.files_recycled),
            stalls: get(&self.stalls),
            sync_times: self.sync_times.times(),
        }
    }
}

/// Adds to a shared counter that only one thread writes.
pub(crate) fn count(counter: &AtomicU64, by: u64) {
    counter.fetch_add(by, Ordering::Relaxed);
}
