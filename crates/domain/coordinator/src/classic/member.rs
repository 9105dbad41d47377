//! One member of a classic group in memory.

use std::sync::Arc;

use bytes::Bytes;
use model::ErrorCode;

use super::request::{JoinRequest, Protocol};
use super::{CallerId, DescribedMember, JoinReply, Outbox, Reply, SyncReply};
use crate::store::StoredMember;

/// A member of a classic group in memory. [`StoredMember`] is the part that is written.
pub(super) struct Member {
    pub(super) id: Arc<str>,
    pub(super) instance_id: Option<String>,
    pub(super) client_id: String,
    pub(super) client_host: String,
    pub(super) session_timeout_ms: i32,
    /// The end of the session, which [`Member::extend_session`] sets. The session's timer may fire earlier, and is then
    /// set again.
    pub(super) session_ends_ms: i64,
    pub(super) rebalance_timeout_ms: i32,
    /// The assignment protocols that the member supports, the preferred one first.
    pub(super) protocols: Vec<Protocol>,
    /// The latest assignment. Empty before the first one, and after an aborted sync phase.
    pub(super) assignment: Bytes,
    /// The member's JoinGroup, while it waits: for the end of the join phase, or for the write of a static member's new
    /// id. Meanwhile the member counts as joined.
    pub(super) joining: Option<CallerId>,
    /// The member's SyncGroup, while it waits for the assignment.
    pub(super) syncing: Option<CallerId>,
    /// True until the member has joined its first generation, or, for a static member, until another process replaces
    /// it. While this is true, the session can expire even though the member is waiting for a response
    /// ([`NEW_MEMBER_JOIN_TIMEOUT_MS`](super::config::NEW_MEMBER_JOIN_TIMEOUT_MS)).
    pub(super) is_new: bool,
}

impl Member {
    pub(super) fn new(id: Arc<str>, caller: CallerId, request: JoinRequest) -> Self {
        Member {
            id,
            session_timeout_ms: request.session_timeout_ms,
            session_ends_ms: i64::MIN, // without a heartbeat yet, only the session's timer counts
            rebalance_timeout_ms: rebalance_timeout(&request),
            protocols: copy_protocols(request.protocols),
            instance_id: request.instance_id,
            client_id: request.client_id,
            client_host: request.client_host,
            assignment: Bytes::new(),
            joining: Some(caller),
            syncing: None,
            is_new: true,
        }
    }

    /// Creates a member of a stable group from its stored form. The member gets only the group's chosen protocol,
    /// because the store holds no metadata for other protocols.
    pub(super) fn load(stored: &StoredMember, protocol: &str) -> Self {
        Member {
            id: stored.member_id.as_str().into(),
            instance_id: stored.instance_id.clone(),
            client_id: stored.client_id.clone(),
            client_host: stored.client_host.clone(),
            session_timeout_ms: stored.session_timeout_ms,
            session_ends_ms: i64::MIN, // as for a new member
            rebalance_timeout_ms: stored.rebalance_timeout_ms,
            protocols: vec![Protocol { name: protocol.to_owned(), metadata: stored.subscription.clone() }],
            assignment: stored.assignment.clone(),
            joining: None,
            syncing: None,
            is_new: false,
        }
    }

    pub(super) fn is_static(&self) -> bool {
        self.instance_id.is_some()
    }

    pub(super) fn extend_session(&mut self, now_ms: i64) {
        self.session_ends_ms = now_ms.saturating_add(i64::from(self.session_timeout_ms.max(0)));
    }

    /// Answers the member's waiting requests with an error. Used when its group is about to be dropped from memory.
    pub(super) fn answer_with_error(&self, error: ErrorCode, outbox: &mut Outbox) {
        if let Some(caller) = self.joining {
            outbox.reply(caller, Reply::Join(JoinReply::error(error, &self.id)));
        }
        if let Some(caller) = self.syncing {
            outbox.reply(caller, Reply::Sync(SyncReply::error(error)));
        }
    }

    /// Returns true if the member's session can't expire, because the member is waiting for a response from the broker.
    /// A new member's session can still expire, see `is_new`.
    pub(super) fn needs_no_heartbeats(&self) -> bool {
        !self.is_new && (self.joining.is_some() || self.syncing.is_some())
    }

    /// Returns true if these are the member's protocols, in the same order. The order matters, because the member votes
    /// for the first protocol that all members support.
    pub(super) fn matches(&self, protocols: &[Protocol]) -> bool {
        self.protocols == protocols
    }

    /// Returns the member's metadata for a protocol. `None` if the group has not chosen a protocol, or the member does
    /// not support it.
    pub(super) fn metadata(&self, protocol: Option<&str>) -> Option<&Bytes> {
        let protocol = self.protocols.iter().find(|own| Some(own.name.as_str()) == protocol)?;
        Some(&protocol.metadata)
    }

    pub(super) fn describe(&self, protocol: Option<&str>) -> DescribedMember {
        DescribedMember {
            member_id: self.id.to_string(),
            instance_id: self.instance_id.clone(),
            client_id: self.client_id.clone(),
            client_host: self.client_host.clone(),
            metadata: self.metadata(protocol).cloned().unwrap_or_default(),
            assignment: self.assignment.clone(),
        }
    }

    /// Returns the member's stored form. `assignment` is an argument, because a new assignment is written before the
    /// member gets it.
    pub(super) fn stored(&self, protocol: Option<&str>, assignment: Bytes) -> StoredMember {
        StoredMember {
            member_id: self.id.to_string(),
            instance_id: self.instance_id.clone(),
            client_id: self.client_id.clone(),
            client_host: self.client_host.clone(),
            rebalance_timeout_ms: self.rebalance_timeout_ms,
            session_timeout_ms: self.session_timeout_ms,
            subscription: self.metadata(protocol).cloned().unwrap_or_default(),
            assignment,
        }
    }
}

/// Returns the rebalance timeout. The oldest clients send only a session timeout, which is then used for both.
pub(super) fn rebalance_timeout(request: &JoinRequest) -> i32 {
    if request.rebalance_timeout_ms < 0 { request.session_timeout_ms } else { request.rebalance_timeout_ms }
}

/// Copies the protocols of a request, so that the member does not keep the request's frame in memory. Of several with
/// the same name, only the first is kept.
pub(super) fn copy_protocols(protocols: Vec<Protocol>) -> Vec<Protocol> {
    let mut retained: Vec<Protocol> = Vec::with_capacity(protocols.len());
    let mut names = std::collections::BTreeSet::new();
    for Protocol { name, metadata } in protocols {
        if names.insert(name.clone()) {
            retained.push(Protocol { name, metadata: Bytes::copy_from_slice(&metadata) });
        }
    }
    retained
}
