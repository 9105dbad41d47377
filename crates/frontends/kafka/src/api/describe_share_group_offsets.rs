//! DescribeShareGroupOffsets (key 90), versions 0 and 1 (KIP-932).
//!
//! | version | change |
//! |---|---|
//! | 1 | the response has the lag (KIP-1226) |

use std::collections::{BTreeMap, BTreeSet};

use model::{ErrorCode, PartitionId};
use queues::{Counts, Described, DescribedLock};
use security::Operation::Describe;
use share::ShareState;
use uuid::Uuid;
use wire::StrBytes;
use wire::messages::describe_share_group_offsets_request::DescribeShareGroupOffsetsRequestGroup;
use wire::messages::{
    DescribeShareGroupOffsetsRequest, DescribeShareGroupOffsetsResponse, ShareFigures, ShareGroupOffsets, ShareLock,
    SharePartitionOffset, ShareTopicOffsets,
};

use crate::guards::guard::Guard;
use crate::guards::{Access, denial_message};
use crate::request::context::Context;
use crate::request::text::text;

/// A client that asks for all topics of a group gets those that it may see, without errors for the others.
pub(crate) fn guard(
    request: &mut DescribeShareGroupOffsetsRequest,
    access: &Access,
) -> Guard<DescribeShareGroupOffsetsResponse> {
    let right = |group: &DescribeShareGroupOffsetsRequestGroup| access.group(Describe, &group.group_id);
    let rejected = |group: DescribeShareGroupOffsetsRequestGroup, error: ErrorCode| ShareGroupOffsets {
        group_id: group.group_id.0,
        error_code: error.code(),
        error_message: Some(text(denial_message(error))),
        ..ShareGroupOffsets::default()
    };
    let guard: Guard<DescribeShareGroupOffsetsResponse> =
        access.remove(&mut request.groups, right, rejected, |response| &mut response.groups);
    let asks_for_all =
        request.groups.iter().filter(|group| group.topics.is_none()).map(|group| group.group_id.0.clone());
    let asks_for_all: Vec<StrBytes> = asks_for_all.collect();
    access.mask(guard, move |response, access| {
        for group in &mut response.groups {
            if asks_for_all.contains(&group.group_id) {
                group.topics.retain(|topic| access.sees_topic(&topic.topic_name));
            }
            for topic in &mut group.topics {
                let Err(error) = access.topic(Describe, &topic.topic_name) else { continue };
                access.log_rejection();
                topic.topic_id = Uuid::nil(); // it would tell whether there is a topic of this name
                for partition in &mut topic.partitions {
                    *partition = SharePartitionOffset {
                        partition_index: partition.partition_index,
                        start_offset: -1,
                        lag: -1,
                        error_code: error.code(),
                        error_message: Some(text(denial_message(error))),
                        ..SharePartitionOffset::default()
                    };
                }
            }
        }
    })
}

/// Returns the start offset of each group, by partition. As in Kafka, an unknown group has no
/// partitions, an unknown topic has no offset, and neither is an error.
pub(crate) async fn handle(
    context: Context,
    request: DescribeShareGroupOffsetsRequest,
) -> DescribeShareGroupOffsetsResponse {
    let mut groups = Vec::with_capacity(request.groups.len());
    for group in request.groups {
        let described = describe(&context, &group).await;
        let (topics, error) = described.map_or_else(|error| (Vec::new(), error), |topics| (topics, ErrorCode::None));
        groups.push(ShareGroupOffsets {
            group_id: group.group_id.0,
            topics,
            error_code: error.code(),
            error_message: None,
        });
    }
    DescribeShareGroupOffsetsResponse { throttle_time_ms: 0, groups }
}

async fn describe(
    context: &Context,
    group: &DescribeShareGroupOffsetsRequestGroup,
) -> Result<Vec<ShareTopicOffsets>, ErrorCode> {
    let broker = &context.broker;
    broker.queues.check_share_version()?;
    let states: BTreeMap<PartitionId, ShareState> =
        broker.queues.share_states(&group.group_id).await?.into_iter().collect();
    let with_offset = states.iter().filter(|(_, state)| state.start_offset >= 0).map(|(id, _)| *id);
    // The topic of a queue may have partitions that no worker has asked for yet.
    let begun: BTreeSet<PartitionId> = with_offset.chain(broker.queues.partitions_of_queue(&group.group_id)).collect();
    let described = broker.queues.describe_shares(&group.group_id, begun.iter().copied()).await;
    let image = broker.image();
    let Some(topics) = &group.topics else {
        let mut topics: Vec<ShareTopicOffsets> = Vec::new();
        for id in states.keys().copied().collect::<BTreeSet<_>>().union(&begun) {
            let Some(topic) = image.topic_by_id(id.topic) else { continue };
            let partition = partition_offset(id.index, states.get(id), described.get(id));
            match topics.last_mut().filter(|last| last.topic_id == id.topic.0) {
                Some(last) => last.partitions.push(partition),
                None => topics.push(ShareTopicOffsets {
                    topic_name: text(topic.name.as_str()),
                    topic_id: id.topic.0,
                    partitions: vec![partition],
                }),
            }
        }
        return Ok(topics);
    };
    let topics = topics.iter().map(|requested| {
        let Some(topic) = image.topic(&requested.topic_name) else {
            let unknown = |index: &i32| SharePartitionOffset {
                partition_index: *index,
                start_offset: -1,
                lag: -1,
                ..SharePartitionOffset::default()
            };
            let partitions = requested.partitions.iter().map(unknown).collect();
            return ShareTopicOffsets { topic_name: requested.topic_name.0.clone(), partitions, ..Default::default() };
        };
        let partitions = requested.partitions.iter().map(|&index| {
            let id = PartitionId { topic: topic.id, index };
            partition_offset(index, states.get(&id), described.get(&id))
        });
        let topic_name = requested.topic_name.0.clone();
        ShareTopicOffsets { topic_name, topic_id: topic.id.0, partitions: partitions.collect() }
    });
    Ok(topics.collect())
}

/// Returns a group's offset in a partition. Its lag is known if the partition's leader has answered.
///
/// The message may name a problem without an error code. Kafka's clients ignore it, and `tidelog` shows it.
fn partition_offset(index: i32, state: Option<&ShareState>, described: Option<&Described>) -> SharePartitionOffset {
    let begun = state.filter(|state| state.start_offset >= 0);
    let lag = begun
        .zip(described)
        .map(|(state, described)| (described.end - state.start_offset - i64::from(state.complete.max(0))).max(0));
    SharePartitionOffset {
        partition_index: index,
        start_offset: begun.map_or(-1, |state| state.start_offset),
        leader_epoch: begun.map_or(0, |state| state.leader_epoch),
        lag: lag.unwrap_or(-1),
        error_message: described.and_then(|described| described.problem.as_deref()).map(text),
        // Tidelog's own fields: the records by their state, and who has which.
        figures: described.map(figures),
        locks: described.into_iter().flat_map(|described| &described.locks).map(lock).collect(),
        ..SharePartitionOffset::default()
    }
}

fn figures(described: &Described) -> ShareFigures {
    let Counts { ready, acquired, delayed, failed, oldest_ms } = described.counts();
    ShareFigures { ready, acquired, later: delayed, failed, oldest_ms }
}

fn lock(lock: &DescribedLock) -> ShareLock {
    ShareLock {
        first: lock.first,
        last: lock.last,
        attempt: lock.attempt,
        until_ms: lock.until_ms,
        member: text(&lock.member),
        client_id: text(&lock.worker.client_id),
        host: text(&lock.worker.host),
    }
}
