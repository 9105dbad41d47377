//! AlterPartitionReassignments (key 45), versions 0 and 1 (KIP-455): moves partitions to other brokers, or cancels a
//! move. With [`MIN_REPLICAS_TAG`], it first raises the replication factor of all topics.
//!
//! | version | change |
//! |---|---|
//! | 1 | the request can forbid that the number of replicas changes |

use controller::placement::check_replicas;
use controller::{ClusterImage, Reassignment, Rejection};
use model::{BrokerId, ErrorCode, PartitionId};
use security::Operation::Alter;
use wire::messages::alter_partition_reassignments_request::ReassignablePartition;
use wire::messages::alter_partition_reassignments_response::{
    ReassignablePartitionResponse, ReassignableTopicResponse,
};
use wire::messages::{AlterPartitionReassignmentsRequest, AlterPartitionReassignmentsResponse, MIN_REPLICAS_TAG};

use crate::guards::Access;
use crate::guards::guard::Guard;
use crate::request::context::Context;
use crate::request::text::text;

pub(crate) fn guard(
    _: &mut AlterPartitionReassignmentsRequest,
    access: &Access,
) -> Guard<AlterPartitionReassignmentsResponse> {
    Guard::require(access.cluster(Alter), |error| {
        AlterPartitionReassignmentsResponse::default().with_error_code(error.code())
    })
}

/// Starts or cancels moves. Each partition succeeds or fails by itself. A result without an error means that the move
/// has begun, not that it is finished.
pub(crate) async fn handle(
    context: Context,
    request: AlterPartitionReassignmentsRequest,
) -> AlterPartitionReassignmentsResponse {
    let metadata = &context.broker.metadata;
    if let Some(&[factor]) = request.unknown_tagged_fields.get(&MIN_REPLICAS_TAG).map(|field| &field[..])
        && let Err(err) = metadata.raise_replicas(context.client(), factor.into()).await
    {
        let response = AlterPartitionReassignmentsResponse::default().with_error_code(err.code.code());
        return response.with_error_message(Some(text(err.message)));
    }
    // A partition that this broker has not heard of may exist all the same.
    let image = metadata.current_image().await.map_err(Rejection::from);
    let may_change_factor = request.allow_replication_factor_change;
    let requested = request.topics.iter().flat_map(|topic| topic.partitions.iter().map(move |it| (topic, it)));
    let checked = requested.map(|(topic, request)| check(&*image.clone()?, &topic.name, request, may_change_factor));
    let mut results = metadata.reassign_partitions(context.client(), checked.collect()).await.into_iter();
    let topics = request.topics.into_iter().map(|topic| {
        let partitions = topic.partitions.iter().zip(&mut results);
        let partitions = partitions.map(|(partition, result)| answer(partition.partition_index, result)).collect();
        ReassignableTopicResponse::default().with_name(topic.name).with_partitions(partitions)
    });
    let topics = topics.collect();
    AlterPartitionReassignmentsResponse::default()
        .with_allow_replication_factor_change(may_change_factor)
        .with_error_message(None)
        .with_responses(topics)
}

fn answer(index: i32, result: Result<(), Rejection>) -> ReassignablePartitionResponse {
    let response = ReassignablePartitionResponse::default().with_partition_index(index);
    match result {
        Ok(()) => response.with_error_message(None),
        Err(err) => {
            let message = Some(err.message).filter(|message| !message.is_empty());
            response.with_error_code(err.code.code()).with_error_message(message.map(text))
        }
    }
}

fn check(
    image: &ClusterImage,
    name: &str,
    request: &ReassignablePartition,
    may_change_factor: bool,
) -> Result<Reassignment, Rejection> {
    let unknown = |message: String| Rejection::new(ErrorCode::UnknownTopicOrPartition, message);
    let index = request.partition_index;
    let topic = image.topic(name).ok_or_else(|| unknown(format!("Unable to find a topic named {name}.")))?;
    let place = topic.partition(index).ok_or_else(|| unknown(format!("Unable to find partition {name}:{index}.")))?;
    let partition = PartitionId { topic: topic.id, index };
    let Some(replicas) = &request.replicas else {
        return Ok(Reassignment { partition, replicas: None });
    };
    let replicas: Vec<BrokerId> = replicas.iter().map(|id| BrokerId(id.0)).collect();
    check_replicas(image, &replicas)?;
    let current = image.replicas(place);
    if !may_change_factor && replicas.len() != current.len() {
        let from = current.len();
        let to = replicas.len();
        let message = format!("The replication factor is changed from {from} to {to}");
        return Err(Rejection::new(ErrorCode::InvalidReplicationFactor, message));
    }
    Ok(Reassignment { partition, replicas: Some(replicas) })
}
