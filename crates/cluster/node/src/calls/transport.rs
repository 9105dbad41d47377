//! Sends Raft's messages over the connections between brokers.

use std::collections::BTreeSet;
use std::fmt;
use std::sync::{Arc, Weak};
use std::time::Duration;

use model::RaftGroupId;
use peer::{Message, Urgency};
use raft::MemberId;
use raft::transport::{Call, Request, Transport, Unreachable, decode_reply, encode_request};

use crate::calls::kinds;
use crate::calls::links::Links;
use crate::directory::sizes::Sizes;

/// The timeout for a reply. A member with a slow disk replies after two syncs: the one in progress, and its own.
const REPLY_TIMEOUT: Duration = Duration::from_secs(30);

/// The transport of this broker's Raft groups.
pub(crate) struct PeerTransport(Weak<Links>);

impl PeerTransport {
    pub(crate) fn over(links: &Arc<Links>) -> Arc<dyn Transport> {
        Arc::new(PeerTransport(Arc::downgrade(links)))
    }
}

impl Transport for PeerTransport {
    fn call(&self, group: RaftGroupId, to: MemberId, request: Request) -> Call {
        let unreachable = move |reason: String| Unreachable { to, reason };
        let peers = self.0.upgrade().and_then(|links| links.peers().cloned());
        let (head, parts) = encode_request(group, to, &request);
        // Votes and heartbeats must overtake entries, or a busy connection would cost the leader its lease. `raft`
        // relies on this order, see its `core/pipeline.rs`.
        let urgency = match &request {
            Request::Append(append) if !append.entries.is_empty() => Urgency::Bulk,
            Request::Install(_) => Urgency::Bulk,
            _ => Urgency::Urgent,
        };
        Box::pin(async move {
            let peers = peers.ok_or_else(|| unreachable("this broker is not in a cluster".to_owned()))?;
            let message = Message::new(head, parts);
            let call = peers.call_on(group.0 as usize, to.broker(), kinds::RAFT, urgency, message);
            let reply = call.with_timeout(REPLY_TIMEOUT).await.map_err(|err| unreachable(err.to_string()))?;
            decode_reply(reply).ok_or_else(|| unreachable("it responded in the format of another version".to_owned()))
        })
    }
}

impl fmt::Debug for PeerTransport {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("PeerTransport")
    }
}

/// Returns the configuration of a Raft group with a member on this broker.
pub(crate) fn raft_config(
    links: &Arc<Links>,
    sizes: Sizes,
    group: RaftGroupId,
    me: MemberId,
    bootstrap: BTreeSet<MemberId>,
) -> raft::Config {
    raft::Config {
        bootstrap,
        max_retained_bytes: sizes.retained_bytes,
        transport: PeerTransport::over(links),
        incarnation: links.incarnation,
        followed: links.followed.of(group),
        replication_thread: links.thread_of(group).map(|(_, thread)| thread.clone()),
        cadence: links.cadence,
        lateness: links.lateness.clone(),
        ..raft::Config::single(group, me)
    }
}
