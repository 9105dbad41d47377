//! The requests to a coordinator. The fields are those of Kafka's requests. Differences between versions are separate
//! fields, so the coordinator does not know API versions.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::Arc;

use bytes::Bytes;
use model::TopicId;

use crate::group_type::GroupType;
use crate::store::{Producer, Task, TopicPartition, Topology};

/// A request to one group.
#[derive(Debug, Clone)]
pub enum Request {
    /// JoinGroup. The reply comes when the join phase of the rebalance ends.
    Join(JoinRequest),
    /// SyncGroup. The reply comes when the leader's assignment is durable.
    Sync(SyncRequest),
    /// Heartbeat. The reply comes at once.
    Heartbeat(HeartbeatRequest),
    /// LeaveGroup. The reply comes at once, or when the empty group is durable.
    Leave(LeaveRequest),
    /// OffsetCommit. The reply comes when the offsets are durable.
    Commit(CommitRequest),
    /// DeleteGroups, for one group. The reply comes when the deletion is durable.
    DeleteGroup {
        /// The group to delete.
        group: String,
    },
    /// OffsetDelete. The reply comes when the deletion is durable.
    DeleteOffsets(DeleteOffsetsRequest),
    /// ConsumerGroupHeartbeat, ShareGroupHeartbeat or StreamsGroupHeartbeat. The reply comes when everything in it is
    /// durable.
    ConsumerHeartbeat(Box<ConsumerHeartbeatRequest>),
}

impl Request {
    /// Returns the group that the request is about.
    pub fn group(&self) -> &str {
        match self {
            Request::Join(JoinRequest { group, .. })
            | Request::Sync(SyncRequest { group, .. })
            | Request::Heartbeat(HeartbeatRequest { group, .. })
            | Request::Leave(LeaveRequest { group, .. })
            | Request::Commit(CommitRequest { group, .. })
            | Request::DeleteGroup { group }
            | Request::DeleteOffsets(DeleteOffsetsRequest { group, .. }) => group,
            Request::ConsumerHeartbeat(request) => &request.group,
        }
    }
}

/// JoinGroup.
#[derive(Debug, Clone, Default)]
pub struct JoinRequest {
    /// The group to join.
    pub group: String,
    /// The member's id, or empty for a new member.
    pub member_id: String,
    /// The instance id of a static member (KIP-345).
    pub instance_id: Option<String>,
    /// The client id from the request header, or empty if it is null.
    pub client_id: String,
    /// The client's address as Kafka shows it: `/127.0.0.1`.
    pub client_host: String,
    /// The time without a heartbeat after which the member is removed.
    pub session_timeout_ms: i32,
    /// The maximum time that a rebalance waits for the member. A negative value (version 0) means the session timeout.
    pub rebalance_timeout_ms: i32,
    /// The protocol type, such as `consumer` or `connect`.
    pub protocol_type: String,
    /// The assignment protocols that the member supports, the preferred one first. If two have the same name, the first
    /// is used.
    pub protocols: Vec<Protocol>,
    /// True from version 4: a new dynamic member gets its id before it joins (KIP-394).
    pub member_id_required: bool,
    /// True from version 9: a static leader that comes back may be told to skip the assignment (KIP-814).
    pub can_skip_assignment: bool,
    /// The client's reason for joining (from version 8).
    pub reason: Option<String>,
}

/// An assignment protocol that a member supports.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Protocol {
    /// The protocol's name, such as `range` or `cooperative-sticky`.
    pub name: String,
    /// The member's metadata, opaque to the broker.
    pub metadata: Bytes,
}

/// SyncGroup.
#[derive(Debug, Clone, Default)]
pub struct SyncRequest {
    /// The group.
    pub group: String,
    /// The member's id.
    pub member_id: String,
    /// The instance id of a static member.
    pub instance_id: Option<String>,
    /// The generation that the member has joined.
    pub generation: i32,
    /// From version 5, the protocol type. If present, it must be the group's.
    pub protocol_type: Option<String>,
    /// From version 5, the assignment protocol. If present, it must be the group's.
    pub protocol: Option<String>,
    /// The assignment of each member, by member id. Only the leader sends it.
    pub assignments: Vec<(String, Bytes)>,
}

/// Heartbeat.
#[derive(Debug, Clone, Default)]
pub struct HeartbeatRequest {
    /// The group.
    pub group: String,
    /// The member's id.
    pub member_id: String,
    /// The instance id of a static member.
    pub instance_id: Option<String>,
    /// The member's generation.
    pub generation: i32,
}

/// LeaveGroup. Before version 3 it has only one member.
#[derive(Debug, Clone, Default)]
pub struct LeaveRequest {
    /// The group.
    pub group: String,
    /// The members that leave.
    pub members: Vec<LeavingMember>,
}

/// A member that leaves.
#[derive(Debug, Clone, Default)]
pub struct LeavingMember {
    /// The member's id. Empty if an administrator removes a static member by its instance id.
    pub member_id: String,
    /// The instance id of a static member.
    pub instance_id: Option<String>,
    /// The client's reason for leaving (from version 5).
    pub reason: Option<String>,
}

/// The leader epoch that marks a committed offset as a mirror's copy. Clients get -1 instead, and can't commit it.
/// `__consumer_offsets` stores it, so it can't change.
pub const COPIED_COMMIT: i32 = i32::MIN;

/// OffsetCommit. It has only partitions that exist and that the client may read. The handler answers for all others.
#[derive(Debug, Clone, Default)]
pub struct CommitRequest {
    /// The group's name. The oldest clients may send an empty name.
    pub group: String,
    /// The member's id. Empty for consumers without membership, and for administrators.
    pub member_id: String,
    /// The instance id of a static member.
    pub instance_id: Option<String>,
    /// The member's generation, or a negative number for consumers without membership.
    pub generation: i32,
    /// The time to keep the offsets, in versions 2 to 4. `None` (-1 on the wire) means the broker's setting.
    pub retention_ms: Option<i64>,
    /// True from version 9: the error for an unknown group is GROUP_ID_NOT_FOUND, and not ILLEGAL_GENERATION. Members of
    /// the new protocol must use these versions.
    pub knows_group_id_not_found: bool,
    /// The topics with the offsets to commit.
    pub topics: Vec<CommitTopic>,
    /// The transaction with which the offsets take effect (TxnOffsetCommit).
    pub transaction: Option<InTransaction>,
}

impl CommitRequest {
    /// Returns true if a mirror has sent the request.
    pub(crate) fn is_copy(&self) -> bool {
        let first = self.topics.iter().flat_map(|topic| &topic.partitions).next();
        first.is_some_and(|partition| partition.leader_epoch == COPIED_COMMIT)
    }

    /// Returns true if a transactional producer commits offsets without saying for which member. Old clients do this. The
    /// coordinator must accept it, since it has nothing to check.
    pub(crate) fn names_no_member(&self) -> bool {
        self.transaction.is_some() && self.generation < 0 && self.member_id.is_empty() && self.instance_id.is_none()
    }
}

/// The transaction that records belong to.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct InTransaction {
    /// The transaction's producer.
    pub producer: Producer,
    /// The transaction's [number](crate::Transaction::number).
    pub number: i64,
}

/// A topic of a [`CommitRequest`].
#[derive(Debug, Clone)]
pub struct CommitTopic {
    /// The topic's name.
    pub name: String,
    /// The topic's id, or [`TopicId::NIL`] if the request has only the name and the id is unknown.
    pub id: TopicId,
    /// The partitions with their offsets.
    pub partitions: Vec<CommitPartition>,
}

/// A partition of a [`CommitTopic`].
#[derive(Debug, Clone)]
pub struct CommitPartition {
    /// The partition's number.
    pub partition: i32,
    /// The next offset to read.
    pub offset: i64,
    /// The leader epoch of the last record read, or -1 if unknown.
    pub leader_epoch: i32,
    /// The metadata string that the client commits with the offset. Null is treated as empty.
    pub metadata: Option<String>,
}

type TopicFilter = dyn Fn(&str) -> bool + Send + Sync;

/// The topics that a client may know of. By default, these are all topics.
#[derive(Clone, Default)]
pub struct VisibleTopics(Option<Arc<TopicFilter>>);

impl VisibleTopics {
    /// Returns the topics for which `sees` returns true.
    pub fn new(sees: impl Fn(&str) -> bool + Send + Sync + 'static) -> Self {
        VisibleTopics(Some(Arc::new(sees)))
    }

    pub(crate) fn contain(&self, topic: &str) -> bool {
        self.0.as_ref().is_none_or(|sees| sees(topic))
    }
}

impl fmt::Debug for VisibleTopics {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(if self.0.is_none() { "all topics" } else { "some topics" })
    }
}

/// ConsumerGroupHeartbeat (KIP-848), ShareGroupHeartbeat (KIP-932) or StreamsGroupHeartbeat (KIP-1071): a member joins,
/// keeps its session alive, reports what it owns, or leaves. A field that is `None` has not changed since the member's
/// last request.
#[derive(Debug, Clone, Default)]
pub struct ConsumerHeartbeatRequest {
    /// The group.
    pub group: String,
    /// The type of the group.
    pub group_type: GroupType,
    /// The member's id. From version 1 the client chooses it.
    pub member_id: String,
    /// The member's epoch. 0 joins, -1 leaves, and -2 is a static member that will come back.
    pub epoch: i32,
    /// The instance id of a static member.
    pub instance_id: Option<String>,
    /// The member's rack.
    pub rack_id: Option<String>,
    /// The maximum time that the member may take to revoke partitions.
    pub rebalance_timeout_ms: Option<i32>,
    /// The topics that the member subscribes to by name.
    pub topics: Option<Vec<String>>,
    /// The regular expression that the member subscribes to. An empty one ends that subscription.
    pub pattern: Option<String>,
    /// The topics that the client may describe. Regular expressions match only these topics.
    pub visible: VisibleTopics,
    /// The assignor that the member prefers.
    pub assignor: Option<String>,
    /// The partitions that the member has.
    pub owned: Option<Vec<TopicPartition>>,
    /// The client id from the request header, or empty if it is null.
    pub client_id: String,
    /// The client's address as Kafka shows it: `/127.0.0.1`.
    pub client_host: String,
    /// True if the client must choose the member's id, as in ConsumerGroupHeartbeat from version 1 on.
    pub member_id_required: bool,
    /// The fields that only StreamsGroupHeartbeat has.
    pub streams: Option<Box<StreamsHeartbeat>>,
}

/// The fields that only StreamsGroupHeartbeat has. A field that is `None` has not changed since the member's last request.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct StreamsHeartbeat {
    /// The topology of the application. Members send it when they join.
    pub topology: Option<Topology>,
    /// The tasks that the member has.
    pub tasks: Option<BTreeSet<Task>>,
    /// The id of the member's process.
    pub process_id: Option<String>,
    /// The host and port at which the process answers queries.
    pub endpoint: Option<(String, u16)>,
    /// The client tags across which standby tasks are spread.
    pub tags: Option<BTreeMap<String, String>>,
    /// The offsets up to which the member has read the changelogs of its tasks.
    pub offsets: TaskOffsets,
    /// True if the member wants all members to stop.
    pub stops_all: bool,
    /// The endpoint epoch of the last response that the member got. If it equals the group's, the member's endpoint
    /// information is up to date.
    pub endpoint_epoch: i32,
    /// True from version 1: the client understands the `MissingClientTags` status.
    pub knows_tags: bool,
}

/// The positions of a member in the changelogs of its tasks, summed up by task.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct TaskOffsets {
    /// The offsets that the member has read.
    pub current: Option<BTreeMap<(Arc<str>, i32), i64>>,
    /// The ends of the changelogs.
    pub end: Option<BTreeMap<(Arc<str>, i32), i64>>,
}

/// OffsetDelete.
#[derive(Debug, Clone, Default)]
pub struct DeleteOffsetsRequest {
    /// The group.
    pub group: String,
    /// The topics with their partitions.
    pub topics: Vec<(String, Vec<i32>)>,
}
