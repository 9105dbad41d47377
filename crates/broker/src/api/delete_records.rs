//! DeleteRecords (key 21), versions 0 to 2 (KIP-107): raises the log start offsets of partitions. The change is an
//! entry of the shard, so it is durable when the response is sent.
//!
//! The versions differ only in their encoding.
//!
//! Topics with only `cleanup.policy=compact`, the read-only topics of mirrors, and internal topics, are rejected.

use std::collections::BTreeMap;
use std::sync::Arc;

use model::{ErrorCode, RaftGroupId};
use node::Replica;
use security::Operation::Delete;
use shard::entry::{self, AdvanceStart, LogStart};
use shard::{Outcome, Partition, Shard};
use wire::messages::delete_records_request::DeleteRecordsTopic;
use wire::messages::delete_records_response::{DeleteRecordsPartitionResult, DeleteRecordsTopicResult};
use wire::messages::{DeleteRecordsRequest, DeleteRecordsResponse};

use crate::access::{Access, Guard};
use crate::produce::deadline::Deadline;
use crate::request::context::Context;
use crate::request::distinct::{grouped, last_of_each};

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
struct Wanted {
    partition: Arc<Partition>,
    shard: Shard,
    offset: i64,
}

pub(crate) fn guard(request: &mut DeleteRecordsRequest, access: &Access) -> Guard<DeleteRecordsResponse> {
    let right = |topic: &DeleteRecordsTopic| access.topic(Delete, &topic.name);
    let rejected = |topic: DeleteRecordsTopic, error| {
        let partitions = topic.partitions.iter().map(|it| result(it.partition_index, Err(error)));
        DeleteRecordsTopicResult::default().with_name(topic.name).with_partitions(partitions.collect())
    };
    access.remove(&mut request.topics, right, rejected, |response| &mut response.topics)
}

/// Raises the log start offset of each partition. All shards' entries are queued before the first one is waited for.
pub(crate) async fn handle(context: Context, request: DeleteRecordsRequest) -> DeleteRecordsResponse {
    let deadline = Deadline::new(request.timeout_ms);
    let requested = request.topics.into_iter().flat_map(|topic| {
        let name = topic.name;
        topic.partitions.into_iter().map(move |partition| ((name.clone(), partition.partition_index), partition.offset))
    });
    let requested = last_of_each(requested);
    let wanted = requested.iter().map(|((topic, index), offset)| check(&context, topic, *index, *offset));
    let mut wanted: Vec<Result<Wanted, ErrorCode>> = wanted.collect();
    advance_starts(&context, &mut wanted, deadline).await;
    let results = requested.into_iter().zip(wanted).map(|(((topic, index), _), wanted)| {
        let log_start = wanted.map(|wanted| {
            context.log_change(|| format!("deleted records of {}-{index} before {}", topic.as_str(), wanted.offset));
            wanted.partition.log.log_start()
        });
        (topic, result(index, log_start))
    });
    let topics = grouped(results)
        .into_iter()
        .map(|(name, partitions)| DeleteRecordsTopicResult::default().with_name(name).with_partitions(partitions));
    DeleteRecordsResponse::default().with_topics(topics.collect())
}

fn result(index: i32, log_start: Result<i64, ErrorCode>) -> DeleteRecordsPartitionResult {
    DeleteRecordsPartitionResult::default()
        .with_partition_index(index)
        .with_low_watermark(log_start.unwrap_or(-1))
        .with_error_code(log_start.err().unwrap_or(ErrorCode::None).code())
}

fn check(context: &Context, topic: &str, index: i32, offset: i64) -> Result<Wanted, ErrorCode> {
    let broker = &context.broker;
    let image = broker.image();
    let topic = image.topic(topic).ok_or(ErrorCode::UnknownTopicOrPartition)?;
    if topic.is_internal() {
        return Err(ErrorCode::InvalidTopicException);
    }
    let policy = broker.topics.settings(topic).config.cleanup_policy;
    if (policy.compact && !policy.delete) || topic.mirrored().is_some() {
        return Err(ErrorCode::PolicyViolation);
    }
    let Replica { partition, shard, .. } = broker.led(&image, topic, index)?;
    let end = partition.log.log_end();
    let offset = if offset == HIGH_WATERMARK { end } else { offset };
    if !(0..=end).contains(&offset) {
        return Err(ErrorCode::OffsetOutOfRange);
    }
    Ok(Wanted { partition, shard, offset })
}

/// Raises the log start offsets that are lower than requested, and stores errors in `wanted`.
async fn advance_starts(context: &Context, wanted: &mut [Result<Wanted, ErrorCode>], deadline: Deadline) {
    let mut shards: BTreeMap<RaftGroupId, ForShard> = BTreeMap::new();
    for (position, Wanted { partition, shard, offset }) in
        wanted.iter().enumerate().filter_map(|(position, wanted)| Some((position, wanted.as_ref().ok()?)))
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
        let entry = entry::advance_start(context.broker.env.stable_clock.now_ms(), &new_starts);
        let proposed = deadline.wait(&context.broker, &shard, shard.propose(entry)).await;
        queued.push((shard, positions, proposed));
    }
    for (shard, positions, proposed) in queued {
        let moved = match proposed {
            Some(Ok(proposal)) => {
                deadline.wait(&context.broker, &shard, proposal).await.map(|done| done.map(|(_, outcome)| outcome))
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
        positions.into_iter().for_each(|position| wanted[position] = Err(error));
    }
}
