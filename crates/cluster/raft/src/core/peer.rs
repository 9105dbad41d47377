//! The connection to one other member, over the group's transport.

use std::future::Future;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use journal::{EntryId, GroupState};
use openraft::AnyError;
use openraft::errors::{RPCError, Unreachable};

use super::encoding::decode_vote;
use super::progress::Moment;
use super::types::Types;
use super::{SharedMember, messages};
use crate::MemberId;
use crate::transport::{Append, Appended, Reply, Request};

/// The payload bytes from which it pays to ask a member if it has the entries already.
const MIN_BYTES_TO_ASK: usize = 64 << 10;

/// The connection to one member.
pub(crate) struct Peer {
    pub(super) target: MemberId,
    pub(super) shared: Arc<SharedMember>,
    /// True once the member is known to lack entries of earlier terms.
    is_behind: AtomicBool,
    /// A limit for each call that is shorter than the transport's.
    timeout: Option<Duration>,
}

impl Peer {
    pub(super) fn new(target: MemberId, shared: Arc<SharedMember>) -> Self {
        Peer { target, shared, is_behind: AtomicBool::new(false), timeout: None }
    }

    pub(super) fn with_timeout(self, timeout: Duration) -> Self {
        Peer { timeout: Some(timeout), ..self }
    }

    /// Sends a request and reads the reply. Any failure is reported as "unreachable", so that openraft waits before the
    /// next call.
    pub(super) fn call<T>(
        &self,
        request: Request,
        read: impl FnOnce(Reply) -> Option<T>,
    ) -> impl Future<Output = Result<T, RPCError<Types>>> {
        let Peer { target, timeout, .. } = *self;
        let call =
            self.shared.check_not_hung().map(|()| self.shared.transport.call(self.shared.group, target, request));
        async move {
            let unreachable = |reason: String| RPCError::Unreachable(Unreachable::new(&AnyError::error(reason)));
            let call = call.map_err(unreachable)?;
            let reply = match timeout {
                Some(limit) => {
                    tokio::time::timeout(limit, call).await.map_err(|error| unreachable(error.to_string()))?
                }
                None => call.await,
            };
            let reply = reply.map_err(|error| unreachable(error.to_string()))?;
            read(reply).ok_or_else(|| unreachable(format!("voter {target} sent an unexpected response")))
        }
    }

    /// Sends entries, or a heartbeat without entries. A member that accepts the append votes for no other candidate for
    /// one lease period, counted from when the append was sent. So the send time is recorded here. openraft's own
    /// record is unsuitable: it also credits a response to later appends that end with the same entry.
    pub(super) async fn append(&self, mut append: Append) -> Result<Appended, RPCError<Types>> {
        let (term, sent) = (append.term_vote.term, Moment::now(&*self.shared.clock));
        let last = append.entries.last().map(|entry| entry.id).or(append.previous);
        // openraft sends only commits of this member's own terms. A follower with a full disk would take all older entries
        // for uncommitted ones, and store them.
        if append.committed.is_none_or(|id| id.term < term) {
            let GroupState { vote, committed, .. } = self.shared.log.state();
            // A deposed leader may have learned of commits that replace entries of its term.
            if vote.as_deref().and_then(decode_vote).is_some_and(|vote| vote.leader_id.term == term) {
                append.committed = append.committed.max(committed);
            }
        }
        let committed = append.committed;
        let appended = self.call(Request::Append(append), messages::appended).await?;
        if let Appended::UpTo(stored) = appended
            && EntryId::index_after(stored) < EntryId::index_after(committed)
        {
            self.shared.give_up_refused(EntryId::index_after(stored), self.target);
        }
        if !matches!(appended, Appended::Superseded(_)) {
            let confirmed = EntryId::index_after(last.filter(|_| appended == Appended::All));
            self.shared.progress.lock().answered(term, self.target, sent, confirmed);
        }
        Ok(appended)
    }

    /// Returns how many of an append's first entries the member probably has, if they are large. If a member lacks
    /// a new leader's last entries, openraft searches for the end of its log by sending entries of earlier terms again.
    pub(super) fn probably_stored(&self, append: &Append) -> Option<usize> {
        let count = append.entries.partition_point(|entry| entry.id.term < append.term_vote.term);
        let bytes: usize = append.entries[..count].iter().map(|entry| entry.payload.len()).sum();
        (bytes >= MIN_BYTES_TO_ASK && !self.is_behind.load(Ordering::Relaxed)).then_some(count)
    }

    /// Like [`Self::append`], but leaves out the first `count` entries if the member has them. It asks with an append
    /// that has no entries, and follows the last of them.
    pub(super) async fn append_missing(&self, mut append: Append, count: usize) -> Result<Appended, RPCError<Types>> {
        let previous = Some(append.entries[count - 1].id);
        match self.append(Append { previous, entries: Vec::new(), ..append }).await? {
            Appended::All if count == append.entries.len() => Ok(Appended::All),
            Appended::All => self.append(Append { previous, entries: append.entries.split_off(count), ..append }).await,
            Appended::Conflict | Appended::UpTo(_) => {
                self.is_behind.store(true, Ordering::Relaxed);
                self.append(append).await
            }
            superseded @ Appended::Superseded(_) => Ok(superseded),
        }
    }
}
