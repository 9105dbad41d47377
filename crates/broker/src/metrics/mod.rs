//! The metrics of a broker, as plain data. Other crates turn them into pages and exported metrics.
//!
//! Most numbers are read from the broker's existing state when a [`Snapshot`] is taken. Only events are counted where
//! they happen, without a lock and without a cache line that two cores write to.
//!
//! | module | job |
//! |---|---|
//! | `snapshot` | collects everything |
//! | `cluster`, `led` | topics and groups of the whole cluster; the part that each broker knows |
//! | `offsets` | the offsets of partitions, as their leaders report them |
//! | `shares` | share groups, and their records by state |
//! | `amqp` | the AMQP queues and connections of this broker |
//! | `leads` | the leaders of many partitions at once |
//! | `replicas`, `members` | the partitions and the Raft groups on this broker |
//! | `answered`, `requests`, `traffic`, `striped` | counters of requests and records, for each thread |
//! | `idle`, `forecast`, `process` | threads, free disk space, memory |
//! | `storage` | the status of the backup and of tiered storage |
//! | `pushed` | metrics that clients have pushed |
//! | `pulse` | the few numbers that the console plots |

mod amqp;
mod answered;
mod cluster;
mod forecast;
mod idle;
mod leads;
mod led;
mod members;
mod offsets;
mod process;
mod pulse;
mod pushed;
mod replicas;
mod requests;
mod shares;
mod snapshot;
mod storage;
mod striped;
mod traffic;

pub use amqp::{Amqp, AmqpQueue};
pub use cluster::{Cluster, ClusterBroker, ClusterPartition, ClusterTopic, Group, GroupPartition, GroupTopic};
pub use forecast::DiskUsage;
pub(crate) use forecast::Forecast;
pub(crate) use idle::Idle;
pub(crate) use led::serve;
pub use members::RaftMember;
pub use mirror::TopicMetrics;
pub use process::Process;
pub(crate) use process::machine_idle_seconds;
pub use pulse::{GroupBehind, Pulse};
pub use pushed::ClientNumber;
pub use replicas::{LedReplica, Replica};
pub use requests::Phase;
pub(crate) use requests::Requests;
pub use shares::ShareGroup;
pub use snapshot::{JournalStats, Snapshot, Work};
pub(crate) use traffic::Topics;
pub use traffic::Traffic;

use std::sync::atomic::{AtomicI64, AtomicU64, Ordering};

use model::Histogram;

/// The counters of a running broker.
#[derive(Default)]
pub(crate) struct Metrics {
    pub(crate) requests: Requests,
    pub(crate) topics: Topics,
    pub(crate) idle: Idle,
    pub(crate) disk: Forecast,
    /// The duration of each checkpoint of all Raft groups.
    pub(crate) checkpoints: Histogram,
    /// The bytes of logs before their compaction, and the bytes that it removed.
    compacted_bytes: [AtomicU64; 2],
    /// The number of share group records that were discarded without being written to a dead-letter topic.
    dropped_records: AtomicU64,
    /// The offsets that were deleted before a share group had finished them.
    deleted_unfinished: AtomicU64,
    /// The bytes read by scrubs, which check for corruption.
    pub(crate) scrubbed_bytes: AtomicU64,
    /// The time at which the last complete scrub ended, in milliseconds since 1970, or 0.
    pub(crate) scrubbed_ms: AtomicI64,
}

impl Metrics {
    /// Counts a finished compaction.
    pub(crate) fn compacted(&self, bytes_before: u64, bytes_after: u64) {
        let [compacted, removed] = &self.compacted_bytes;
        compacted.fetch_add(bytes_before, Ordering::Relaxed);
        removed.fetch_add(bytes_before.saturating_sub(bytes_after), Ordering::Relaxed);
    }

    /// Counts share group records that were discarded without being written to a dead-letter topic.
    pub(crate) fn dropped(&self, records: i64) {
        self.dropped_records.fetch_add(records.unsigned_abs(), Ordering::Relaxed);
    }

    /// Counts offsets that were deleted before a share group had finished them.
    pub(crate) fn deleted_unfinished(&self, records: i64) {
        self.deleted_unfinished.fetch_add(records.unsigned_abs(), Ordering::Relaxed);
    }
}
