//! Counts answered requests, and what they read and wrote.

use broker_core::Broker;
use model::{ErrorCode, TopicId};
use partitions::{PartitionRead, Read, Traffic};
use record::BatchHeader;
use tokio::time::Instant;
use wire::ApiKey;

use crate::produce::Part;

/// Counts an answered produce request. `arrived` is when it arrived, and `proposed` when its records were proposed.
pub(crate) fn count_produced(broker: &Broker, parts: &[Part], arrived: Instant, proposed: Instant) {
    let total = broker.access.request_times.answered(ApiKey::Produce.code(), ApiKey::Produce.name(), arrived);
    broker.access.request_times.committed(total.saturating_sub(proposed - arrived));
    for parts in parts.chunk_by(|it, next| it.topic == next.topic) {
        let mut traffic = Traffic::default();
        for Part { data, result, .. } in parts {
            traffic.produce_requests += 1;
            match result {
                Some(Ok(_)) => {
                    let records = data.records.as_deref().unwrap_or_default();
                    let count = BatchHeader::copy_of(records).map_or(0, |head| head.count());
                    traffic.bytes_in += records.len() as u64;
                    traffic.records_in += u64::try_from(count).unwrap_or(0);
                }
                Some(Err(rejected)) => traffic.failed_produce_requests += u64::from(is_failure(rejected.code)),
                None => traffic.failed_produce_requests += 1, // the client gets UNKNOWN_SERVER_ERROR
            }
        }
        let topic = &parts[0].topic;
        broker.partitions.traffic.add(|| broker.image(), &topic.name, TopicId(topic.topic_id), &traffic);
    }
}

/// Counts an answered fetch.
pub(crate) fn count_fetched(broker: &Broker, wanted: &[PartitionRead], read: &[Read], arrived: Instant) {
    broker.access.request_times.answered(ApiKey::Fetch.code(), ApiKey::Fetch.name(), arrived);
    let mut reads = wanted.iter().zip(read).peekable();
    while let Some(&(first, _)) = reads.peek() {
        let key = &first.key;
        let mut traffic = Traffic::default();
        // A session names the partitions of a topic one after the other.
        while let Some((_, read)) = reads.next_if(|(next, _)| next.key.id == key.id && next.key.name == key.name) {
            traffic.fetch_requests += 1;
            traffic.bytes_out += read.bytes() as u64;
            traffic.failed_fetch_requests += u64::from(read.error.is_some_and(is_failure));
        }
        broker.partitions.traffic.add(|| broker.image(), &key.name, key.id, &traffic);
    }
}

/// Returns false for errors that only tell a client where to continue: to another broker, or at another offset. Kafka
/// does not count these as failed requests either.
fn is_failure(code: ErrorCode) -> bool {
    !matches!(
        code,
        ErrorCode::None
            | ErrorCode::NotLeaderOrFollower
            | ErrorCode::UnknownTopicOrPartition
            | ErrorCode::UnknownTopicId
            | ErrorCode::FencedLeaderEpoch
            | ErrorCode::UnknownLeaderEpoch
            | ErrorCode::OffsetOutOfRange
            | ErrorCode::OffsetNotAvailable
    )
}
