//! DeleteRecords (key 21), versions 0 to 2 (KIP-107): raises the log start offsets of partitions. The change is an
//! entry of the shard, so it is durable when the response is sent.
//!
//! The versions differ only in their encoding.
//!
//! Topics with only `cleanup.policy=compact`, the read-only topics of mirrors, and internal topics, are rejected.

use model::ErrorCode;
use partitions::Deadline;
use security::Operation::Delete;
use wire::messages::delete_records_request::DeleteRecordsTopic;
use wire::messages::delete_records_response::{DeleteRecordsPartitionResult, DeleteRecordsTopicResult};
use wire::messages::{DeleteRecordsRequest, DeleteRecordsResponse};

use crate::guards::Access;
use crate::guards::guard::Guard;
use crate::request::context::Context;
use crate::request::distinct::{grouped, last_of_each};
use crate::request::error::Close;

pub(crate) fn guard(request: &mut DeleteRecordsRequest, access: &Access) -> Guard<DeleteRecordsResponse> {
    let right = |topic: &DeleteRecordsTopic| access.topic(Delete, &topic.name);
    let rejected = |topic: DeleteRecordsTopic, error| {
        let partitions = topic.partitions.iter().map(|it| result(it.partition_index, Err(error)));
        DeleteRecordsTopicResult::default().with_name(topic.name).with_partitions(partitions.collect())
    };
    access.remove(&mut request.topics, right, rejected, |response| &mut response.topics)
}

/// Raises the log start offset of each partition.
pub(crate) async fn handle(context: Context, request: DeleteRecordsRequest) -> Result<DeleteRecordsResponse, Close> {
    let deadline = Deadline::new(request.timeout_ms);
    let requested = request.topics.into_iter().flat_map(|topic| {
        let name = topic.name;
        topic.partitions.into_iter().map(move |partition| ((name.clone(), partition.partition_index), partition.offset))
    });
    let requested = last_of_each(requested);
    let offsets: Vec<_> = requested.iter().map(|((topic, index), offset)| (topic.as_str(), *index, *offset)).collect();
    let log_starts = context.broker.partitions.delete_records(context.client(), &offsets, deadline).await?;
    let results = requested.into_iter().zip(log_starts);
    let results = results.map(|(((topic, index), _), log_start)| (topic, result(index, log_start)));
    let topics = grouped(results)
        .into_iter()
        .map(|(name, partitions)| DeleteRecordsTopicResult::default().with_name(name).with_partitions(partitions));
    Ok(DeleteRecordsResponse::default().with_topics(topics.collect()))
}

fn result(index: i32, log_start: Result<i64, ErrorCode>) -> DeleteRecordsPartitionResult {
    DeleteRecordsPartitionResult::default()
        .with_partition_index(index)
        .with_low_watermark(log_start.unwrap_or(-1))
        .with_error_code(log_start.err().unwrap_or(ErrorCode::None).code())
}
