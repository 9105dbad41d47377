//! DeleteShareGroupOffsets (key 92), version 0 (KIP-932): deletes the offsets that a share group without members has in
//! some topics.

use controller::Rejection;
use model::{ErrorCode, TopicId};
use security::Operation::{Delete, Read};
use wire::messages::delete_share_group_offsets_request::DeleteShareGroupOffsetsRequestTopic;
use wire::messages::delete_share_group_offsets_response::DeleteShareGroupOffsetsResponseTopic;
use wire::messages::{DeleteShareGroupOffsetsRequest, DeleteShareGroupOffsetsResponse, TopicName};

use crate::guards::guard::Guard;
use crate::guards::{Access, denial_message};
use crate::request::context::Context;
use crate::request::error::Close;
use crate::request::shares::partition_message;
use crate::request::text::text;

/// Kafka's words for a topic that the group has never read.
const NEVER_READ: &str = "There is no offset information to delete.";

pub(crate) fn guard(
    request: &mut DeleteShareGroupOffsetsRequest,
    access: &Access,
) -> Guard<DeleteShareGroupOffsetsResponse> {
    if let Err(error) = access.group(Delete, &request.group_id) {
        return Guard::Reject(failed(Rejection::new(error, denial_message(error))));
    }
    let right = |topic: &DeleteShareGroupOffsetsRequestTopic| access.topic(Read, &topic.topic_name);
    let rejected = |topic: DeleteShareGroupOffsetsRequestTopic, error| {
        result(topic.topic_name, None, error, Some(denial_message(error)))
    };
    access.remove(&mut request.topics, right, rejected, |response| &mut response.responses)
}

/// Deletes a group's state in some topics. The group then begins there like a new one.
pub(crate) async fn handle(
    context: Context,
    request: DeleteShareGroupOffsetsRequest,
) -> Result<DeleteShareGroupOffsetsResponse, Close> {
    let names: Vec<&str> = request.topics.iter().map(|topic| topic.topic_name.as_str()).collect();
    let deleted = match context.broker.queues.delete_share_offsets(context.client(), &request.group_id, &names).await? {
        Ok(deleted) => deleted,
        Err(rejection) => return Ok(failed(rejection)),
    };
    let topics = request.topics.into_iter().zip(deleted).map(|(topic, deleted)| match deleted {
        Ok(Some(id)) => result(topic.topic_name, Some(id), ErrorCode::None, None),
        Ok(None) => result(topic.topic_name, None, ErrorCode::UnknownTopicOrPartition, Some(NEVER_READ)),
        Err(error) => result(topic.topic_name, None, error, partition_message(error)),
    });
    Ok(DeleteShareGroupOffsetsResponse::default().with_responses(topics.collect()))
}

fn failed(rejection: Rejection) -> DeleteShareGroupOffsetsResponse {
    DeleteShareGroupOffsetsResponse::default()
        .with_error_code(rejection.code.code())
        .with_error_message(Some(text(rejection.message)))
}

fn result(
    name: TopicName,
    id: Option<TopicId>,
    error: ErrorCode,
    reason: Option<&str>,
) -> DeleteShareGroupOffsetsResponseTopic {
    DeleteShareGroupOffsetsResponseTopic::default()
        .with_topic_name(name)
        .with_topic_id(id.unwrap_or(TopicId::NIL).0)
        .with_error_code(error.code())
        .with_error_message(reason.map(text))
}
