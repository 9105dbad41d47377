//! Encodes and decodes the records of `__share_group_state`, which hold a share group's progress in a partition
//! (KIP-932).
//!
//! Kafka writes a snapshot, followed by incremental updates. Tidelog writes a full snapshot for each change, and uses
//! an update only to raise the leader epoch when a partition has a new leader.
//!
//! Kafka has no record type for a deferred message (delayed, or retried after a backoff). Tidelog adds its own type,
//! with a number far from Kafka's, and another for the progress of an AMQP queue. All other types match Kafka's
//! encoding byte for byte, which `crates/domain/coordinator/tests/golden.rs` checks.

use bytes::Bytes;
use internal_topic::{Reader, RecordError, Writer};
use model::{PartitionId, TopicId};

use crate::store::{Delivery, LaterRecord, ShareKey, ShareState, StateBatch};

const KEY: &str = "the key of a share group's state";
const VALUE: &str = "the value of a share group's state";

/// The record type numbers, as stored in keys.
const SNAPSHOT: i16 = 0;
const UPDATE: i16 = 1;
const LATER: i16 = 1000;
const BLOCK: i16 = 1001;

const VERSION: i16 = 0;
const TAG_COMPLETE: u32 = 0;

/// Tidelog's own tag, far from Kafka's.
const TAG_LOG_EPOCH: u32 = 1000;

/// The value of `deliveryCompleteCount` if the writer does not know it.
const UNKNOWN: i32 = -1;

/// The kind of a record in `__share_group_state`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ShareRecord {
    /// The whole state.
    Snapshot,
    /// A change of the last snapshot.
    Update,
    /// The entry for the deferred record at this offset.
    Later(i64),
    /// The block of an AMQP queue's progress that begins at this offset. Only the crate `queue` reads its value.
    Block(i64),
}

/// Encodes a key.
///
/// # Panics
/// If the group's name is longer than [`internal_topic::MAX_STRING_BYTES`].
pub fn encode_share_key(kind: ShareRecord, key: &ShareKey) -> Bytes {
    let number = match kind {
        ShareRecord::Snapshot => SNAPSHOT,
        ShareRecord::Update => UPDATE,
        ShareRecord::Later(_) => LATER,
        ShareRecord::Block(_) => BLOCK,
    };
    let mut writer = Writer::new(number, false);
    writer.string(&key.group);
    writer.raw(key.partition.topic.0.as_bytes());
    writer.i32(key.partition.index);
    if let ShareRecord::Later(offset) | ShareRecord::Block(offset) = kind {
        writer.i64(offset);
    }
    writer.finish()
}

/// Decodes a key. Returns `None` for a kind that this version does not know.
pub fn decode_share_key(key: &[u8]) -> Result<Option<(ShareRecord, ShareKey)>, RecordError> {
    let mut reader = Reader::new(KEY, key);
    let number = reader.i16()?;
    if ![SNAPSHOT, UPDATE, LATER, BLOCK].contains(&number) {
        return Ok(None);
    }
    let group = reader.string("group")?.into();
    let topic: TopicId = reader.topic_id()?;
    let key = ShareKey { group, partition: PartitionId { topic, index: reader.i32()? } };
    let kind = match number {
        SNAPSHOT => ShareRecord::Snapshot,
        UPDATE => ShareRecord::Update,
        LATER => ShareRecord::Later(reader.i64()?),
        _ => ShareRecord::Block(reader.i64()?),
    };
    Ok(Some((kind, key)))
}

/// Encodes the whole state.
pub fn encode_share_state(state: &ShareState) -> Bytes {
    let mut writer = Writer::new(VERSION, true);
    writer.i32(state.snapshot_epoch);
    writer.i32(state.state_epoch);
    writer.i32(state.leader_epoch);
    writer.i64(state.start_offset);
    writer.i64(state.created_ms);
    writer.i64(state.written_ms);
    write_batches(&mut writer, state);
    writer.finish()
}

/// Decodes the whole state.
pub fn decode_share_state(value: &[u8]) -> Result<ShareState, RecordError> {
    let mut reader = open(value)?;
    let state = ShareState {
        snapshot_epoch: reader.i32()?,
        state_epoch: reader.i32()?,
        leader_epoch: reader.i32()?,
        start_offset: reader.i64()?,
        created_ms: reader.i64()?,
        written_ms: reader.i64()?,
        ..ShareState::default()
    };
    read_batches(reader, state)
}

/// Encodes an update that only announces a new leader epoch.
pub fn encode_share_leader(snapshot_epoch: i32, leader_epoch: i32) -> Bytes {
    let mut writer = Writer::new(VERSION, true);
    writer.i32(snapshot_epoch);
    writer.i32(leader_epoch);
    writer.i64(-1); // the start offset stays
    write_batches(&mut writer, &ShareState { complete: UNKNOWN, ..ShareState::default() });
    writer.finish()
}

/// Decodes the leader epoch of an update.
pub fn decode_share_leader(value: &[u8]) -> Result<i32, RecordError> {
    let mut reader = open(value)?;
    reader.i32()?;
    reader.i32()
}

/// Encodes the entry for a deferred record.
pub fn encode_later_record(record: &LaterRecord) -> Bytes {
    let mut writer = Writer::new(VERSION, true);
    writer.i64(record.due_ms);
    writer.i16(record.deliveries);
    writer.i32(record.rank.cast_signed());
    writer.i8(record.delivery as i8);
    writer.tagged(Vec::new());
    writer.finish()
}

/// Decodes the entry for a deferred record.
pub fn decode_later_record(value: &[u8]) -> Result<LaterRecord, RecordError> {
    let mut reader = open(value)?;
    let (due_ms, deliveries, rank, delivery) = (reader.i64()?, reader.i16()?, reader.i32()?, reader.i8()?);
    let delivery = Delivery::from_code(delivery).ok_or_else(|| reader.malformed("delivery state"))?;
    Ok(LaterRecord { due_ms, deliveries, rank: rank.cast_unsigned(), delivery })
}

/// Returns a reader for the fields after the version, which must be known.
fn open(value: &[u8]) -> Result<Reader<'_>, RecordError> {
    let mut reader = Reader::new(VALUE, value);
    match reader.i16()? {
        VERSION => Ok(reader.flexible(true)),
        version => Err(RecordError::UnknownVersion { what: VALUE, version }),
    }
}

fn write_batches(writer: &mut Writer, state: &ShareState) {
    writer.count(state.batches.len());
    for batch in &state.batches {
        writer.i64(batch.first);
        writer.i64(batch.last);
        writer.i8(batch.delivery as i8);
        writer.i16(batch.deliveries);
        writer.tagged(Vec::new());
    }
    let field = |(tag, number): (u32, Option<i32>)| {
        let mut field = Writer::part();
        field.i32(number?);
        Some((tag, field))
    };
    let complete = Some(state.complete).filter(|complete| *complete != UNKNOWN);
    writer.tagged([(TAG_COMPLETE, complete), (TAG_LOG_EPOCH, state.log_epoch)].into_iter().filter_map(field).collect());
}

fn read_batches(mut reader: Reader<'_>, mut state: ShareState) -> Result<ShareState, RecordError> {
    for _ in 0..reader.count("batches")? {
        let (first, last, delivery) = (reader.i64()?, reader.i64()?, reader.i8()?);
        let delivery = Delivery::from_code(delivery).ok_or_else(|| reader.malformed("delivery state"))?;
        state.batches.push(StateBatch { first, last, delivery, deliveries: reader.i16()? });
        reader.tagged(|_, _| Ok(()))?;
    }
    state.complete = UNKNOWN;
    reader.tagged(|tag, bytes| {
        match tag {
            TAG_COMPLETE => state.complete = Reader::new(VALUE, bytes).i32()?,
            TAG_LOG_EPOCH => state.log_epoch = Some(Reader::new(VALUE, bytes).i32()?),
            _ => {}
        }
        Ok(())
    })?;
    Ok(state)
}
