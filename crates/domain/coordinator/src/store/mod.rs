//! The replicated state of groups, computed from the records of one partition of `__consumer_offsets`.
//!
//! On every replica, the state machine of the shard (the Raft group that replicates the partition) passes the committed
//! records to the store. The store is a pure function of these records, without a clock or configuration. Leaders make
//! all decisions (expiry, deletion, generations) and write them as records, which the store only replays.
//!
//! The offsets of an open transaction are stored next to the committed ones, by producer, until the transaction's marker
//! is applied. [`CommittedOffset::record_offset`] then says which of two commits is newer, because a plain commit may
//! have overtaken the offsets of the transaction.

mod consumer;
mod pending;
mod stored_group;
mod streams;
#[cfg(test)]
mod tests;
mod transaction;
mod transactions;

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound;

use bytes::Bytes;
use internal_topic::RecordError;
use internal_topic::RecordStore;
use model::TopicId;

use crate::group_type::GroupType;
use crate::schema::{Key, decode_group, decode_offset, encode_group, encode_offset};
pub use consumer::{
    ClassicMember, ConsumerGroup, ConsumerMember, CurrentAssignment, MemberProfile, MemberState, ResolvedPattern,
    TopicPartition,
};
use pending::Pending;
pub use stored_group::{CommittedOffset, StoredGroup, StoredMember};
pub use streams::{CopartitionGroup, InternalTopic, Role, StreamsGroup, StreamsMember, Subtopology, Task, Topology};
pub use transaction::{Producer, Transaction, TransactionStatus};
pub use transactions::TransactionStore;

/// The offsets of one group, by topic and partition.
type Offsets = BTreeMap<Box<str>, BTreeMap<i32, CommittedOffset>>;

/// A group with its committed offsets. A simple group has only offsets. Any other group is either a classic group or a
/// consumer group; one becomes the other in a single batch.
#[derive(Debug, Default)]
struct Entry {
    /// The classic group.
    group: Option<StoredGroup>,
    /// The consumer group, share group or streams group.
    consumer: Option<Box<ConsumerGroup>>,
    offsets: Offsets,
}

impl Entry {
    fn is_empty(&self) -> bool {
        self.group.is_none() && self.consumer.is_none() && self.offsets.is_empty()
    }
}

/// The state of all groups in one partition of `__consumer_offsets`.
#[derive(Debug, Default)]
pub struct GroupStore {
    groups: BTreeMap<Box<str>, Entry>,
    /// The keys of the records that changed since the last [`RecordStore::take_dirty`]. Their number is bounded by the
    /// records in the store, plus those deleted since the last checkpoint.
    dirty: BTreeSet<Bytes>,
    pending: Pending,
}

impl RecordStore for GroupStore {
    fn apply(&mut self, record_offset: i64, key: &[u8], value: Option<&[u8]>) -> Result<(), RecordError> {
        let decoded = Key::decode(key)?;
        match decoded {
            Key::Offset { group, topic, partition } => {
                let offset = match value {
                    Some(value) => Some(CommittedOffset { record_offset, ..decode_offset(value)? }),
                    None => None,
                };
                self.put_offset(group, topic, partition, offset);
                self.mark_dirty(key, Key::Offset { group, topic, partition });
            }
            Key::Group(group) => {
                let stored = value.map(decode_group).transpose()?;
                self.put_group(group, stored);
                self.mark_dirty(key, Key::Group(group));
            }
            Key::Other(_) => {}
            Key::ConsumerGroup(group)
            | Key::TargetEpoch(group)
            | Key::ConsumerMember { group, .. }
            | Key::Target { group, .. }
            | Key::Current { group, .. }
            | Key::Pattern { group, .. }
            | Key::Topology(group) => {
                self.put_consumer(group, Key::group_type(key), decoded, value)?;
                self.dirty.insert(Bytes::copy_from_slice(key));
            }
        }
        Ok(())
    }

    fn apply_in_transaction(&mut self, producer_id: i64, record_offset: i64, key: &[u8], value: Option<&[u8]>) {
        // A transaction only commits offsets, and removes none.
        if let Some(value) = value {
            let stored_key = self.pending.add(producer_id, record_offset, key, value);
            self.dirty.insert(stored_key);
        }
    }

    fn end_transaction(&mut self, producer_id: i64, commits: bool) -> Result<(), RecordError> {
        let mut ended = Ok(());
        for (stored_key, key, record_offset, value) in self.pending.take(producer_id) {
            self.dirty.insert(stored_key);
            let committed = match Key::decode(&key) {
                Ok(Key::Offset { group, topic, partition }) => self.offset(group, topic, partition),
                _ => None,
            };
            let is_newest = committed.is_none_or(|committed| committed.record_offset < record_offset);
            if commits && is_newest {
                ended = self.apply(record_offset, &key, Some(&value)).and(ended);
            }
        }
        ended
    }

    fn keys(&self) -> Vec<Bytes> {
        let mut keys = Vec::from_iter(self.pending.keys());
        for (name, group) in self.groups() {
            keys.extend(group.map(|_| Key::Group(name).encode()));
            keys.extend(self.consumer(name).into_iter().flat_map(|consumer| consumer.keys(name)));
            let offsets = self.offsets_of(name);
            keys.extend(offsets.map(|(topic, partition, _)| Key::Offset { group: name, topic, partition }.encode()));
        }
        keys
    }

    fn record(&self, key: &[u8]) -> Option<(i64, Bytes)> {
        if let Some((producer_id, key)) = pending::split(key) {
            return self.pending.record(producer_id, key);
        }
        let group_type = Key::group_type(key);
        match Key::decode(key).expect("only keys that were decoded become dirty") {
            Key::Offset { group, topic, partition } => {
                let offset = self.offset(group, topic, partition)?;
                Some((offset.record_offset, encode_offset(offset)))
            }
            Key::Group(group) => Some((-1, encode_group(self.group(group)?))),
            Key::Other(_) => None,
            key @ (Key::ConsumerGroup(group)
            | Key::TargetEpoch(group)
            | Key::ConsumerMember { group, .. }
            | Key::Target { group, .. }
            | Key::Current { group, .. }
            | Key::Pattern { group, .. }
            | Key::Topology(group)) => {
                let group = self.consumer(group).filter(|group| group.group_type == group_type)?;
                Some((-1, group.value_of(key)?))
            }
        }
    }

    fn load(&mut self, record_offset: i64, key: &[u8], value: &[u8]) -> Result<(), RecordError> {
        match pending::split(key) {
            Some((producer_id, key)) => drop(self.pending.add(producer_id, record_offset, key, value)),
            None => self.apply(record_offset, key, Some(value))?,
        }
        Ok(())
    }

    fn forget_all(&mut self) {
        *self = GroupStore { dirty: std::mem::take(&mut self.dirty), ..GroupStore::default() };
    }

    fn dirty(&mut self) -> &mut BTreeSet<Bytes> {
        &mut self.dirty
    }
}

impl GroupStore {
    /// Returns a classic group's generation and members. `None` if the group never had members, or is not a classic one.
    pub fn group(&self, group: &str) -> Option<&StoredGroup> {
        self.groups.get(group)?.group.as_ref()
    }

    /// Returns the group if the broker assigns its partitions, or `None` if it is a classic one.
    pub fn consumer(&self, group: &str) -> Option<&ConsumerGroup> {
        self.groups.get(group)?.consumer.as_deref()
    }

    /// Returns all groups for which the broker assigns partitions, sorted by name.
    pub fn consumers(&self) -> impl Iterator<Item = (&str, &ConsumerGroup)> {
        self.groups.iter().filter_map(|(name, entry)| Some((&**name, entry.consumer.as_deref()?)))
    }

    /// Returns true if there is a group of any type with this name, even if it has only offsets.
    pub fn contains(&self, group: &str) -> bool {
        self.groups.contains_key(group)
    }

    /// Returns all groups, sorted by name. Only classic groups that have, or had, members have a [`StoredGroup`].
    pub fn groups(&self) -> impl Iterator<Item = (&str, Option<&StoredGroup>)> {
        self.groups_after(None)
    }

    /// Like [`GroupStore::groups`], but only the groups after `name`, for a scan in several steps.
    pub fn groups_after(&self, name: Option<&str>) -> impl Iterator<Item = (&str, Option<&StoredGroup>)> {
        let from = name.map_or(Bound::Unbounded, Bound::Excluded);
        let names = self.groups.range::<str, _>((from, Bound::Unbounded));
        names.map(|(name, entry)| (&**name, entry.group.as_ref()))
    }

    /// Returns the number of groups, including simple ones.
    pub fn len(&self) -> usize {
        self.groups.len()
    }

    /// Returns true if there are no groups.
    pub fn is_empty(&self) -> bool {
        self.groups.is_empty()
    }

    /// Returns the offset that `group` has committed for a partition.
    pub fn offset(&self, group: &str, topic: &str, partition: i32) -> Option<&CommittedOffset> {
        self.groups.get(group)?.offsets.get(topic)?.get(&partition)
    }

    /// Returns all offsets that `group` has committed, sorted by topic and partition.
    pub fn offsets_of(&self, group: &str) -> impl Iterator<Item = (&str, i32, &CommittedOffset)> {
        let topics = self.groups.get(group).into_iter().flat_map(|entry| &entry.offsets);
        topics.flat_map(|(topic, partitions)| partitions.iter().map(|(&index, offset)| (&**topic, index, offset)))
    }

    /// Returns true if an open transaction has an offset of `group` for a partition. The committed offset changes if the
    /// transaction is committed.
    pub fn is_unstable(&self, group: &str, topic: &str, partition: i32) -> bool {
        !self.pending.is_empty() && self.pending.has(&Key::Offset { group, topic, partition }.encode())
    }

    /// Returns true if an open transaction has offsets of `group`.
    pub fn has_unstable_offsets(&self, group: &str) -> bool {
        self.unstable_topics().any(|(of, _)| of == group)
    }

    /// Returns the group and the topic of each offset in an open transaction.
    pub(crate) fn unstable_topics(&self) -> impl Iterator<Item = (&str, &str)> {
        self.pending.records().filter_map(|key| match Key::decode(key) {
            Ok(Key::Offset { group, topic, .. }) => Some((group, topic)),
            _ => None,
        })
    }

    /// Returns the topics with committed offsets, with the ids that they had at the commit.
    pub fn topics(&self) -> BTreeSet<(&str, TopicId)> {
        let mut topics = BTreeSet::new();
        for (topic, partitions) in self.groups.values().flat_map(|entry| &entry.offsets) {
            topics.extend(partitions.values().map(|offset| (&**topic, offset.topic_id)));
        }
        topics
    }

    fn put_group(&mut self, name: &str, group: Option<StoredGroup>) {
        match group {
            Some(group) => self.entry(name).group = Some(group),
            None => {
                if let Some(entry) = self.groups.get_mut(name) {
                    entry.group = None;
                    self.forget_if_empty(name);
                }
            }
        }
    }

    /// Applies a record to a group for which the broker assigns partitions. A record of another group type replaces the
    /// group, and a tombstone of another type is ignored.
    fn put_consumer(
        &mut self,
        name: &str,
        group_type: GroupType,
        key: Key<'_>,
        value: Option<&[u8]>,
    ) -> Result<(), RecordError> {
        let existed = self.consumer(name).is_some_and(|group| group.group_type == group_type);
        if value.is_none() && !existed {
            return Ok(());
        }
        let entry = self.entry(name);
        let known = entry.consumer.take_if(|_| existed);
        let mut group = known.unwrap_or_else(|| Box::new(ConsumerGroup { group_type, ..ConsumerGroup::default() }));
        let applied = group.apply(key, value).map(drop);
        if existed || applied.is_ok() {
            entry.consumer = Some(group).filter(|group| !group.is_blank()); // blank: its last record was deleted
        }
        self.forget_if_empty(name);
        applied
    }

    fn put_offset(&mut self, group: &str, topic: &str, partition: i32, offset: Option<CommittedOffset>) {
        match offset {
            Some(offset) => {
                let offsets = &mut self.entry(group).offsets;
                match offsets.get_mut(topic) {
                    Some(partitions) => partitions.insert(partition, offset),
                    None => offsets.entry(topic.into()).or_default().insert(partition, offset),
                };
            }
            None => self.remove_offset(group, topic, partition),
        }
    }

    fn remove_offset(&mut self, group: &str, topic: &str, partition: i32) {
        let Some(entry) = self.groups.get_mut(group) else { return };
        let Some(partitions) = entry.offsets.get_mut(topic) else { return };
        partitions.remove(&partition);
        if partitions.is_empty() {
            entry.offsets.remove(topic);
        }
        self.forget_if_empty(group);
    }

    /// Marks a record as changed. `raw` is its key as written in the partition. The manifest (the shard's checkpointed
    /// state) uses the key that Kafka 4.4 writes, which differs from `raw` for records from before Kafka 0.9.
    fn mark_dirty(&mut self, raw: &[u8], key: Key<'_>) {
        if !self.dirty.contains(raw) {
            self.dirty.insert(key.encode());
        }
    }

    fn entry(&mut self, name: &str) -> &mut Entry {
        if !self.groups.contains_key(name) {
            self.groups.insert(name.into(), Entry::default());
        }
        self.groups.get_mut(name).expect("it was put there if it was missing")
    }

    fn forget_if_empty(&mut self, name: &str) {
        if self.groups.get(name).is_some_and(Entry::is_empty) {
            self.groups.remove(name);
        }
    }
}
