//! The partitions that have a replica on this broker.

use model::TopicName;

use crate::leaders::LeaderCache;
use crate::service::Metrics;

/// A partition with a replica on this broker.
#[derive(Clone, Debug, PartialEq)]
pub struct Replica {
    /// The topic's name.
    pub topic: TopicName,
    /// The partition's index.
    pub partition: i32,
    /// The size of the log here.
    pub size_bytes: u64,
    /// The state that only the leader knows, or `None` if another broker leads.
    pub led: Option<LedReplica>,
}

/// The replicas of a partition that this broker leads.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LedReplica {
    /// The number of replicas.
    pub replicas: usize,
    /// The number of replicas in sync.
    pub in_sync: usize,
    /// `min.insync.replicas`, capped at the number of replicas.
    pub min_in_sync: usize,
}

impl Metrics {
    /// Returns the number of topics, without internal ones, and the size of all logs on this broker.
    pub fn stored(&self) -> (usize, u64) {
        let topics = self.image().topics().filter(|topic| !topic.is_internal()).count();
        let partitions = self.shards.load().values().flat_map(|here| here.shard.view().all()).collect::<Vec<_>>();
        (topics, partitions.iter().map(|partition| partition.log.size_bytes()).sum())
    }

    /// Returns all partitions with a replica here. Partitions of one topic and shard follow each other.
    pub(crate) fn replicas(&self) -> Vec<Replica> {
        let image = self.image();
        let mut found = Vec::new();
        let mut leads = LeaderCache::new(self, &image);
        for here in self.shards.load().values() {
            let is_leader = here.leading_term(self.id()).is_some();
            for partition in here.shard.view().all().iter().filter(|partition| partition.is_open()) {
                let led = image.topic_by_id(partition.id.topic).filter(|_| is_leader).and_then(|topic| {
                    let in_sync = leads.of(topic, partition.id.index).in_sync;
                    let replicas = image.replicas(topic.partition(partition.id.index)?).len();
                    let min_in_sync = self.topics.settings(topic).config.min_insync_replicas;
                    let min_in_sync = usize::try_from(min_in_sync).unwrap_or(1).min(replicas);
                    Some(LedReplica { replicas, in_sync, min_in_sync })
                });
                let size_bytes = partition.log.size_bytes();
                found.push(Replica { topic: partition.topic.clone(), partition: partition.id.index, size_bytes, led });
            }
        }
        found
    }
}
