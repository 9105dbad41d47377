//! CreatePartitions (key 37), versions 0 to 3. The response is sent when the new partitions have leaders, or after 10 s
//! without them. Internal topics are rejected.
//!
//! | version | change |
//! |---|---|
//! | 3 | a client over its quota gets THROTTLING_QUOTA_EXCEEDED; earlier versions only make it wait (KIP-599) |

use controller::{Growth, Rejection};
use model::{BrokerId, ErrorCode, TopicName};
use security::Operation::Alter;
use wire::messages::create_partitions_request::CreatePartitionsTopic;
use wire::messages::create_partitions_response::CreatePartitionsTopicResult;
use wire::messages::{CreatePartitionsRequest, CreatePartitionsResponse};

use crate::guards::Access;
use crate::guards::guard::Guard;
use crate::request::context::Context;
use crate::request::distinct::grouped;
use crate::request::error::Close;
use crate::request::text::text;

/// The first version whose clients know THROTTLING_QUOTA_EXCEEDED (KIP-599). Earlier ones wait afterwards.
const QUOTA_ERROR_SINCE: i16 = 3;

pub(crate) fn guard(request: &mut CreatePartitionsRequest, access: &Access) -> Guard<CreatePartitionsResponse> {
    let right = |topic: &CreatePartitionsTopic| access.topic(Alter, &topic.name);
    let rejected = |topic: CreatePartitionsTopic, error| {
        result(topic.name, Err(Rejection::new(error, "The topic authorization is failed.")))
    };
    access.remove(&mut request.topics, right, rejected, |response| &mut response.results)
}

/// Adds partitions to topics. Each topic succeeds or fails by itself. A topic that is named twice is rejected.
pub(crate) async fn handle(
    context: Context,
    request: CreatePartitionsRequest,
) -> Result<CreatePartitionsResponse, Close> {
    let topics = grouped(request.topics.into_iter().map(|topic| (topic.name.clone(), topic)));
    let growths = topics.iter().map(|(_, requested)| match &requested[..] {
        _ if request.timeout_ms <= 0 => Err(Rejection::new(ErrorCode::RequestTimedOut, "")),
        [once] => growth(once),
        _ => Err(Rejection::invalid_request("Duplicate topic name.")),
    });
    let mut quota = context.client().mutations(context.version >= QUOTA_ERROR_SINCE);
    let grown = context.broker.metadata.grow_topics(&mut quota, growths.collect(), request.validate_only).await?;
    let results = topics.into_iter().zip(grown).map(|((name, _), outcome)| result(name, outcome));
    Ok(CreatePartitionsResponse::default().with_results(results.collect()).with_throttle_time_ms(quota.wait_ms))
}

fn growth(requested: &CreatePartitionsTopic) -> Result<Growth, Rejection> {
    let topic =
        TopicName::parse(&requested.name).map_err(|_| Rejection::new(ErrorCode::UnknownTopicOrPartition, ""))?;
    let brokers = |ids: &[wire::messages::BrokerId]| ids.iter().map(|id| BrokerId(id.0)).collect();
    let assignments = requested.assignments.as_ref();
    let assignments = assignments.map(|rows| rows.iter().map(|row| brokers(&row.broker_ids)).collect());
    Ok(Growth { topic, count: requested.count, assignments })
}

fn result(name: wire::messages::TopicName, outcome: Result<(), Rejection>) -> CreatePartitionsTopicResult {
    let result = CreatePartitionsTopicResult::default().with_name(name).with_error_message(None);
    match outcome {
        Ok(()) => result,
        Err(err) => {
            // As in Kafka, these two errors have no message.
            let is_plain = matches!(err.code, ErrorCode::UnknownTopicOrPartition | ErrorCode::RequestTimedOut);
            let message = (!is_plain).then_some(err.message);
            result.with_error_code(err.code.code()).with_error_message(message.map(text))
        }
    }
}
