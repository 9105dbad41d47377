//! The state that the background tasks share with the status and the metrics.

use std::collections::BTreeMap;
use std::ops::Deref;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicI64, AtomicU64, Ordering};

use access::AccessControl;
use backup_sync::{BackupSync, Uploads};
use model::{Histogram, Mutex, RaftGroupId};
use node::{Node, Problem};
use partitions::Partitions;
use queues::Queues;

use crate::bucket_state::{BucketChecks, Tiering};
use crate::compactions::Compactions;
use crate::forecast::Forecast;
use crate::missing_files;

/// The background work of a broker.
pub struct Maintenance {
    pub(crate) node: Arc<Node>,
    pub(crate) access: Arc<AccessControl>,
    pub(crate) backups: Arc<BackupSync>,
    pub(crate) partitions: Arc<Partitions>,
    pub(crate) queues: Arc<Queues>,
    pub(crate) compactions: Compactions,
    pub(crate) tiering: Tiering,
    pub(crate) bucket_checks: BucketChecks,
    /// A file of the data directory that the broker may not use.
    pub(crate) denied_file: Mutex<Option<PathBuf>>,
    /// The partition directories that were removed, with their shards.
    pub(crate) missing_dirs: Mutex<BTreeMap<PathBuf, RaftGroupId>>,
    /// The uploads of tiered segments.
    pub uploads: Uploads,
    /// The work so far.
    pub counters: Counters,
}

/// The background work since the start.
#[derive(Default)]
pub struct Counters {
    /// The free space during the last hour.
    pub(crate) disk: Forecast,
    /// The duration of each checkpoint of all Raft groups.
    pub checkpoints: Histogram,
    /// The bytes of logs before their compaction.
    pub compacted_bytes: AtomicU64,
    /// The bytes that compaction has removed.
    pub removed_bytes: AtomicU64,
    /// The bytes read by scrubs, which check for corruption.
    pub scrubbed_bytes: AtomicU64,
    /// The time at which the last complete scrub ended, in milliseconds since 1970, or 0.
    pub scrubbed_ms: AtomicI64,
}

impl Counters {
    /// Counts a finished compaction.
    pub(crate) fn compacted(&self, bytes_before: u64, bytes_after: u64) {
        self.compacted_bytes.fetch_add(bytes_before, Ordering::Relaxed);
        self.removed_bytes.fetch_add(bytes_before.saturating_sub(bytes_after), Ordering::Relaxed);
    }
}

impl Maintenance {
    /// Creates the service.
    pub fn new(
        node: Arc<Node>,
        access: Arc<AccessControl>,
        backups: Arc<BackupSync>,
        partitions: Arc<Partitions>,
        queues: Arc<Queues>,
    ) -> Arc<Self> {
        Arc::new(Maintenance {
            compactions: Compactions::default(),
            tiering: Tiering::default(),
            bucket_checks: BucketChecks::new(node.env.clock.now_ms()),
            denied_file: Mutex::default(),
            missing_dirs: Mutex::default(),
            uploads: Uploads::default(),
            counters: Counters::default(),
            node,
            access,
            backups,
            partitions,
            queues,
        })
    }

    /// Returns the problems with the files in the data directory.
    pub fn problems_of_files(&self) -> impl Iterator<Item = Problem> + use<> {
        let denied = self.denied_file.lock().as_ref().map(|path| {
            let what = format!("the broker's user may not read or write {}", path.display());
            Problem::down(what, node::hint_for_denied(&self.config()))
        });
        let dirs = self.missing_dirs.lock();
        denied.into_iter().chain(dirs.keys().next().map(|dir| missing_files::problem(dir, dirs.len() - 1)))
    }

    /// Returns true if [`Self::problems_of_files`] has a reason why this shard can't be written.
    pub fn has_problem_of_files(&self, shard: RaftGroupId) -> bool {
        self.denied_file.lock().is_some() || self.missing_dirs.lock().values().any(|of_dir| *of_dir == shard)
    }
}

impl Deref for Maintenance {
    type Target = Node;

    fn deref(&self) -> &Node {
        &self.node
    }
}
