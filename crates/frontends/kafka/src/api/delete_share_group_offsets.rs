//! DeleteShareGroupOffsets (key 92), version 0 (KIP-932): deletes the offsets that a share group without members has in
//! some topics.

use controller::Rejection;
use model::{ErrorCode, PartitionId, TopicId};
use security::Operation::{Delete, Read};
use wire::messages::delete_share_group_offsets_request::DeleteShareGroupOffsetsRequestTopic;
use wire::messages::delete_share_group_offsets_response::DeleteShareGroupOffsetsResponseTopic;
use wire::messages::{DeleteShareGroupOffsetsRequest, DeleteShareGroupOffsetsResponse, TopicName};

use crate::guards::guard::Guard;
use crate::guards::{Access, denial_message};
use crate::request::context::Context;
use crate::request::shares::UNKNOWN_PARTITION;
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
) -> DeleteShareGroupOffsetsResponse {
    match delete(&context, request).await {
        Ok(topics) => DeleteShareGroupOffsetsResponse::default().with_responses(topics),
        Err(rejection) => failed(rejection),
    }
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

async fn delete(
    context: &Context,
    request: DeleteShareGroupOffsetsRequest,
) -> Result<Vec<DeleteShareGroupOffsetsResponseTopic>, Rejection> {
    let broker = &context.broker;
    let deletion = broker.queues.begin_deletion(&request.group_id).await?;
    let states = broker.queues.share_states(&request.group_id).await?;
    let image = broker.image();
    let mut deleted: Vec<PartitionId> = Vec::new();
    let mut topics = Vec::with_capacity(request.topics.len());
    for requested in request.topics {
        let topic = image.topic(&requested.topic_name).map(|topic| topic.id);
        let before = deleted.len();
        deleted.extend(states.iter().map(|(id, _)| *id).filter(|id| Some(id.topic) == topic));
        topics.push(match topic {
            None => result(requested.topic_name, None, UNKNOWN_PARTITION.0, UNKNOWN_PARTITION.1),
            Some(_) if deleted.len() == before => {
                result(requested.topic_name, None, ErrorCode::UnknownTopicOrPartition, Some(NEVER_READ))
            }
            Some(_) => result(requested.topic_name, topic, ErrorCode::None, None),
        });
    }
    deletion.remove_states(&deleted).await?;
    Ok(topics)
}
