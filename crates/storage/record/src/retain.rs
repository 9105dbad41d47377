//! Removes records from a batch for compaction (KIP-98, KIP-534).

use std::io::{BufWriter, Write};
use std::ops::ControlFlow;

use bytes::Bytes;
use model::varint;

use crate::RecompressError;
use crate::builder::{BatchBuilder, BuildError};
use crate::compression::compress_from;
use crate::header::{
    Attributes, BatchView, CRC_COVERS_FROM, HEADER_BYTES, NONE, OVERHEAD_BYTES, TimestampType, crc32c,
};
use crate::keyed::{self, KeyedRecord, RecordHeader, with_records};
use crate::recompress::Failure;
use crate::walk::Source;

/// The number of bytes passed to the codec at a time.
const COPY_BYTES: usize = 64 * 1024;

/// The result of removing records from a batch.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Retained {
    /// The batch stays unchanged.
    Whole,
    /// A new batch with the same first and last offset, but with fewer records or with a delete horizon.
    Rewritten(Vec<u8>),
    /// No records remain, and the batch can be removed.
    Nothing,
}

/// The parameters for removing records from a batch.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Retention {
    /// The maximum size of the decompressed records.
    pub limit: u64,
    /// True if the batch must be kept as an empty, header-only batch when all its records are removed. The header holds
    /// the producer's last sequence number.
    pub keep_emptied: bool,
    /// The delete horizon: the time after which remaining tombstones may be removed, in milliseconds since the Unix
    /// epoch. It is set in a batch with tombstones that has no delete horizon yet. `None` sets nothing.
    pub delete_horizon_ms: Option<i64>,
}

/// Keeps the records of a batch for which `keep` returns true. Sets the delete horizon if there are tombstones among
/// them. The codec, the first and last offset, the producer fields and the leader epoch do not change.
///
/// Records are streamed a chunk at a time, with a second pass if the batch must be rewritten. Only one key and the new
/// batch are held in memory in full.
///
/// Kafka's `MemoryRecords.filterTo` does the same, but also moves the base timestamp to the first remaining record.
pub fn retain(
    batch: &BatchView<'_>,
    retention: &Retention,
    mut keep: impl FnMut(&KeyedRecord<'_>) -> bool,
) -> Result<Retained, RecompressError> {
    let mut retained = KeptRecords::new(batch, retention);
    keyed::walk(batch, retention.limit, |head, record| {
        retained.add(keep(record).then_some((head, record.is_tombstone)));
        ControlFlow::<()>::Continue(())
    })?;
    if retained.count == 0 {
        return Ok(match retention.keep_emptied {
            true if batch.count() == 0 => Retained::Whole,
            true => Retained::Rewritten(emptied(batch)),
            false => Retained::Nothing,
        });
    }
    if retained.count == batch.count() && retained.new_horizon_ms().is_none() {
        return Ok(Retained::Whole);
    }
    Ok(Retained::Rewritten(rewritten(batch, retention.limit, &retained)?))
}

/// Tracks which records of a batch are kept.
struct KeptRecords {
    /// True for each record that stays.
    stays: Vec<bool>,
    /// The number of records that stay.
    count: i32,
    /// True if one of them is a tombstone.
    has_tombstones: bool,
    /// Their greatest timestamp delta.
    newest_delta: i64,
    /// The base timestamp of the old batch.
    base_timestamp: i64,
    /// The delete horizon for the batch, if it has tombstones.
    horizon_ms: Option<i64>,
    /// Bytes of the remaining records, with timestamps relative to the base timestamp. The codec needs the total before
    /// the first record.
    bytes: u64,
    /// The same total with timestamps relative to the delete horizon. Which total applies is known only after the last
    /// record.
    bytes_with_horizon: u64,
}

impl KeptRecords {
    fn new(batch: &BatchView<'_>, retention: &Retention) -> Self {
        KeptRecords {
            stays: Vec::new(),
            count: 0,
            has_tombstones: false,
            newest_delta: i64::MIN,
            base_timestamp: batch.base_timestamp(),
            horizon_ms: retention.delete_horizon_ms.filter(|_| !batch.attributes().has_delete_horizon()),
            bytes: 0,
            bytes_with_horizon: 0,
        }
    }

    fn add(&mut self, retained: Option<(&RecordHeader, bool)>) {
        self.stays.push(retained.is_some());
        let Some((head, is_tombstone)) = retained else { return };
        self.count += 1;
        self.has_tombstones |= is_tombstone;
        self.newest_delta = self.newest_delta.max(head.timestamp_delta);
        self.bytes += head.record_bytes(head.timestamp_delta);
        if let Some(horizon_ms) = self.horizon_ms {
            self.bytes_with_horizon += head.record_bytes(self.delta_to(horizon_ms, head));
        }
    }

    /// Returns the delete horizon that the new batch gets, if it gets one.
    fn new_horizon_ms(&self) -> Option<i64> {
        self.horizon_ms.filter(|_| self.has_tombstones)
    }

    /// Returns a record's timestamp relative to the delete horizon.
    fn delta_to(&self, horizon_ms: i64, head: &RecordHeader) -> i64 {
        self.base_timestamp.wrapping_add(head.timestamp_delta).wrapping_sub(horizon_ms)
    }

    /// Returns the timestamp delta in the new batch. A delete horizon replaces the base timestamp, so all deltas
    /// change.
    fn delta(&self, head: &RecordHeader) -> i64 {
        self.new_horizon_ms().map_or(head.timestamp_delta, |horizon_ms| self.delta_to(horizon_ms, head))
    }
}

fn rewritten(batch: &BatchView<'_>, limit: u64, retained: &KeptRecords) -> Result<Vec<u8>, RecompressError> {
    let compression = batch.attributes().compression()?;
    let horizon_ms = retained.new_horizon_ms();
    let bytes = if horizon_ms.is_some() { retained.bytes_with_horizon } else { retained.bytes };
    let mut out = batch.bytes()[..HEADER_BYTES].to_vec();
    compress_from(compression.into(), bytes, &mut out, |to| copy(batch, limit, retained, to)).map_err(|failure| {
        match failure {
            Failure::Read(error) => error.into(),
            Failure::Write(error) => RecompressError::from(BuildError::Compression(compression, error)),
        }
    })?;
    if let Some(horizon_ms) = horizon_ms {
        write_field(&mut out, 21, (batch.attributes().0 | Attributes::DELETE_HORIZON).to_be_bytes());
        write_field(&mut out, 27, horizon_ms.to_be_bytes());
    }
    if batch.attributes().timestamp_type() == TimestampType::CreateTime {
        write_field(&mut out, 35, batch.base_timestamp().saturating_add(retained.newest_delta).to_be_bytes());
    }
    seal(out, retained.count)
}

fn copy(batch: &BatchView<'_>, limit: u64, retained: &KeptRecords, to: &mut dyn Write) -> Result<(), Failure> {
    let mut to = BufWriter::with_capacity(COPY_BYTES, to);
    let mut start = Vec::new();
    with_records(batch, limit, |source| {
        for (index, stays) in (0..).zip(&retained.stays) {
            let head = RecordHeader::read(source, index)?;
            if !stays {
                source.skip(head.tail_bytes, index)?;
                continue;
            }
            start.clear();
            head.put_start(retained.delta(&head), &mut start);
            to.write_all(&start)?;
            source.pass(head.tail_bytes, index, |piece| Ok::<(), Failure>(to.write_all(piece)?))?;
        }
        Ok(to.flush()?)
    })
}

/// Returns the batch without records, like Kafka's `DefaultRecordBatch.writeEmptyHeader`.
fn emptied(batch: &BatchView<'_>) -> Vec<u8> {
    let mut out = batch.bytes()[..HEADER_BYTES].to_vec();
    let attributes = batch.attributes().0 & !(Attributes::COMPRESSION | Attributes::DELETE_HORIZON);
    write_field(&mut out, 21, attributes.to_be_bytes());
    write_field(&mut out, 27, NONE.to_be_bytes());
    seal(out, 0).expect("a header alone is far below 2 GiB")
}

/// Builds a batch without records and without a producer, whose last offset is `last_offset_delta` above its first.
pub fn empty_batch(last_offset_delta: i32, timestamp: i64) -> Bytes {
    let mut batch =
        BatchBuilder::new().record(timestamp, None, None).build().expect("it has one small record").to_vec();
    write_field(&mut batch, 23, last_offset_delta.to_be_bytes());
    emptied(&BatchView::new(&batch).expect("it was just built")).into()
}

/// Sets count, length and checksum.
fn seal(mut out: Vec<u8>, count: i32) -> Result<Vec<u8>, RecompressError> {
    let length = i32::try_from(out.len() - OVERHEAD_BYTES).map_err(|_| BuildError::TooLarge)?;
    write_field(&mut out, 8, length.to_be_bytes());
    write_field(&mut out, 57, count.to_be_bytes());
    let crc = crc32c(&out[CRC_COVERS_FROM..]);
    write_field(&mut out, 17, crc.to_be_bytes());
    Ok(out)
}

/// Writes a field of the batch's header. [`BatchHeader`](crate::BatchHeader) reads the fields at the same positions.
fn write_field<const N: usize>(out: &mut [u8], at: usize, field: [u8; N]) {
    out[at..at + N].copy_from_slice(&field);
}

impl RecordHeader {
    /// Returns the encoded size of the record with a different timestamp delta.
    fn record_bytes(&self, timestamp_delta: i64) -> u64 {
        let length = self.length(timestamp_delta);
        varint::signed_len(length as i64) as u64 + length
    }

    fn length(&self, timestamp_delta: i64) -> u64 {
        1 + varint::signed_len(timestamp_delta) as u64 + self.tail_bytes
    }

    /// Writes the length, attributes and timestamp delta.
    fn put_start(&self, timestamp_delta: i64, out: &mut Vec<u8>) {
        varint::put_signed(out, self.length(timestamp_delta) as i64);
        out.push(self.attributes);
        varint::put_signed(out, timestamp_delta);
    }
}
