//! DeleteTopics (key 20), versions 1 to 6. Internal topics are rejected.
//!
//! | version | change |
//! |---|---|
//! | 3 | without `delete.topic.enable`, the error is TOPIC_DELETION_DISABLED, no longer INVALID_REQUEST (KIP-322) |
//! | 5 | errors have messages; a client over its quota gets THROTTLING_QUOTA_EXCEEDED (KIP-599) |
//! | 6 | topics may be named by id (KIP-516) |

use std::collections::BTreeSet;
use std::sync::Arc;

use controller::{ClusterImage, TopicImage};
use model::{ErrorCode, TopicId};
use security::Operation::Delete;
use wire::messages::delete_topics_request::DeleteTopicState;
use wire::messages::delete_topics_response::DeletableTopicResult;
use wire::messages::{DeleteTopicsRequest, DeleteTopicsResponse, TopicName};

use crate::guards::guard::Guard;
use crate::guards::{Access, denial_message};
use crate::request::context::Context;
use crate::request::distinct::grouped;
use crate::request::error::Close;
use crate::request::text::text;

/// The first version whose clients know TOPIC_DELETION_DISABLED (KIP-322).
const DISABLED_SINCE: i16 = 3;

/// The first version whose clients know THROTTLING_QUOTA_EXCEEDED (KIP-599). For earlier clients the request succeeds, and
/// they are throttled afterwards.
const QUOTA_ERROR_SINCE: i16 = 5;

pub(crate) fn guard(request: &mut DeleteTopicsRequest, access: &Access) -> Guard<DeleteTopicsResponse> {
    let right = |topic: &DeleteTopicState| {
        access.topic_or_id(Delete, topic.name.as_ref().map_or("", |name| name.as_str()), topic.topic_id)
    };
    let rejected = |topic: DeleteTopicState, error| {
        let by_id = access.image.topic_by_id(TopicId(topic.topic_id));
        let visible = by_id.filter(|topic| access.sees_topic(topic.name.as_str()));
        let name = topic.name.or_else(|| visible.and_then(|topic| kafka_name(topic)));
        result(name, TopicId(topic.topic_id), error, Some(denial_message(error)))
    };
    access.remove(&mut request.topics, right, rejected, |response| &mut response.responses)
}

/// Deletes topics. Each topic succeeds or fails by itself. A topic that is named twice is rejected. The files are
/// deleted after `file.delete.delay.ms`.
pub(crate) async fn handle(context: Context, request: DeleteTopicsRequest) -> Result<DeleteTopicsResponse, Close> {
    let broker = &context.broker;
    let reject_all = |error: ErrorCode| {
        let results =
            request.topics.iter().map(|topic| result(topic.name.clone(), TopicId(topic.topic_id), error, None));
        Ok(DeleteTopicsResponse::default().with_responses(results.collect()))
    };
    if !broker.config().delete_topic_enable() {
        let knows_it = context.version >= DISABLED_SINCE;
        return reject_all(if knows_it { ErrorCode::TopicDeletionDisabled } else { ErrorCode::InvalidRequest });
    }
    if request.timeout_ms <= 0 {
        return reject_all(ErrorCode::RequestTimedOut);
    }
    // This broker's image may lack a new topic, or may still have an old topic with the same name.
    let (found, mut results) = match broker.metadata.current_image().await {
        Ok(image) => select(&image, request.topics),
        Err(err) => return reject_all(err.code()),
    };
    let mut quota = context.client().mutations(context.version >= QUOTA_ERROR_SINCE);
    let deleted = broker.metadata.delete_topics(&mut quota, &found).await?;
    results.extend(found.iter().zip(deleted).map(|(topic, deleted)| match deleted {
        Ok(()) => result(kafka_name(topic), topic.id, ErrorCode::None, None),
        Err(rejection) => result(kafka_name(topic), topic.id, rejection.code, Some(&rejection.message)),
    }));
    Ok(DeleteTopicsResponse::default().with_responses(results).with_throttle_time_ms(quota.wait_ms))
}

/// Returns the existing topics that a request names once, and the results of all others.
fn select(image: &ClusterImage, requested: Vec<DeleteTopicState>) -> (Vec<Arc<TopicImage>>, Vec<DeletableTopicResult>) {
    let mut names = Vec::new();
    let mut ids = Vec::new();
    let mut rejected = Vec::new();
    let invalid = |name, id, reason| result(name, id, ErrorCode::InvalidRequest, Some(reason));
    for topic in requested {
        match (topic.name, TopicId(topic.topic_id)) {
            (None, TopicId::NIL) => {
                rejected.push(invalid(None, TopicId::NIL, "Neither topic name nor id were specified."))
            }
            (None, id) => ids.push((id, ())),
            (Some(name), TopicId::NIL) => names.push((name, ())),
            (name, id) => rejected.push(invalid(name, id, "You may not specify both topic name and topic id.")),
        }
    }
    let (mut found, mut named_twice): (Vec<Arc<TopicImage>>, BTreeSet<TopicId>) = Default::default();
    for (id, times) in grouped(ids) {
        if times.len() > 1 {
            named_twice.insert(id);
            rejected.push(invalid(None, id, "Duplicate topic id."));
            continue;
        }
        match image.topic_by_id(id) {
            Some(topic) => found.push(topic.clone()),
            None => {
                let reason = "This server does not host this topic ID.";
                rejected.push(result(None, id, ErrorCode::UnknownTopicId, Some(reason)));
            }
        }
    }
    for (name, times) in grouped(names) {
        let topic = match image.topic(&name) {
            _ if times.len() > 1 => {
                rejected.push(invalid(Some(name), TopicId::NIL, "Duplicate topic name."));
                continue;
            }
            None => {
                let reason = "This server does not host this topic-partition.";
                rejected.push(result(Some(name), TopicId::NIL, ErrorCode::UnknownTopicOrPartition, Some(reason)));
                continue;
            }
            Some(topic) => topic,
        };
        if named_twice.contains(&topic.id) || found.iter().any(|other| other.id == topic.id) {
            // As in Kafka, a topic that is asked for by id and by name gets one result, an error with both.
            named_twice.insert(topic.id);
            found.retain(|other| other.id != topic.id);
            let reason = "The provided topic name maps to an ID that was already supplied.";
            rejected.push(invalid(Some(name), topic.id, reason));
        } else {
            found.push(topic.clone());
        }
    }
    (found, rejected)
}

fn kafka_name(topic: &TopicImage) -> Option<TopicName> {
    Some(TopicName(text(topic.name.as_str())))
}

fn result(name: Option<TopicName>, id: TopicId, error: ErrorCode, reason: Option<&str>) -> DeletableTopicResult {
    DeletableTopicResult::default()
        .with_name(name)
        .with_topic_id(id.0)
        .with_error_code(error.code())
        .with_error_message(reason.map(text))
}
