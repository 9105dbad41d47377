//! The partition leader's side of share groups (KIP-932). A leader delivers records to members, and locks each record
//! for its member until it is acknowledged. The leader writes the *share-partition state* to `__share_group_state`, and
//! responds to an acknowledgement once that write is durable.
//!
//! The share-partition state is a group's progress in a partition: the start offset, before which the group has
//! processed all records, and the records in flight after that offset.
//!
//! | module | job |
//! |---|---|
//! | `member` | the interface for front ends |
//! | `sessions` | the partitions that each member reads |
//! | `fetch`, `min_bytes` | waits for records, and delivers them to a member; waits for `fetch.min.bytes` |
//! | `acknowledge` | the acknowledgements of a request |
//! | `open`, `partition` | all groups in the partitions that this broker leads; one group in one partition |
//! | `save` | changes the records in flight of a group, and writes its state |
//! | `acquire`, `read_ahead` | reads records, and locks them for a member; reads them early for their headers |
//! | `headers` | the due time, key and priority of a record |
//! | `failures` | counts failed deliveries, and reports dropped records |
//! | `dead_letters` | writes a copy of each record that is no longer delivered (KIP-1191) |
//! | `state` | reads and writes share-partition states at their coordinator |
//! | `settings`, `check` | the settings of a group; checks of requests |
//! | `describe` | counts a group's records by state, and lists which member holds which records |
//! | `workers` | the client id and host of each member |
//! | `deletion` | deletes groups |
//! | `offsets` | resets and deletes the offsets of a group |
//! | `close` | makes leaders forget a group that an administrator has changed |

pub(crate) mod acknowledge;
pub(crate) mod acquire;
pub(crate) mod check;
pub(crate) mod close;
pub(crate) mod dead_letters;
pub(crate) mod deletion;
pub(crate) mod describe;
pub(crate) mod failures;
pub(crate) mod fetch;
pub(crate) mod headers;
pub(crate) mod member;
pub(crate) mod min_bytes;
pub(crate) mod offsets;
pub(crate) mod open;
pub(crate) mod partition;
pub(crate) mod read_ahead;
mod save;
pub(crate) mod sessions;
pub(crate) mod settings;
pub(crate) mod state;
pub(crate) mod workers;

use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::time::Duration;

use model::{Clock, TopicId};
use node::{Env, Node, ReadMostly};
use partition::SharePartition;
use sessions::Sessions;
use settings::CachedSettings;
use share::{Now, ShareKey};
use tokio::time::Instant;
use workers::Workers;

use crate::shares::settings::ShareSettings;

/// The maximum wait for a delayed record. After it, members check again. A record may be due in a thousand years, which
/// an [`Instant`] may not be able to hold.
const MAX_WAIT: Duration = Duration::from_secs(3600);

/// The largest jump of the wall clock that takes effect on delays and expiry immediately. A larger jump takes
/// effect only when the stable clock, which ignores short-lived jumps, has followed it.
const MAX_CORRECTION_MS: u64 = 3_600_000;

/// The share groups of the partitions that this broker leads.
pub struct Shares {
    /// The start of the clock for locks.
    started: Instant,
    /// The clocks for delays.
    clock: Arc<dyn Clock>,
    stable_clock: Arc<dyn Clock>,
    sessions: Sessions,
    partitions: ReadMostly<ShareKey, Arc<SharePartition>>,
    settings: CachedSettings,
    workers: Workers,
    /// Held while a share-partition state is looked up for the first time.
    opening: tokio::sync::Mutex<()>,
    /// The number of records that were discarded without being written to a dead-letter topic.
    pub dropped_records: AtomicU64,
    /// The number of offsets that were deleted before a share group had finished them.
    pub deleted_unfinished: AtomicU64,
}

impl Shares {
    pub(crate) fn new(env: &Env) -> Self {
        Shares {
            started: Instant::now(),
            clock: env.clock.clone(),
            stable_clock: env.stable_clock.clone(),
            sessions: Sessions::default(),
            partitions: ReadMostly::default(),
            settings: CachedSettings::default(),
            workers: Workers::default(),
            opening: tokio::sync::Mutex::default(),
            dropped_records: AtomicU64::new(0),
            deleted_unfinished: AtomicU64::new(0),
        }
    }

    /// Returns the settings of a group.
    pub fn settings_of(&self, node: &Node, group: &str) -> Arc<ShareSettings> {
        self.settings.get(node, group)
    }

    /// Returns the time for locks and delays.
    pub fn now(&self) -> Now {
        let set_ms = self.clock.now_ms();
        let stable_ms = self.stable_clock.now_ms();
        let wall_ms = if set_ms.abs_diff(stable_ms) <= MAX_CORRECTION_MS { set_ms } else { stable_ms };
        Now { wall_ms, steady_ms: i64::try_from(self.started.elapsed().as_millis()).unwrap_or(i64::MAX) }
    }

    /// Returns the next time at which a lock expires or a delayed record is due in a partition.
    pub(crate) fn next_expiry(&self, partition: &SharePartition) -> Option<Instant> {
        let wait_ms = partition.flight().records.next_expiry_in(self.now())?;
        Some(Instant::now() + Duration::from_millis(wait_ms.max(0).unsigned_abs()).min(MAX_WAIT))
    }

    /// Forgets the in-memory state of all groups in the partitions of deleted topics.
    pub(crate) fn forget_topics(&self, is_deleted: impl Fn(TopicId) -> bool) {
        self.partitions.remove_if(|key, _| is_deleted(key.partition.topic));
    }

    pub(crate) fn object_counts(&self) -> [(&'static str, usize); 2] {
        let partitions = self.partitions.load().len();
        let sessions = self.sessions.count();
        [("share partitions", partitions), ("share sessions", sessions)]
    }
}
