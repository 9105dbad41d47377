//! The results of applying an entry.

use log::LogError;
use model::ErrorCode;

use crate::entry::Departure;
use crate::partition::EpochBase;

/// The result of applying an entry.
#[derive(Debug)]
pub enum Outcome {
    /// The results of the batches of an append, in order.
    Appended(Vec<AppendResult>),
    /// The results of a transaction's end in its partitions, in order.
    Ended(Vec<Result<(), ErrorCode>>),
    /// The partition is being copied to this shard. The value is the offset after the last copied record.
    Arriving(i64),
    /// The partition is open in this shard from now on, with these leader epochs.
    Adopted(EpochBase),
    /// The partition takes no more records in this shard.
    Departed(Box<Departure>),
    /// The entry was applied, or had already taken effect.
    Done,
    /// The entry is rejected. If it has several parts, others may have been applied.
    Rejected(ErrorCode),
}

/// The position of a batch in its partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Appended {
    /// Offset of the batch's first record.
    pub base_offset: i64,
    /// The timestamp that the broker gave the batch, or -1 if the producer's timestamps are kept. For a duplicate this
    /// is the greatest timestamp of the batch, as in Kafka.
    pub log_append_time_ms: i64,
    /// The partition's log start offset.
    pub log_start: i64,
}

/// The result of one batch of an append.
pub type AppendResult = Result<Appended, ErrorCode>;

/// A disk error interrupted an entry. The entry is applied again later, and then skips its first `batches_done`
/// batches. For the end of a transaction `batches_done` is 0, because the retry recognizes the markers that are already
/// written.
pub(crate) struct Interrupted {
    pub(crate) error: LogError,
    pub(crate) batches_done: usize,
}
