//! WriteTxnMarkers (key 27), versions 1 and 2. Kafka's brokers send it to one another. Here it only serves
//! `kafka-transactions abort`, with which an operator ends a transaction that its coordinator does not know. There
//! should never be one. Unlike Kafka, this broker refuses to end a transaction that its coordinator has open: the other
//! partitions would be committed without this one.
//!
//! Version 2 adds the transaction's version (KIP-1228), which is ignored.

use model::{ErrorCode, PartitionId};
use security::Operation::{Alter, ClusterAction};
use transactions::{EndTransaction, HasOpenRequest};
use wire::messages::write_txn_markers_request::{WritableTxnMarker, WritableTxnMarkerTopic};
use wire::messages::write_txn_markers_response::{
    WritableTxnMarkerPartitionResult, WritableTxnMarkerResult, WritableTxnMarkerTopicResult,
};
use wire::messages::{TxnMarker, WriteTxnMarkersRequest, WriteTxnMarkersResponse};

use crate::guards::Access;
use crate::guards::guard::Guard;
use crate::request::context::Context;

pub(crate) fn guard(request: &mut WriteTxnMarkersRequest, access: &Access) -> Guard<WriteTxnMarkersResponse> {
    let right = access.cluster(Alter).or_else(|_| access.cluster(ClusterAction));
    Guard::require(right, |error| {
        let markers = request.markers.iter().map(|TxnMarker { marker, .. }| {
            let topics = marker.topics.iter();
            let topics = topics.map(|topic| result(topic, topic.partition_indexes.iter().map(|_| error)));
            WritableTxnMarkerResult::default().with_producer_id(marker.producer_id).with_topics(topics.collect())
        });
        WriteTxnMarkersResponse::default().with_markers(markers.collect())
    })
}

/// Ends the open transactions of producers in some partitions.
pub(crate) async fn handle(context: Context, request: WriteTxnMarkersRequest) -> WriteTxnMarkersResponse {
    let mut results = Vec::with_capacity(request.markers.len());
    for TxnMarker { marker, .. } in request.markers {
        let mut topics = Vec::with_capacity(marker.topics.len());
        for topic in &marker.topics {
            let mut errors = Vec::with_capacity(topic.partition_indexes.len());
            for index in &topic.partition_indexes {
                errors.push(end(&context, &marker, &topic.name, *index).await.err().unwrap_or(ErrorCode::None));
            }
            topics.push(result(topic, errors.into_iter()));
        }
        results.push(WritableTxnMarkerResult::default().with_producer_id(marker.producer_id).with_topics(topics));
    }
    WriteTxnMarkersResponse::default().with_markers(results)
}

/// Builds the result for a topic from the errors of its partitions.
fn result(topic: &WritableTxnMarkerTopic, errors: impl Iterator<Item = ErrorCode>) -> WritableTxnMarkerTopicResult {
    let partitions = topic.partition_indexes.iter().zip(errors).map(|(index, error)| {
        WritableTxnMarkerPartitionResult::default().with_partition_index(*index).with_error_code(error.code())
    });
    WritableTxnMarkerTopicResult::default().with_name(topic.name.clone()).with_partitions(partitions.collect())
}

async fn end(context: &Context, marker: &WritableTxnMarker, topic: &str, index: i32) -> Result<(), ErrorCode> {
    let broker = &context.broker;
    let image = broker.image();
    let topic = image.topic(topic).ok_or(ErrorCode::UnknownTopicOrPartition)?;
    let led = broker.led(&image, topic, index)?;
    let Some(open) = led.partition.open_transaction(marker.producer_id.0) else { return Ok(()) };
    let query = HasOpenRequest { producer_id: marker.producer_id.0, topic: topic.name.to_string(), partition: index };
    if broker.transactions.is_transaction_open(query).await {
        return Err(ErrorCode::InvalidTxnState);
    }
    let end = EndTransaction {
        producer_id: marker.producer_id.0,
        producer_epoch: marker.producer_epoch,
        number: open.number,
        commits: marker.transaction_result,
        coordinator_epoch: marker.coordinator_epoch,
        partitions: vec![PartitionId { topic: topic.id, index }],
    };
    broker.transactions.end_transaction(led.place.shard, &end).await?.into_iter().collect()
}
