//! The request parameters and the result of a fetch for one partition.

use std::sync::Arc;

use disk::Chunk;
use log::{AbortedTransaction, LogError, ReadRange};
use model::{BrokerId, ErrorCode, TopicId};
use shard::{Committed, Partition};

/// A partition as a request names it: by the topic's name or id.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Key {
    /// The topic's name, or empty if the client uses ids.
    pub name: Arc<str>,
    /// The topic's id (KIP-516), or nil if the client uses names.
    pub id: TopicId,
    /// The partition's index.
    pub partition: i32,
}

/// The request parameters for one partition.
#[derive(Clone, Debug, PartialEq)]
pub struct PartitionRead {
    /// The partition.
    pub key: Key,
    /// The first offset to read.
    pub offset: i64,
    /// The limit for this partition.
    pub max_bytes: usize,
    /// The leader epoch that the client knows, or -1 (KIP-320).
    pub current_leader_epoch: i32,
    /// The epoch of the client's last record, or -1 (KIP-595).
    pub last_fetched_epoch: i32,
}

/// The result for one partition.
#[derive(Default)]
pub struct Read {
    /// The reason why the partition was not read.
    pub error: Option<ErrorCode>,
    /// The end of the committed records, or -1 if unknown.
    pub high_watermark: i64,
    /// The last stable offset, or -1 if unknown.
    pub last_stable: i64,
    /// The aborted transactions among the records, for a consumer that reads only committed ones.
    pub aborted: Vec<AbortedTransaction>,
    /// The log start offset, or -1 if unknown.
    pub log_start: i64,
    /// The epoch and end offset at which the client's log differs from this one.
    pub diverging: Option<(i32, i64)>,
    /// The replica that the client should read instead (KIP-392).
    pub preferred: Option<BrokerId>,
    /// True if the client has more records than this replica has applied, and may have got them from another one.
    pub is_ahead: bool,
    /// Whole batches.
    pub records: Vec<Chunk>,
    /// True if further batches were omitted because of the size limit.
    pub is_cut: bool,
    /// True if the records are still being read from tiered storage.
    pub is_pending: bool,
    /// The partition, so that the fetch can wait for more records.
    pub partition: Option<Arc<Partition>>,
}

impl Read {
    /// Returns the size of the records.
    pub fn bytes(&self) -> usize {
        self.records.iter().map(|chunk| chunk.len()).sum()
    }

    /// Returns the result of a partition with an error.
    pub fn failed(error: ErrorCode) -> Self {
        Read { error: Some(error), high_watermark: -1, last_stable: -1, log_start: -1, ..Read::default() }
    }
}

/// The result of a fetch.
pub struct Fetched {
    /// The result of each partition. `None` if the client is over its quota, and gets nothing.
    pub read: Option<Vec<Read>>,
    /// The time for which the client must pause.
    pub throttle_time_ms: i32,
}

/// Reads batches. `last_stable` and `aborted` in the result are valid only with `only_committed`.
pub(super) fn fetch(partition: &Partition, range: &ReadRange, only_committed: bool) -> Result<Committed, LogError> {
    if only_committed {
        partition.fetch_committed(range)
    } else {
        partition.log.fetch(range).map(|fetched| Committed { fetched, last_stable: -1, aborted: Vec::new() })
    }
}
