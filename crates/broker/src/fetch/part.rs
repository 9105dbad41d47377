//! The request parameters and the result of a fetch for one partition.

use std::sync::Arc;

use disk::Chunk;
use log::AbortedTransaction;
use model::{BrokerId, ErrorCode};
use shard::Partition;

use super::Key;
use log::{LogError, ReadRange};
use shard::Committed;

/// The request parameters for one partition.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Wanted {
    pub(crate) key: Key,
    pub(crate) offset: i64,
    pub(crate) max_bytes: usize,
    /// The leader epoch that the client knows, or -1 (KIP-320).
    pub(crate) current_leader_epoch: i32,
    /// The epoch of the client's last record, or -1 (KIP-595).
    pub(crate) last_fetched_epoch: i32,
}

/// The result for one partition.
#[derive(Default)]
pub(crate) struct Read {
    pub(crate) error: Option<ErrorCode>,
    /// The end of the committed records, or -1 if unknown.
    pub(crate) high_watermark: i64,
    /// The last stable offset, or -1 if unknown.
    pub(crate) last_stable: i64,
    /// The aborted transactions among the records, for a consumer that reads only committed ones.
    pub(crate) aborted: Vec<AbortedTransaction>,
    pub(crate) log_start: i64,
    /// The epoch and end offset at which the client's log differs from this one.
    pub(crate) diverging: Option<(i32, i64)>,
    /// The replica that the client should read instead (KIP-392).
    pub(crate) preferred: Option<BrokerId>,
    /// True if the client has more records than this replica, which is a follower.
    pub(crate) is_ahead: bool,
    pub(crate) records: Vec<Chunk>,
    /// True if further batches were omitted because of the size limit.
    pub(crate) is_cut: bool,
    /// True if the records are still being read from tiered storage.
    pub(crate) is_pending: bool,
    /// The partition, so that the fetch can wait for more records.
    pub(crate) partition: Option<Arc<Partition>>,
}

impl Read {
    pub(crate) fn bytes(&self) -> usize {
        self.records.iter().map(|chunk| chunk.len()).sum()
    }

    pub(crate) fn failed(error: ErrorCode) -> Self {
        Read { error: Some(error), high_watermark: -1, last_stable: -1, log_start: -1, ..Read::default() }
    }
}

/// Reads batches. `last_stable` and `aborted` in the result are valid only with `only_committed`.
pub(super) fn fetch(partition: &Partition, range: &ReadRange, only_committed: bool) -> Result<Committed, LogError> {
    if only_committed {
        partition.fetch_committed(range)
    } else {
        partition.log.fetch(range).map(|fetched| Committed { fetched, last_stable: -1, aborted: Vec::new() })
    }
}
