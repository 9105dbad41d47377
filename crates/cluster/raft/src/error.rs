//! The errors of a Raft group: [`RaftError`], [`ProposeError`] for proposals and [`ChangeError`] for changes of leader
//! or members.

use std::sync::Arc;

use model::{BrokerId, ErrorCode, RaftGroupId};

use crate::MemberId;

/// The reason why a group did not start, or did not do what it was asked.
#[derive(Debug, Clone, thiserror::Error)]
pub enum RaftError {
    /// The journal or the state machine's files failed. The group does nothing more until a restart.
    #[error("storage of raft group {group} failed (check its disk): {reason}")]
    Storage {
        /// The id of the group.
        group: RaftGroupId,
        /// The error of the storage.
        reason: Arc<str>,
    },
    /// This member can't answer another member's request.
    #[error("raft group {group}: {reason}")]
    Unanswered {
        /// The id of the group.
        group: RaftGroupId,
        /// The cause, such as a state machine that hangs.
        reason: Arc<str>,
    },
    /// This version can't read the group's records in the journal or the manifest.
    #[error("raft group {group} holds a {what} that this version can't read; use the version that wrote it")]
    Unreadable {
        /// The id of the group.
        group: RaftGroupId,
        /// The kind of record: vote, membership or entry.
        what: &'static str,
    },
    /// Entries are missing: the journal and the manifest are corrupt, or do not belong together.
    #[error(
        "raft group {group} has lost entries: {what}; see `tidelog repair`, or restore the data directory from a \
         backup, as a whole"
    )]
    Lost {
        /// The id of the group.
        group: RaftGroupId,
        /// The missing part.
        what: Arc<str>,
    },
    /// A setting has an impossible value.
    #[error("raft group {group} can't start: {reason}")]
    Config {
        /// The id of the group.
        group: RaftGroupId,
        /// The fault in the setting.
        reason: Arc<str>,
    },
    /// A message reached the wrong broker, or a broker that has a new data directory.
    #[error("raft group {group}: a message for voter {to} arrived here; its sender has an old address")]
    NotMe {
        /// The id of the group.
        group: RaftGroupId,
        /// The member that the message was for.
        to: MemberId,
    },
    /// The group was shut down.
    #[error("raft group {group} has stopped")]
    Stopped {
        /// The id of the group.
        group: RaftGroupId,
    },
}

/// The reason why a proposal was not applied, or is not known to be applied.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ProposeError {
    /// Another member leads; nothing was written here.
    #[error("raft group {group} is led by {}; send it there", leader.map_or("nobody yet".to_owned(), |id| format!("broker {id}")))]
    NotLeader {
        /// The id of the group.
        group: RaftGroupId,
        /// The leader, if it is known.
        leader: Option<BrokerId>,
    },
    /// This member leads, but is not [ready](crate::Status::ready).
    #[error("the leader of raft group {group} is new, or reaches no majority; try again in a moment")]
    NotReady {
        /// The id of the group.
        group: RaftGroupId,
    },
    /// Another member became leader while the entry was being replicated. The entry may survive or be lost.
    #[error("raft group {group} changed its leader; the proposal may or may not survive")]
    Overtaken {
        /// The id of the group.
        group: RaftGroupId,
    },
    /// The payload is larger than the group's budget, so it could never be queued.
    #[error("a proposal of {bytes} bytes to raft group {group} is above its budget of {limit}; send less at once")]
    TooLarge {
        /// The id of the group.
        group: RaftGroupId,
        /// The size of the proposal in bytes.
        bytes: usize,
        /// The budget in bytes.
        limit: usize,
    },
    /// Storage failed. A proposal that was not queued yet is not written. A queued proposal may be written or not.
    #[error("storage of raft group {group} failed; repair the disk and restart the broker")]
    Storage {
        /// The id of the group.
        group: RaftGroupId,
    },
    /// The proposal is durable, and is applied as soon as the state machine's disk accepts it.
    #[error("raft group {group} can't apply the proposal until its disk has space; free some space")]
    Waits {
        /// The id of the group.
        group: RaftGroupId,
    },
    /// The group stopped. The proposal may survive or be lost.
    #[error("raft group {group} has stopped; the proposal may or may not be written")]
    Stopped {
        /// The id of the group.
        group: RaftGroupId,
    },
}

/// The reason why a change of leader or members was not made, or is not known to be made.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ChangeError {
    /// Another member leads; ask the leader.
    #[error("raft group {group} is led by {}; ask there", leader.map_or("nobody yet".to_owned(), |id| format!("broker {id}")))]
    NotLeader {
        /// The id of the group.
        group: RaftGroupId,
        /// The leader, if it is known.
        leader: Option<BrokerId>,
    },
    /// No other voter can take leadership: none both answers and has nearly all entries.
    #[error("raft group {group} has no voter that could lead instead; wait until one has caught up")]
    NoSuccessor {
        /// The id of the group.
        group: RaftGroupId,
    },
    /// A new voter can't be reached, or does not catch up.
    #[error("voter {voter} is too far behind to vote in raft group {group}; check its broker and try again")]
    Behind {
        /// The id of the group.
        group: RaftGroupId,
        /// The new voter.
        voter: MemberId,
    },
    /// The list of voters is empty, and a group needs at least one.
    #[error("raft group {group} needs a voter; specify at least one")]
    NoVoters {
        /// The id of the group.
        group: RaftGroupId,
    },
    /// The change did not finish in time. It may still happen, so ask again.
    #[error("raft group {group} did not make the change in time; try again")]
    TimedOut {
        /// The id of the group.
        group: RaftGroupId,
    },
    /// The group stopped.
    #[error("raft group {group} has stopped")]
    Stopped {
        /// The id of the group.
        group: RaftGroupId,
    },
}

impl ProposeError {
    /// Returns Kafka's error for a request on a partition of this group. All but `MessageTooLarge` tell clients to
    /// retry.
    ///
    /// After a disk failure this is Kafka's answer for a failed log directory. Clients look for a new leader and retry,
    /// as after NOT_LEADER_OR_FOLLOWER, and their users can read the cause.
    pub fn code(&self) -> ErrorCode {
        match self {
            ProposeError::NotLeader { .. } | ProposeError::Overtaken { .. } | ProposeError::Stopped { .. } => {
                ErrorCode::NotLeaderOrFollower
            }
            ProposeError::NotReady { .. } => ErrorCode::LeaderNotAvailable,
            ProposeError::TooLarge { .. } => ErrorCode::MessageTooLarge,
            ProposeError::Storage { .. } | ProposeError::Waits { .. } => ErrorCode::KafkaStorageError,
        }
    }
}
