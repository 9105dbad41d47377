//! Checks a batch against its topic's settings: its size, its timestamps and its keys.

use bytes::{Bytes, BytesMut};
use model::ErrorCode;
use node::TopicSettings;
use record::{BatchError, Limits, Recompression, RecordProblem, RejectedRecords, TimestampType, Timestamps};
use shard::Partition;

use crate::append::recompression;
use crate::append::rejected::Rejected;
use crate::service::Partitions;

/// Checks a whole batch. Returns it with corrected timestamps where needed, and the recompression that the topic asks
/// for.
pub(crate) fn check_batch(
    service: &Partitions,
    settings: &TopicSettings,
    batch: Bytes,
    partition: &Partition,
    max_listed: usize,
) -> Result<(Bytes, Option<Recompression>), Rejected> {
    let topic = &settings.config;
    let stamped = topic.message_timestamp_type == config::TimestampType::LogAppendTime;
    // During a jump of the clock, either time may be right. Queues give their messages the stable one.
    let (set_ms, stable_ms) = (service.env.clock.now_ms(), service.env.stable_clock.now_ms());
    let now_ms = set_ms.min(stable_ms);
    let timestamps = if stamped {
        Timestamps::LogAppendTime
    } else {
        let after_max_ms = topic.message_timestamp_after_max_ms.saturating_add_unsigned(set_ms.abs_diff(stable_ms));
        Timestamps::around(now_ms, topic.message_timestamp_before_max_ms, after_max_ms)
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
        warn_of_expired_records(service, partition, info.max_timestamp, topic.retention_ms);
    }
    let batch = match stamped {
        true => restamped(&batch, TimestampType::LogAppendTime, stable_ms),
        false if !info.max_timestamp_is_stated => restamped(&batch, TimestampType::CreateTime, info.max_timestamp),
        false => batch,
    };
    Ok((batch, recompression::wanted(topic, &info)))
}

/// Warns that records have expired before they arrive. They are acknowledged, as in Kafka, and may be deleted unread.
fn warn_of_expired_records(service: &Partitions, partition: &Partition, timestamp: i64, retention_ms: i64) {
    // An AMQP queue keeps its unfinished messages, however old they are.
    let is_kept = service.image().topology().queue_of_topic(partition.id.topic).is_some();
    if !is_kept && service.record_warnings.allows_once(format!("expired {}", partition.topic)) {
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
