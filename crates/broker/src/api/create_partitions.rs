//! CreatePartitions (key 37), versions 0 to 3. The response is sent when the new partitions have leaders, or after 10 s
//! without them. Internal topics are rejected.
//!
//! | version | change |
//! |---|---|
//! | 3 | a client over its quota gets THROTTLING_QUOTA_EXCEEDED; earlier versions only make it wait (KIP-599) |

use std::sync::Arc;

use controller::placement::Planner;
use controller::{ClusterImage, Growth, Refusal, TopicImage};
use model::{BrokerId, ErrorCode, TopicName};
use security::Operation::Alter;
use wire::messages::create_partitions_request::CreatePartitionsTopic;
use wire::messages::create_partitions_response::CreatePartitionsTopicResult;
use wire::messages::{CreatePartitionsRequest, CreatePartitionsResponse};

use crate::access::{Access, Guard};
use crate::mirrors::read_only_reason;
use crate::quotas::charges::over_quota;
use crate::request::context::Context;
use crate::request::distinct::grouped;
use crate::request::text::text;

/// The first version whose clients know THROTTLING_QUOTA_EXCEEDED (KIP-599). Earlier ones wait afterwards.
const QUOTA_ERROR_SINCE: i16 = 3;

pub(crate) fn guard(request: &mut CreatePartitionsRequest, access: &Access) -> Guard<CreatePartitionsResponse> {
    let right = |topic: &CreatePartitionsTopic| access.topic(Alter, &topic.name);
    let refused = |topic: CreatePartitionsTopic, error| {
        result(topic.name, Err(Refusal::new(error, "The topic authorization is failed.")))
    };
    access.remove(&mut request.topics, right, refused, |response| &mut response.results)
}

/// Adds partitions to topics. Each topic succeeds or fails by itself. A topic that is named twice is rejected.
pub(crate) async fn handle(context: Context, request: CreatePartitionsRequest) -> CreatePartitionsResponse {
    let topics = grouped(request.topics.into_iter().map(|topic| (topic.name.clone(), topic)));
    let mut results = Vec::with_capacity(topics.len());
    let (mut names, mut growths) = (Vec::new(), Vec::new());
    let (image, mut mutations) = (context.broker.image(), context.mutations(QUOTA_ERROR_SINCE));
    for (name, requested) in topics {
        let growth = match &requested[..] {
            _ if request.timeout_ms <= 0 => Err(Refusal::new(ErrorCode::RequestTimedOut, "")),
            [once] => growth(&image, once),
            _ => Err(Refusal::invalid_request("Duplicate topic name.")),
        };
        let mut is_allowed = |growth: &Growth| {
            let present = image.topic(growth.topic.as_str()).map(|topic| topic.partitions.len());
            let more = usize::try_from(growth.count).unwrap_or(0).saturating_sub(present.unwrap_or(usize::MAX));
            more == 0 || mutations.allow(more)
        };
        match growth.and_then(|growth| if is_allowed(&growth) { Ok(growth) } else { Err(over_quota()) }) {
            Err(refusal) => results.push(result(name, Err(refusal))),
            Ok(growth) => {
                names.push(name);
                growths.push(growth);
            }
        }
    }
    let grown = match request.validate_only {
        true => validate(&context, &growths),
        false => grow(&context, growths).await,
    };
    results.extend(names.into_iter().zip(grown).map(|(name, outcome)| result(name, outcome)));
    CreatePartitionsResponse::default().with_results(results).with_throttle_time_ms(mutations.wait_ms)
}

fn growth(image: &ClusterImage, requested: &CreatePartitionsTopic) -> Result<Growth, Refusal> {
    let topic = TopicName::parse(&requested.name).map_err(|_| Refusal::new(ErrorCode::UnknownTopicOrPartition, ""))?;
    if topic.is_internal() {
        // The number of partitions decides which partition has a group's state, so it must not change.
        let message = "The number of partitions of an internal topic can't be changed.";
        return Err(Refusal::new(ErrorCode::InvalidTopicException, message));
    }
    if let Some(why) = image.topic(topic.as_str()).and_then(|topic| read_only_reason(topic)) {
        return Err(Refusal::new(ErrorCode::PolicyViolation, why));
    }
    let brokers = |ids: &[wire::messages::BrokerId]| ids.iter().map(|id| BrokerId(id.0)).collect();
    let assignments = requested.assignments.as_ref();
    let assignments = assignments.map(|rows| rows.iter().map(|row| brokers(&row.broker_ids)).collect());
    Ok(Growth { topic, count: requested.count, assignments })
}

async fn grow(context: &Context, growths: Vec<Growth>) -> Vec<Result<(), Refusal>> {
    let count = growths.len();
    if count == 0 {
        return Vec::new();
    }
    match context.broker.grow(growths).await {
        Ok(grown) => {
            let log = |topic: Arc<TopicImage>| {
                context
                    .log_change(|| format!("increased topic {} to {} partitions", topic.name, topic.partitions.len()));
            };
            grown.into_iter().map(|outcome| outcome.map(log)).collect()
        }
        Err(why) => vec![Err(why.into()); count],
    }
}

/// Returns the results that adding the partitions would have, without changing anything.
fn validate(context: &Context, growths: &[Growth]) -> Vec<Result<(), Refusal>> {
    let image = context.broker.image();
    let mut planner = Planner::new(&image);
    growths.iter().map(|growth| planner.plan_growth(growth).map(drop)).collect()
}

fn result(name: wire::messages::TopicName, outcome: Result<(), Refusal>) -> CreatePartitionsTopicResult {
    let result = CreatePartitionsTopicResult::default().with_name(name).with_error_message(None);
    match outcome {
        Ok(()) => result,
        Err(why) => {
            // As in Kafka, these two errors have no message.
            let is_plain = matches!(why.code, ErrorCode::UnknownTopicOrPartition | ErrorCode::RequestTimedOut);
            let message = Some(why.message).filter(|_| !is_plain);
            result.with_error_code(why.code.code()).with_error_message(message.map(text))
        }
    }
}
