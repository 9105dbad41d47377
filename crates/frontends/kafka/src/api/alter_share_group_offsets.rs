//! AlterShareGroupOffsets (key 91), version 0 (KIP-932): moves a share group without members to other offsets.

use std::collections::BTreeMap;

use controller::Rejection;
use coordinator::GroupType;
use coordinator::schema::{Key, encode_share_group};
use model::{ErrorCode, PartitionId, TopicName};
use node::is_queue;
use push_queue::QueueId;
use security::Operation::Read;
use share::ShareState;
use wire::messages::alter_share_group_offsets_request::{
    AlterShareGroupOffsetsRequestPartition, AlterShareGroupOffsetsRequestTopic,
};
use wire::messages::alter_share_group_offsets_response::{
    AlterShareGroupOffsetsResponsePartition, AlterShareGroupOffsetsResponseTopic,
};
use wire::messages::{AlterShareGroupOffsetsRequest, AlterShareGroupOffsetsResponse};

use crate::guards::guard::Guard;
use crate::guards::{Access, denial_message};
use crate::request::context::Context;
use crate::request::shares::UNKNOWN_PARTITION;
use crate::request::text::text;

pub(crate) fn guard(
    request: &mut AlterShareGroupOffsetsRequest,
    access: &Access,
) -> Guard<AlterShareGroupOffsetsResponse> {
    if let Err(error) = access.group(Read, &request.group_id) {
        return Guard::Reject(failed(Rejection::new(error, denial_message(error))));
    }
    let right = |topic: &AlterShareGroupOffsetsRequestTopic| access.topic(Read, &topic.topic_name);
    let rejected = |topic: AlterShareGroupOffsetsRequestTopic, error| {
        let partitions = topic.partitions.iter();
        let partitions = partitions.map(|it| result(it.partition_index, error, Some(denial_message(error)))).collect();
        AlterShareGroupOffsetsResponseTopic::default().with_topic_name(topic.topic_name).with_partitions(partitions)
    };
    access.remove(&mut request.topics, right, rejected, |response| &mut response.responses)
}

/// Sets the first offset that a group has not finished, in some partitions.
pub(crate) async fn handle(context: Context, request: AlterShareGroupOffsetsRequest) -> AlterShareGroupOffsetsResponse {
    match alter(&context, request).await {
        Ok(topics) => AlterShareGroupOffsetsResponse::default().with_responses(topics),
        Err(rejection) => failed(rejection),
    }
}

fn failed(rejection: Rejection) -> AlterShareGroupOffsetsResponse {
    AlterShareGroupOffsetsResponse::default()
        .with_error_code(rejection.code.code())
        .with_error_message(Some(text(rejection.message)))
}

fn result(index: i32, error: ErrorCode, reason: Option<&str>) -> AlterShareGroupOffsetsResponsePartition {
    AlterShareGroupOffsetsResponsePartition::default()
        .with_partition_index(index)
        .with_error_code(error.code())
        .with_error_message(reason.map(text))
}

async fn alter(
    context: &Context,
    request: AlterShareGroupOffsetsRequest,
) -> Result<Vec<AlterShareGroupOffsetsResponseTopic>, Rejection> {
    let broker = &context.broker;
    if let Some((queue, partition)) = broker.queues.queue_of_group(&request.group_id) {
        return Ok(seek_queue(context, request, queue, partition).await);
    }
    if !broker.queues.idle_share_group_exists(&request.group_id).await? {
        // The group does not exist. It is created, at epoch 1, so that it begins at these offsets.
        let key = Key::ConsumerGroup(&request.group_id).encode_for(GroupType::Share);
        let coordinator = broker.lead_in(TopicName::CONSUMER_OFFSETS, &request.group_id)?;
        coordinator.append(broker, &[(key, Some(encode_share_group(1, 0)))]).await?;
    }
    let image = broker.image();
    let mut named: Vec<PartitionId> = Vec::new();
    for requested in &request.topics {
        let Some(topic) = image.topic(&requested.topic_name) else { continue };
        let partitions = requested.partitions.iter();
        named.extend(partitions.map(|partition| PartitionId { topic: topic.id, index: partition.partition_index }));
    }
    broker.queues.close_shares(&request.group_id, named.iter().copied()).await;
    let states: BTreeMap<PartitionId, ShareState> =
        broker.queues.share_states(&request.group_id).await?.into_iter().collect();
    let now_ms = broker.env.clock.now_ms();
    let mut moved: Vec<(PartitionId, ShareState)> = Vec::new();
    let mut topics = Vec::with_capacity(request.topics.len());
    for requested in request.topics {
        let topic = image.topic(&requested.topic_name);
        let mut partition = |requested: &AlterShareGroupOffsetsRequestPartition| {
            let index = requested.partition_index;
            let existing = topic.filter(|topic| topic.partition(index).is_some());
            if let Some(topic) = existing {
                let id = PartitionId { topic: topic.id, index };
                let last = states.get(&id).cloned().unwrap_or_default();
                // The new state epoch tells the partition's leader that its own state is outdated. The store ignores a
                // state whose snapshot epoch is not greater than the last.
                let state = ShareState {
                    snapshot_epoch: last.snapshot_epoch.wrapping_add(1),
                    state_epoch: last.state_epoch + 1,
                    start_offset: requested.start_offset,
                    created_ms: now_ms,
                    written_ms: now_ms,
                    complete: 0,
                    batches: Vec::new(),
                    ..last
                };
                moved.push((id, state));
            }
            let (error, reason) = if existing.is_some() { (ErrorCode::None, None) } else { UNKNOWN_PARTITION };
            result(index, error, reason)
        };
        let partitions = requested.partitions.iter().map(&mut partition).collect();
        topics.push(
            AlterShareGroupOffsetsResponseTopic::default()
                .with_topic_id(topic.map_or_else(uuid::Uuid::nil, |topic| topic.id.0))
                .with_topic_name(requested.topic_name)
                .with_partitions(partitions),
        );
    }
    if let Some(queue) = image.topic(&request.group_id).filter(|topic| is_queue(topic) && !moved.is_empty()) {
        broker.queues.clear_lanes(queue).await;
    }
    broker.queues.put_share_states(&request.group_id, moved.iter().map(|(id, state)| (*id, Some(state)))).await?;
    broker.queues.close_shares(&request.group_id, named.into_iter()).await;
    Ok(topics)
}

/// Moves an AMQP queue. Its consumers may stay connected.
async fn seek_queue(
    context: &Context,
    request: AlterShareGroupOffsetsRequest,
    queue: QueueId,
    partition: PartitionId,
) -> Vec<AlterShareGroupOffsetsResponseTopic> {
    let image = context.broker.image();
    let mut topics = Vec::new();
    for requested in request.topics {
        let topic = image.topic(&requested.topic_name).map(|topic| topic.id);
        let mut partitions = Vec::new();
        for wanted in requested.partitions {
            let (error, reason) = if topic == Some(partition.topic) && wanted.partition_index == partition.index {
                (
                    context.broker.queues.seek_queue(queue, wanted.start_offset).await.err().unwrap_or(ErrorCode::None),
                    None,
                )
            } else {
                UNKNOWN_PARTITION
            };
            partitions.push(result(wanted.partition_index, error, reason));
        }
        let response = AlterShareGroupOffsetsResponseTopic::default().with_topic_name(requested.topic_name);
        topics.push(response.with_topic_id(topic.map_or_else(uuid::Uuid::nil, |id| id.0)).with_partitions(partitions));
    }
    topics
}
