//! Connects openraft to the journal and to a state machine. Only `stopped` has public functions.
//!
//! A group's state machine runs on the group's worker, and may block. openraft's tasks never block, and run on the
//! [replication thread](crate::Config::replication_thread) if there is one. Other threads only send to their channels.
//!
//! | module | job |
//! |---|---|
//! | `worker` | the life of a group: replay, start, elect, watch, stop |
//! | `calls` | the calls of the group's handle |
//! | `shared` | the state that the handle, the transport and the worker share |
//! | `log_store` | openraft's log storage, in the journal |
//! | `fsm` | openraft's state machine: apply and checkpoints |
//! | `applier`, `backlog`, `erased` | the group's own state machine on its worker; the work that waits for it; its type erased |
//! | `network`, `peer`, `pipeline` | requests to other members; the connection to one; several appends in flight to it |
//! | `messages`, `encoding` | openraft's messages as ours; the bytes of votes and memberships |
//! | `types` | the types that openraft is configured with |
//! | `runtime` | the async runtime of openraft's tasks |
//! | `election` | when this member stands for election |
//! | `conflict` | detects a leader that lacks committed entries |
//! | `leadership_transfer` | leadership transfer, the leader's lease, and the state of the members |
//! | `lease` | the follower's side of a lease: heartbeats that renew it, and votes that must wait for it |
//! | `flow_control`, `full_disk` | a member whose disk is slow; a follower that has no space for entries |
//! | `change`, `stopped` | membership changes; the membership of a member that is not started |
//! | `progress`, `follower_lag` | followers' progress as the leader sees it; a follower's own lag |
//! | `catch_up`, `install_snapshot` | purging the journal, and installing a snapshot: the leader's side; the follower's side |

mod applier;
mod backlog;
mod calls;
mod catch_up;
mod change;
mod conflict;
mod election;
mod encoding;
mod erased;
mod flow_control;
mod follower_lag;
mod fsm;
mod full_disk;
mod install_snapshot;
mod leadership_transfer;
mod lease;
mod log_store;
mod messages;
mod network;
mod peer;
mod pipeline;
mod progress;
mod runtime;
mod shared;
mod stopped;
mod types;
mod worker;

use journal::EntryId;

use crate::ProposeError;
pub(crate) use encoding::{encode_followed, encode_later};
pub(crate) use erased::erase;
pub(crate) use flow_control::ENTRY_OVERHEAD_BYTES;
pub(crate) use leadership_transfer::{followers, is_in_lease, majority, members, reach};
pub(crate) use shared::SharedMember;
pub use stopped::{force_voters, stored_members};
pub(crate) use types::{OutcomeSender, Proposed, Response};
pub use worker::gap_in_history;
pub(crate) use worker::{Running, start};

/// openraft's handle.
pub(crate) type Raft = openraft::Raft<types::Types, fsm::Machine>;

/// openraft's answer to a proposal.
pub(crate) type Written = openraft::raft::ClientWriteResult<types::Types>;

/// The reason why a request was not answered.
type Failure = Box<dyn std::error::Error + Send + Sync>;

/// Translates openraft's answer to a proposal. Returns `None` if the group has ended.
pub(crate) fn outcome(
    group: model::RaftGroupId,
    written: Written,
) -> Option<Result<(EntryId, Response), ProposeError>> {
    use openraft::error::ClientWriteError::{ForwardToLeader, LogEntryDiscarded};
    Some(match written {
        Ok(response) => {
            let answer = response.data.into_inner().ok_or(ProposeError::Waits { group });
            answer.map(|answer| (types::entry_id(response.log_id), answer))
        }
        Err(ForwardToLeader(forward)) => {
            Err(ProposeError::NotLeader { group, leader: forward.leader_id.map(crate::MemberId::broker) })
        }
        Err(LogEntryDiscarded(_)) => Err(ProposeError::Overtaken { group }),
        Err(_) => return None,
    })
}
