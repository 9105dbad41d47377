//! OffsetCommit (key 8), versions 2 to 10. The offsets are durable when the response is sent.
//!
//! | version | change |
//! |---|---|
//! | 5 | the client can't choose any more how long the offsets are kept (KIP-211) |
//! | 6 | a committed offset may have the leader epoch of the record before it (KIP-320) |
//! | 7 | static members send their instance id (KIP-345) |
//! | 9 | members of consumer groups may commit (KIP-848); an unknown group is GROUP_ID_NOT_FOUND |
//! | 10 | topics have ids in place of names (KIP-848) |

use std::collections::BTreeMap;
use std::sync::atomic::Ordering;

use controller::ClusterImage;
use coordinator::{CommitPartition, CommitReply, CommitRequest, CommitTopic, InTransaction, Reply, Request};
use model::{ErrorCode, PartitionId, TopicId};
use node::is_queue;
use queues::ClientTag;
use security::Operation::Read;
use wire::messages::offset_commit_request::OffsetCommitRequestTopic;
use wire::messages::offset_commit_response::{OffsetCommitResponsePartition, OffsetCommitResponseTopic};
use wire::messages::{OffsetCommitRequest, OffsetCommitResponse};

use crate::guards::Access;
use crate::guards::guard::Guard;
use crate::request::context::Context;
use crate::request::text::string;

/// The first version with topic ids, and the first one that has its own error for an unknown group.
const BY_ID_SINCE: i16 = 10;
const GROUP_NOT_FOUND_SINCE: i16 = 9;

/// The result of each partition, by the topic's position in the request. A partition without one has succeeded.
type Results = BTreeMap<(usize, i32), ErrorCode>;

/// The differences between OffsetCommit and TxnOffsetCommit, and between their versions.
pub(super) struct CommitOptions {
    /// True if topics are named by id.
    pub(super) by_id: bool,
    /// True if the version has its own error for an unknown group.
    pub(super) knows_group_id_not_found: bool,
    /// The time for which the offsets are kept, if an old client asks for one.
    pub(super) retention_ms: Option<i64>,
    /// The transaction that the offsets belong to, with TxnOffsetCommit.
    pub(super) transaction: Option<InTransaction>,
}

pub(crate) fn guard(request: &mut OffsetCommitRequest, access: &Access) -> Guard<OffsetCommitResponse> {
    match access.group(Read, &request.group_id) {
        Ok(()) => remove_topics(access, &mut request.topics, |response| &mut response.topics),
        Err(error) => Guard::Reject(OffsetCommitResponse::default().with_topics(reject_all(&request.topics, error))),
    }
}

/// Removes the topics to which the client may not commit offsets.
pub(super) fn remove_topics<R: 'static>(
    access: &Access,
    topics: &mut Vec<OffsetCommitRequestTopic>,
    results: fn(&mut R) -> &mut Vec<OffsetCommitResponseTopic>,
) -> Guard<R> {
    let right = |topic: &OffsetCommitRequestTopic| access.topic_or_id(Read, &topic.name, topic.topic_id);
    access.remove(topics, right, |topic, error| answer(&topic, |_| error), results)
}

/// Returns the same error for all partitions.
pub(super) fn reject_all(topics: &[OffsetCommitRequestTopic], error: ErrorCode) -> Vec<OffsetCommitResponseTopic> {
    topics.iter().map(|topic| answer(topic, |_| error)).collect()
}

/// Commits offsets.
pub(crate) async fn handle(context: Context, request: OffsetCommitRequest) -> OffsetCommitResponse {
    // A queue answers such a client sooner, because it can acknowledge a record only after the response.
    context.peer.has_committed.store(true, Ordering::Relaxed);
    let options = CommitOptions {
        by_id: context.version >= BY_ID_SINCE,
        knows_group_id_not_found: context.version >= GROUP_NOT_FOUND_SINCE,
        retention_ms: (request.retention_time_ms >= 0).then_some(request.retention_time_ms),
        transaction: None,
    };
    commit(&context, request, options).await
}

/// Commits offsets. Partitions that do not exist get an error.
pub(super) async fn commit(
    context: &Context,
    request: OffsetCommitRequest,
    options: CommitOptions,
) -> OffsetCommitResponse {
    let image = context.broker.image();
    let mut errors = Results::new();
    let mut positions = Vec::new();
    let mut topics = Vec::new();
    for (position, topic) in request.topics.iter().enumerate() {
        let Some(topic) = existing_partitions(options.by_id, &image, position, topic, &mut errors) else { continue };
        if options.transaction.is_some() && is_of_queue(&image, &topic) {
            // Records of a queue can't wait for the end of a transaction: others would get them meanwhile.
            let partitions = topic.partitions.iter().map(|partition| (position, partition.partition));
            errors.extend(partitions.map(|partition| (partition, ErrorCode::InvalidTopicException)));
            continue;
        }
        positions.push(position);
        topics.push(topic);
    }
    if !topics.is_empty() {
        let commit = Request::Commit(CommitRequest {
            group: request.group_id.to_string(),
            member_id: request.member_id.to_string(),
            instance_id: request.group_instance_id.as_ref().map(string),
            generation: request.generation_id_or_member_epoch,
            retention_ms: options.retention_ms,
            knows_group_id_not_found: options.knows_group_id_not_found,
            topics: topics.clone(),
            transaction: options.transaction,
        });
        let committed = context.broker.groups.ask_group_to_write(commit).await;
        store_results(&mut errors, &positions, &topics, committed);
        acknowledge_queues(context, &positions, &topics, &mut errors).await;
    }
    let error = |position, partition| errors.get(&(position, partition)).copied().unwrap_or(ErrorCode::None);
    let topics = request.topics.iter().enumerate();
    let topics = topics.map(|(position, topic)| answer(topic, |partition| error(position, partition)));
    OffsetCommitResponse::default().with_topics(topics.collect())
}

/// Acknowledges the records of queues. The partitions of a queue, its lanes, deliver the records of another topic, and
/// a committed offset in a lane acknowledges those before it. This comes after the commit, because the records of a
/// rejected commit must be delivered again. If it fails, the client gets the error, and commits again.
async fn acknowledge_queues(context: &Context, positions: &[usize], topics: &[CommitTopic], errors: &mut Results) {
    let image = context.broker.image();
    if !context.broker.queues.lanes.exist(&image) {
        return;
    }
    let client = ClientTag::of(context.client_id.as_deref());
    for (position, topic) in positions.iter().zip(topics).filter(|(_, topic)| is_of_queue(&image, topic)) {
        for partition in &topic.partitions {
            let lane = PartitionId { topic: topic.id, index: partition.partition };
            let place = (*position, partition.partition);
            if errors.get(&place).is_none_or(|error| *error == ErrorCode::None)
                && let Err(error) = context.broker.queues.commit_lane(lane, partition.offset, Some(client)).await
            {
                errors.insert(place, error);
            }
        }
    }
}

fn is_of_queue(image: &ClusterImage, topic: &CommitTopic) -> bool {
    image.topic_by_id(topic.id).is_some_and(|topic| is_queue(topic))
}

/// Returns the partitions of a topic that exist, and stores errors for the others.
fn existing_partitions(
    by_id: bool,
    image: &ClusterImage,
    position: usize,
    requested: &OffsetCommitRequestTopic,
    errors: &mut Results,
) -> Option<CommitTopic> {
    let (topic, unknown) = if by_id {
        (image.topic_by_id(TopicId(requested.topic_id)), ErrorCode::UnknownTopicId)
    } else {
        (image.topic(&requested.name), ErrorCode::UnknownTopicOrPartition)
    };
    let Some(topic) = topic else {
        errors.extend(requested.partitions.iter().map(|partition| ((position, partition.partition_index), unknown)));
        return None;
    };
    let mut partitions = Vec::with_capacity(requested.partitions.len());
    for partition in &requested.partitions {
        let index = partition.partition_index;
        if topic.partition(index).is_none() {
            errors.insert((position, index), ErrorCode::UnknownTopicOrPartition);
            continue;
        }
        partitions.push(CommitPartition {
            partition: index,
            offset: partition.committed_offset,
            leader_epoch: partition.committed_leader_epoch,
            metadata: partition.committed_metadata.as_ref().map(string),
        });
    }
    let name = topic.name.to_string();
    (!partitions.is_empty()).then_some(CommitTopic { name, id: topic.id, partitions })
}

/// Stores the coordinator's results in `errors`.
fn store_results(
    errors: &mut Results,
    positions: &[usize],
    topics: &[CommitTopic],
    committed: Result<Reply, ErrorCode>,
) {
    match committed {
        Ok(Reply::Commit(CommitReply { topics })) => {
            for (position, topic) in positions.iter().zip(topics) {
                errors.extend(topic.partitions.into_iter().map(|p| ((*position, p.partition), p.error)));
            }
        }
        Ok(_) | Err(_) => {
            let error = committed.err().unwrap_or(ErrorCode::UnknownServerError);
            for (position, topic) in positions.iter().zip(topics) {
                errors.extend(topic.partitions.iter().map(|p| ((*position, p.partition), error)));
            }
        }
    }
}

fn answer(topic: &OffsetCommitRequestTopic, error: impl Fn(i32) -> ErrorCode) -> OffsetCommitResponseTopic {
    let partitions = topic.partitions.iter().map(|partition| {
        let index = partition.partition_index;
        OffsetCommitResponsePartition::default().with_partition_index(index).with_error_code(error(index).code())
    });
    OffsetCommitResponseTopic::default()
        .with_name(topic.name.clone())
        .with_topic_id(topic.topic_id)
        .with_partitions(partitions.collect())
}
