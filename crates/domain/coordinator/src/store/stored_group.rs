//! A classic group and a committed offset, as their records describe them.

use bytes::Bytes;
use model::TopicId;

/// A classic group, as it was last written.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct StoredGroup {
    /// The protocol type, such as `consumer` or `connect`. `None` if the group never had members.
    pub protocol_type: Option<String>,
    /// The generation, which each rebalance raises.
    pub generation: i32,
    /// The assignment protocol that all members support. `None` while the group is empty.
    pub protocol: Option<String>,
    /// The member that assigns partitions.
    pub leader: Option<String>,
    /// The time of the last change of state, in milliseconds. For an empty group, the time since which it is empty.
    /// `None` in old formats.
    pub state_timestamp: Option<i64>,
    /// The members. The list is empty for an empty group; otherwise the group was stable.
    pub members: Vec<StoredMember>,
}

/// A member of a [`StoredGroup`].
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct StoredMember {
    /// The member's id, chosen by the coordinator.
    pub member_id: String,
    /// The instance id of a static member (KIP-345), chosen by the user.
    pub instance_id: Option<String>,
    /// The client id from the request header.
    pub client_id: String,
    /// The client's address, as `/address`.
    pub client_host: String,
    /// The maximum time that a rebalance waits for the member.
    pub rebalance_timeout_ms: i32,
    /// The time without a heartbeat after which the member is removed.
    pub session_timeout_ms: i32,
    /// The member's metadata for the group's protocol, opaque to the broker.
    pub subscription: Bytes,
    /// The partitions that the leader assigned to the member, opaque to the broker.
    pub assignment: Bytes,
}

/// The offset that a group has committed for one partition.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CommittedOffset {
    /// The next offset to read.
    pub offset: i64,
    /// The leader epoch of the last record read, or -1 if unknown.
    pub leader_epoch: i32,
    /// The metadata string that the client committed with the offset.
    pub metadata: Box<str>,
    /// The time of the commit, in milliseconds.
    pub commit_timestamp: i64,
    /// The time at which the offset expires, regardless of the broker's retention. Set only if the client requested a
    /// retention time (OffsetCommit 2-4).
    pub expire_timestamp: Option<i64>,
    /// The topic's id at the time of the commit, or [`TopicId::NIL`].
    pub topic_id: TopicId,
    /// The offset of the record in `__consumer_offsets`.
    pub record_offset: i64,
}
