//! The types that openraft is configured with. They are never stored or sent directly: `encoding` and `transport`
//! define the on-disk and wire formats.

use std::any::Any;
use std::cmp::Ordering;
use std::fmt::{self, Debug, Display, Formatter};
use std::sync::Arc;

use bytes::Bytes;
use journal::EntryId;
use model::Mutex;
use openraft::entry::{RaftEntry, RaftPayload};
use openraft::raft::responder::Responder;
use openraft::vote::RaftLeaderId;
use tokio::sync::{OwnedSemaphorePermit, oneshot};

use super::runtime::Runtime;
use crate::MemberId;

pub(super) type LogId = openraft::LogId<Term>;
pub(super) type Vote = openraft::Vote<Candidate>;
pub(super) type Membership = openraft::Membership<MemberId, ()>;
pub(super) type StoredMembership = openraft::StoredMembership<Term, Membership>;
pub(super) type SnapshotMeta = openraft::SnapshotMeta<Term, Membership>;
pub(super) type Snapshot = openraft::Snapshot<Term, Membership, Offer>;

/// The content of an openraft snapshot: the state machine's *offer* (a description of its state, from which another
/// member can copy that state), or the reason why it made none.
pub(crate) type Offer = Result<Bytes, Arc<str>>;

/// A state machine's response to a proposal, with its type erased. Only the proposer knows the type. This way openraft
/// is compiled once, instead of once for each state machine and each crate that has one.
pub(crate) type Response = Box<dyn Any + Send>;

/// The list of all these types, as openraft wants it.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Types;

impl openraft::RaftTypeConfig for Types {
    type D = Proposed;
    type R = EntryResponse;
    type NodeId = MemberId;
    type Node = ();
    type Term = u64;
    type LeaderId = Candidate;
    type Vote = Vote;
    type Membership = Membership;
    type MembershipEdit = openraft::ChangeMembers<MemberId, ()>;
    type Payload = Payload;
    type Entry = LogEntry;
    type AsyncRuntime = Runtime;
    type Responder<T>
        = OutcomeSender<T>
    where
        T: Send + 'static;
    type Batch<T>
        = openraft::impls::InlineBatch<T>
    where
        T: Send + 'static;
    type ErrorSource = openraft::impls::BoxedErrorSource;
}

/// A candidate of a term. This is standard Raft's leader id: a term has at most one leader, so that the term can serve
/// as Kafka's leader epoch.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Candidate {
    pub(super) term: u64,
    pub(super) voter: MemberId,
}

impl RaftLeaderId for Candidate {
    type Term = u64;
    type NodeId = MemberId;
    type Committed = Term;

    fn new(term: u64, voter: MemberId) -> Self {
        Candidate { term, voter }
    }

    fn term(&self) -> u64 {
        self.term
    }

    fn node_id(&self) -> &MemberId {
        &self.voter
    }

    fn to_committed(&self) -> Term {
        Term { term: self.term, node: self.voter.broker }
    }
}

/// Two candidates of one term can't be compared: neither may take the other's votes.
impl PartialOrd for Candidate {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        match self.term.cmp(&other.term) {
            Ordering::Equal => (self.voter == other.voter).then_some(Ordering::Equal),
            unequal => Some(unequal),
        }
    }
}

/// openraft compares a candidate with the leader of a term. They are never equal: see the order below.
impl PartialEq<Term> for Candidate {
    fn eq(&self, _: &Term) -> bool {
        false
    }
}

/// An elected leader ranks above all candidates of its term.
impl PartialOrd<Term> for Candidate {
    fn partial_cmp(&self, other: &Term) -> Option<Ordering> {
        Some(self.term.cmp(&other.term).then(Ordering::Less))
    }
}

impl Display for Candidate {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        write!(f, "T{}-N{}", self.term, self.voter)
    }
}

/// A term that has a leader. The leader's broker id is only for information. Since a term has one leader, the id never
/// decides an order.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) struct Term {
    pub(super) term: u64,
    pub(super) node: i32,
}

impl Display for Term {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        write!(f, "T{}-N{}", self.term, self.node)
    }
}

pub(super) fn log_id(id: EntryId) -> LogId {
    LogId::new(Term { term: id.term, node: id.node }, id.index)
}

pub(super) fn entry_id(id: LogId) -> EntryId {
    let Term { term, node } = *id.committed_leader_id();
    EntryId { term, node, index: id.index }
}

/// One log entry. Clones are cheap, since they share the bytes.
#[derive(Clone, Debug)]
pub(crate) struct LogEntry {
    pub(super) id: LogId,
    pub(super) payload: Payload,
}

impl LogEntry {
    /// Returns the memory that the entry takes.
    pub(super) fn memory_bytes(&self) -> usize {
        size_of::<Self>() + if let Payload::Proposed(bytes) = &self.payload { bytes.len() } else { 0 }
    }
}

impl RaftEntry for LogEntry {
    type CommittedLeaderId = Term;
    type Payload = Payload;

    fn new(id: LogId, payload: Payload) -> Self {
        LogEntry { id, payload }
    }

    fn log_id_parts(&self) -> (&Term, u64) {
        (self.id.committed_leader_id(), self.id.index)
    }

    fn get_membership(&self) -> Option<Membership> {
        self.payload.get_membership()
    }
}

impl Display for LogEntry {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}", self.id, self.payload)
    }
}

/// The content of an entry.
#[derive(Clone, Debug)]
pub(crate) enum Payload {
    /// The first entry of a leader, which has no content.
    Blank,
    /// A proposal.
    Proposed(Bytes),
    /// A new membership.
    Membership(Arc<Membership>),
}

impl RaftPayload for Payload {
    type D = Proposed;
    type Membership = Membership;

    fn blank() -> Self {
        Payload::Blank
    }

    fn with_normal(self, proposed: Proposed) -> Self {
        Payload::Proposed(proposed.0)
    }

    fn with_membership(self, membership: Membership) -> Self {
        Payload::Membership(Arc::new(membership))
    }

    fn get_membership(&self) -> Option<Membership> {
        match self {
            Payload::Membership(membership) => Some(Membership::clone(membership)),
            Payload::Blank | Payload::Proposed(_) => None,
        }
    }
}

impl Display for Payload {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        match self {
            Payload::Blank => f.write_str("blank"),
            Payload::Proposed(bytes) => write!(f, "{} bytes", bytes.len()),
            Payload::Membership(membership) => write!(f, "{membership}"),
        }
    }
}

/// The bytes of a proposal. They must not appear in logs, so only their length is printed.
pub(crate) struct Proposed(pub(crate) Bytes);

impl Debug for Proposed {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        write!(f, "{} bytes", self.0.len())
    }
}

impl Display for Proposed {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        Debug::fmt(self, f)
    }
}

/// The state machine's answer to an entry, empty for entries that are not proposals. openraft requires `Sync`, which a
/// response need not be. The mutex provides it, and is never locked.
pub(crate) struct EntryResponse(Mutex<Option<Response>>);

impl EntryResponse {
    pub(super) fn new(response: Option<Response>) -> Self {
        EntryResponse(Mutex::new(response))
    }

    pub(crate) fn into_inner(self) -> Option<Response> {
        self.0.into_inner()
    }
}

impl Debug for EntryResponse {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        f.write_str("EntryResponse")
    }
}

/// The channel for the outcome of a proposal. If it is dropped, the proposer learns that no outcome will come. The
/// proposal's bytes return to the budget in either case.
pub(crate) struct OutcomeSender<T> {
    pub(crate) sender: oneshot::Sender<T>,
    pub(crate) permit: OwnedSemaphorePermit,
}

impl<T> Responder<Types, T> for OutcomeSender<T>
where
    T: Send + 'static,
{
    fn on_complete(self, outcome: T) {
        // The proposer may have stopped waiting.
        self.sender.send(outcome).ok();
        drop(self.permit);
    }
}
