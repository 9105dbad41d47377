//! OffsetCommit (key 8), versions 2 to 10. The offsets are durable when the response is sent.
//!
//! | version | change |
//! |---|---|
//! | 5 | the client can't choose any more how long the offsets are kept (KIP-211) |
//! | 6 | a committed offset may have the leader epoch of the record before it (KIP-320) |
//! | 7 | static members send their instance id (KIP-345) |
//! | 9 | members of consumer groups may commit (KIP-848); an unknown group is GROUP_ID_NOT_FOUND |
//! | 10 | topics have ids in place of names (KIP-848) |

use std::sync::atomic::Ordering;

use controller::ClusterImage;
use coordinator::{COPIED_COMMIT, CommitPartition, CommitRequest, CommitTopic, InTransaction};
use model::{ErrorCode, TopicId};
use queues::CommitErrors;
use security::Operation::Read;
use wire::messages::offset_commit_request::OffsetCommitRequestTopic;
use wire::messages::offset_commit_response::{OffsetCommitResponsePartition, OffsetCommitResponseTopic};
use wire::messages::{OffsetCommitRequest, OffsetCommitResponse};

use crate::guards::Access;
use crate::guards::guard::Guard;
use crate::request::context::Context;
use crate::request::error::Close;
use crate::request::text::string;

/// The first version with topic ids, and the first one that has its own error for an unknown group.
const BY_ID_SINCE: i16 = 10;
const GROUP_NOT_FOUND_SINCE: i16 = 9;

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
pub(crate) async fn handle(context: Context, request: OffsetCommitRequest) -> Result<OffsetCommitResponse, Close> {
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
) -> Result<OffsetCommitResponse, Close> {
    let image = context.broker.image();
    let mut errors = CommitErrors::new();
    let existing = request.topics.iter().enumerate().filter_map(|(position, topic)| {
        Some((position, existing_partitions(options.by_id, &image, position, topic, &mut errors)?))
    });
    let (positions, topics): (Vec<usize>, Vec<CommitTopic>) = existing.unzip();
    let commit = CommitRequest {
        group: request.group_id.to_string(),
        member_id: request.member_id.to_string(),
        instance_id: request.group_instance_id.as_ref().map(string),
        generation: request.generation_id_or_member_epoch,
        retention_ms: options.retention_ms,
        knows_group_id_not_found: options.knows_group_id_not_found,
        topics,
        transaction: options.transaction,
    };
    let failed = context.broker.queues.commit_offsets(context.client(), commit).await?;
    errors.extend(failed.into_iter().map(|((index, partition), error)| ((positions[index], partition), error)));
    let error = |position, partition| errors.get(&(position, partition)).copied().unwrap_or(ErrorCode::None);
    let topics = request.topics.iter().enumerate();
    let topics = topics.map(|(position, topic)| answer(topic, |partition| error(position, partition)));
    Ok(OffsetCommitResponse::default().with_topics(topics.collect()))
}

/// Returns the partitions of a topic that exist, and stores errors for the others.
fn existing_partitions(
    by_id: bool,
    image: &ClusterImage,
    position: usize,
    requested: &OffsetCommitRequestTopic,
    errors: &mut CommitErrors,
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
            leader_epoch: Some(partition.committed_leader_epoch).filter(|epoch| *epoch != COPIED_COMMIT).unwrap_or(-1),
            metadata: partition.committed_metadata.as_ref().map(string),
        });
    }
    let name = topic.name.to_string();
    (!partitions.is_empty()).then_some(CommitTopic { name, id: topic.id, partitions })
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
