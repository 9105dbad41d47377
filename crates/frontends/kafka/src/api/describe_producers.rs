//! DescribeProducers (key 61), version 0 (KIP-664).

use controller::{ClusterImage, Rejection};
use model::{ErrorCode, PartitionId, TopicName};
use partitions::ActiveProducer;
use security::Operation::Read;
use wire::messages::describe_producers_response::{PartitionResponse, ProducerState, TopicResponse};
use wire::messages::{DescribeProducersRequest, DescribeProducersResponse, ProducerId};

use crate::guards::guard::Guard;
use crate::guards::{Access, denial_message};
use crate::request::context::Context;
use crate::request::text::text;

pub(crate) fn guard(_: &mut DescribeProducersRequest, access: &Access) -> Guard<DescribeProducersResponse> {
    access.mask(Guard::Pass, |response, access| {
        for topic in &mut response.topics {
            let Err(error) = access.topic(Read, &topic.name) else { continue };
            access.log_rejection();
            for partition in &mut topic.partitions {
                *partition = rejected(partition.partition_index, Rejection::new(error, denial_message(error)));
            }
        }
    })
}

/// Lists the active idempotent and transactional producers of the requested partitions.
pub(crate) async fn handle(context: Context, request: DescribeProducersRequest) -> DescribeProducersResponse {
    let image = context.broker.image();
    let mut topics = Vec::with_capacity(request.topics.len());
    for topic in request.topics {
        let mut partitions = Vec::with_capacity(topic.partition_indexes.len());
        for index in topic.partition_indexes {
            let response = PartitionResponse::default().with_partition_index(index);
            partitions.push(match producers(&context, &image, &topic.name, index).await {
                Ok(producers) => {
                    let states = producers.into_iter().map(state);
                    response.with_error_message(None).with_active_producers(states.collect())
                }
                Err(err) => rejected(index, err),
            });
        }
        topics.push(TopicResponse::default().with_name(topic.name).with_partitions(partitions));
    }
    DescribeProducersResponse::default().with_topics(topics)
}

fn rejected(index: i32, reason: Rejection) -> PartitionResponse {
    let message = Some(reason.message).filter(|message| !message.is_empty());
    PartitionResponse::default()
        .with_partition_index(index)
        .with_error_code(reason.code.code())
        .with_error_message(message.map(text))
}

async fn producers(
    context: &Context,
    image: &ClusterImage,
    name: &str,
    index: i32,
) -> Result<Vec<ActiveProducer>, Rejection> {
    TopicName::parse(name).map_err(|err| Rejection::new(ErrorCode::InvalidTopicException, err.to_string()))?;
    let unknown =
        || Rejection::new(ErrorCode::UnknownTopicOrPartition, "This server does not host this topic-partition.");
    let topic = image.topic(name).ok_or_else(unknown)?;
    let silent = |error| Rejection::new(error, "");
    let shard = context.broker.led(image, topic, index).map_err(silent)?.shard;
    let now_ms = context.broker.env.stable_clock.now_ms();
    match shard.producers(PartitionId { topic: topic.id, index }, now_ms).await {
        Ok(Some(producers)) => Ok(producers),
        Ok(None) => Err(silent(ErrorCode::NotLeaderOrFollower)),
        Err(err) => Err(silent(err.code())),
    }
}

fn state(producer: ActiveProducer) -> ProducerState {
    ProducerState::default()
        .with_producer_id(ProducerId(producer.id))
        .with_producer_epoch(i32::from(producer.epoch))
        .with_last_sequence(producer.last_sequence)
        .with_last_timestamp(producer.last_append_ms)
        .with_coordinator_epoch(producer.coordinator_epoch)
        .with_current_txn_start_offset(producer.transaction_start)
}
