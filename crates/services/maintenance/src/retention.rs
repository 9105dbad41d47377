//! Enforces retention. The leader of a shard (Raft group) finds records beyond their topic's time or size limit, and
//! proposes new log start offsets.

use std::sync::Arc;
use std::time::Duration;

use config::TimestampType;
use node::ShardReplica;
use shard::entry;
use shard::entry::{AdvanceStart, LogStart};

use crate::service::Maintenance;

/// Enforces retention every `log.retention.check.interval.ms`, until the broker stops.
pub(crate) async fn run(service: Arc<Maintenance>) {
    let period = Duration::from_millis(service.config().log_retention_check_interval_ms().max(1) as u64);
    loop {
        if service.stop.requested_within(period).await {
            return;
        }
        for here in service.shards.load_full().values() {
            if here.leading_term(service.id()).is_some() {
                enforce(&service, here).await;
            }
        }
    }
}

async fn enforce(service: &Maintenance, here: &ShardReplica) {
    let stable_ms = service.env.stable_clock.now_ms();
    // After the wall clock has jumped back, it is not yet known which of the two clocks is right. Use the earlier time,
    // which deletes less.
    let now_ms = stable_ms.min(service.env.clock.now_ms());
    let image = service.image();
    let mut partitions = Vec::new();
    for partition in here.shard.view().all() {
        let Some(topic) = image.topic_by_id(partition.id.topic) else { continue };
        // A mirror's log start follows the source, so that the copy survives if the source is gone.
        if !partition.is_open() || partition.mirror().is_some() {
            continue;
        }
        let config = &service.topics.settings(topic).config;
        if !config.cleanup_policy.delete {
            continue;
        }
        let (log, ms, bytes) = (&partition.log, config.retention_ms, config.retention_bytes);
        let start = match config.message_timestamp_type {
            TimestampType::CreateTime => log.retention_start(now_ms, ms, bytes),
            TimestampType::LogAppendTime => log.retention_start_by_append_time(now_ms, ms, bytes),
        };
        let Some(start) = start.filter(|start| *start > log.log_start()) else { continue };
        // A queue keeps its unfinished messages, however old they are.
        let offset = service.queues.finished_in(partition.id).await.map_or(start, |finished| finished.end.min(start));
        if offset > log.log_start() {
            partitions.push(LogStart { id: partition.id, offset });
        }
    }
    if partitions.is_empty() {
        return;
    }
    let moves = entry::advance_start(stable_ms, &AdvanceStart { partitions });
    if let Err(err) = here.shard.submit(moves).await {
        tracing::warn!(shard = %here.shard.id(), %err, "old records could not be deleted; the broker retries");
    }
}
