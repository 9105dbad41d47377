//! Fully validates a produced batch before it is replicated. This is the only validation: all replicas append whatever
//! passes here.

use crate::header::{Attributes, BatchView, NONE, TimestampType};
use crate::walk::walk;
use crate::{BatchError, Compression, RecordProblem, RejectedRecords};

/// The maximum size of a decompressed batch, even if `max.decompressed.message.bytes` allows more per record. This
/// bounds the time that a small request can take: zstd expands up to 32,000 times.
pub const MAX_DECOMPRESSED_BATCH_BYTES: u64 = 256 * 1024 * 1024;

/// The limits of a topic.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Limits {
    /// `max.message.bytes`: the maximum size of the batch as sent, including the header.
    pub max_batch_bytes: usize,
    /// `max.decompressed.message.bytes`: the maximum size of one record.
    pub max_record_bytes: u64,
    /// The maximum total size of the records after decompression.
    pub max_decompressed_bytes: u64,
    /// The timestamps that the topic accepts.
    pub timestamps: Timestamps,
    /// True if each record needs a key, because the topic is compacted.
    pub needs_keys: bool,
    /// The maximum number of rejected records listed in an error.
    pub max_listed: usize,
}

/// The topic's rule for producers' timestamps.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Timestamps {
    /// Keeps the producers' timestamps. They must be -1 or within these bounds, inclusive, in milliseconds since the
    /// Unix epoch.
    CreateTime {
        /// The current time minus `message.timestamp.before.max.ms`.
        oldest: i64,
        /// The current time plus `message.timestamp.after.max.ms`.
        newest: i64,
    },
    /// Overwrites the producers' timestamps: see [`restamp`](crate::restamp).
    LogAppendTime,
}

impl Timestamps {
    /// Accepts all timestamps.
    pub const ANY: Timestamps = Timestamps::CreateTime { oldest: i64::MIN, newest: i64::MAX };

    /// Returns the bounds that `message.timestamp.before.max.ms` and `message.timestamp.after.max.ms` set around the
    /// current time.
    pub fn around(now_ms: i64, before_max_ms: i64, after_max_ms: i64) -> Self {
        Timestamps::CreateTime {
            oldest: now_ms.saturating_sub(before_max_ms),
            newest: now_ms.saturating_add(after_max_ms),
        }
    }
}

impl Default for Limits {
    /// Returns Kafka's defaults, but accepts all timestamps.
    fn default() -> Self {
        Limits {
            max_batch_bytes: 1_048_588,
            max_record_bytes: 2_147_483_639,
            max_decompressed_bytes: MAX_DECOMPRESSED_BATCH_BYTES,
            timestamps: Timestamps::ANY,
            needs_keys: false,
            max_listed: 1000,
        }
    }
}

/// The properties of a batch that passed the check.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct BatchInfo {
    /// Bytes of the whole batch, including the header.
    pub size_bytes: usize,
    /// The batch's flags.
    pub attributes: Attributes,
    /// The compression of the records.
    pub compression: Compression,
    /// Bytes of the records after decompression.
    pub records_bytes: u64,
    /// Number of records; at least 1.
    pub count: i32,
    /// `count - 1`.
    pub last_offset_delta: i32,
    /// The greatest timestamp in the records, or -1 if they have none.
    pub max_timestamp: i64,
    /// The offset delta of the first record with this timestamp.
    pub max_timestamp_offset_delta: i32,
    /// True if the producer put the same maximum timestamp in the header. If false, call [`restamp`](crate::restamp):
    /// the time index, retention and consumers use the header.
    pub max_timestamp_is_stated: bool,
    /// The id of the idempotent producer, or -1.
    pub producer_id: i64,
    /// The producer's epoch, or -1.
    pub producer_epoch: i16,
    /// The producer's sequence number of the first record, or -1.
    pub base_sequence: i32,
}

impl BatchInfo {
    /// Returns true if an idempotent producer sent the batch.
    pub fn has_producer(&self) -> bool {
        self.producer_id >= 0
    }
}

/// Checks that `bytes` are exactly one batch that a client may append, by the rules of Kafka's `LogValidator`.
///
/// An uncompressed batch needs no allocation. A compressed batch is decompressed in chunks, through a thread-local
/// buffer. This buffer never exceeds 4 MiB, except for snappy, whose chunks can each be up to 22 times their
/// compressed size.
pub fn check(bytes: &[u8], limits: &Limits) -> Result<BatchInfo, BatchError> {
    let batch = BatchView::new(bytes)?;
    if bytes.len() > limits.max_batch_bytes {
        return Err(BatchError::TooLarge { size: bytes.len(), limit: limits.max_batch_bytes });
    }
    batch.verify_crc()?;
    check_header(&batch)?;
    check_records(&batch, limits)
}

fn check_header(batch: &BatchView<'_>) -> Result<(), BatchError> {
    let attributes = batch.attributes();
    let problem = if batch.base_offset() != 0 {
        "its base offset is not 0"
    } else if batch.count() <= 0 {
        "its count of records is not positive"
    } else if batch.last_offset_delta() != batch.count() - 1 {
        "its last offset delta is not its record count minus one"
    } else if attributes.is_control() {
        "clients may not write control records"
    } else if batch.producer_id() == NONE && attributes.is_transactional() {
        "it is transactional but has no producer id"
    } else if batch.producer_id() >= 0 && batch.base_sequence() < 0 {
        "it has a producer id but no sequence number"
    } else if batch.producer_id() >= 0 && i64::from(batch.producer_epoch()) < NONE {
        return Err(BatchError::BadProducerEpoch(batch.producer_epoch()));
    } else {
        return Ok(());
    };
    Err(BatchError::BadHeader(problem))
}

fn check_records(batch: &BatchView<'_>, limits: &Limits) -> Result<BatchInfo, BatchError> {
    let mut max_timestamp = NONE;
    let mut max_timestamp_offset_delta = 0;
    let mut records_bytes = 0;
    let mut rejected = RejectedRecords::default();
    let is_stamped = batch.attributes().timestamp_type() == TimestampType::LogAppendTime;
    walk(batch, limits.max_decompressed_bytes, |record| {
        let index = record.index;
        records_bytes += record.size_bytes;
        if record.offset_delta != index {
            return Err(BatchError::BadRecord { index, problem: "its offset does not follow the previous record's" });
        }
        if record.size_bytes > limits.max_record_bytes {
            let what = format!("record {index}");
            return Err(BatchError::DecompressedTooLarge { what, limit: limits.max_record_bytes });
        }
        let timestamp = if is_stamped {
            batch.max_timestamp()
        } else {
            batch
                .base_timestamp()
                .checked_add(record.timestamp_delta)
                .ok_or(BatchError::BadRecord { index, problem: "its timestamp is out of range" })?
        };
        if let Some(problem) = problem_of(record.has_key, timestamp, is_stamped, limits) {
            rejected.add(index, problem, limits.max_listed);
        }
        if timestamp > max_timestamp {
            max_timestamp = timestamp;
            max_timestamp_offset_delta = index;
        }
        Ok(())
    })?;
    if rejected.count > 0 {
        return Err(BatchError::Rejected(Box::new(rejected)));
    }
    Ok(BatchInfo {
        size_bytes: batch.bytes().len(),
        attributes: batch.attributes(),
        compression: batch.attributes().compression()?,
        records_bytes,
        count: batch.count(),
        last_offset_delta: batch.last_offset_delta(),
        max_timestamp,
        max_timestamp_offset_delta,
        max_timestamp_is_stated: batch.max_timestamp() == max_timestamp && !is_stamped,
        producer_id: batch.producer_id(),
        producer_epoch: batch.producer_epoch(),
        base_sequence: batch.base_sequence(),
    })
}

/// Returns the reason for which a topic rejects a record, if any. Works like Kafka's `LogValidator.validateTimestamp`:
/// a producer may not mark a batch as LogAppendTime, but if the topic has CreateTime, this is only an error for records
/// without a timestamp. Otherwise [`BatchInfo::max_timestamp_is_stated`] is false, so that the caller corrects the
/// type.
fn problem_of(has_key: bool, timestamp: i64, is_stamped: bool, limits: &Limits) -> Option<RecordProblem> {
    if limits.needs_keys && !has_key {
        return Some(RecordProblem::NoKey);
    }
    match limits.timestamps {
        Timestamps::CreateTime { oldest, newest } if timestamp != NONE => {
            let is_within = (oldest..=newest).contains(&timestamp);
            (!is_within).then_some(RecordProblem::Timestamp { timestamp, oldest, newest })
        }
        _ => is_stamped.then_some(RecordProblem::StampedByProducer),
    }
}
