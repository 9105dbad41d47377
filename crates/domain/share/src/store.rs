//! The replicated state of share groups: each group's progress in each partition that it reads. The state is computed
//! from the records of one partition of `__share_group_state`.
//!
//! The leader of a data partition writes the states of the groups that read it. Two brokers may briefly both believe
//! that they are the leader. So a new leader first writes its epoch, and the store ignores later writes with a lower
//! leader epoch.
//!
//! A deferred record (delayed, or retried after a backoff) has its own entry (`later`). The entry follows the
//! partition's snapshot in the same batch, and takes effect only if that snapshot is accepted. The same holds
//! for the blocks in which an AMQP queue stores its unfinished offsets.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use internal_topic::{RecordError, RecordStore};
use model::{PartitionId, TopicId};

use crate::schema::{
    ShareRecord, decode_later_record, decode_share_key, decode_share_leader, decode_share_state, encode_later_record,
    encode_share_key, encode_share_state,
};

/// A share group, and a partition that it reads.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct ShareKey {
    /// The group.
    pub group: Box<str>,
    /// The partition.
    pub partition: PartitionId,
}

/// A share-partition state: a group's progress in a partition, with the records in flight.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct ShareState {
    /// The snapshot's sequence number. A snapshot is ignored unless its number is greater than the previous one's.
    pub snapshot_epoch: i32,
    /// The number of times that an administrator has set the start offset.
    pub state_epoch: i32,
    /// The epoch of the partition's leader that wrote the state.
    pub leader_epoch: i32,
    /// The start offset, before which the group has processed all records, or -1 if the group has not begun.
    pub start_offset: i64,
    /// The time at which the group began, in milliseconds.
    pub created_ms: i64,
    /// The time of this snapshot, in milliseconds.
    pub written_ms: i64,
    /// The number of records from the start offset on that are acknowledged or archived.
    pub complete: i32,
    /// The records in flight, without gaps.
    pub batches: Vec<StateBatch>,
    /// The leader epoch of the log's last record when the state was written, or -1 for an empty log. Records of later epochs
    /// are unknown to the state, even if they reuse lost offsets. Administrators and earlier versions don't write it.
    pub log_epoch: Option<i32>,
}

impl ShareState {
    /// Returns true if the coordinator has stored this state. One of an earlier version drops `log_epoch`.
    pub fn is_stored_as(&self, stored: &ShareState) -> bool {
        self == stored || *self == ShareState { log_epoch: self.log_epoch, ..stored.clone() }
    }

    /// Forgets the offsets from `end` on, whose records were lost. Returns false if the state has none of them.
    pub fn truncate(&mut self, end: i64) -> bool {
        let known_end = self.batches.last().map_or(self.start_offset, |batch| batch.last + 1);
        self.start_offset = self.start_offset.min(end);
        self.batches.retain(|batch| batch.first < end);
        self.batches.iter_mut().for_each(|batch| batch.last = batch.last.min(end - 1));
        known_end > end
    }
}

/// A range of consecutive records in the same state.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct StateBatch {
    /// The first offset.
    pub first: i64,
    /// The last offset.
    pub last: i64,
    /// The state of the records.
    pub delivery: Delivery,
    /// The number of times that the records were delivered.
    pub deliveries: i16,
}

/// The state of a record. The numbers are stored in `__share_group_state`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
#[repr(i8)]
pub enum Delivery {
    /// The record waits for a member.
    Available = 0,
    /// A member has accepted the record.
    Acknowledged = 2,
    /// The record is not delivered any more, and its dead letter must be written.
    Archiving = 3,
    /// The record was rejected, was delivered too often, or does not exist. Also marks a deferred record, whose real
    /// state is in its [`LaterRecord`].
    Archived = 4,
}

impl Delivery {
    /// Returns the state with this number.
    pub fn from_code(code: i8) -> Option<Self> {
        use Delivery::{Acknowledged, Archived, Archiving, Available};
        [Available, Acknowledged, Archiving, Archived].into_iter().find(|state| *state as i8 == code)
    }
}

/// The stored entry for a deferred record: one that is delayed, or is retried after a backoff. The entry exists until
/// the record is acknowledged or archived.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct LaterRecord {
    /// The time before which the record is not delivered, in milliseconds, or 0 if it was due already.
    pub due_ms: i64,
    /// The number of times that the record was delivered.
    pub deliveries: i16,
    /// The hash of the record's key, or its priority. 0 if it has neither.
    pub rank: u32,
    /// The record's state.
    pub delivery: Delivery,
}

/// The states of all share groups in one partition of `__share_group_state`.
#[derive(Debug, Default)]
pub struct ShareStore {
    states: BTreeMap<ShareKey, ShareState>,
    /// The deferred records of each group and partition, by offset.
    later: BTreeMap<ShareKey, BTreeMap<i64, LaterRecord>>,
    /// The blocks of AMQP queues, by state and offset.
    blocks: BTreeMap<(ShareKey, i64), Bytes>,
    /// The group and partition of the last snapshot, or `None` if that snapshot was ignored. The `later` entries that
    /// follow a snapshot in the same batch belong to that snapshot.
    last_snapshot: Option<ShareKey>,
    dirty: BTreeSet<Bytes>,
}

impl ShareStore {
    /// Returns the state of a group in a partition.
    pub fn get(&self, key: &ShareKey) -> Option<&ShareState> {
        self.states.get(key)
    }

    /// Returns the states of a group in all its partitions.
    pub fn of_group<'a>(&'a self, group: &'a str) -> impl Iterator<Item = (PartitionId, &'a ShareState)> {
        let first = ShareKey { group: group.into(), partition: PartitionId { topic: TopicId::NIL, index: i32::MIN } };
        let states = self.states.range(first..).take_while(move |(key, _)| *key.group == *group);
        states.map(|(key, state)| (key.partition, state))
    }

    /// Returns every (group, partition) pair that has a state, sorted by group.
    pub fn share_partitions(&self) -> impl Iterator<Item = &ShareKey> {
        self.states.keys()
    }

    /// Returns a group's deferred records in a partition, starting at offset `from`.
    pub fn later(&self, key: &ShareKey, from: i64) -> impl Iterator<Item = (i64, &LaterRecord)> {
        let later = self.later.get(key).into_iter().flat_map(move |later| later.range(from..));
        later.map(|(offset, record)| (*offset, record))
    }

    /// Returns the number of a group's deferred records in a partition.
    pub fn count_later(&self, key: &ShareKey) -> usize {
        self.later.get(key).map_or(0, BTreeMap::len)
    }

    /// Returns the blocks of an AMQP queue, starting at offset `from`.
    pub fn blocks(&self, key: &ShareKey, from: i64) -> impl Iterator<Item = (i64, &Bytes)> + use<'_> {
        self.blocks.range((key.clone(), from)..=(key.clone(), i64::MAX)).map(|((_, offset), block)| (*offset, block))
    }

    fn put_block(&mut self, key: &ShareKey, offset: i64, block: Option<&[u8]>) {
        match block {
            Some(block) => self.blocks.insert((key.clone(), offset), Bytes::copy_from_slice(block)),
            None => self.blocks.remove(&(key.clone(), offset)),
        };
    }

    fn forget_later(&mut self, key: &ShareKey) {
        for offset in self.blocks(key, 0).map(|(offset, _)| offset).collect::<Vec<i64>>() {
            self.put_block(key, offset, None);
            self.dirty.insert(encode_share_key(ShareRecord::Block(offset), key));
        }
        for offset in self.later.remove(key).unwrap_or_default().into_keys() {
            self.dirty.insert(encode_share_key(ShareRecord::Later(offset), key));
        }
    }

    fn put_later(&mut self, key: &ShareKey, offset: i64, record: Option<LaterRecord>) {
        match record {
            Some(record) => drop(self.later.entry(key.clone()).or_default().insert(offset, record)),
            None => {
                if let Some(later) = self.later.get_mut(key) {
                    later.remove(&offset);
                    if later.is_empty() {
                        self.later.remove(key);
                    }
                }
            }
        }
    }
}

impl RecordStore for ShareStore {
    fn apply(&mut self, _record_offset: i64, key: &[u8], value: Option<&[u8]>) -> Result<(), RecordError> {
        let Some((kind, key)) = decode_share_key(key)? else { return Ok(()) };
        match (kind, value) {
            (ShareRecord::Snapshot, Some(value)) => {
                let next = decode_share_state(value)?;
                let is_next = |now: &ShareState| {
                    // A busy group uses up the positive numbers within weeks, and then they wrap around.
                    next.leader_epoch >= now.leader_epoch && next.snapshot_epoch.wrapping_sub(now.snapshot_epoch) > 0
                };
                let before = self.states.get(&key);
                let counts = before.is_none_or(is_next);
                let is_moved = before.is_some_and(|before| before.state_epoch != next.state_epoch);
                self.last_snapshot = counts.then(|| key.clone());
                if counts {
                    if is_moved {
                        self.forget_later(&key); // an administrator has set the start offset
                    }
                    self.states.insert(key.clone(), next);
                }
            }
            (ShareRecord::Snapshot, None) => {
                self.states.remove(&key);
                self.forget_later(&key);
            }
            (ShareRecord::Later(offset), value) => {
                let record = value.map(decode_later_record).transpose()?;
                if self.last_snapshot.as_ref() == Some(&key) {
                    self.put_later(&key, offset, record);
                    self.dirty.insert(encode_share_key(kind, &key));
                }
                return Ok(());
            }
            (ShareRecord::Block(offset), block) => {
                if self.last_snapshot.as_ref() == Some(&key) {
                    self.put_block(&key, offset, block);
                    self.dirty.insert(encode_share_key(kind, &key));
                }
                return Ok(());
            }
            // A new leader announces itself, perhaps before the group has begun.
            (ShareRecord::Update, Some(value)) => {
                let leader_epoch = decode_share_leader(value)?;
                let not_begun = || ShareState { start_offset: -1, ..ShareState::default() };
                let state = self.states.entry(key.clone()).or_insert_with(not_begun);
                state.leader_epoch = state.leader_epoch.max(leader_epoch);
            }
            (ShareRecord::Update, None) => return Ok(()),
        }
        self.dirty.insert(encode_share_key(ShareRecord::Snapshot, &key));
        Ok(())
    }

    /// The topic has no transactional records.
    fn apply_in_transaction(&mut self, _: i64, _: i64, _: &[u8], _: Option<&[u8]>) {}

    fn end_transaction(&mut self, _: i64, _: bool) -> Result<(), RecordError> {
        Ok(())
    }

    fn keys(&self) -> Vec<Bytes> {
        let later = self.later.iter().flat_map(|(key, later)| {
            later.keys().map(move |offset| encode_share_key(ShareRecord::Later(*offset), key))
        });
        let blocks = self.blocks.keys().map(|(key, offset)| encode_share_key(ShareRecord::Block(*offset), key));
        self.states.keys().map(|key| encode_share_key(ShareRecord::Snapshot, key)).chain(later).chain(blocks).collect()
    }

    fn record(&self, key: &[u8]) -> Option<(i64, Bytes)> {
        match decode_share_key(key).ok()?? {
            (ShareRecord::Later(offset), key) => Some((-1, encode_later_record(self.later.get(&key)?.get(&offset)?))),
            (ShareRecord::Block(offset), key) => Some((-1, self.blocks.get(&(key, offset))?.clone())),
            (_, key) => Some((-1, encode_share_state(self.get(&key)?))),
        }
    }

    fn load(&mut self, record_offset: i64, key: &[u8], value: &[u8]) -> Result<(), RecordError> {
        match decode_share_key(key)? {
            Some((ShareRecord::Later(offset), key)) => self.put_later(&key, offset, Some(decode_later_record(value)?)),
            Some((ShareRecord::Block(offset), key)) => self.put_block(&key, offset, Some(value)),
            _ => self.apply(record_offset, key, Some(value))?,
        }
        Ok(())
    }

    fn forget_all(&mut self) {
        *self = ShareStore { dirty: std::mem::take(&mut self.dirty), ..ShareStore::default() };
    }

    fn dirty(&mut self) -> &mut BTreeSet<Bytes> {
        &mut self.dirty
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::schema::encode_share_leader;

    #[test]
    fn a_place_is_replaced_only_by_a_later_snapshot_of_the_newest_leader() {
        let key = ShareKey { group: "g".into(), partition: PartitionId { topic: TopicId::NIL, index: 0 } };
        let mut store = ShareStore::default();
        let mut put = |snapshot_epoch, leader_epoch, start_offset| {
            let state = ShareState { snapshot_epoch, leader_epoch, start_offset, ..ShareState::default() };
            let (kind, value) = match start_offset {
                -1 => (ShareRecord::Update, encode_share_leader(snapshot_epoch, leader_epoch)),
                _ => (ShareRecord::Snapshot, encode_share_state(&state)),
            };
            store.apply(0, &encode_share_key(kind, &key), Some(&value)).unwrap();
            store.get(&key).unwrap().start_offset
        };
        assert_eq!(put(1, 5, 10), 10);
        assert_eq!(put(1, 5, 11), 10, "a number counts once");
        assert_eq!(put(2, 5, 12), 12);
        assert_eq!(put(0, 6, -1), 12, "another leader goes on from there");
        assert_eq!(put(3, 5, 13), 12, "the old leader writes nothing any more");
        assert_eq!(put(3, 6, 14), 14);
        assert_eq!((put(i32::MAX, 6, 15), put(i32::MIN, 6, 16), put(i32::MAX, 6, 17)), (15, 16, 16));
    }

    #[test]
    fn a_record_that_is_due_later_counts_if_the_state_before_it_does() {
        let key = ShareKey { group: "g".into(), partition: PartitionId { topic: TopicId::NIL, index: 0 } };
        let mut store = ShareStore::default();
        let mut put = |snapshot_epoch, state_epoch, leader_epoch, offset, record: Option<LaterRecord>| {
            let state = ShareState { snapshot_epoch, state_epoch, leader_epoch, ..ShareState::default() };
            store.apply(0, &encode_share_key(ShareRecord::Snapshot, &key), Some(&encode_share_state(&state))).unwrap();
            let record = record.map(|record| encode_later_record(&record));
            store.apply(0, &encode_share_key(ShareRecord::Later(offset), &key), record.as_deref()).unwrap();
            let mut copy = ShareStore::default();
            let all = store.all();
            copy.take_over(&all.iter().map(|(key, value)| (&key[..], &value[..])).collect::<Vec<_>>()).unwrap();
            let offsets = |store: &ShareStore| store.later(&key, 0).map(|(offset, _)| offset).collect::<Vec<_>>();
            assert_eq!(offsets(&copy), offsets(&store), "a checkpoint has all of them");
            offsets(&store)
        };
        let record = || Some(LaterRecord { due_ms: 5, deliveries: 1, rank: 7, delivery: Delivery::Available });
        assert_eq!(put(1, 0, 5, 10, record()), [10]);
        assert_eq!(put(2, 0, 5, 11, record()), [10, 11]);
        assert_eq!(put(3, 0, 4, 10, None), [10, 11], "an old leader removes nothing");
        assert_eq!(put(3, 0, 5, 10, None), [11]);
        assert_eq!(put(4, 1, 5, 12, None), [0; 0], "an administrator has moved the group");
    }
}
