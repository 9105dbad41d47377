//! ListOffsets (key 2), versions 1 to 11.
//!
//! | version | change |
//! |---|---|
//! | 2 | with `read_committed`, the log ends at the last stable offset (KIP-98) |
//! | 4 | the request has the leader epoch that the client knows, the response that of the offset (KIP-320) |
//! | 7 | timestamp -3 finds the record with the greatest timestamp (KIP-734) |
//! | 8 | timestamp -4 finds the first offset on local disk (KIP-405) |
//! | 9 | timestamp -5 finds the last offset in the bucket (KIP-1005) |
//! | 11 | timestamp -6 finds the first offset that is still to be uploaded (KIP-1023) |

use std::collections::BTreeMap;

use model::{ErrorCode, PartitionId};
use node::is_queue;
use partitions::{check_epoch, log_error_code};
use queues::ClientTag;
use security::Operation::Describe;
use security::ResourceType;
use share::Viewer;
use wire::messages::list_offsets_request::ListOffsetsPartition;
use wire::messages::list_offsets_response::{ListOffsetsPartitionResponse, ListOffsetsTopicResponse};
use wire::messages::{ListOffsetsRequest, ListOffsetsResponse};

use crate::api::fetch::{DEBUGGING_CONSUMER, READ_COMMITTED};
use crate::guards::Access;
use crate::guards::guard::Guard;
use crate::request::context::Context;
use crate::request::current_leaders::note_redirect;
use crate::request::distinct::grouped;

/// Timestamps with a special meaning.
mod special {
    /// The end of the log.
    pub(super) const LATEST: i64 = -1;
    /// The start of the log.
    pub(super) const EARLIEST: i64 = -2;
    /// The record with the greatest timestamp (KIP-734), from version 7.
    pub(super) const MAX_TIMESTAMP: i64 = -3;
    /// The first offset on local disk (KIP-405), from version 8.
    pub(super) const EARLIEST_LOCAL: i64 = -4;
    /// The last offset in tiered storage (KIP-1005), from version 9.
    pub(super) const LATEST_TIERED: i64 = -5;
    /// The first offset that is still to be copied to tiered storage (KIP-1023), from version 11.
    pub(super) const EARLIEST_PENDING_UPLOAD: i64 = -6;
}

/// An offset with its timestamp and leader epoch. A missing value is -1.
#[derive(PartialEq, Eq)]
struct Found {
    timestamp: i64,
    offset: i64,
    leader_epoch: i32,
}

type LaneEnds = BTreeMap<PartitionId, Result<i64, ErrorCode>>;

const NOTHING: Found = Found { timestamp: -1, offset: -1, leader_epoch: -1 };

pub(crate) fn guard(_: &mut ListOffsetsRequest, access: &Access) -> Guard<ListOffsetsResponse> {
    access.mask(Guard::Pass, |response, access| {
        for topic in &mut response.topics {
            let Err(error) = access.topic(Describe, &topic.name) else { continue };
            access.log_rejection();
            topic.partitions.iter_mut().for_each(|it| *it = result(it.partition_index, Err(error)));
        }
    })
}

/// Looks up offsets by time. These requests read segments, so they run on threads that may block.
pub(crate) async fn handle(context: Context, request: ListOffsetsRequest) -> ListOffsetsResponse {
    let broker = context.broker.clone();
    let lane_ends = lane_ends(&context, &request).await;
    let by_time = |timestamp| timestamp >= 0 || timestamp == special::MAX_TIMESTAMP;
    let mut requested = request.topics.iter().flat_map(|topic| &topic.partitions);
    if requested.any(|partition| by_time(partition.timestamp)) {
        broker.env.blocking(move || answer(&context, request, &lane_ends)).await
    } else {
        answer(&context, request, &lane_ends)
    }
}

/// Returns the end offsets of the requested partitions of queues. They [depend on the client](queues::Queues::end_of_lane).
async fn lane_ends(context: &Context, request: &ListOffsetsRequest) -> LaneEnds {
    let broker = &context.broker;
    let client_id = context.client_id.as_deref();
    let image = broker.image();
    let mut ends = LaneEnds::new();
    for requested in &request.topics {
        let Some(queue) = image.topic(&requested.name).filter(|topic| is_queue(topic)) else { continue };
        // The guard only hides the response.
        let is_allowed = context.client().permissions(&image).may(Describe, ResourceType::Topic, &requested.name);
        for partition in requested.partitions.iter().filter(|it| is_allowed && it.timestamp != special::EARLIEST) {
            let id = PartitionId { topic: queue.id, index: partition.partition_index };
            if ends.contains_key(&id) {
                continue; // a request may name a partition many times
            }
            let Ok(led) = broker.led_at(id) else { continue };
            let end = match Viewer::of(client_id) {
                Some(Viewer::RetriesOnError) => Ok(led.log.log_start()),
                Some(Viewer::StopsOnError) => Ok(led.log.log_end()),
                None => broker.queues.end_of_lane(id, ClientTag::of(client_id)).await,
            };
            ends.insert(id, end);
        }
    }
    ends
}

fn answer(context: &Context, request: ListOffsetsRequest, lane_ends: &LaneEnds) -> ListOffsetsResponse {
    let any_replica = request.replica_id.0 == DEBUGGING_CONSUMER;
    let only_committed = request.isolation_level == READ_COMMITTED;
    let requested = request.topics.into_iter().flat_map(|topic| {
        let name = topic.name;
        topic.partitions.into_iter().map(move |partition| ((name.clone(), partition.partition_index), partition))
    });
    let partitions = grouped(requested).into_iter().map(|((topic, partition), requested)| {
        let found = match &requested[..] {
            [once] => find(context, &topic, once, any_replica, only_committed, lane_ends),
            _ => Err(ErrorCode::InvalidRequest), // unclear which of them is meant
        };
        (topic, result(partition, found))
    });
    let topics = grouped(partitions)
        .into_iter()
        .map(|(name, partitions)| ListOffsetsTopicResponse::default().with_name(name).with_partitions(partitions));
    ListOffsetsResponse::default().with_topics(topics.collect())
}

fn result(partition: i32, found: Result<Found, ErrorCode>) -> ListOffsetsPartitionResponse {
    let error = found.as_ref().err().copied().unwrap_or(ErrorCode::None);
    let Found { timestamp, offset, leader_epoch } = found.unwrap_or(NOTHING);
    ListOffsetsPartitionResponse::default()
        .with_partition_index(partition)
        .with_error_code(error.code())
        .with_timestamp(timestamp)
        .with_offset(offset)
        .with_leader_epoch(leader_epoch)
}

fn find(
    context: &Context,
    topic: &str,
    requested: &ListOffsetsPartition,
    any_replica: bool,
    only_committed: bool,
    lane_ends: &LaneEnds,
) -> Result<Found, ErrorCode> {
    let broker = &context.broker;
    let image = broker.image();
    let topic = image.topic(topic).ok_or(ErrorCode::UnknownTopicOrPartition)?;
    let replica = if any_replica {
        broker.led_or_followed(&image, topic, requested.partition_index)
    } else {
        broker.led(&image, topic, requested.partition_index)
    };
    let replica = replica.inspect_err(|error| note_redirect(context, *error, topic, requested.partition_index))?;
    check_epoch(requested.current_leader_epoch, replica.leader_epoch)?;
    if requested.timestamp < lowest_timestamp(context.version) {
        return Err(ErrorCode::UnsupportedVersion);
    }
    let partition_log = &replica.partition.log;
    let at = |offset| Found { timestamp: -1, offset, leader_epoch: partition_log.epoch_at(offset).unwrap_or(-1) };
    let end = match lane_ends.get(&replica.partition.id) {
        Some(end) => (*end)?,
        None if only_committed => replica.partition.last_stable(),
        None => partition_log.log_end(), // the log has only records that a majority has, so this is the high watermark
    };
    let before_end = |found: Option<record::TimestampOffset>| match found.filter(|found| found.offset < end) {
        Some(found) => Found { timestamp: found.timestamp, ..at(found.offset) },
        None => NOTHING,
    };
    let failed = |reason: log::LogError| {
        tracing::error!(topic = %topic.name, partition = requested.partition_index, %reason, "an offset was not found");
        log_error_code(&reason)
    };
    match requested.timestamp {
        special::LATEST => Ok(Found { leader_epoch: replica.leader_epoch, ..at(end) }),
        special::EARLIEST => Ok(Found { leader_epoch: replica.first_epoch(), ..at(partition_log.log_start()) }),
        special::EARLIEST_LOCAL => match partition_log.tiers().local_start {
            start if start == partition_log.log_start() => {
                Ok(Found { leader_epoch: replica.first_epoch(), ..at(start) })
            }
            start => Ok(at(start)),
        },
        // The record may be below the log start offset, where no leader epoch is known any more. Kafka returns the
        // leader's epoch.
        special::MAX_TIMESTAMP => match partition_log.max_timestamp().map(before_end).map_err(failed)? {
            NOTHING => Ok(NOTHING),
            found => Ok(Found { leader_epoch: replica.leader_epoch, ..found }),
        },
        special::LATEST_TIERED => Ok(partition_log.tiers().stored_end.map_or(NOTHING, |end| at(end - 1))),
        special::EARLIEST_PENDING_UPLOAD if broker.topics.settings(topic).config.remote_storage_enable => {
            Ok(at(partition_log.tiers().stored_end.unwrap_or(partition_log.log_start())))
        }
        special::EARLIEST_PENDING_UPLOAD => Ok(NOTHING),
        timestamp => partition_log.offset_for_timestamp(timestamp).map(before_end).map_err(failed),
    }
}

/// Returns the lowest timestamp that is valid in a version.
fn lowest_timestamp(version: i16) -> i64 {
    match version {
        ..7 => special::EARLIEST,
        7 => special::MAX_TIMESTAMP,
        8 => special::EARLIEST_LOCAL,
        9 | 10 => special::LATEST_TIERED,
        11.. => special::EARLIEST_PENDING_UPLOAD,
    }
}
