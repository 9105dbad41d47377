//! [`RecordStore`]: a coordinator's state, computed from the records of one partition of an internal topic. Each
//! checkpoint writes the entries that have changed since the last one to a key-value manifest.
//!
//! There is one entry for each record, not for each group. So a commit in a group with ten thousand partitions changes
//! one entry. The entry's key is the record's key as Kafka writes it. The entry's value is:
//!
//! | bytes | content |
//! |---|---|
//! | 1 | version of this format: 1 |
//! | 8 | offset of the record in its partition, big-endian; -1 except for committed offsets and transactions |
//! | rest | the record's value as Kafka writes it |
//!
//! Entries are persisted and sent to other replicas, so a layout change requires a new version. Kafka's values can
//! still be extended with tagged fields.

use std::collections::BTreeSet;

use bytes::{BufMut, Bytes, BytesMut};

use crate::RecordError;

const VERSION: u8 = 1;
const HEAD_BYTES: usize = 9;

/// The replicated state of a coordinator. On every replica, the shard's state machine passes it the committed records
/// of one partition.
pub trait RecordStore: Send {
    /// Replays one record of the partition. A record without a value is a tombstone.
    ///
    /// An error leaves the store unchanged. The shard logs it and continues.
    fn apply(&mut self, record_offset: i64, key: &[u8], value: Option<&[u8]>) -> Result<(), RecordError>;

    /// Replays one record of an open transaction. It takes effect when the transaction is committed.
    fn apply_in_transaction(&mut self, producer_id: i64, record_offset: i64, key: &[u8], value: Option<&[u8]>);

    /// Commits or aborts the open transaction of a producer.
    ///
    /// # Errors
    /// Fails if a record of the transaction can't be decoded. The other records still take effect.
    fn end_transaction(&mut self, producer_id: i64, commits: bool) -> Result<(), RecordError>;

    /// Returns the keys of all records in the store.
    fn keys(&self) -> Vec<Bytes>;

    /// Returns the record with this key: its offset (see the table above), and its value.
    fn record(&self, key: &[u8]) -> Option<(i64, Bytes)>;

    /// Removes all records, without marking them as changed.
    fn forget_all(&mut self);

    /// Returns the keys of the records that changed since the last [`RecordStore::take_dirty`].
    fn dirty(&mut self) -> &mut BTreeSet<Bytes>;

    /// Returns the manifest's entries that changed since the last call, sorted by key. `None` removes an entry.
    fn take_dirty(&mut self) -> Vec<(Bytes, Option<Bytes>)> {
        let dirty = std::mem::take(self.dirty());
        let entry = |key: Bytes| {
            let value = self.record(&key).map(pack);
            (key, value)
        };
        dirty.into_iter().map(entry).collect()
    }

    /// Loads a manifest entry at startup. Does not mark it as dirty, since it is already in the manifest.
    fn restore(&mut self, key: &[u8], value: &[u8]) -> Result<(), RecordError> {
        const WHAT: &str = "a coordinator's entry in the manifest";
        let (head, record) = value.split_at_checked(HEAD_BYTES).ok_or(RecordError::Truncated(WHAT))?;
        if head[0] != VERSION {
            return Err(RecordError::UnknownVersion { what: WHAT, version: i16::from(head[0]) });
        }
        let record_offset = i64::from_be_bytes(head[1..].try_into().expect("the head has nine bytes"));
        let was_dirty = std::mem::take(self.dirty());
        let restored = self.load(record_offset, key, record);
        *self.dirty() = was_dirty;
        restored
    }

    /// Loads a record that [`RecordStore::record`] returned. A store must override this if it has entries that are not
    /// records of the partition, or whose effect depends on the records before them.
    fn load(&mut self, record_offset: i64, key: &[u8], value: &[u8]) -> Result<(), RecordError> {
        self.apply(record_offset, key, Some(value))
    }

    /// Removes all records from the store. The next checkpoint then removes them from the manifest.
    fn clear(&mut self) {
        let keys = self.keys();
        self.forget_all();
        self.dirty().extend(keys);
    }

    /// Returns all records as manifest entries, to send to another replica.
    fn all(&self) -> Vec<(Bytes, Bytes)> {
        self.keys().into_iter().filter_map(|key| self.record(&key).map(pack).map(|value| (key, value))).collect()
    }

    /// Replaces the contents of the store with these records. The next checkpoint writes all of them, and removes the
    /// old ones.
    ///
    /// # Errors
    /// Fails if a record can't be decoded. The store then contains only the records before it.
    fn take_over(&mut self, records: &[(&[u8], &[u8])]) -> Result<(), RecordError> {
        self.clear();
        for (key, value) in records {
            self.restore(key, value)?;
        }
        let keys = self.keys();
        self.dirty().extend(keys);
        Ok(())
    }
}

fn pack((record_offset, record): (i64, Bytes)) -> Bytes {
    let mut value = BytesMut::with_capacity(HEAD_BYTES + record.len());
    value.put_u8(VERSION);
    value.put_i64(record_offset);
    value.put_slice(&record);
    value.freeze()
}
