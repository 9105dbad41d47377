//! The entries that move a partition from one shard to another. Bodies are MessagePack, except for [`Import`], which
//! carries records. Journals hold them: fields may be added with a default, and none may change its name or its
//! meaning.

use bytes::{Buf, BufMut, Bytes};
use model::PartitionId;
use serde::{Deserialize, Serialize};

use super::append::{AppendEntry, Appends};
use super::{Kind, OpenPartition, head};
use crate::partition::MirrorState;
use crate::producers::Producers;
use crate::transactions::Transactions;

/// Bytes before the batches of an [`Import`]: the id of the move (8) and the log start offset (8).
const IMPORT_HEAD_BYTES: usize = 16;

/// Creates an empty partition in the target shard. Clients do not see it yet.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Expect {
    /// The version of the cluster image that shows the move.
    pub as_of: u64,
    /// The id of the move.
    pub id: u64,
    /// The partition to create. Its start offset is the first offset that the source shard still has.
    pub partition: OpenPartition,
}

/// Closes a partition of the source shard to new records and to clients, because it moves to another shard.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub struct Depart {
    /// The version of the cluster image that shows the move.
    pub as_of: u64,
    /// The id of the move.
    pub id: u64,
    /// The partition.
    pub partition: PartitionId,
}

/// Ends a move, so that the partition stays in this shard. In the source shard this cancels the move. In the target
/// shard it completes the move.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub struct Stay {
    /// The version of the cluster image that assigns the partition to this shard and no longer shows the move.
    pub as_of: u64,
    /// The id of the move. Entries of earlier versions have no id, and only cancel moves in the source shard.
    #[serde(default)]
    pub id: Option<u64>,
    /// The partition.
    pub partition: PartitionId,
}

/// Copies batches of a partition to the target shard, unchanged.
#[derive(Debug)]
pub struct Import {
    /// The id of the move.
    pub id: u64,
    /// The log start offset in the source shard. Records below it need not be kept.
    pub log_start: i64,
    /// The batches, ordered by offset. Batches that were copied before are skipped.
    pub batches: Appends,
}

impl Import {
    /// Encodes the entry.
    pub fn encode(clock_ms: i64, id: u64, log_start: i64, batches: &AppendEntry<'_>) -> Bytes {
        let mut entry = head(clock_ms, Kind::Import, IMPORT_HEAD_BYTES + batches.bytes());
        entry.put_u64_le(id);
        entry.put_i64_le(log_start);
        batches.finish(entry)
    }

    pub(super) fn decode(mut body: Bytes) -> Result<Self, String> {
        let id = body.try_get_u64_le().map_err(|err| err.to_string())?;
        let log_start = body.try_get_i64_le().map_err(|err| err.to_string())?;
        Ok(Import { id, log_start, batches: Appends::decode(body)? })
    }
}

/// Opens a partition in the target shard, after all its records were copied.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Adopt {
    /// The id of the move.
    pub id: u64,
    /// The partition.
    pub partition: PartitionId,
    /// The state that the source shard returned for the Depart entry.
    pub departure: Departure,
}

/// The final state of a partition in the source shard, without the records.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Departure {
    /// The log start offset.
    pub log_start: i64,
    /// The offset after the last record.
    pub log_end: i64,
    /// The last leader epoch in the source shard, plus the epochs that a move skips. The target shard's first epoch is
    /// greater.
    pub epoch: i32,
    pub(crate) producers: Producers,
    #[serde(default)]
    pub(crate) transactions: Transactions,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) mirror: Option<MirrorState>,
}
