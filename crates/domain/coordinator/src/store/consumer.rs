//! The replicated state of a group for which the broker assigns partitions: a consumer group (KIP-848), a share group
//! (KIP-932) or a streams group (KIP-1071). The state consists of the data that the members sent, their target
//! assignments, and their current assignments. A streams group has tasks in place of partitions.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bytes::Bytes;
use internal_topic::{KeyValue, RecordError};
use model::{ErrorCode, TopicId};

use crate::group_type::GroupType;
use crate::request::Protocol;
use crate::schema::{
    CONSUMER_PROTOCOL_TYPE, Key, decode_consumer_group, decode_consumer_member, decode_current, decode_pattern,
    decode_share_current, decode_share_group, decode_share_member, decode_streams_current, decode_streams_group,
    decode_streams_member, decode_target, decode_target_epoch, decode_task_target, decode_topology,
    encode_consumer_group, encode_consumer_member, encode_current, encode_pattern, encode_share_current,
    encode_share_group, encode_share_member, encode_streams_current, encode_streams_group, encode_streams_member,
    encode_target, encode_target_epoch, encode_task_target, encode_topology,
};
use crate::store::{Role, StreamsGroup, StreamsMember, Subtopology, Task};

/// A partition of a topic.
pub type TopicPartition = (TopicId, i32);

/// A consumer group, a share group or a streams group. A clone shares the members and their assignments with the original.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct ConsumerGroup {
    /// The group's type.
    pub group_type: GroupType,
    /// The group's epoch. It grows whenever a new target assignment is needed. A group that exists has at least 1.
    pub epoch: i32,
    /// The hash of the metadata of all subscribed topics, at the last change of the epoch.
    pub metadata_hash: i64,
    /// The epoch for which the target assignment was computed.
    pub target_epoch: i32,
    /// The time at which the target assignment was computed, in milliseconds.
    pub target_timestamp: i64,
    /// The members by their ids.
    pub members: BTreeMap<Arc<str>, Arc<ConsumerMember>>,
    /// The target assignment: the partitions that each member should end up with.
    pub targets: BTreeMap<Arc<str>, Arc<BTreeSet<TopicPartition>>>,
    /// The topics that match the members' regular expressions.
    pub patterns: BTreeMap<Arc<str>, Arc<ResolvedPattern>>,
    /// The state that only streams groups have.
    pub streams: StreamsGroup,
}

/// A member of a [`ConsumerGroup`].
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct ConsumerMember {
    /// The data that the member has sent.
    pub profile: MemberProfile,
    /// The partitions that the member has.
    pub current: CurrentAssignment,
}

/// The data that a member has sent about itself.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct MemberProfile {
    /// The instance id of a static member.
    pub instance_id: Option<String>,
    /// The member's rack.
    pub rack_id: Option<String>,
    /// The client id from the request header.
    pub client_id: String,
    /// The client's address, as `/address`.
    pub client_host: String,
    /// The topics that the member subscribes to by name.
    pub topics: BTreeSet<String>,
    /// The regular expression that the member subscribes to.
    pub pattern: Option<String>,
    /// The maximum time that the member may take to revoke partitions.
    pub rebalance_timeout_ms: i32,
    /// The assignor that the member prefers.
    pub assignor: Option<String>,
    /// Present if the member speaks the classic protocol.
    pub classic: Option<ClassicMember>,
    /// Present if the member runs a Kafka Streams application.
    pub streams: Option<StreamsMember>,
}

impl MemberProfile {
    /// Returns true if nothing has changed that the assignment of tasks depends on. Members of other groups have no
    /// tasks.
    pub(crate) fn gets_the_same_tasks(&self, before: &MemberProfile) -> bool {
        match (&self.streams, &before.streams) {
            (Some(own), Some(old)) => {
                self.rack_id == before.rack_id
                    && own.topology_epoch == old.topology_epoch
                    && own.process_id == old.process_id
                    && own.tags == old.tags
            }
            (own, old) => own.is_none() && old.is_none(),
        }
    }
}

/// The additional data of a member that speaks the classic protocol.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct ClassicMember {
    /// The time without a heartbeat after which the member is removed.
    pub session_timeout_ms: i32,
    /// The assignment protocols that the member supports, the preferred one first.
    pub protocols: Vec<Protocol>,
}

/// The partitions that a member has.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct CurrentAssignment {
    /// The member's epoch. -2 for a static member that is offline for a while.
    pub epoch: i32,
    /// The epoch before the last change. A member that missed a response still sends it.
    pub previous_epoch: i32,
    /// The member's progress towards its target.
    pub state: MemberState,
    /// The partitions that the member may read, with the epochs at which it got them.
    pub assigned: BTreeMap<TopicPartition, i32>,
    /// The partitions that the member must revoke. No other member gets them before the member has done so.
    pub revoking: BTreeMap<TopicPartition, i32>,
    /// In a streams group, the tasks that the member may run. For an active task, the value is the epoch at which it
    /// was assigned.
    pub tasks: BTreeMap<Task, i32>,
    /// In a streams group, the tasks that the member must revoke.
    pub revoking_tasks: BTreeMap<Task, i32>,
}

/// A member's progress towards its target.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum MemberState {
    /// The member has all partitions of its target.
    #[default]
    Stable,
    /// The member must revoke partitions first.
    Unrevoked,
    /// The member waits for partitions that other members must revoke.
    Unreleased,
    /// The state was written by a newer version. The member must join again.
    Unknown,
}

impl MemberState {
    /// Returns the state's number in the records, which is Kafka's.
    pub(crate) fn code(self) -> i8 {
        match self {
            MemberState::Stable => 0,
            MemberState::Unrevoked => 1,
            MemberState::Unreleased => 2,
            MemberState::Unknown => i8::MAX,
        }
    }

    pub(crate) fn from_code(code: i8) -> Self {
        match code {
            0 => MemberState::Stable,
            1 => MemberState::Unrevoked,
            2 => MemberState::Unreleased,
            _ => MemberState::Unknown,
        }
    }
}

/// The topics that match a regular expression.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct ResolvedPattern {
    /// The names of the topics.
    pub topics: BTreeSet<String>,
    /// The version of the cluster's metadata in which the topics were looked up.
    pub version: i64,
    /// The time of the search, in milliseconds.
    pub timestamp: i64,
}

impl GroupType {
    fn decode_member(self, value: &[u8]) -> Result<MemberProfile, RecordError> {
        match self {
            GroupType::Share => decode_share_member(value),
            GroupType::Streams => decode_streams_member(value),
            GroupType::Classic | GroupType::Consumer => decode_consumer_member(value),
        }
    }

    fn decode_current(self, value: &[u8]) -> Result<CurrentAssignment, RecordError> {
        match self {
            GroupType::Share => decode_share_current(value),
            GroupType::Streams => decode_streams_current(value),
            GroupType::Classic | GroupType::Consumer => decode_current(value),
        }
    }

    pub(crate) fn encode_member(self, member: &MemberProfile) -> Bytes {
        match self {
            GroupType::Share => encode_share_member(member),
            GroupType::Streams => encode_streams_member(member),
            GroupType::Classic | GroupType::Consumer => encode_consumer_member(member),
        }
    }

    pub(crate) fn encode_current(self, current: &CurrentAssignment) -> Bytes {
        match self {
            GroupType::Share => encode_share_current(current),
            GroupType::Streams => encode_streams_current(current),
            GroupType::Classic | GroupType::Consumer => encode_current(current),
        }
    }
}

impl ConsumerGroup {
    /// Returns true if the group has no records. It then does not exist.
    pub(crate) fn is_blank(&self) -> bool {
        *self == ConsumerGroup { group_type: self.group_type, ..ConsumerGroup::default() }
    }

    /// Replays one record. Returns false if records of this kind do not belong to consumer groups.
    pub(crate) fn apply(&mut self, key: Key<'_>, value: Option<&[u8]>) -> Result<bool, RecordError> {
        match key {
            Key::ConsumerGroup(_) => self.apply_epoch(value)?,
            Key::TargetEpoch(_) => {
                (self.target_epoch, self.target_timestamp) =
                    value.map(decode_target_epoch).transpose()?.unwrap_or_default();
            }
            Key::ConsumerMember { member, .. } => match value {
                Some(value) => self.member(member).profile = self.group_type.decode_member(value)?,
                None => drop(self.members.remove(member)),
            },
            Key::Current { member, .. } => match value {
                Some(value) => self.member(member).current = self.group_type.decode_current(value)?,
                None if self.members.contains_key(member) => self.member(member).current = CurrentAssignment::default(),
                None => {}
            },
            Key::Target { member, .. } if self.group_type == GroupType::Streams => match value {
                Some(value) => {
                    self.streams.targets.insert(member.into(), Arc::new(decode_task_target(value)?));
                }
                None => drop(self.streams.targets.remove(member)),
            },
            Key::Target { member, .. } => match value {
                Some(value) => drop(self.targets.insert(member.into(), Arc::new(decode_target(value)?))),
                None => drop(self.targets.remove(member)),
            },
            Key::Pattern { pattern, .. } => match value {
                Some(value) => drop(self.patterns.insert(pattern.into(), Arc::new(decode_pattern(value)?))),
                None => drop(self.patterns.remove(pattern)),
            },
            Key::Topology(_) => self.streams.topology = value.map(decode_topology).transpose()?.map(Arc::new),
            Key::Offset { .. } | Key::Group(_) | Key::Other(_) => return Ok(false),
        }
        Ok(true)
    }

    /// Replays the record with the group's epoch. In a streams group, this record also holds the validated topology
    /// epoch and the assignment settings.
    fn apply_epoch(&mut self, value: Option<&[u8]>) -> Result<(), RecordError> {
        let Some(value) = value else {
            (self.epoch, self.metadata_hash) = (0, 0);
            (self.streams.validated_epoch, self.streams.configs) = Default::default();
            return Ok(());
        };
        (self.epoch, self.metadata_hash) = match self.group_type {
            GroupType::Share => decode_share_group(value)?,
            GroupType::Classic | GroupType::Consumer => decode_consumer_group(value)?,
            GroupType::Streams => {
                let read = decode_streams_group(value)?;
                (self.streams.validated_epoch, self.streams.configs) =
                    (read.streams.validated_epoch, read.streams.configs);
                (read.epoch, read.metadata_hash)
            }
        };
        Ok(())
    }

    /// Returns the value of the record that has the group's epoch.
    pub(crate) fn encode_epoch(&self) -> Bytes {
        match self.group_type {
            GroupType::Share => encode_share_group(self.epoch, self.metadata_hash),
            GroupType::Classic | GroupType::Consumer => encode_consumer_group(self.epoch, self.metadata_hash),
            GroupType::Streams => encode_streams_group(self),
        }
    }

    /// Returns a member, which may be changed. Creates the member if it is missing.
    fn member(&mut self, id: &str) -> &mut ConsumerMember {
        if !self.members.contains_key(id) {
            self.members.insert(id.into(), Arc::default());
        }
        Arc::make_mut(self.members.get_mut(id).expect("it was put there if it was missing"))
    }

    /// Returns the value of the group's record with this key, or `None` if the group has none.
    pub(crate) fn value_of(&self, key: Key<'_>) -> Option<Bytes> {
        match key {
            Key::ConsumerGroup(_) if self.epoch != 0 => Some(self.encode_epoch()),
            Key::TargetEpoch(_) if self.target_epoch != 0 => {
                Some(encode_target_epoch(self.target_epoch, self.target_timestamp))
            }
            Key::ConsumerMember { member, .. } => {
                self.members.get(member).map(|member| self.group_type.encode_member(&member.profile))
            }
            Key::Current { member, .. } => {
                let member =
                    self.members.get(member).filter(|member| member.current != CurrentAssignment::default())?;
                Some(self.group_type.encode_current(&member.current))
            }
            Key::Target { member, .. } => match self.group_type {
                GroupType::Streams => self.streams.targets.get(member).map(|target| encode_task_target(target)),
                _ => self.targets.get(member).map(|target| encode_target(target)),
            },
            Key::Topology(_) => self.streams.topology.as_ref().map(|topology| encode_topology(topology)),
            Key::Pattern { pattern, .. } => self.patterns.get(pattern).map(|resolved| encode_pattern(resolved)),
            _ => None,
        }
    }

    /// Returns the keys of all records of the group. Their order is that in which the records must be written.
    pub(crate) fn keys(&self, group: &str) -> Vec<Bytes> {
        let mut keys = vec![Key::ConsumerGroup(group), Key::Topology(group)];
        keys.extend(self.members.keys().map(|member| Key::ConsumerMember { group, member }));
        keys.extend(self.patterns.keys().map(|pattern| Key::Pattern { group, pattern }));
        keys.push(Key::TargetEpoch(group));
        let targets = self.targets.keys().chain(self.streams.targets.keys());
        keys.extend(targets.map(|member| Key::Target { group, member }));
        keys.extend(self.members.keys().map(|member| Key::Current { group, member }));
        keys.into_iter()
            .filter(|key| self.value_of(*key).is_some())
            .map(|key| key.encode_for(self.group_type))
            .collect()
    }

    /// Returns all records of the group.
    pub(crate) fn records(&self, group: &str) -> Vec<KeyValue> {
        let value = |key: &Bytes| Key::decode(key).ok().and_then(|key| self.value_of(key));
        self.keys(group).into_iter().map(|key| (key.clone(), value(&key))).collect()
    }

    /// Returns the records that delete the group. A member's own record goes last, as in Kafka.
    pub(crate) fn tombstones(&self, group: &str) -> Vec<KeyValue> {
        self.keys(group).into_iter().rev().map(|key| (key, None)).collect()
    }

    /// Checks that the sender of an OffsetFetch is a member with its present epoch. Administrators send neither an id nor
    /// an epoch.
    ///
    /// # Errors
    /// UNKNOWN_MEMBER_ID, STALE_MEMBER_EPOCH, or ILLEGAL_GENERATION for a member that speaks the classic protocol.
    pub fn check_fetch(&self, member_id: Option<&str>, epoch: i32) -> Result<(), ErrorCode> {
        if member_id.is_none_or(str::is_empty) && epoch < 0 {
            return Ok(());
        }
        let member = self.members.get(member_id.unwrap_or_default()).ok_or(ErrorCode::UnknownMemberId)?;
        match (member.current.epoch == epoch, &member.profile.classic) {
            (true, _) => Ok(()),
            (false, None) => Err(ErrorCode::StaleMemberEpoch),
            (false, Some(_)) => Err(ErrorCode::IllegalGeneration),
        }
    }

    /// Returns the static member with this instance id.
    pub fn static_member(&self, instance_id: &str) -> Option<(&Arc<str>, &Arc<ConsumerMember>)> {
        self.members.iter().find(|(_, member)| member.profile.instance_id.as_deref() == Some(instance_id))
    }

    /// Returns the topics that the members subscribe to.
    pub(crate) fn subscribed_topics(&self) -> BTreeSet<&str> {
        let members = self.members.values().flat_map(|member| self.topics_of(&member.profile));
        let topology = self.streams.topology.iter().filter(|_| !self.members.is_empty());
        let sources = topology.flat_map(|topology| &topology.subtopologies).flat_map(Subtopology::sources);
        members.chain(sources).collect()
    }

    /// Returns the epoch since which a member has had a partition of a topic, or `None` if it does not have it.
    pub(crate) fn had_since(&self, current: &CurrentAssignment, topic: (TopicId, &str), partition: i32) -> Option<i32> {
        if self.group_type != GroupType::Streams {
            let at = &(topic.0, partition);
            return current.assigned.get(at).or_else(|| current.revoking.get(at)).copied();
        }
        let subtopology = self.streams.reader_of(topic.1)?.id.clone();
        let task = Task { role: Role::Active, subtopology, partition };
        current.tasks.get(&task).or_else(|| current.revoking_tasks.get(&task)).copied()
    }

    /// Returns the topics that a member subscribes to.
    pub fn topics_of<'a>(&'a self, member: &'a MemberProfile) -> impl Iterator<Item = &'a str> {
        let matching = member.pattern.as_deref().and_then(|pattern| self.patterns.get(pattern));
        let matching = matching.into_iter().flat_map(|resolved| &resolved.topics);
        member.topics.iter().chain(matching).map(String::as_str)
    }

    /// Returns true if a classic client with these protocols may join: at least one of the protocols must be supported
    /// by all classic members.
    pub(crate) fn supports(&self, protocol_type: &str, protocols: &[Protocol]) -> bool {
        let classic = || self.members.values().filter_map(|member| member.profile.classic.as_ref());
        let common = |name: &str| classic().all(|member| member.protocols.iter().any(|own| own.name == name));
        protocol_type == CONSUMER_PROTOCOL_TYPE && protocols.iter().any(|protocol| common(&protocol.name))
    }
}
