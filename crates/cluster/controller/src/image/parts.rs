//! The parts of the cluster image: brokers, shards, topics, partitions, mirrors.
//!
//! The types that derive `Serialize` are stored, and sent to other brokers, with their field names. Never rename a
//! field, and give each new field a default.

use std::collections::{BTreeMap, BTreeSet};

use mirror_api::{Definition, MirroredTopic, TopicState};
use model::{BrokerId, HostPort, PartitionId, RaftGroupId, TopicId, TopicName};
use raft::MemberId;
use security::Acl;
use serde::{Deserialize, Serialize};
use uuid::Uuid;

use super::Settings;

/// A broker, as in its last registration.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct BrokerImage {
    /// The broker's `node.id`.
    pub id: BrokerId,
    /// The id of the broker's data directory. An empty directory has a new id, even if the broker's id is the same.
    pub directory: Uuid,
    /// The broker's `broker.rack`.
    pub rack: Option<String>,
    /// The addresses for clients, by the listeners' names.
    pub listeners: BTreeMap<String, HostPort>,
    /// True if the broker is known not to be serving. A fenced broker is hidden from clients.
    pub fenced: bool,
    /// The log index of the command that registered the broker, so it grows with each registration. 0 for an initial
    /// member of the cluster that has not registered itself yet.
    pub epoch: u64,
    /// The address for other brokers. `None` if the broker registered with a version that had no cluster support.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cluster: Option<HostPort>,
    /// The broker's `shards.per.broker`. `None` if the broker registered with a version that did not send it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub shards: Option<u32>,
    /// True if the broker is drained: other brokers take over its replicas and its votes.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub drained: bool,
    /// The time since which a fenced broker has been offline, in milliseconds since 1970, by the wall clock of the
    /// broker that detected the outage.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub away_since_ms: Option<i64>,
}

impl BrokerImage {
    /// Returns the broker's identity as a member of Raft groups. It changes when the broker gets a new data directory.
    pub fn voter(&self) -> MemberId {
        MemberId::new(self.id, self.directory)
    }

    /// Returns true if the broker is both fenced and drained: it is offline, and an operator does not expect it back.
    pub fn is_given_up(&self) -> bool {
        self.fenced && self.drained
    }

    /// Returns true if the broker may get replicas: it is neither fenced nor drained.
    pub fn is_available(&self) -> bool {
        !self.fenced && !self.drained
    }
}

/// A shard: a Raft group that replicates partitions.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ShardImage {
    /// The shard's group.
    pub id: RaftGroupId,
    /// The brokers that should have a replica, the preferred leader first. The list is never empty and has no broker
    /// twice.
    pub members: Vec<BrokerId>,
    /// The initial members, with the data directories that they had when the shard was created. Only these may
    /// bootstrap the Raft group, so a broker with a new, empty directory never bootstraps the group a second time.
    ///
    /// The map is emptied once the members change, because from then on no broker may bootstrap the group: a member
    /// that left and came back has no Raft state for the group either. `None` for a shard created by a version that
    /// supported only single brokers. Its initial members are its current members.
    pub founders: Option<BTreeMap<BrokerId, Uuid>>,
    /// The number of partitions in the shard.
    pub partitions: u32,
    /// True if the shard is for partitions whose replicas were assigned manually. Balancing leaves them where they are.
    pub pinned: bool,
}

impl ShardImage {
    /// Returns the preferred leader.
    pub fn preferred_leader(&self) -> Option<BrokerId> {
        self.members.first().copied()
    }
}

/// A topic.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct TopicImage {
    /// The topic's id.
    pub id: TopicId,
    /// The topic's name.
    pub name: TopicName,
    /// The partitions. A partition's number is its position.
    pub partitions: Vec<PartitionImage>,
    /// The topic's own settings, by Kafka's names. They were checked before they were proposed.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub configs: Settings,
    /// The mirror that copies the topic from another cluster, or has promoted it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub mirror: Option<MirroredTopic>,
}

/// A mirror.
#[derive(Clone, Default, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct MirrorImage {
    /// The mirror's source and options.
    pub definition: Definition,
    /// The ACLs that the mirror has added.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub copied_acls: BTreeSet<Acl>,
    /// The source's ACLs that this cluster had already. The mirror neither removes them, nor adds them again.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub local_acls: BTreeSet<Acl>,
    /// The names of promoted topics that were deleted. They are not copied again.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub released: BTreeSet<String>,
    /// True if a copy was deleted since the last promotion, and must be copied again.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_deleted_copy: bool,
    /// The index of the last command that may have reserved further names of topics for this mirror.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reserved_at: Option<u64>,
}

impl TopicImage {
    /// Returns the topic whose records this one delivers, if it is a share group's queue.
    pub fn queue_source(&self) -> Option<&str> {
        self.configs.get(config::QUEUE_SOURCE).map(String::as_str).filter(|source| !source.is_empty())
    }

    /// Returns the name of the queue for which `tidelog queue create` has created the topic. That queue may be gone.
    pub fn queue_owner(&self) -> Option<&str> {
        self.configs.get(config::QUEUE_OWNER).map(String::as_str)
    }

    /// Returns the topic's tie to its mirror, as long as the topic is read-only.
    pub fn mirrored(&self) -> Option<&MirroredTopic> {
        self.mirror.as_ref().filter(|mirrored| mirrored.state != TopicState::Promoted)
    }

    /// Returns true if only the broker writes to this topic.
    pub fn is_internal(&self) -> bool {
        self.name.is_internal()
    }

    /// Returns the partition with this number.
    pub fn partition(&self, index: i32) -> Option<&PartitionImage> {
        usize::try_from(index).ok().and_then(|index| self.partitions.get(index))
    }

    /// Returns the ids of the partitions.
    pub fn ids(&self) -> impl Iterator<Item = PartitionId> {
        self.numbered().map(|(index, _)| PartitionId { topic: self.id, index })
    }

    /// Returns the partitions with their numbers.
    pub fn numbered(&self) -> impl Iterator<Item = (i32, &PartitionImage)> {
        (0..).zip(&self.partitions)
    }
}

/// The placement of one partition: its shard and its base leader epoch.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct PartitionImage {
    /// The shard that has the partition.
    pub shard: RaftGroupId,
    /// The partition's leader epoch in the shard's first term. A move to another shard raises it.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub base_epoch: i32,
    /// True if the partition was in another shard before. If this shard does not have it, it was lost, and begins again.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_moved: bool,
    /// True if an operator has chosen the replicas that the partition had already. Balancing then leaves its shard alone.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_pinned: bool,
}

/// The move of a partition to another shard. The records are copied to the target first, and the partition stays in its
/// old shard until the copy is complete.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Move {
    /// The shard that the partition moves to.
    pub to: RaftGroupId,
    /// The log index of the command that started the move, which identifies the move uniquely.
    pub id: u64,
}

impl PartitionImage {
    /// Creates a new partition in a shard.
    pub fn new(shard: RaftGroupId) -> Self {
        PartitionImage { shard, base_epoch: 0, has_moved: false, is_pinned: false }
    }

    /// Returns the partition's leader epoch while its shard is in `term`.
    pub fn leader_epoch(&self, term: u64) -> i32 {
        model::leader_epoch(self.base_epoch, term)
    }
}

fn is_zero(value: &i32) -> bool {
    *value == 0
}
