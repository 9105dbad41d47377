//! The state of a running broker without its clients: its files, its replicas, and its connections with other brokers.

use std::sync::atomic::AtomicBool;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use bucket::Bucket;
use config::BrokerConfig;
use controller::{ClusterImage, Controller};
use journal::Journal;
use log::FileCache;
use model::BrokerId;
use raft::MemberId;
use shard::{DiskSpace, JournalLimit};
use tokio::sync::watch;
use tokio::time::timeout_at;

use crate::bucket_access::BucketAccess;
use crate::calls::links::{AnswerCall, Links};
use crate::copies::repair_requests::RepairRequests;
use crate::directory::meta::Meta;
use crate::directory::sizes::Sizes;
use crate::host::env::Env;
use crate::host::memory::Memory;
use crate::host::workers::Workers;
use crate::leadership::conditions::SegmentWait;
use crate::live_config::LiveConfig;
use crate::members::untrusted::UntrustedReplicas;
use crate::pause_lease::PauseLease;
use crate::shard_replica::Shards;
use crate::topics::Topics;

/// A running broker, in a cluster or standalone.
pub struct Node {
    /// The interfaces to the host machine.
    pub env: Env,
    /// The disk of `env`, if it can notice a lost data directory.
    pub(crate) guarded_disk: Option<Arc<disk::GuardedDisk>>,
    /// The threads of the Raft groups and of the journal.
    pub workers: Arc<Workers>,
    /// The current settings.
    pub settings: Arc<LiveConfig>,
    /// The settings of each topic.
    pub topics: Topics,
    /// The identity of the data directory.
    pub meta: Meta,
    /// The write-ahead log of all groups.
    pub journal: Journal,
    /// The controller's replica.
    pub controller: Controller,
    /// The shard replicas that are running on this broker.
    pub shards: Shards,
    /// The sizes of the broker's own files and reserves.
    pub sizes: Sizes,
    /// The memory budgets.
    pub memory: Memory,
    /// The cache of open and mapped segment files, shared by all shards.
    pub files: Arc<FileCache>,
    /// The bucket for tiered segments and the backup, if there is one.
    pub bucket: Option<Bucket>,
    /// The result of the last check of that bucket.
    pub bucket_access: BucketAccess,
    /// The cluster port and the connections to other brokers.
    pub links: Arc<Links>,
    /// The replicas here that are not trusted and must not start.
    pub(crate) untrusted: UntrustedReplicas,
    /// The corrupt ranges that were found in partitions here, to be repaired from other replicas.
    pub repair_requests: RepairRequests,
    /// Answers the calls of other brokers about records, groups and transactions.
    pub(crate) clients: OnceLock<AnswerCall>,
    /// True if the cluster has removed this broker while it runs.
    pub(crate) is_removed: AtomicBool,
    /// Tells when this broker may have missed changes.
    pub(crate) lease: PauseLease,
    /// See [`Node::sample_segment_wait`].
    pub(crate) segment_wait: model::Mutex<SegmentWait>,
    /// The free space that records may use.
    pub disk_space: Arc<DiskSpace>,
    /// The size that the journal may reach.
    pub journal_limit: Arc<JournalLimit>,
    /// Sent when the controller's replica has stopped because it conflicts with its leader.
    pub(crate) controller_conflict: Stop,
    /// The signal that stops the background work.
    pub stop: Stop,
}

impl Node {
    /// Returns this broker's `node.id`.
    pub fn id(&self) -> BrokerId {
        BrokerId(self.meta.node_id)
    }

    pub(crate) fn voter(&self) -> MemberId {
        MemberId::new(self.id(), self.meta.directory_id)
    }

    /// Connects the part of the broker that serves clients, so that it can answer other brokers. Call this once.
    pub fn set_clients(&self, clients: AnswerCall) {
        self.clients.set(clients).ok();
    }

    /// Returns the current settings.
    pub fn config(&self) -> Arc<BrokerConfig> {
        self.settings.load()
    }

    /// Applies changed settings from the cluster image. Call this after each change of the image.
    pub fn take_settings(&self) {
        self.settings.apply(&self.image(), self.id());
        self.links.set_copy_rate(self.config().catch_up_max_bytes_per_second());
    }

    /// Returns the cluster image as this broker knows it.
    pub fn image(&self) -> Arc<ClusterImage> {
        self.controller.image()
    }

    /// Waits for the next turn of work that repeats at this interval, together with all other periodic work. Returns false
    /// as soon as the broker stops.
    pub async fn tick(&self, interval: Duration) -> bool {
        timeout_at(self.links.cadence.next(interval), self.stop.requested()).await.is_err()
    }

    /// Returns the broker that clients use to administer the cluster: the controller's leader, or this broker while
    /// that leader is unknown or not live.
    ///
    /// Any broker can handle admin requests. But a response must always include a broker id, as in Kafka: without one,
    /// librdkafka waits for the next broker to join or leave, until its request times out.
    pub fn administrator(&self, image: &ClusterImage) -> BrokerId {
        let is_there = |id: &BrokerId| self.is_live(image, *id);
        if self.is_stale(image) {
            // If this broker is cut off, the majority is among the brokers that it can't reach.
            let others = image.controllers().iter().copied().filter(|id| *id != self.id() && is_there(id));
            return others.max_by_key(|id| self.has_lost(*id) == self.is_cut_off(image)).unwrap_or(self.id());
        }
        self.controller.leader().filter(is_there).unwrap_or(self.id())
    }
}

/// A signal to stop: for a broker's background work, or for the requests of a client that has disconnected.
#[derive(Default)]
pub struct Stop {
    stopped: watch::Sender<bool>,
}

impl Stop {
    /// Sends the signal to stop.
    pub fn stop(&self) {
        self.stopped.send_replace(true);
    }

    /// Returns true if the signal was sent.
    pub fn is_requested(&self) -> bool {
        *self.stopped.borrow()
    }

    /// Waits for the signal for at most `time`. Returns true if it was sent.
    pub async fn requested_within(&self, time: Duration) -> bool {
        tokio::time::timeout(time, self.requested()).await.is_ok()
    }

    /// Waits for the signal.
    pub async fn requested(&self) {
        let mut stopped = self.stopped.subscribe();
        // The caller holds the sender, so there is no error.
        stopped.wait_for(|stopped| *stopped).await.ok();
    }
}
