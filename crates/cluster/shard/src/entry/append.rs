//! Append entries, which carry every produced record.
//!
//! The layout after the common header, little-endian, with sizes in bytes: the number of batches (4); for each batch
//! the topic id (16), the partition (4) and the length of the batch (4); then the batches, one after the other. The
//! batches are as in the segments, except for base offset and leader epoch, which the state machine sets.
//!
//! An append that is valid in one term only has this term (8) before the number of batches.
//!
//! Batches of a transaction have the transaction's number in place of the base offset.
//!
//! Journals hold these bytes, and brokers send them to each other. So the layout can't change.

use bytes::{Buf, BufMut, Bytes, BytesMut};
use model::{PartitionId, TopicId};

use super::{HEAD_BYTES, Kind, head};

/// Bytes of a batch's row in the table: topic id, partition, length.
const ROW_BYTES: usize = 24;

const TERM_BYTES: usize = 8;

/// Bytes of the base offset, which is the first field of a batch.
const BASE_OFFSET_BYTES: usize = 8;

/// A builder for an append entry. The batches are copied once, into memory of the entry, so that an entry never keeps
/// the memory of its request alive.
#[derive(Debug, Default)]
pub struct AppendEntry<'a> {
    rows: Vec<(PartitionId, &'a [u8])>,
    /// The number of the transaction that all batches belong to.
    transaction: Option<i64>,
}

impl<'a> AppendEntry<'a> {
    /// Adds a batch, which must be checked already. The results of the entry are in the order of these calls.
    pub fn push(&mut self, partition: PartitionId, batch: &'a [u8]) {
        self.rows.push((partition, batch));
    }

    /// Makes the batches part of a transaction. Their producer must have marked them as transactional. The state
    /// machine compares the [number](super::EndTransaction::number) with the transactions of each partition.
    pub fn in_transaction(&mut self, number: i64) {
        self.transaction = Some(number);
    }

    /// Returns true if no batch was added.
    pub fn is_empty(&self) -> bool {
        self.rows.is_empty()
    }

    /// Encodes the entry.
    pub fn encode(&self, clock_ms: i64) -> Bytes {
        self.finish(head(clock_ms, Kind::Append, self.bytes()))
    }

    /// Encodes the entry so that the state machine rejects it in any term but `term`. A coordinator computes its
    /// records from its state, so they must not be applied after a later coordinator has changed that state.
    pub fn encode_in_term(&self, clock_ms: i64, term: u64) -> Bytes {
        let mut entry = head(clock_ms, Kind::AppendInTerm, TERM_BYTES + self.bytes());
        entry.put_u64_le(term);
        self.finish(entry)
    }

    pub(super) fn bytes(&self) -> usize {
        4 + self.rows.iter().map(|(_, batch)| ROW_BYTES + batch.len()).sum::<usize>()
    }

    pub(super) fn finish(&self, mut entry: BytesMut) -> Bytes {
        entry.put_u32_le(length(self.rows.len()));
        for (partition, batch) in &self.rows {
            entry.put_slice(partition.topic.0.as_bytes());
            entry.put_i32_le(partition.index);
            entry.put_u32_le(length(batch.len()));
        }
        for (_, batch) in &self.rows {
            match (self.transaction, batch.split_at_checked(BASE_OFFSET_BYTES)) {
                (Some(number), Some((_, rest))) => {
                    entry.put_i64(number);
                    entry.put_slice(rest);
                }
                _ => entry.put_slice(batch),
            }
        }
        debug_assert!(entry.len() >= HEAD_BYTES);
        BytesMut::freeze(entry)
    }
}

fn length(value: usize) -> u32 {
    u32::try_from(value).expect("an entry is bounded by a request's frame, which is below 4 GiB")
}

/// The batches of an append, in order.
#[derive(Debug)]
pub struct Appends {
    table: Bytes,
    batches: Bytes,
}

impl Appends {
    pub(super) fn decode_in_term(mut body: Bytes) -> Result<(u64, Self), String> {
        let term = body.try_get_u64_le().map_err(|err| err.to_string())?;
        Ok((term, Appends::decode(body)?))
    }

    pub(super) fn decode(mut body: Bytes) -> Result<Self, String> {
        let count = body.try_get_u32_le().map_err(|err| err.to_string())? as usize;
        let table_bytes = count.checked_mul(ROW_BYTES).filter(|&bytes| bytes <= body.len());
        let table_bytes = table_bytes.ok_or_else(|| format!("{count} batches do not fit {} bytes", body.len()))?;
        let table = body.split_to(table_bytes);
        let announced: u64 = table.as_chunks::<ROW_BYTES>().0.iter().map(|row| u64::from(batch_bytes(row))).sum();
        if announced != body.len() as u64 {
            return Err(format!("batches of {announced} bytes announced, {} are there", body.len()));
        }
        Ok(Appends { table, batches: body })
    }

    /// Returns the number of batches.
    pub fn len(&self) -> usize {
        self.table.len() / ROW_BYTES
    }

    /// Returns true if there are no batches.
    pub fn is_empty(&self) -> bool {
        self.table.is_empty()
    }
}

impl Iterator for Appends {
    type Item = (PartitionId, Bytes);

    fn next(&mut self) -> Option<Self::Item> {
        if self.table.is_empty() {
            return None;
        }
        let row = self.table.split_to(ROW_BYTES);
        let topic = TopicId(uuid::Uuid::from_slice(&row[..16]).expect("sixteen bytes"));
        let index = i32::from_le_bytes(row[16..20].try_into().expect("four bytes"));
        Some((PartitionId { topic, index }, self.batches.split_to(batch_bytes(&row) as usize)))
    }
}

fn batch_bytes(row: &[u8]) -> u32 {
    u32::from_le_bytes(row[20..24].try_into().expect("four bytes"))
}
