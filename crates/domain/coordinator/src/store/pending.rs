//! The *pending* offsets: those that open transactions have sent to their groups. They are invisible until the
//! transaction is committed. Each checkpoint writes them to the manifest, the durable key-value state of the shard. So
//! the format of their manifest keys can't change.

use std::collections::BTreeMap;

use bytes::{Buf, BufMut, Bytes, BytesMut};

/// The prefix of a pending record's key in the manifest, followed by the producer id and the record's own key. No
/// ordinary key has this prefix, because ordinary keys begin with the number of their kind.
const MARK: [u8; 2] = [0xff; 2];

/// The pending records by producer and key, each with its offset and value.
#[derive(Debug, Default)]
pub(super) struct Pending(BTreeMap<i64, BTreeMap<Bytes, (i64, Bytes)>>);

impl Pending {
    /// Adds a record, and returns its key in the manifest.
    pub(super) fn add(&mut self, producer_id: i64, record_offset: i64, key: &[u8], value: &[u8]) -> Bytes {
        let record = (record_offset, Bytes::copy_from_slice(value));
        self.0.entry(producer_id).or_default().insert(Bytes::copy_from_slice(key), record);
        stored_key(producer_id, key)
    }

    /// Removes the records of a producer, and returns each as `(manifest key, record key, offset, value)`.
    pub(super) fn take(&mut self, producer_id: i64) -> impl Iterator<Item = (Bytes, Bytes, i64, Bytes)> + use<> {
        let records = self.0.remove(&producer_id).unwrap_or_default();
        records.into_iter().map(move |(key, (offset, value))| (stored_key(producer_id, &key), key, offset, value))
    }

    /// Returns true if an open transaction has a record with this key.
    pub(super) fn has(&self, key: &[u8]) -> bool {
        self.0.values().any(|records| records.contains_key(key))
    }

    /// Returns the keys of all records.
    pub(super) fn records(&self) -> impl Iterator<Item = &Bytes> {
        self.0.values().flat_map(BTreeMap::keys)
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns the keys in the manifest.
    pub(super) fn keys(&self) -> impl Iterator<Item = Bytes> {
        self.0.iter().flat_map(|(producer_id, records)| records.keys().map(|key| stored_key(*producer_id, key)))
    }

    /// Returns the offset and value of a record. `producer_id` and `key` are what [`split`] returns.
    pub(super) fn record(&self, producer_id: i64, key: &[u8]) -> Option<(i64, Bytes)> {
        self.0.get(&producer_id)?.get(key).cloned()
    }
}

fn stored_key(producer_id: i64, key: &[u8]) -> Bytes {
    let mut stored = BytesMut::with_capacity(MARK.len() + 8 + key.len());
    stored.put_slice(&MARK);
    stored.put_i64(producer_id);
    stored.put_slice(key);
    stored.freeze()
}

/// Splits a key in the manifest into the producer's id and the record's own key. Returns `None` if the record is not
/// pending.
pub(super) fn split(stored: &[u8]) -> Option<(i64, &[u8])> {
    let mut rest = stored.strip_prefix(&MARK)?;
    let producer_id = rest.try_get_i64().ok()?;
    Some((producer_id, rest))
}
