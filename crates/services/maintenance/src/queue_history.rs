//! Deletes the acknowledged messages of queues when a disk runs low. Nobody expects an empty queue to fill it.
//!
//! The leader decides for all replicas, so a broker whose disk runs low asks the leaders of its shards.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use controller::TopicImage;
use futures::future::join_all;
use model::{BrokerId, RaftGroupId};
use node::{PeerRequest, ShardReplica, kinds};
use peer::BoxFuture;
use serde::{Deserialize, Serialize};
use shard::entry::{self, AdvanceStart, LogStart};

use crate::service::Maintenance;

const CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// Asks a broker to delete the history of the queues in those of these shards that it leads.
#[derive(Serialize, Deserialize)]
pub struct DeleteHistory {
    /// The broker whose disk runs low.
    sender: BrokerId,
    shards: Vec<RaftGroupId>,
}

impl PeerRequest for DeleteHistory {
    const KIND: u8 = kinds::DELETE_HISTORY;
    type Service = Maintenance;
    type Response = ();

    fn answer(self, service: Arc<Maintenance>) -> BoxFuture<()> {
        Box::pin(async move {
            let shards = service.shards.load_full();
            for here in self.shards.iter().filter_map(|id| shards.get(id)) {
                if here.leading_term(service.id()).is_some() {
                    delete_history(&service, here, self.sender).await;
                }
            }
        })
    }
}

/// Watches the free space until the broker stops.
pub(crate) async fn run(service: Arc<Maintenance>) {
    while service.tick(CHECK_INTERVAL).await {
        if !service.disk_space.is_low() {
            continue;
        }
        let mut by_leader: BTreeMap<BrokerId, Vec<RaftGroupId>> = BTreeMap::new();
        for id in service.shards.load().keys() {
            if let Some(lead) = service.lead_of(*id) {
                by_leader.entry(lead.leader).or_default().push(*id);
            }
        }
        let sender = service.id();
        // A request that fails is sent again after the next check.
        join_all(by_leader.into_iter().map(|(to, shards)| DeleteHistory { sender, shards }.send(&service, to))).await;
    }
}

async fn delete_history(service: &Maintenance, here: &ShardReplica, low_broker: BrokerId) {
    let image = service.image();
    let mut partitions = Vec::new();
    let mut topics = Vec::new();
    for partition in here.shard.view().all() {
        let Some(topic) = image.topic_by_id(partition.id.topic).filter(|_| partition.is_open()) else { continue };
        let log = &partition.log;
        if log.segment_with(log.log_end()).start <= log.log_start() || asks_for_history(service, topic) {
            continue;
        }
        let Some(finished) = service.queues.finished_in(partition.id).await.filter(|it| it.is_own_topic) else {
            continue;
        };
        let offset = log.segment_with(finished.end).start; // only whole segments free space
        if offset > log.log_start() && queues::readers_of(&image, topic).count() == 1 {
            partitions.push(LogStart { id: partition.id, offset });
            topics.push(topic.name.clone());
        }
    }
    if partitions.is_empty() {
        return;
    }
    let starts = entry::advance_start(service.env.stable_clock.now_ms(), &AdvanceStart { partitions });
    if here.shard.submit(starts).await.is_err() {
        return;
    }
    for topic in topics.iter().filter(|it| service.partitions.record_warnings.allows_once(format!("history of {it}"))) {
        tracing::warn!(
            %topic, broker = %low_broker,
            "a disk is low on space, so the acknowledged messages of a queue were deleted; to keep them for replays, add \
             space or set the topic's retention.ms"
        );
    }
}

/// Returns true if a topic's settings show that somebody wants its old records.
fn asks_for_history(service: &Maintenance, topic: &Arc<TopicImage>) -> bool {
    let config = &service.topics.settings(topic).config;
    let has_retention = ["retention.ms", "retention.bytes"].iter().any(|name| topic.configs.contains_key(*name));
    has_retention || config.cleanup_policy.compact || config.remote_storage_enable
}
