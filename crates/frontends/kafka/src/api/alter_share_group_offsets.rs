//! AlterShareGroupOffsets (key 91), version 0 (KIP-932): moves a share group without members to other offsets.

use controller::Rejection;
use model::{ErrorCode, TopicId};
use security::Operation::Read;
use wire::messages::alter_share_group_offsets_request::AlterShareGroupOffsetsRequestTopic;
use wire::messages::alter_share_group_offsets_response::{
    AlterShareGroupOffsetsResponsePartition, AlterShareGroupOffsetsResponseTopic,
};
use wire::messages::{AlterShareGroupOffsetsRequest, AlterShareGroupOffsetsResponse};

use crate::guards::guard::Guard;
use crate::guards::{Access, denial_message};
use crate::request::context::Context;
use crate::request::error::Close;
use crate::request::shares::partition_message;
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
pub(crate) async fn handle(
    context: Context,
    request: AlterShareGroupOffsetsRequest,
) -> Result<AlterShareGroupOffsetsResponse, Close> {
    let offsets = request.topics.iter().flat_map(|topic| {
        topic.partitions.iter().map(|it| (topic.topic_name.as_str(), it.partition_index, it.start_offset))
    });
    let offsets: Vec<_> = offsets.collect();
    let mut reset =
        match context.broker.queues.reset_share_offsets(context.client(), &request.group_id, &offsets).await? {
            Ok(reset) => reset.into_iter(),
            Err(rejection) => return Ok(failed(rejection)),
        };
    let image = context.broker.image();
    let topics = request.topics.into_iter().map(|topic| {
        let partitions = topic.partitions.iter().zip(&mut reset).map(|(partition, reset)| {
            let error = reset.err().unwrap_or(ErrorCode::None);
            result(partition.partition_index, error, partition_message(error))
        });
        AlterShareGroupOffsetsResponseTopic::default()
            .with_topic_id(image.topic(&topic.topic_name).map_or(TopicId::NIL, |topic| topic.id).0)
            .with_partitions(partitions.collect())
            .with_topic_name(topic.topic_name)
    });
    Ok(AlterShareGroupOffsetsResponse::default().with_responses(topics.collect()))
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
