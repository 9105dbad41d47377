//! Raises the log start offsets of partitions. The change is an entry of the shard, so it is durable when it returns.

use std::collections::BTreeMap;
use std::sync::Arc;

use access::Client;
use backup_sync::Confirmed;
use model::{ErrorCode, RaftGroupId};
use node::{Node, Replica};
use security::{Operation, ResourceType};
use shard::entry::{AdvanceStart, LogStart};
use shard::{Outcome, Partition, Shard, entry};

use crate::append::admission::TopicRef;
use crate::append::deadline::Deadline;
use crate::service::Partitions;

/// The offset that stands for the high watermark, so that all records are deleted.
const HIGH_WATERMARK: i64 = -1;

/// The new log start offsets for one shard. One entry changes them all.
struct ForShard {
    shard: Shard,
    new_starts: AdvanceStart,
    /// The positions of these partitions in the request.
    positions: Vec<usize>,
}

/// The requested log start offset of a partition that this broker leads.
struct Target {
    partition: Arc<Partition>,
    shard: Shard,
    offset: i64,
}

impl Partitions {
    /// Deletes the records before an offset, for each topic, partition and offset. Returns the new log start offsets. All
    /// shards' entries are queued before the first one is waited for.
    pub async fn delete_records(
        &self,
        client: Client<'_>,
        requested: &[(&str, i32, i64)],
        deadline: Deadline,
    ) -> Confirmed<Vec<Result<i64, ErrorCode>>> {
        self.backups.check_fence()?;
        let mut targets: Vec<_> =
            requested.iter().map(|&(topic, index, offset)| check(client, topic, index, offset)).collect();
        advance_starts(self, &mut targets, deadline).await;
        let log_start = |Target { partition, offset, .. }| {
            client.log_change(|| {
                format!("deleted records of {}-{} before {offset}", partition.topic, partition.id.index)
            });
            partition.log.log_start()
        };
        let log_starts = targets.into_iter().map(|target| target.map(log_start)).collect();
        self.backups.confirm().await.map(|()| log_starts)
    }
}

fn check(client: Client<'_>, topic: &str, index: i32, offset: i64) -> Result<Target, ErrorCode> {
    let node = client.access;
    let image = node.image();
    let topic = TopicRef::Name(topic)
        .find(&image, |name| client.permissions(&image).authorize(Operation::Delete, ResourceType::Topic, name))?;
    if topic.is_internal() {
        return Err(ErrorCode::InvalidTopicException);
    }
    let policy = node.topics.settings(topic).config.cleanup_policy;
    if (policy.compact && !policy.delete) || topic.mirrored().is_some() {
        return Err(ErrorCode::PolicyViolation);
    }
    let Replica { partition, shard, .. } = node.led(&image, topic, index)?;
    let end = partition.log.log_end();
    let offset = if offset == HIGH_WATERMARK { end } else { offset };
    if !(0..=end).contains(&offset) {
        return Err(ErrorCode::OffsetOutOfRange);
    }
    Ok(Target { partition, shard, offset })
}

/// Raises the log start offsets that are lower than requested, and stores errors in `targets`.
async fn advance_starts(node: &Node, targets: &mut [Result<Target, ErrorCode>], deadline: Deadline) {
    let mut shards: BTreeMap<RaftGroupId, ForShard> = BTreeMap::new();
    for (position, Target { partition, shard, offset }) in
        targets.iter().enumerate().filter_map(|(position, target)| Some((position, target.as_ref().ok()?)))
    {
        if *offset > partition.log.log_start() {
            let new = || ForShard { shard: shard.clone(), new_starts: AdvanceStart::default(), positions: Vec::new() };
            let here = shards.entry(shard.id()).or_insert_with(new);
            here.new_starts.partitions.push(LogStart { id: partition.id, offset: *offset });
            here.positions.push(position);
        }
    }
    let mut queued = Vec::with_capacity(shards.len());
    for ForShard { shard, new_starts, positions } in shards.into_values() {
        let entry = entry::advance_start(node.env.stable_clock.now_ms(), &new_starts);
        let proposed = deadline.wait(node, &shard, shard.propose(entry)).await;
        queued.push((shard, positions, proposed));
    }
    for (shard, positions, proposed) in queued {
        let moved = match proposed {
            Some(Ok(proposal)) => {
                deadline.wait(node, &shard, proposal).await.map(|done| done.map(|(_, outcome)| outcome))
            }
            Some(Err(err)) => Some(Err(err)),
            None => None,
        };
        let error = match moved {
            Some(Ok(Outcome::Rejected(error))) => error,
            Some(Ok(_)) => continue,
            Some(Err(err)) => err.code(),
            None => ErrorCode::RequestTimedOut,
        };
        positions.into_iter().for_each(|position| targets[position] = Err(error));
    }
}
