//! The entries of mirrored partitions. They need level 1 of `mirror.version`.
//!
//! Journals hold them, and brokers send them to each other. Fields may be added with a default, and the layout of
//! [`Copies`] can't change.

use bytes::{Buf, BufMut, Bytes};
use model::PartitionId;
use serde::{Deserialize, Serialize};

use super::append::{AppendEntry, Appends};
use super::{Kind, head};

/// Bytes of a [`CopyRange`].
const RANGE_BYTES: usize = 17;

/// Turns partitions into mirrors, or opens them for writes.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct SetRoles {
    /// The version of the cluster image that has these roles.
    pub as_of: u64,
    /// The partitions.
    pub partitions: Vec<Role>,
}

/// The role of a partition.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub struct Role {
    /// The partition.
    pub id: PartitionId,
    /// True if the partition gets its records from another cluster, and none from clients.
    pub is_mirror: bool,
    /// The leader epoch in the shard's first term. It is only raised.
    pub epoch_base: i32,
}

/// The result of one fetch from the source, without the batches.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CopyRange {
    /// Precondition: the log end offset of the copy.
    pub from: i64,
    /// The source's log start offset. If it is above `from`, the copy drops all its records and continues there.
    pub log_start: i64,
    /// True if the batches reach the source's high watermark.
    pub is_caught_up: bool,
}

/// Appends batches from another cluster to mirrored partitions, unchanged.
#[derive(Debug)]
pub struct Copies {
    ranges: Bytes,
    batches: Appends,
}

impl Copies {
    /// Encodes the entry. Each partition has any number of checked batches, one after the other.
    pub fn encode(clock_ms: i64, partitions: &[(PartitionId, CopyRange, Bytes)]) -> Bytes {
        let mut batches = AppendEntry::default();
        partitions.iter().for_each(|(id, _, bytes)| batches.push(*id, bytes));
        let mut entry = head(clock_ms, Kind::Copy, 4 + partitions.len() * RANGE_BYTES + batches.bytes());
        entry.put_u32_le(u32::try_from(partitions.len()).expect("a shard has fewer partitions"));
        for (_, range, _) in partitions {
            entry.put_i64_le(range.from);
            entry.put_i64_le(range.log_start);
            entry.put_u8(range.is_caught_up.into());
        }
        batches.finish(entry)
    }

    pub(super) fn decode(mut body: Bytes) -> Result<Self, String> {
        let count = body.try_get_u32_le().map_err(|err| err.to_string())? as usize;
        let size = count.checked_mul(RANGE_BYTES).filter(|size| *size <= body.len());
        let ranges = body.split_to(size.ok_or_else(|| format!("{count} partitions do not fit {} bytes", body.len()))?);
        let batches = Appends::decode(body)?;
        if batches.len() != count {
            return Err(format!("{count} partitions are announced, {} have batches", batches.len()));
        }
        Ok(Copies { ranges, batches })
    }
}

impl Iterator for Copies {
    type Item = (PartitionId, CopyRange, Bytes);

    fn next(&mut self) -> Option<Self::Item> {
        let ((id, batches), ranges) = (self.batches.next()?, &mut self.ranges);
        let (from, log_start, is_caught_up) = (ranges.get_i64_le(), ranges.get_i64_le(), ranges.get_u8() != 0);
        Some((id, CopyRange { from, log_start, is_caught_up }, batches))
    }
}
