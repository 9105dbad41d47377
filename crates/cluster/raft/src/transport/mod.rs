//! The messages between members of a Raft group, and the [`Transport`] that carries them. The owner of the group
//! provides the transport; [`encode_request`] and its siblings provide the bytes. Brokers of other versions read these
//! bytes too, so a message can't get a new field without a higher version in `encoding.rs`.

mod encoding;
#[cfg(test)]
mod tests;

use std::fmt::Debug;
use std::future::Future;
use std::io;
use std::pin::Pin;

use bytes::Bytes;
use journal::{Entry, EntryId};
use model::RaftGroupId;

use crate::{Applied, CatchUp, Fetching, MemberId};
pub use encoding::{decode_reply, decode_request, encode_reply, encode_request};

/// Carries a request to another member of a group, and brings back the reply. The receiving broker passes the request
/// to [`crate::Group::receive`].
///
/// Several requests to one member may be in flight. They should arrive in the order in which the futures from
/// [`call`](Transport::call) were first polled. They may also be lost, duplicated or delayed. Callers set no timeout,
/// so the transport must have its own, which may be long.
pub trait Transport: Send + Sync + Debug + 'static {
    /// Sends a request.
    fn call(&self, group: RaftGroupId, to: MemberId, request: Request) -> Call;
}

/// The future of a reply.
pub type Call = Pin<Box<dyn Future<Output = Result<Reply, Unreachable>> + Send>>;

/// The error for a member that can't be reached now, or did not answer in time.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("voter {to} can't be reached: {reason}; check its broker and the network")]
pub struct Unreachable {
    /// The member that the request was for.
    pub to: MemberId,
    /// The reason, from the transport.
    pub reason: String,
}

/// The transport of a broker that has no connections to others.
#[derive(Debug, Clone, Copy)]
pub struct Alone;

impl Transport for Alone {
    fn call(&self, _group: RaftGroupId, to: MemberId, _request: Request) -> Call {
        let reason = "this broker has no connections to others".to_owned();
        Box::pin(std::future::ready(Err(Unreachable { to, reason })))
    }
}

impl CatchUp for Alone {
    fn fetch(&self, _group: RaftGroupId, from: MemberId, _index: u64, _offer: Bytes) -> Fetching {
        let what = format!("this broker has no way to copy state from voter {from}");
        Box::pin(std::future::ready(Err(io::Error::new(io::ErrorKind::Unsupported, what))))
    }
}

/// A candidate or leader of a term: Raft's vote.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct TermVote {
    /// The term.
    pub term: u64,
    /// The candidate, which leads the term if it is elected.
    pub candidate: MemberId,
    /// True if a majority has voted for the candidate, so that it leads the term.
    pub elected: bool,
}

/// A request from one member to another.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Request {
    /// Asks if the member would vote for the sender. Candidates ask this first, since it changes nothing. So a member
    /// that was offline does not disturb the others.
    PreVote(ElectionRequest),
    /// Asks for the member's vote.
    Vote(ElectionRequest),
    /// Sends entries to be stored.
    Append(Append),
    /// Tells that the leader transfers its leadership. The member named in the request stands for election. The others
    /// may vote for it without waiting for the leader's lease to end.
    TransferLeadership(TransferLeadership),
    /// Offers the leader's state to a member that lacks purged entries. It is repeated until the member has copied and
    /// installed the state.
    Install(Install),
}

/// A candidate's request for a vote or a pre-vote.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct ElectionRequest {
    /// The term and the candidate.
    pub term_vote: TermVote,
    /// The candidate's last entry.
    pub last: Option<EntryId>,
    /// True if voters need not wait for the leader's lease to end: the leader has asked for this election, or is known
    /// to be dead.
    pub transferred: bool,
}

/// Entries from a leader, or a heartbeat if there are none.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Append {
    /// The leader and its term.
    pub term_vote: TermVote,
    /// The number of the leader's process, see [`crate::Config::incarnation`].
    pub incarnation: u64,
    /// All members have the entries below this index, so no member will need them again.
    pub needed_from: u64,
    /// The entry before the first entry here.
    pub previous: Option<EntryId>,
    /// Consecutive entries.
    pub entries: Vec<Entry>,
    /// The last entry that the leader knows to be committed.
    pub committed: Option<EntryId>,
}

/// A transfer of leadership.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct TransferLeadership {
    /// The leader that gives leadership away, and its term.
    pub term_vote: TermVote,
    /// The member that is to lead.
    pub to: MemberId,
    /// The leader's last entry, which the next leader must have.
    pub last: Option<EntryId>,
}

/// The leader's state, for a member that lacks purged entries: Raft's "install snapshot".
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Install {
    /// The leader and its term.
    pub term_vote: TermVote,
    /// The last entry in the state, and the members as of that entry.
    pub applied: Applied,
    /// The description of the state by the leader's state machine, see [`crate::StateMachine::offer`].
    pub offer: Bytes,
}

/// The reply of a member.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Reply {
    /// The reply to [`Request::PreVote`] and [`Request::Vote`].
    Vote {
        /// The leader that the member follows, or the candidate that it voted for.
        term_vote: TermVote,
        /// The member's last entry.
        last: Option<EntryId>,
        /// True if the member votes for the candidate.
        granted: bool,
    },
    /// The reply to [`Request::Append`].
    Append(Appended),
    /// The reply to [`Request::TransferLeadership`].
    TransferLeadership {
        /// True if the member stands for election, or will vote for the member that does.
        accepted: bool,
    },
    /// The reply to [`Request::Install`].
    Install {
        /// The leader that the member follows. If that is a later leader than the sender, nothing was installed.
        term_vote: TermVote,
        /// The progress of the installation.
        progress: InstallProgress,
    },
}

/// The progress of a member that installs the leader's state.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum InstallProgress {
    /// The state is installed, or the member needs none.
    Installed,
    /// The member is still copying the state. Ask again.
    Installing,
    /// The member can't copy the state, and has logged the reason. Another offer may work.
    Failed,
}

/// The result of an append.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Appended {
    /// All entries are durable.
    All,
    /// The entries up to this one are durable. The member has no space for the others.
    UpTo(Option<EntryId>),
    /// The member does not have the entry before the first one. Send earlier entries.
    Conflict,
    /// The member knows a later leader or candidate.
    Superseded(TermVote),
}
