//! The records of `__transaction_state`: a transactional id, and the state of its last transaction. Except for one
//! tagged field, the bytes are Kafka's, and `tests/golden.rs` compares them.

use std::collections::{BTreeMap, BTreeSet};

use ::bytes::Bytes;
use internal_topic::{Reader, RecordError, Writer};

use crate::store::{Producer, Transaction, TransactionStatus};

const KEY: &str = "the key of a transaction's record";
const VALUE: &str = "the value of a transaction's record";

const TRANSACTIONAL_ID: i16 = 0;

const NEWEST: i16 = 1;
const FIRST_FLEXIBLE: i16 = 1;

const TAG_PREVIOUS_PRODUCER_ID: u32 = 0;
const TAG_NEXT_PRODUCER_ID: u32 = 1;
const TAG_CLIENT_VERSION: u32 = 2;
/// The tag of a Tidelog-specific field, far above the tags that Kafka may add. Kafka keeps the last epoch only in
/// memory.
const TAG_LAST_EPOCH: u32 = 10_000;

/// The value that marks an absent id or epoch.
const NONE: i64 = -1;

/// Encodes the key of a transactional id.
///
/// # Panics
/// If the id is longer than [`MAX_STRING_BYTES`](super::MAX_STRING_BYTES).
pub fn encode_transactional_id(id: &str) -> Bytes {
    let mut writer = Writer::new(TRANSACTIONAL_ID, false);
    writer.string(id);
    writer.finish()
}

/// Decodes a key. Returns `None` for a kind that this version does not know.
pub fn decode_transactional_id(key: &[u8]) -> Result<Option<&str>, RecordError> {
    let mut reader = Reader::new(KEY, key);
    match reader.i16()? {
        TRANSACTIONAL_ID => reader.string("transactional id").map(Some),
        _ => Ok(None),
    }
}

/// Encodes the value as Kafka 4.4 writes it.
pub fn encode_transaction(transaction: &Transaction) -> Bytes {
    let mut writer = Writer::new(NEWEST, true);
    writer.i64(transaction.producer.id);
    writer.i16(transaction.producer.epoch);
    writer.i32(transaction.timeout_ms);
    writer.i8(transaction.status as i8);
    match transaction.status {
        TransactionStatus::Empty => writer.uvarint(0), // null
        _ => {
            writer.count(transaction.partitions.len());
            for (topic, partitions) in &transaction.partitions {
                writer.string(topic);
                writer.count(partitions.len());
                partitions.iter().for_each(|partition| writer.i32(*partition));
                writer.tagged(Vec::new());
            }
        }
    }
    writer.i64(transaction.updated_ms);
    writer.i64(transaction.started_ms);
    let mut tagged = Vec::new();
    for (tag, id) in [
        (TAG_PREVIOUS_PRODUCER_ID, transaction.previous_producer_id),
        (TAG_NEXT_PRODUCER_ID, transaction.next_producer_id),
    ] {
        if id != NONE {
            let mut field = Writer::part();
            field.i64(id);
            tagged.push((tag, field));
        }
    }
    for (tag, value, default) in
        [(TAG_CLIENT_VERSION, transaction.client_version, 0), (TAG_LAST_EPOCH, transaction.last_epoch, NONE as i16)]
    {
        if value != default {
            let mut field = Writer::part();
            field.i16(value);
            tagged.push((tag, field));
        }
    }
    writer.tagged(tagged);
    writer.finish()
}

/// Decodes a value of any version. The caller must set `number`.
pub fn decode_transaction(value: &[u8]) -> Result<Transaction, RecordError> {
    let mut reader = Reader::new(VALUE, value);
    let version = reader.i16()?;
    if !(0..=NEWEST).contains(&version) {
        return Err(RecordError::UnknownVersion { what: VALUE, version });
    }
    let mut reader = reader.flexible(version >= FIRST_FLEXIBLE);
    let producer = Producer { id: reader.i64()?, epoch: reader.i16()? };
    let timeout_ms = reader.i32()?;
    let status = reader.i8()?;
    let status = TransactionStatus::ALL.into_iter().find(|known| *known as i8 == status);
    let status = status.ok_or_else(|| reader.malformed("status"))?;
    let mut partitions: BTreeMap<String, BTreeSet<i32>> = BTreeMap::new();
    for _ in 0..reader.nullable_count()? {
        let topic = partitions.entry(reader.string("topic")?.to_owned()).or_default();
        for _ in 0..reader.count("partitions")? {
            topic.insert(reader.i32()?);
        }
        reader.tagged(|_, _| Ok(()))?;
    }
    let mut transaction = Transaction {
        producer,
        last_epoch: NONE as i16,
        previous_producer_id: NONE,
        next_producer_id: NONE,
        timeout_ms,
        status,
        partitions,
        updated_ms: reader.i64()?,
        started_ms: reader.i64()?,
        client_version: 0,
        number: NONE,
    };
    reader.tagged(|tag, bytes| {
        let mut field = Reader::new(VALUE, bytes);
        match tag {
            TAG_PREVIOUS_PRODUCER_ID => transaction.previous_producer_id = field.i64()?,
            TAG_NEXT_PRODUCER_ID => transaction.next_producer_id = field.i64()?,
            TAG_CLIENT_VERSION => transaction.client_version = field.i16()?,
            TAG_LAST_EPOCH => transaction.last_epoch = field.i16()?,
            _ => {}
        }
        Ok(())
    })?;
    Ok(transaction)
}
