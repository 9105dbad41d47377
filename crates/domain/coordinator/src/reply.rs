//! The coordinator's replies. The request handlers adapt them to the API version: before JoinGroup 7 a null protocol is
//! sent as "", and before LeaveGroup 3 the response has the error of its one member.

use std::collections::BTreeSet;

use bytes::Bytes;
use model::{ErrorCode, TopicId};

use crate::request::{CommitPartition, CommitRequest, CommitTopic, Request};
use crate::store::{InternalTopic, Task, TopicPartition};

/// The reply to the [`Request`](super::Request) with the same name.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Reply {
    /// The reply to JoinGroup.
    Join(JoinReply),
    /// The reply to SyncGroup.
    Sync(SyncReply),
    /// The reply to Heartbeat.
    Heartbeat(ErrorCode),
    /// The reply to LeaveGroup.
    Leave(LeaveReply),
    /// The reply to OffsetCommit.
    Commit(CommitReply),
    /// The reply to DeleteGroups, for one group.
    DeleteGroup(ErrorCode),
    /// The reply to OffsetDelete.
    DeleteOffsets(DeleteOffsetsReply),
    /// The reply to ConsumerGroupHeartbeat, ShareGroupHeartbeat or StreamsGroupHeartbeat.
    ConsumerHeartbeat(Box<ConsumerHeartbeatReply>),
}

impl Reply {
    /// Creates the reply to a request that is rejected as a whole.
    pub(crate) fn rejection(request: Request, error: ErrorCode) -> Self {
        match request {
            Request::Join(join) => Reply::Join(JoinReply::error(error, &join.member_id)),
            Request::Sync(_) => Reply::Sync(SyncReply::error(error)),
            Request::Heartbeat(_) => Reply::Heartbeat(error),
            Request::Leave(_) => Reply::Leave(LeaveReply { error, members: Vec::new() }),
            Request::Commit(commit) => Reply::Commit(CommitReply::error(error, &commit)),
            Request::DeleteGroup { .. } => Reply::DeleteGroup(error),
            Request::DeleteOffsets(_) => Reply::DeleteOffsets(DeleteOffsetsReply::error(error)),
            Request::ConsumerHeartbeat(_) => {
                Reply::ConsumerHeartbeat(Box::new(ConsumerHeartbeatReply::error(error, None)))
            }
        }
    }

    /// Replaces a reply that waited for a write by one of the same kind with the write's error.
    pub(crate) fn with_error(self, error: ErrorCode) -> Self {
        match self {
            Reply::Join(join) => Reply::Join(JoinReply::error(error, &join.member_id)),
            Reply::Sync(_) => Reply::Sync(SyncReply::error(error)),
            Reply::Heartbeat(_) => Reply::Heartbeat(error),
            Reply::Leave(_) => Reply::Leave(LeaveReply { error, members: Vec::new() }),
            Reply::Commit(mut commit) => {
                for partition in commit.topics.iter_mut().flat_map(|topic| &mut topic.partitions) {
                    partition.error = error;
                }
                Reply::Commit(commit)
            }
            Reply::DeleteGroup(_) => Reply::DeleteGroup(error),
            Reply::DeleteOffsets(_) => Reply::DeleteOffsets(DeleteOffsetsReply::error(error)),
            Reply::ConsumerHeartbeat(_) => {
                Reply::ConsumerHeartbeat(Box::new(ConsumerHeartbeatReply::error(error, None)))
            }
        }
    }
}

/// The reply to JoinGroup.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct JoinReply {
    /// The error. With MEMBER_ID_REQUIRED, `member_id` is the id to join with.
    pub error: ErrorCode,
    /// The generation, or -1 with an error.
    pub generation: i32,
    /// The protocol type, or `None` with an error.
    pub protocol_type: Option<String>,
    /// The assignment protocol, or `None` with an error.
    pub protocol: Option<String>,
    /// The leader's member id, or empty with an error.
    pub leader: String,
    /// True if a static leader must not assign partitions, because the stored assignment is still valid (KIP-814).
    pub skip_assignment: bool,
    /// The id of the member that gets this reply.
    pub member_id: String,
    /// All members, but only in the reply to the leader.
    pub members: Vec<JoinedMember>,
}

impl JoinReply {
    /// Creates a reply that has only an error.
    pub fn error(error: ErrorCode, member_id: &str) -> Self {
        JoinReply {
            error,
            generation: -1,
            protocol_type: None,
            protocol: None,
            leader: String::new(),
            skip_assignment: false,
            member_id: member_id.to_owned(),
            members: Vec::new(),
        }
    }
}

/// A member, as the leader sees it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct JoinedMember {
    /// The member's id.
    pub member_id: String,
    /// The instance id of a static member.
    pub instance_id: Option<String>,
    /// The member's metadata for the chosen protocol.
    pub metadata: Bytes,
}

/// The reply to SyncGroup.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SyncReply {
    /// The reason why there is no assignment, or no error.
    pub error: ErrorCode,
    /// The protocol type, or `None` with an error.
    pub protocol_type: Option<String>,
    /// The assignment protocol, or `None` with an error.
    pub protocol: Option<String>,
    /// The member's assignment, opaque to the broker. Empty with an error, and for a member without an assignment.
    pub assignment: Bytes,
}

impl SyncReply {
    /// Creates a reply that has only an error.
    pub fn error(error: ErrorCode) -> Self {
        SyncReply { error, protocol_type: None, protocol: None, assignment: Bytes::new() }
    }
}

/// The reply to LeaveGroup.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LeaveReply {
    /// The error of the whole request.
    pub error: ErrorCode,
    /// The results for the members, in the order of the request. Empty if the whole request failed.
    pub members: Vec<LeftMember>,
}

/// A member of a [`LeaveReply`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LeftMember {
    /// The member id in the request.
    pub member_id: String,
    /// The instance id in the request.
    pub instance_id: Option<String>,
    /// The error, or none if the member has left.
    pub error: ErrorCode,
}

/// The reply to OffsetCommit, with one result for each partition, in the order of the request.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct CommitReply {
    /// The topics.
    pub topics: Vec<CommittedTopic>,
}

impl CommitReply {
    /// Creates the reply to a commit that is rejected as a whole: the same error for every partition.
    pub(crate) fn error(error: ErrorCode, request: &CommitRequest) -> Self {
        let rejected = |partition: &CommitPartition| CommittedPartition { partition: partition.partition, error };
        let topic = |topic: &CommitTopic| CommittedTopic {
            name: topic.name.clone(),
            id: topic.id,
            partitions: topic.partitions.iter().map(rejected).collect(),
        };
        CommitReply { topics: request.topics.iter().map(topic).collect() }
    }
}

/// A topic of a [`CommitReply`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CommittedTopic {
    /// The topic's name in the request.
    pub name: String,
    /// The topic's id in the request.
    pub id: TopicId,
    /// The results for the partitions.
    pub partitions: Vec<CommittedPartition>,
}

/// A partition of a [`CommittedTopic`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct CommittedPartition {
    /// The partition's number.
    pub partition: i32,
    /// The error, or none if the offset is durable.
    pub error: ErrorCode,
}

/// The reply to OffsetDelete.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DeleteOffsetsReply {
    /// The error of the whole request. If there is one, `topics` is empty.
    pub error: ErrorCode,
    /// The topics with an error code for each partition, in the order of the request.
    pub topics: Vec<(String, Vec<(i32, ErrorCode)>)>,
}

impl DeleteOffsetsReply {
    /// Creates a reply that has only an error.
    pub(crate) fn error(error: ErrorCode) -> Self {
        DeleteOffsetsReply { error, topics: Vec::new() }
    }
}

/// The reply to ConsumerGroupHeartbeat, ShareGroupHeartbeat or StreamsGroupHeartbeat.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ConsumerHeartbeatReply {
    /// The error. All other fields but the message are then empty.
    pub error: ErrorCode,
    /// The reason for the error.
    pub message: Option<String>,
    /// The member's id.
    pub member_id: Option<String>,
    /// The member's epoch, which its next requests must have.
    pub epoch: i32,
    /// The time until the member's next heartbeat, in milliseconds.
    pub heartbeat_interval_ms: i32,
    /// The partitions that the member may read, if it does not know them yet.
    pub assigned: Option<Vec<TopicPartition>>,
    /// The fields that only StreamsGroupHeartbeat has.
    pub streams: Option<Box<StreamsReply>>,
}

impl ConsumerHeartbeatReply {
    /// Creates a reply that has only an error.
    pub fn error(error: ErrorCode, message: Option<String>) -> Self {
        ConsumerHeartbeatReply {
            error,
            message,
            member_id: None,
            epoch: 0,
            heartbeat_interval_ms: 0,
            assigned: None,
            streams: None,
        }
    }
}

/// The fields of a reply that only StreamsGroupHeartbeat has.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct StreamsReply {
    /// The tasks that the member may run, if it does not know them yet.
    pub tasks: Option<BTreeSet<Task>>,
    /// The status entries for the member, each with a human-readable detail.
    pub status: Vec<(StreamsStatus, String)>,
    /// The interval at which members report the changelog offsets of their tasks.
    pub task_offset_interval_ms: i32,
    /// The maximum lag at which a replica of a task is considered caught up.
    pub acceptable_recovery_lag: i64,
    /// The endpoint epoch, which grows when a member's endpoint or tasks change.
    pub endpoint_epoch: i32,
    /// The members that serve interactive queries. `None` if there is no update for this member.
    pub members: Option<Vec<MemberPartitions>>,
    /// The topics that the broker must create.
    pub missing_topics: Vec<InternalTopic>,
    /// True if the coordinator has no description of the topology.
    pub wants_description: bool,
}

/// A member of a streams group that serves interactive queries.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct MemberPartitions {
    /// The host and port.
    pub endpoint: (String, u16),
    /// The partitions that the member processes, by topic.
    pub active: Vec<(String, Vec<i32>)>,
    /// The partitions for which the member has a standby or warm-up task, by topic.
    pub standby: Vec<(String, Vec<i32>)>,
}

/// A status code in a StreamsGroupHeartbeat reply. The numbers are Kafka's.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
#[repr(i8)]
pub enum StreamsStatus {
    /// The member runs an older topology than the group.
    StaleTopology = 0,
    /// Topics that the application reads are missing.
    MissingSourceTopics = 1,
    /// Topics have the wrong number of partitions.
    IncorrectlyPartitionedTopics = 2,
    /// Topics that the broker creates are missing.
    MissingInternalTopics = 3,
    /// The whole application must stop.
    ShutdownApplication = 4,
    /// The next assignment is not computed yet.
    AssignmentDelayed = 5,
    /// The member lacks client tags that the rack-aware assignment of standby tasks needs.
    MissingClientTags = 6,
}
