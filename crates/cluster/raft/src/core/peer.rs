//! The connection to one other member, over the group's transport.

use std::future::Future;
use std::sync::Arc;

use journal::EntryId;
use openraft::AnyError;
use openraft::errors::{RPCError, Unreachable};

use super::progress::Moment;
use super::types::Types;
use super::{SharedMember, messages};
use crate::MemberId;
use crate::transport::{Append, Appended, Reply, Request};

/// The connection to one member.
pub(crate) struct Peer {
    pub(super) target: MemberId,
    pub(super) shared: Arc<SharedMember>,
}

impl Peer {
    /// Sends a request and reads the reply. Any failure is reported as "unreachable", so that openraft waits before the
    /// next call.
    pub(super) fn call<T>(
        &self,
        request: Request,
        read: impl FnOnce(Reply) -> Option<T>,
    ) -> impl Future<Output = Result<T, RPCError<Types>>> {
        let target = self.target;
        let call =
            self.shared.check_not_hung().map(|()| self.shared.transport.call(self.shared.group, target, request));
        async move {
            let unreachable = |reason: String| RPCError::Unreachable(Unreachable::new(&AnyError::error(reason)));
            let reply = call.map_err(unreachable)?.await.map_err(|error| unreachable(error.to_string()))?;
            read(reply).ok_or_else(|| unreachable(format!("voter {target} sent an unexpected response")))
        }
    }

    /// Sends entries, or a heartbeat without entries. A member that accepts the append votes for no other candidate for
    /// one lease period, counted from when the append was sent. So the send time is recorded here. openraft's own
    /// record is unsuitable: it also credits a response to later appends that end with the same entry.
    pub(super) async fn append(&self, append: Append) -> Result<Appended, RPCError<Types>> {
        let (term, sent) = (append.term_vote.term, Moment::now(&*self.shared.clock));
        let last = append.entries.last().map(|entry| entry.id).or(append.previous);
        let appended = self.call(Request::Append(append), messages::appended).await?;
        if !matches!(appended, Appended::Superseded(_)) {
            let confirmed = EntryId::index_after(last.filter(|_| appended == Appended::All));
            self.shared.progress.lock().answered(term, self.target, sent, confirmed);
        }
        Ok(appended)
    }
}
