//! The records of a batch that a topic rejects (KIP-467).

use model::ErrorCode;

/// The reason for which a topic rejects a well-formed record.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum RecordProblem {
    /// The record has no key, which a compacted topic needs.
    NoKey,
    /// The record's timestamp is not within the topic's bounds.
    Timestamp {
        /// The record's timestamp, in milliseconds since the Unix epoch.
        timestamp: i64,
        /// The earliest timestamp that `message.timestamp.before.max.ms` currently allows.
        oldest: i64,
        /// The latest timestamp that `message.timestamp.after.max.ms` currently allows.
        newest: i64,
    },
    /// The producer has marked the batch as `LogAppendTime`, which only the broker may do.
    StampedByProducer,
}

/// The rejected records of a batch.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub struct RejectedRecords {
    /// The first rejected records, as pairs of batch index and reason. [`Limits`](crate::Limits) sets how many are
    /// listed.
    pub named: Vec<(i32, RecordProblem)>,
    /// The total number of rejected records.
    pub count: u32,
    /// True if a record has a bad timestamp, which decides the error code.
    pub has_bad_timestamp: bool,
}

impl RejectedRecords {
    pub(crate) fn add(&mut self, index: i32, problem: RecordProblem, max_listed: usize) {
        self.count += 1;
        self.has_bad_timestamp |= problem != RecordProblem::NoKey;
        if self.named.len() < max_listed {
            self.named.push((index, problem));
        }
    }

    pub(crate) fn code(&self) -> ErrorCode {
        if self.has_bad_timestamp { ErrorCode::InvalidTimestamp } else { ErrorCode::InvalidRecord }
    }
}
