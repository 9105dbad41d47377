//! The parameters of a read.

/// The batches that a read wants: an offset range with a limit in bytes. The first batch may begin before `from`.
#[derive(Clone, Copy, Debug)]
pub struct ReadRange {
    /// The first offset.
    pub from: i64,
    /// Only batches that begin below this offset are returned. So the last batch may also have records at or above
    /// `to`.
    pub to: i64,
    /// The limit for all batches together.
    pub max_bytes: u64,
    /// True to return the first batch even if it is larger than `max_bytes` (KIP-74).
    pub min_one_batch: bool,
    /// True if the read may block on the disk. The read then loads old batches into memory, so that the thread which
    /// sends them does not block. On a thread that must not block, read only what is not
    /// [cold](crate::PartitionLog::is_cold).
    pub may_wait: bool,
}
