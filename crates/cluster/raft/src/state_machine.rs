//! The traits that the owner of a Raft group implements: [`StateMachine`] applies entries, [`CatchUp`] copies another
//! member's state to this broker.

use std::fmt::Debug;
use std::io;

use bytes::Bytes;
use futures::future::BoxFuture;
use journal::EntryId;
use model::RaftGroupId;

use crate::MemberId;

/// The position of a state machine in the log. It is stored with each checkpoint and returned at start.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Applied {
    /// The last entry that the state contains.
    pub id: EntryId,
    /// The group's members as of that entry, in this crate's encoding. The state machine stores the bytes and never
    /// reads them.
    pub membership: Bytes,
}

/// A guard on fetched state: nobody else may change the fetched files while it lives. It is dropped when the state is
/// installed, or when the member has to take a different one.
pub type Kept = Box<dyn Send>;

/// The future of a [`CatchUp::fetch`].
pub type Fetching = BoxFuture<'static, io::Result<Kept>>;

/// The future of a [`CatchUp::admit`]. Its result is `None` without space, or a guard that is dropped once the entries are written.
pub type Admitting<'a> = BoxFuture<'a, Option<Box<dyn Send + 'a>>>;

/// The error inside the `io::Error` of a [`CatchUp::fetch`] whose offer lacks a part of this member's state. The member then
/// [stops](crate::Group::is_contradicted).
#[derive(Debug, thiserror::Error)]
#[error("{0} has records here that the leader lacks")]
pub struct Conflict(pub String);

/// Copies the state that another member offers to this broker.
pub trait CatchUp: Send + Sync + Debug + 'static {
    /// Copies from the leader's broker the parts of an [offer](StateMachine::offer) that this broker lacks. The copy is
    /// stored beside the current state, which stays in use and may change meanwhile. [`StateMachine::install`] follows.
    ///
    /// `index` is that of the last entry in the offered state.
    ///
    /// The call may take long. It is repeated after an error, a restart or a change of leader, and need not fetch again
    /// what it has already. The future is dropped when the member has to take a different state.
    fn fetch(&self, group: RaftGroupId, from: MemberId, index: u64, offer: Bytes) -> Fetching;

    /// Reserves space for `bytes` of new proposals on this follower, and may wait for it for some seconds. If there is none, and
    /// the other members commit them, the leader offers its state instead.
    fn admit(&self, _group: RaftGroupId, _bytes: usize, _are_committed: bool) -> Admitting<'_> {
        Box::pin(async { Some(Box::new(()) as _) })
    }

    /// Returns the bytes that this leader may retain for a member that is catching up, in addition to
    /// [`Config::max_retained_bytes`](crate::Config::max_retained_bytes). Must not block.
    fn extra_retained_bytes(&self) -> u64 {
        0
    }
}

/// A deterministic state machine: replicas that applied the same entries have the same state.
///
/// All methods run on the group's worker, one after another.
pub trait StateMachine: Send + 'static {
    /// The response of an apply to its proposer.
    type Response: Send + Debug + 'static;

    /// Returns the position of the last durable checkpoint, or `None` on an empty directory. It is called once, at
    /// start. Later entries are then applied again, so state after the checkpoint must already be removed.
    fn applied(&self) -> Option<Applied>;

    /// Applies one proposal. It may block on files, but it must not fail: admission reserves enough room on the disk
    /// before an entry is proposed.
    ///
    /// Returns `None` if the disk rejects the write anyway. The same entry is then retried before each checkpoint.
    /// Later entries wait in the journal until a retry succeeds.
    fn apply(&mut self, id: EntryId, payload: &Bytes) -> Option<Self::Response>;

    /// Called when a new leader's first entry is applied. `id.term` is the new term, and `id.node` its leader.
    fn term_started(&mut self, id: EntryId);

    /// Captures the state for a checkpoint at `applied`, and returns the blocking part of the work: sync the files,
    /// then commit the manifest with `applied` in it.
    ///
    /// That part runs through [`model::Executor::blocking`] while further entries are applied. Entries up to
    /// `applied.id` are purged from the journal once it has succeeded. Only one checkpoint runs at a time.
    fn checkpoint(&mut self, applied: Applied) -> Box<dyn FnOnce() -> io::Result<()> + Send>;

    /// Returns true if a checkpoint has work to do even if no entry was applied since the last one.
    fn needs_checkpoint(&self) -> bool {
        false
    }

    /// On the leader: returns an *offer*, a description of the current state for a member that lacks purged entries.
    /// The state machine retains the files that the member will fetch for a while. Only
    /// [`CatchUp::fetch`](crate::CatchUp::fetch) and [`install`](Self::install) interpret the returned bytes.
    ///
    /// An error is only logged, and the offer is asked for again later.
    fn offer(&mut self) -> io::Result<Bytes> {
        Err(io::Error::new(io::ErrorKind::Unsupported, "this state machine offers no state"))
    }

    /// At the member that was behind: replaces the whole state with the state that was fetched for an offer.
    ///
    /// The new state and `applied` must be durable when this returns, since entries are purged from the journal right
    /// after. A crash before that must leave the old state. An error ends the group until a restart.
    fn install(&mut self, applied: Applied, offer: Bytes) -> io::Result<()> {
        let _ = (applied, offer);
        Err(io::Error::new(io::ErrorKind::Unsupported, "this state machine takes no state"))
    }
}
