//! WriteTxnMarkers (key 27), versions 1 and 2. Kafka's brokers send it to one another. Here it only serves
//! `kafka-transactions abort`, with which an operator ends a transaction that its coordinator does not know. There
//! should never be one. Unlike Kafka, this broker refuses to end a transaction that its coordinator has open: the other
//! partitions would be committed without this one.
//!
//! Version 2 adds the transaction's version (KIP-1228), which is ignored.

use coordinator::Producer;
use model::ErrorCode;
use security::Operation::{Alter, ClusterAction};
use transactions::ManualMarker;
use wire::messages::write_txn_markers_request::WritableTxnMarkerTopic;
use wire::messages::write_txn_markers_response::{
    WritableTxnMarkerPartitionResult, WritableTxnMarkerResult, WritableTxnMarkerTopicResult,
};
use wire::messages::{WriteTxnMarkersRequest, WriteTxnMarkersResponse};

use crate::guards::Access;
use crate::guards::guard::Guard;
use crate::request::context::Context;
use crate::request::error::Close;

pub(crate) fn guard(request: &mut WriteTxnMarkersRequest, access: &Access) -> Guard<WriteTxnMarkersResponse> {
    let right = access.cluster(Alter).or_else(|_| access.cluster(ClusterAction));
    Guard::require(right, |error| {
        let markers = request.markers.iter().map(|marker| {
            let topics = marker.topics.iter();
            let topics = topics.map(|topic| result(topic, topic.partition_indexes.iter().map(|_| error)));
            WritableTxnMarkerResult::default().with_producer_id(marker.producer_id).with_topics(topics.collect())
        });
        WriteTxnMarkersResponse::default().with_markers(markers.collect())
    })
}

/// Ends the open transactions of producers in some partitions.
pub(crate) async fn handle(
    context: Context,
    request: WriteTxnMarkersRequest,
) -> Result<WriteTxnMarkersResponse, Close> {
    let mut results = Vec::with_capacity(request.markers.len());
    for marker in request.markers {
        let manual = ManualMarker {
            producer: Producer { id: marker.producer_id.0, epoch: marker.producer_epoch },
            commits: marker.transaction_result,
            coordinator_epoch: marker.coordinator_epoch,
        };
        let mut topics = Vec::with_capacity(marker.topics.len());
        for topic in &marker.topics {
            let mut errors = Vec::with_capacity(topic.partition_indexes.len());
            for index in &topic.partition_indexes {
                let ended = context.broker.transactions.end_manually(context.client(), manual, &topic.name, *index);
                errors.push(ended.await?.err().unwrap_or(ErrorCode::None));
            }
            topics.push(result(topic, errors.into_iter()));
        }
        results.push(WritableTxnMarkerResult::default().with_producer_id(marker.producer_id).with_topics(topics));
    }
    Ok(WriteTxnMarkersResponse::default().with_markers(results))
}

/// Builds the result for a topic from the errors of its partitions.
fn result(topic: &WritableTxnMarkerTopic, errors: impl Iterator<Item = ErrorCode>) -> WritableTxnMarkerTopicResult {
    let partitions = topic.partition_indexes.iter().zip(errors).map(|(index, error)| {
        WritableTxnMarkerPartitionResult::default().with_partition_index(*index).with_error_code(error.code())
    });
    WritableTxnMarkerTopicResult::default().with_name(topic.name.clone()).with_partitions(partitions.collect())
}
