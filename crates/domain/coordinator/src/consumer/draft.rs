//! A *draft* is a working copy of one stored group, on which requests are executed. It also collects the records that
//! turn the stored group into the copy.
//!
//! A draft is invisible to clients. The records are written as one batch, and the replies are sent once the store has
//! applied it. If the write is rejected, the draft is simply forgotten.
//!
//! Applying the records to the stored group must produce exactly the draft's group. So each change to `group` needs a
//! record. The `put_` functions make the change and add the record.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use ::bytes::Bytes;
use internal_topic::KeyValue;
use model::{ErrorCode, Random, TopicId};
use uuid::Builder;

use super::assignor::Subscriber;
use super::reconcile::{Goal, reconcile};
use super::rejection::{Rejection, reject};
use super::{Assignor, ConsumerConfig, pattern, share, streams};
use crate::cluster::{Cluster, GroupSettings};
use crate::group_type::GroupType;
use crate::request::VisibleTopics;
use crate::schema::{Key, encode_pattern, encode_target, encode_target_epoch};
use crate::store::{
    ConsumerGroup, ConsumerMember, CurrentAssignment, MemberProfile, MemberState, ResolvedPattern, TopicPartition,
};

/// The epoch of a static member that has left temporarily (KIP-848).
pub(super) const AWAY: i32 = -2;

/// A working copy of one group, and the records of the changes made to it.
pub(super) struct Draft<'a> {
    pub(super) name: &'a str,
    pub(super) now_ms: i64,
    pub(super) config: &'a ConsumerConfig,
    pub(super) settings: GroupSettings,
    pub(super) cluster: &'a dyn Cluster,
    pub(super) random: &'a dyn Random,
    pub(super) group: ConsumerGroup,
    pub(super) records: Vec<KeyValue>,
    /// True if the cluster's metadata has changed since the group's topics were looked up.
    pub(super) is_outdated: bool,
    /// The topics that the sender of the current request may describe. `None` for a classic member, whose requests do
    /// not resolve regular expressions.
    pub(super) visible: Option<VisibleTopics>,
    /// The state of a streams group that is not stored.
    pub(super) streams: streams::VolatileStreamsState,
}

impl Draft<'_> {
    /// Adds a record to the batch. One without a value is a tombstone.
    pub(super) fn record(&mut self, key: Key<'_>, value: Option<Bytes>) {
        self.records.push((key.encode_for(self.group.group_type), value));
    }

    pub(super) fn new_member_id(&self) -> Arc<str> {
        Builder::from_random_bytes(self.random.bytes()).into_uuid().to_string().into()
    }

    /// Checks that the group is not full. An existing member always passes.
    pub(super) fn check_space(&self, member: &str) -> Result<(), Rejection> {
        let group_type = self.group.group_type;
        let max = match group_type {
            GroupType::Share => self.config.share_max_size,
            GroupType::Streams => self.config.streams_max_size,
            GroupType::Classic | GroupType::Consumer => self.config.max_size,
        };
        if self.group.members.len() < max || self.group.members.contains_key(member) {
            return Ok(());
        }
        let name = group_type.name();
        let message = format!("The {name} group has reached its maximum capacity of {max} members.");
        reject(ErrorCode::GroupMaxSizeReached, message)
    }

    /// Stores the data that a member has sent, and resolves a new regular expression to topics. Returns true if the
    /// change requires a new target assignment. In that case, call [`Draft::refresh`].
    pub(super) fn put_profile(&mut self, id: &Arc<str>, profile: MemberProfile) -> bool {
        let old = self.group.members.get(id).cloned();
        if old.as_ref().is_some_and(|old| old.profile == profile) {
            return false;
        }
        self.record(
            Key::ConsumerMember { group: self.name, member: id },
            Some(self.group.group_type.encode_member(&profile)),
        );
        let changed = old.as_ref().is_none_or(|old| {
            let (old, new) = (&old.profile, &profile);
            old.topics != new.topics
                || old.pattern != new.pattern
                || old.assignor != new.assignor
                || !new.gets_the_same_tasks(old)
        });
        let current = old.map(|old| old.current.clone()).unwrap_or_default();
        if let Some(pattern) = profile.pattern.as_deref().filter(|pattern| !self.group.patterns.contains_key(*pattern))
        {
            self.resolve(pattern);
        }
        self.group.members.insert(id.clone(), Arc::new(ConsumerMember { profile, current }));
        changed
    }

    pub(super) fn put_current(&mut self, id: &Arc<str>, current: CurrentAssignment) {
        let member = self.group.members.get_mut(id).expect("only members have assignments");
        if member.current != current {
            let value = self.group.group_type.encode_current(&current);
            Arc::make_mut(member).current = current;
            self.record(Key::Current { group: self.name, member: id }, Some(value));
        }
    }

    pub(super) fn put_target(&mut self, id: &Arc<str>, target: Arc<BTreeSet<TopicPartition>>) {
        if self.group.targets.get(id) != Some(&target) {
            self.record(Key::Target { group: self.name, member: id }, Some(encode_target(&target)));
            self.group.targets.insert(id.clone(), target);
        }
    }

    /// Removes a member with its current and target assignments. Its partitions are free immediately. Unless another
    /// member replaces it, the caller must raise the group's epoch.
    pub(super) fn remove(&mut self, id: &str) {
        let group = self.name;
        if self.group.members.remove(id).is_some() {
            self.record(Key::Current { group, member: id }, None);
            if self.group.targets.remove(id).is_some() || self.group.streams.targets.remove(id).is_some() {
                self.record(Key::Target { group, member: id }, None);
            }
            self.record(Key::ConsumerMember { group, member: id }, None);
        }
    }

    /// Replaces a static member with another process that has the same instance id.
    pub(super) fn replace(&mut self, old_id: &Arc<str>, new_id: &Arc<str>) {
        let Some(old) = self.group.members.get(old_id).cloned() else { return };
        let target = self.group.targets.get(old_id).cloned();
        let tasks = self.group.streams.targets.get(old_id).cloned();
        self.remove(old_id);
        self.put_profile(new_id, old.profile.clone());
        if let Some(target) = target {
            self.put_target(new_id, target);
        }
        if let Some(target) = tasks {
            self.put_task_target(new_id, target);
        }
        // The new process owns no partitions yet, so it inherits the old process's assignment but has nothing to
        // revoke.
        let (assigned, tasks) = (old.current.assigned.clone(), old.current.tasks.clone());
        let current = CurrentAssignment { assigned, tasks, ..CurrentAssignment::default() };
        self.put_current(new_id, current);
    }

    /// Looks the group's topics up if a member's subscription or the cluster's metadata has changed. Raises the group's
    /// epoch if a new target assignment is needed.
    pub(super) fn refresh(&mut self, has_changed: bool) {
        if self.is_outdated && (self.visible.is_some() || self.group.patterns.is_empty()) {
            let patterns: Vec<Arc<str>> = self.group.patterns.keys().cloned().collect();
            patterns.iter().for_each(|pattern| self.resolve(pattern));
            self.is_outdated = false;
        } else if !has_changed {
            return;
        }
        if has_changed || self.metadata_hash() != self.group.metadata_hash {
            self.raise_epoch();
        }
    }

    /// Starts a new epoch of the group, for which a target assignment must be computed. Also removes the regular
    /// expressions that no member uses any more.
    pub(super) fn raise_epoch(&mut self) {
        let used: BTreeSet<&str> =
            self.group.members.values().filter_map(|member| member.profile.pattern.as_deref()).collect();
        let unused = self.group.patterns.keys().filter(|pattern| !used.contains(&***pattern)).cloned();
        for pattern in unused.collect::<Vec<_>>() {
            self.group.patterns.remove(&pattern);
            self.record(Key::Pattern { group: self.name, pattern: &pattern }, None);
        }
        self.group.epoch = self.group.epoch.checked_add(1).unwrap_or(1);
        self.group.metadata_hash = self.metadata_hash();
        self.record(Key::ConsumerGroup(self.name), Some(self.group.encode_epoch()));
    }

    /// Looks up the topics that match a regular expression, and stores them if they have changed. As in Kafka, the
    /// result includes only topics that the sender of the current heartbeat may describe.
    fn resolve(&mut self, pattern: &str) {
        let Some(visible) = &self.visible else { return };
        let topics = pattern::resolve(pattern, self.cluster, visible);
        if self.group.patterns.get(pattern).is_some_and(|known| known.topics == topics) {
            return;
        }
        let version = i64::try_from(self.cluster.version()).unwrap_or(i64::MAX);
        let resolved = ResolvedPattern { topics, version, timestamp: self.now_ms };
        self.record(Key::Pattern { group: self.name, pattern }, Some(encode_pattern(&resolved)));
        self.group.patterns.insert(pattern.into(), Arc::new(resolved));
    }

    /// Returns a hash of the ids and sizes of all subscribed topics. If it changes, the group needs a new assignment.
    pub(super) fn metadata_hash(&self) -> i64 {
        let mut topics = self.group.subscribed_topics();
        topics.extend(self.group.streams.topology.iter().flat_map(|topology| topology.topics()));
        let mut hash = Fnv::default();
        for name in topics {
            if let Some((id, partitions)) = self.cluster.topic(name) {
                hash.add(id.0.as_bytes());
                hash.add(&partitions.to_be_bytes());
            }
        }
        hash.0.cast_signed()
    }

    /// Like [`Draft::assign_now`], but at most once per `consumer.assignment.interval.ms`. This avoids repeated
    /// reassignments when many members join at the same time.
    pub(super) fn assign_if_due(&mut self) {
        if self.assignment_due_in_ms() <= 0 {
            self.assign_now();
        }
    }

    /// Computes the target assignment, if there is none for the group's epoch.
    pub(super) fn assign_now(&mut self) {
        if self.group.epoch == self.group.target_epoch {
            return;
        }
        match self.group.group_type {
            GroupType::Streams => self.assign_tasks(),
            _ => self.assign_partitions(),
        }
        // A streams group whose topics are missing has no tasks. Timestamp 0 skips the assignment interval, so tasks
        // are assigned as soon as the topics exist.
        let is_empty = self.group.group_type == GroupType::Streams && !self.group.streams.is_ready();
        self.put_target_epoch(self.group.epoch, if is_empty { 0 } else { self.now_ms });
    }

    pub(super) fn put_target_epoch(&mut self, epoch: i32, timestamp: i64) {
        (self.group.target_epoch, self.group.target_timestamp) = (epoch, timestamp);
        self.record(Key::TargetEpoch(self.name), Some(encode_target_epoch(epoch, timestamp)));
    }

    fn assign_partitions(&mut self) {
        let mut topics: BTreeMap<TopicId, i32> = BTreeMap::new();
        let subscriber = |(id, member): (&Arc<str>, &Arc<ConsumerMember>)| {
            let found = self.group.topics_of(&member.profile).filter_map(|name| self.cluster.topic(name));
            let found: BTreeMap<TopicId, i32> = found.collect();
            topics.extend(&found);
            Subscriber {
                instance_id: member.profile.instance_id.clone(),
                topics: found.into_keys().collect(),
                previous: self.group.targets.get(id).cloned().unwrap_or_default(),
            }
        };
        let subscribers: Vec<Subscriber> = self.group.members.iter().map(subscriber).collect();
        let ids: Vec<Arc<str>> = self.group.members.keys().cloned().collect();
        let assigned = match self.group.group_type {
            GroupType::Share => share::assign(&subscribers, &topics),
            _ => Assignor::preferred(&self.group, &self.config.assignors).assign(&subscribers, &topics),
        };
        for (id, target) in ids.iter().zip(assigned) {
            self.put_target(id, Arc::new(target));
        }
    }

    /// Returns the time until a new target assignment may be computed. A clock that went back does not delay it.
    pub(super) fn assignment_due_in_ms(&self) -> i64 {
        let since_ms = self.now_ms.saturating_sub(self.group.target_timestamp);
        let interval_ms = i64::from(self.settings.assignment_interval_ms);
        let due_in_ms = if since_ms < 0 { 0 } else { (interval_ms - since_ms).max(0) };
        due_in_ms.max(self.streams.first_assignment_in_ms(self.now_ms))
    }

    /// Moves a member one step towards its target. `owned` are the partitions that the member reports as owned, or
    /// `None` if it did not report them. `has_changed` is true if the member has just changed its subscription.
    pub(super) fn advance(&mut self, id: &Arc<str>, owned: Option<&BTreeSet<TopicPartition>>, has_changed: bool) {
        let Some(member) = self.group.members.get(id).cloned() else { return };
        let subscribed: BTreeSet<TopicId> = self
            .group
            .topics_of(&member.profile)
            .filter_map(|name| self.cluster.topic(name))
            .map(|(id, _)| id)
            .collect();
        let target = self.group.targets.get(id).cloned().unwrap_or_default();
        let partitions = target.iter().filter(|(topic, _)| subscribed.contains(topic)).copied().collect();
        let goal = Goal { epoch: self.group.target_epoch, partitions, has_changed };
        let owned_by_others = |wanted: &BTreeSet<TopicPartition>| self.owned_by_others(id, wanted);
        let next = reconcile(&member.current, &goal, owned, owned_by_others);
        self.put_current(id, next);
    }

    /// Returns the partitions in `wanted` that other members still own. Always empty for a share group, whose members
    /// may share partitions.
    fn owned_by_others(&self, id: &str, wanted: &BTreeSet<TopicPartition>) -> BTreeSet<TopicPartition> {
        if self.group.group_type == GroupType::Share {
            return BTreeSet::new();
        }
        let others = self.group.members.iter().filter(|(other, _)| ***other != *id).map(|(_, member)| &member.current);
        let theirs = others.flat_map(|current| current.assigned.keys().chain(current.revoking.keys()));
        theirs.filter(|partition| wanted.contains(partition)).copied().collect()
    }

    /// Returns true if a member has all partitions of its target, and no new target is needed.
    pub(super) fn is_settled(&self, id: &str) -> bool {
        self.group.epoch == self.group.target_epoch
            && self.group.members.get(id).is_none_or(|member| {
                member.current.state == MemberState::Stable && member.current.epoch == self.group.target_epoch
            })
    }
}

/// The hash FNV-1a. The same topics must give the same number on every broker and in every version, or a new leader would
/// rebalance all groups.
struct Fnv(u64);

impl Default for Fnv {
    fn default() -> Self {
        Fnv(0xcbf2_9ce4_8422_2325)
    }
}

impl Fnv {
    fn add(&mut self, bytes: &[u8]) {
        for &byte in bytes {
            self.0 = (self.0 ^ u64::from(byte)).wrapping_mul(0x0100_0000_01b3);
        }
    }
}
