//! The state that the handles of a journal share with its writer.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, OnceLock};

use model::{Executor, Mutex, RaftGroupId};

use crate::Options;
use crate::files::{Dir, ReadableFiles};
use crate::group::Group;
use crate::queue::Queue;
use crate::stats::Counters;

/// The state that all handles share with the writer.
pub(crate) struct SharedJournal {
    pub(crate) dir: Dir,
    /// The UUID of the data directory.
    pub(crate) identity: [u8; 16],
    pub(crate) options: Options,
    pub(crate) executor: Arc<dyn Executor>,
    /// The thread that makes all requests, see [`Journal::allow_writes_on`](crate::Journal::allow_writes_on).
    pub(crate) callers: OnceLock<Arc<dyn Executor>>,
    pub(crate) queue: Queue,
    pub(crate) files: ReadableFiles,
    pub(crate) groups: Mutex<BTreeMap<RaftGroupId, Arc<Group>>>,
    /// The length of `groups`, which appends read without the lock.
    pub(crate) group_count: AtomicUsize,
    pub(crate) counters: Counters,
}

impl SharedJournal {
    /// Returns the size of each group's cache of recent entries.
    pub(crate) fn cache_bytes(&self) -> usize {
        let groups = self.group_count.load(Ordering::Relaxed).max(1);
        self.options.cache_bytes.min(self.options.total_cache_bytes / groups)
    }
}

/// The part of a handle that counts references. Its drop tells the writer that no more requests can come.
pub(crate) struct Handle {
    pub(crate) shared: Arc<SharedJournal>,
}

impl Drop for Handle {
    fn drop(&mut self) {
        self.shared.queue.abandon();
    }
}
