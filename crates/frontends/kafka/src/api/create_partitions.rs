//! CreatePartitions (key 37), versions 0 to 3. The response is sent when the new partitions have leaders, or after 10 s
//! without them. Internal topics are rejected.
//!
//! | version | change |
//! |---|---|
//! | 3 | a client over its quota gets THROTTLING_QUOTA_EXCEEDED; earlier versions only make it wait (KIP-599) |

use std::sync::Arc;

use access::over_quota;
use controller::placement::Planner;
use controller::{ClusterImage, Growth, Rejection, TopicImage};
use model::{BrokerId, ErrorCode, TopicName};
use node::read_only_reason;
use security::Operation::Alter;
use wire::messages::create_partitions_request::CreatePartitionsTopic;
use wire::messages::create_partitions_response::CreatePartitionsTopicResult;
use wire::messages::{CreatePartitionsRequest, CreatePartitionsResponse};

use crate::guards::Access;
use crate::guards::guard::Guard;
use crate::request::context::Context;
use crate::request::distinct::grouped;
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
pub(crate) async fn handle(context: Context, request: CreatePartitionsRequest) -> CreatePartitionsResponse {
    let topics = grouped(request.topics.into_iter().map(|topic| (topic.name.clone(), topic)));
    let mut results = Vec::with_capacity(topics.len());
    let mut names = Vec::new();
    let mut growths = Vec::new();
    let image = context.broker.image();
    let mut mutations = context.client().mutations(context.version >= QUOTA_ERROR_SINCE);
    for (name, requested) in topics {
        let growth = match &requested[..] {
            _ if request.timeout_ms <= 0 => Err(Rejection::new(ErrorCode::RequestTimedOut, "")),
            [once] => growth(&image, once),
            _ => Err(Rejection::invalid_request("Duplicate topic name.")),
        };
        let mut is_allowed = |growth: &Growth| {
            let present = image.topic(growth.topic.as_str()).map(|topic| topic.partitions.len());
            let more = usize::try_from(growth.count).unwrap_or(0).saturating_sub(present.unwrap_or(usize::MAX));
            more == 0 || mutations.allow(more)
        };
        match growth.and_then(|growth| if is_allowed(&growth) { Ok(growth) } else { Err(over_quota()) }) {
            Err(rejection) => results.push(result(name, Err(rejection))),
            Ok(growth) => {
                names.push(name);
                growths.push(growth);
            }
        }
    }
    let grown = if request.validate_only { validate(&context, &growths) } else { grow(&context, growths).await };
    results.extend(names.into_iter().zip(grown).map(|(name, outcome)| result(name, outcome)));
    CreatePartitionsResponse::default().with_results(results).with_throttle_time_ms(mutations.wait_ms)
}

fn growth(image: &ClusterImage, requested: &CreatePartitionsTopic) -> Result<Growth, Rejection> {
    let topic =
        TopicName::parse(&requested.name).map_err(|_| Rejection::new(ErrorCode::UnknownTopicOrPartition, ""))?;
    if topic.is_internal() {
        // The number of partitions decides which partition has a group's state, so it must not change.
        let message = "The number of partitions of an internal topic can't be changed.";
        return Err(Rejection::new(ErrorCode::InvalidTopicException, message));
    }
    if let Some(reason) = image.topic(topic.as_str()).and_then(|topic| read_only_reason(topic)) {
        return Err(Rejection::new(ErrorCode::PolicyViolation, reason));
    }
    let brokers = |ids: &[wire::messages::BrokerId]| ids.iter().map(|id| BrokerId(id.0)).collect();
    let assignments = requested.assignments.as_ref();
    let assignments = assignments.map(|rows| rows.iter().map(|row| brokers(&row.broker_ids)).collect());
    Ok(Growth { topic, count: requested.count, assignments })
}

async fn grow(context: &Context, growths: Vec<Growth>) -> Vec<Result<(), Rejection>> {
    let count = growths.len();
    if count == 0 {
        return Vec::new();
    }
    match context.broker.grow(growths).await {
        Ok(grown) => {
            let log = |topic: Arc<TopicImage>| {
                context
                    .client()
                    .log_change(|| format!("increased topic {} to {} partitions", topic.name, topic.partitions.len()));
            };
            grown.into_iter().map(|outcome| outcome.map(log)).collect()
        }
        Err(err) => vec![Err(err.into()); count],
    }
}

/// Returns the results that adding the partitions would have, without changing anything.
fn validate(context: &Context, growths: &[Growth]) -> Vec<Result<(), Rejection>> {
    let image = context.broker.image();
    let mut planner = Planner::new(&image);
    growths.iter().map(|growth| planner.plan_growth(growth).map(drop)).collect()
}

fn result(name: wire::messages::TopicName, outcome: Result<(), Rejection>) -> CreatePartitionsTopicResult {
    let result = CreatePartitionsTopicResult::default().with_name(name).with_error_message(None);
    match outcome {
        Ok(()) => result,
        Err(err) => {
            // As in Kafka, these two errors have no message.
            let is_plain = matches!(err.code, ErrorCode::UnknownTopicOrPartition | ErrorCode::RequestTimedOut);
            let message = Some(err.message).filter(|_| !is_plain);
            result.with_error_code(err.code.code()).with_error_message(message.map(text))
        }
    }
}
