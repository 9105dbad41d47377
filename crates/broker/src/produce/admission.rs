//! Checks a batch before it is proposed: the topic exists, this broker leads the partition, the disk has free space,
//! and the batch itself is valid.
//!
//! An idempotent producer's sequence numbers are checked later, when the shard applies the entry.

use std::sync::Arc;

use bytes::{Bytes, BytesMut};
use controller::ClusterImage;
use coordinator::Producer;
use model::{ErrorCode, TopicId};
use node::{Replica, TopicSettings};
use record::{
    BatchError, BatchHeader, BatchView, Compression, Limits, Recompression, RecordProblem, RejectedRecords,
    TimestampType, Timestamps,
};
use security::{Operation, ResourceType};
use shard::{Partition, Shard};
use wire::messages::ProduceRequest;
use wire::messages::produce_request::{PartitionProduceData, TopicProduceData};

use crate::broker::Broker;
use crate::mirrors::read_only_reason;
use crate::produce::produced::Rejected;
use crate::produce::recompression;
use crate::produce::schemas::NeedsSchema;
use crate::queues::source_of;
use crate::request::context::Context;
use crate::request::error::Close;

/// The first produce version whose clients know zstd (KIP-110).
const ZSTD_SINCE_VERSION: i16 = 7;

/// A batch that passed all checks.
pub(crate) struct Admitted {
    pub(crate) partition: Arc<Partition>,
    /// The batch as the client sent it, or with the broker's timestamp if the topic asks for that.
    pub(crate) batch: Bytes,
    /// The recompression that the batch needs, if the topic asks for another codec.
    pub(crate) recompression: Option<Recompression>,
    /// The parts of its records that need a schema, if the topic asks for that.
    pub(crate) needs_schema: Option<NeedsSchema>,
    /// The number of replicas that must have the batch before it is acknowledged, if a majority is not enough.
    pub(crate) min_replicas: Option<usize>,
    /// The batch's producer, if the batch belongs to a transaction.
    pub(crate) transactional: Option<Producer>,
}

impl Admitted {
    /// Returns true if the batch needs a schema check, a recompression or its transaction before it is proposed.
    pub(crate) fn needs_preparation(&self) -> bool {
        self.needs_schema.is_some() || self.recompression.is_some() || self.transactional.is_some()
    }
}

/// Checks the data of one partition in a produce request, and returns the first error. The checks run in Kafka's order.
/// If the topic rejects records, the error lists at most `max_listed` of them.
pub(crate) fn admit(
    context: &Context,
    image: &ClusterImage,
    request: &ProduceRequest,
    topic: &TopicProduceData,
    data: &PartitionProduceData,
    max_listed: usize,
) -> Result<(Shard, Admitted), Rejected> {
    let broker = &context.broker;
    let may = |resource, name: &str| context.has_right(image, Operation::Write, resource, name);
    let (topic, unknown) = match context.version {
        ..13 if !may(ResourceType::Topic, &topic.name) => return Err(ErrorCode::TopicAuthorizationFailed.into()),
        ..13 => (image.topic(&topic.name), ErrorCode::UnknownTopicOrPartition),
        13.. => (image.topic_by_id(TopicId(topic.topic_id)), ErrorCode::UnknownTopicId),
    };
    let topic = topic.ok_or(unknown)?;
    if !may(ResourceType::Topic, topic.name.as_str()) {
        return Err(ErrorCode::TopicAuthorizationFailed.into());
    }
    topic.partition(data.index).ok_or(ErrorCode::UnknownTopicOrPartition)?;
    let batch = only_batch(context.version, data.records.as_ref())?;
    if !matches!(request.acks, -1..=1) {
        return Err(ErrorCode::InvalidRequiredAcks.into());
    }
    if topic.is_internal() {
        let reason = format!("only the broker writes to {}", topic.name);
        return Err(Rejected::because(ErrorCode::InvalidTopicException, reason));
    }
    if let Some(source) = source_of(topic) {
        let reason = format!("{} is a queue that delivers the records of {source}: write to that topic", topic.name);
        return Err(Rejected::because(ErrorCode::InvalidTopicException, reason));
    }
    if let Some(reason) = read_only_reason(topic) {
        return Err(Rejected::because(ErrorCode::PolicyViolation, reason));
    }
    let replica = broker.led(image, topic, data.index)?;
    if topic.mirror.is_some() && replica.partition.mirror().is_some() {
        return Err(ErrorCode::NotLeaderOrFollower.into()); // the shard is about to apply the promotion
    }
    let settings = broker.topics.settings(topic);
    let min_replicas = match request.acks {
        -1 => required_replicas(broker, image, &replica, settings.config.min_insync_replicas)?,
        _ => None,
    };
    let needs_schema = NeedsSchema::of(&settings.config);
    let partition = replica.partition;
    let (batch, recompression) = check_batch(broker, &settings, batch, &partition, max_listed)
        .map_err(|rejected| rejected.with_log_start(partition.log.log_start()))?;
    // Only now is the header known to be intact. This matters because the error below is fatal to a producer.
    let head = BatchHeader::copy_of(&batch).filter(|head| head.attributes().is_transactional());
    let transactional = head.map(|head| Producer { id: head.producer_id(), epoch: head.producer_epoch() });
    if transactional.is_some() && request.transactional_id.is_none() {
        let reason = "a batch of a transaction in a request without a transactional id";
        return Err(Rejected::because(ErrorCode::TransactionalIdAuthorizationFailed, reason));
    }
    if let (Some(_), Some(id)) = (transactional, &request.transactional_id)
        && !may(ResourceType::TransactionalId, id)
    {
        return Err(ErrorCode::TransactionalIdAuthorizationFailed.into());
    }
    if broker.bucket_access.is_fenced() {
        return Err(Rejected::because(ErrorCode::KafkaStorageError, Close::Fenced.to_string()));
    }
    broker.disk_space.admit(replica.shard.health(), broker.journal.live_bytes(), batch.len())?;
    Ok((replica.shard, Admitted { partition, batch, recompression, needs_schema, min_replicas, transactional }))
}

/// Returns the number of replicas that must have the write before it is acknowledged, if that is more than a majority.
/// Every acknowledgement waits for a majority anyway.
///
/// The number is `min.insync.replicas`, limited to the number of replicas, as in Kafka. If it is more than a majority,
/// and fewer replicas are in sync, the write is rejected.
pub(crate) fn required_replicas(
    broker: &Broker,
    image: &ClusterImage,
    replica: &Replica<'_>,
    min_in_sync: i32,
) -> Result<Option<usize>, ErrorCode> {
    let required = usize::try_from(min_in_sync).unwrap_or(1).min(image.replicas(replica.place).len());
    if required <= 1 || required <= replica.shard.group().majority() {
        return Ok(None);
    }
    let in_sync = broker.lead_of(replica.place.shard).map_or_else(|| [].into(), |lead| lead.in_sync);
    // If the in-sync replicas are not known yet, the acknowledgement still waits for enough replicas.
    if !in_sync.is_empty() && in_sync.len() < required { Err(ErrorCode::NotEnoughReplicas) } else { Ok(Some(required)) }
}

/// Returns the one batch that a client sent for a partition, if the request's version allows its codec.
fn only_batch(version: i16, records: Option<&Bytes>) -> Result<Bytes, Rejected> {
    let records = records.filter(|records| !records.is_empty());
    let records =
        records.ok_or_else(|| Rejected::because(ErrorCode::InvalidRecord, "a partition without a record batch"))?;
    let batch = BatchView::only(records)?;
    if batch.attributes().compression() == Ok(Compression::Zstd) && version < ZSTD_SINCE_VERSION {
        return Err(Rejected::because(ErrorCode::UnsupportedCompressionType, "zstd needs produce version 7"));
    }
    Ok(records.slice(..batch.bytes().len()))
}

/// Checks a whole batch. Returns it with corrected timestamps where needed, and the recompression that the topic asks
/// for.
pub(crate) fn check_batch(
    broker: &Broker,
    settings: &TopicSettings,
    batch: Bytes,
    partition: &Partition,
    max_listed: usize,
) -> Result<(Bytes, Option<Recompression>), Rejected> {
    let topic = &settings.config;
    let stamped = topic.message_timestamp_type == config::TimestampType::LogAppendTime;
    let now_ms = broker.env.clock.now_ms();
    let timestamps = if stamped {
        Timestamps::LogAppendTime
    } else {
        Timestamps::around(now_ms, topic.message_timestamp_before_max_ms, topic.message_timestamp_after_max_ms)
    };
    let limits = Limits {
        max_batch_bytes: usize::try_from(topic.max_message_bytes).unwrap_or(0),
        max_record_bytes: u64::try_from(topic.max_decompressed_message_bytes).unwrap_or(0),
        max_decompressed_bytes: record::MAX_DECOMPRESSED_BATCH_BYTES,
        timestamps,
        needs_keys: topic.cleanup_policy.compact,
        max_listed,
    };
    let info = record::check(&batch, &limits).map_err(|error| match error {
        BatchError::Rejected(records) => rejected_records(&records, partition),
        error => error.into(),
    })?;
    // Retention uses the time of the append for a batch without a timestamp.
    let age_ms = if stamped || info.max_timestamp < 0 { 0 } else { now_ms - info.max_timestamp };
    if topic.cleanup_policy.delete && (0..age_ms).contains(&topic.retention_ms) {
        warn_of_expired_records(broker, partition, info.max_timestamp, topic.retention_ms);
    }
    let batch = match stamped {
        true => restamped(&batch, TimestampType::LogAppendTime, broker.env.stable_clock.now_ms()),
        false if !info.max_timestamp_is_stated => restamped(&batch, TimestampType::CreateTime, info.max_timestamp),
        false => batch,
    };
    Ok((batch, recompression::wanted(topic, &info)))
}

/// Warns that records have expired before they arrive. They are acknowledged, as in Kafka, and may be deleted unread.
fn warn_of_expired_records(broker: &Broker, partition: &Partition, timestamp: i64, retention_ms: i64) {
    // An AMQP queue keeps its unfinished messages, however old they are.
    let is_kept = broker.image().topology().queue_of_topic(partition.id.topic).is_some();
    if !is_kept && broker.record_warnings.allows_once(format!("expired {}", partition.topic)) {
        tracing::warn!(
            topic = %partition.topic,
            timestamp,
            retention_ms,
            "records arrive with timestamps older than the topic's retention, which may delete them within minutes; check \
             that the producer sends milliseconds, raise retention.ms, or set message.timestamp.type=LogAppendTime"
        );
    }
}

/// Builds the error for records that a topic rejects (KIP-467). The messages are Kafka's, because users search for
/// them.
fn rejected_records(rejected: &RejectedRecords, partition: &Partition) -> Rejected {
    let (topic, number) = (&partition.topic, partition.id.index);
    let sentence = |(index, problem): &(i32, RecordProblem)| {
        let sentence = match problem {
            RecordProblem::NoKey => {
                format!("Compacted topic cannot accept message without key in topic partition {topic}-{number}")
            }
            RecordProblem::Timestamp { timestamp, oldest, newest } => format!(
                "Timestamp {timestamp} of message with offset {index} is out of range. The timestamp should be within \
                 [{oldest}, {newest}]"
            ),
            RecordProblem::StampedByProducer => "Producer should not set timestamp type to LogAppendTime.".to_owned(),
        };
        (*index, sentence)
    };
    let records: Vec<(i32, String)> = rejected.named.iter().map(sentence).collect();
    let message = if rejected.has_bad_timestamp {
        "One or more records have been rejected due to invalid timestamp".to_owned()
    } else {
        let shown = records.iter().take(3);
        let shown: Vec<_> =
            shown.map(|(at, reason)| format!("RecordError(batchIndex={at}, message='{reason}')")).collect();
        let count = rejected.count;
        let shown = shown.join(", ");
        format!(
            "One or more records have been rejected due to {count} record errors in total, and only showing the first \
             three errors at most: [{shown}]"
        )
    };
    let code = if rejected.has_bad_timestamp { ErrorCode::InvalidTimestamp } else { ErrorCode::InvalidRecord };
    Rejected { records, ..Rejected::because(code, message) }
}

/// Copies a batch with another timestamp type and maximum, and a new CRC.
fn restamped(batch: &Bytes, timestamp_type: TimestampType, max_timestamp: i64) -> Bytes {
    let mut copy = BytesMut::from(&batch[..]);
    record::restamp(&mut copy, timestamp_type, max_timestamp);
    copy.freeze()
}
