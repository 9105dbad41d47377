//! A snapshot of all metrics of a broker. `crates/frontends/httpd/src/series` exports it, so a new field must be added there too.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use access::Phase;
use maintenance::DiskUsage;
use model::{Times, TopicName};
use node::Process;
use partitions::Traffic;

use crate::amqp::Amqp;
use crate::cluster::Cluster;
use crate::members::RaftMember;
use crate::pushed::ClientNumber;
use crate::replicas::Replica;
use crate::service::Metrics;

pub use journal::Stats as JournalStats;

/// The state of a broker at one moment. Counters count from the start of the process.
#[derive(Clone, Debug, Default)]
pub struct Snapshot {
    /// The broker's `node.id`.
    pub id: i32,
    /// The topics and groups of the whole cluster. `None` except on the broker that leads the controller.
    pub cluster: Option<Cluster>,
    /// The partitions with a replica here.
    pub replicas: Vec<Replica>,
    /// The requests of clients for each topic, sorted by name.
    pub traffic: Vec<(TopicName, Traffic)>,
    /// The total traffic of all topics, including deleted ones.
    pub all_traffic: Traffic,
    /// The time that requests took, by API and phase.
    pub requests: Vec<(&'static str, Phase, Times)>,
    /// The connected clients, by listener.
    pub connections: Vec<(String, usize)>,
    /// The AMQP queues and connections.
    pub amqp: Amqp,
    /// The mirrors, as far as this broker copies them.
    pub mirrors: Vec<mirror::MirrorMetrics>,
    /// The fraction of time for which the threads that serve clients were idle recently, from 0 to 1.
    pub idle: f64,
    /// The Raft groups with a member here. The first is the controller.
    pub raft: Vec<RaftMember>,
    /// The counters of the journal.
    pub journal: JournalStats,
    /// The bytes in the journal that a restart replays.
    pub journal_live_bytes: u64,
    /// True if the data directory can't be written any more, until a restart.
    pub has_failed_disk: bool,
    /// The age of the oldest unfinished read, write or sync on any of the broker's disks.
    pub io_wait: Duration,
    /// The mean time of the journal's recent writes, with their syncs.
    pub write_latency: Duration,
    /// The disk's size and free space, or `None` if unknown.
    pub disk: Option<DiskUsage>,
    /// The background work.
    pub work: Work,
    /// The resource usage of the process, or `None` if the system does not report it.
    pub process: Option<Process>,
    /// The data points that clients have pushed (KIP-714).
    pub clients: Vec<ClientNumber>,
}

/// The background work since the start.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Work {
    /// The duration of each checkpoint of all Raft groups.
    pub checkpoints: Times,
    /// The bytes of logs that were compacted.
    pub compacted_bytes: u64,
    /// The bytes that compaction has removed from them.
    pub removed_bytes: u64,
    /// The number of share group records that were discarded without being written to a dead-letter topic.
    pub dropped_records: u64,
    /// The offsets that were deleted before a share group had finished them.
    pub deleted_unfinished: u64,
    /// The bytes read by scrubs, which check for corruption.
    pub scrubbed_bytes: u64,
    /// The time at which the last whole scrub ended, in milliseconds since 1970, or 0.
    pub scrubbed_ms: i64,
    /// The ranges of offsets that are corrupt here and could not be repaired.
    pub corrupt_ranges: usize,
    /// The bytes of batches that were uploaded to the bucket, and the bytes that were read from it.
    pub bucket_bytes: [u64; 2],
    /// The bytes that were uploaded to the bucket as backups.
    pub backup_bytes: u64,
    /// The time since the last backup in milliseconds; 0 without a backup.
    pub backup_age_ms: i64,
    /// How long uploads to the bucket have been failing, in milliseconds; 0 if the last attempt succeeded.
    pub bucket_fails_ms: i64,
    /// The time since the last successful check of the bucket, in milliseconds; 0 without checks.
    pub bucket_check_age_ms: i64,
}

impl Metrics {
    /// Returns all metrics of this broker. This takes some milliseconds with thousands of partitions, so call it at
    /// most once a second.
    pub async fn snapshot(self: &Arc<Self>) -> Snapshot {
        let cluster = self.cluster().await;
        let service = self.clone();
        self.env.blocking(move || service.snapshot_with(cluster)).await
    }

    fn snapshot_with(&self, cluster: Option<Cluster>) -> Snapshot {
        let failed = self.shards.load().values().any(|here| here.shard.health().has_failed());
        let counters = &self.maintenance.counters;
        let redis = access::QueueProtocol::Redis;
        let of_redis = self.access.connected_by(redis).map(|count| (redis.label().to_owned(), count));
        let connections = self.access.listeners.iter().map(|it| (it.name.clone(), it.connected())).chain(of_redis);
        let (traffic, all_traffic) = self.partitions.traffic.get();
        Snapshot {
            id: self.id().0,
            cluster,
            replicas: self.replicas(),
            traffic,
            all_traffic,
            requests: self.access.request_times.times(),
            connections: connections.collect(),
            amqp: self.amqp_metrics(),
            mirrors: self.mirrors.metrics(),
            idle: self.access.idle.share(),
            raft: self.raft_members(),
            journal: self.journal.stats(),
            journal_live_bytes: self.journal.live_bytes(),
            has_failed_disk: failed || self.journal.failed(),
            io_wait: self.env.disk.io_wait(),
            write_latency: self.write_latency(),
            disk: self.maintenance.disk_usage(),
            work: Work {
                checkpoints: counters.checkpoints.times(),
                compacted_bytes: counters.compacted_bytes.load(Ordering::Relaxed),
                removed_bytes: counters.removed_bytes.load(Ordering::Relaxed),
                deleted_unfinished: self.queues.shares.deleted_unfinished.load(Ordering::Relaxed),
                dropped_records: self.queues.shares.dropped_records.load(Ordering::Relaxed),
                scrubbed_bytes: counters.scrubbed_bytes.load(Ordering::Relaxed),
                scrubbed_ms: counters.scrubbed_ms.load(Ordering::Relaxed),
                corrupt_ranges: self.maintenance.corrupt_records().len(),
                bucket_bytes: [self.maintenance.uploads.bytes.load(Ordering::Relaxed), self.files.bytes_from_bucket()],
                backup_bytes: self.backups.done.bytes.load(Ordering::Relaxed),
                backup_age_ms: self.backups.age_ms(self.env.clock.now_ms()).unwrap_or(0),
                bucket_fails_ms: self
                    .maintenance
                    .uploads
                    .failure()
                    .map_or(0, |it| self.env.clock.now_ms() - it.since_ms),
                bucket_check_age_ms: self.maintenance.bucket_check_age_ms().unwrap_or(0),
            },
            process: Process::read(&*self.env.disk),
            clients: self.client_numbers(),
        }
    }
}
