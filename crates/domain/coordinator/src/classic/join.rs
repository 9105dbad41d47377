//! JoinGroup in a classic group.
//!
//! | client | state of the group | result |
//! |---|---|---|
//! | new, dynamic | any | gets its member id first (KIP-394); before version 4 it joins at once |
//! | new, static | any | joins; if its instance id is known, it replaces that member (see `static_join`) |
//! | pending (has its member id) | any | joins |
//! | member | PreparingRebalance | has joined the next generation |
//! | member, unchanged | CompletingRebalance | gets the same response again, as it may have missed the first |
//! | member, unchanged | Stable | gets the same response again; the *leader* always starts a rebalance, as partitions may have been added |
//! | member with new protocols or metadata | CompletingRebalance, Stable | starts a rebalance |
//!
//! A full group rejects new clients first, and a static member that comes back without its member id (see `has_space`).
//!
//! A JoinGroup that starts a rebalance, or joins one, waits for the end of the join phase (see `rebalance`).

use std::sync::Arc;

use model::ErrorCode;
use uuid::Builder;

use super::config::{MAX_PENDING_MEMBERS, NEW_MEMBER_JOIN_TIMEOUT_MS};
use super::group::Group;
use super::member::Member;
use super::request::JoinRequest;
use super::step::StepContext;
use super::{CallerId, GroupState, JoinReply, JoinedMember, Reply};

impl StepContext<'_> {
    pub(super) fn join(&mut self, group: &mut Group, caller: CallerId, request: JoinRequest) {
        if !self.has_space(group, &request.member_id) {
            self.reject_to_full_group(group, caller, &request.member_id);
        } else if !group.supports(&request.protocol_type, &request.protocols) {
            self.reject_join(caller, ErrorCode::InconsistentGroupProtocol, &request.member_id);
        } else if request.member_id.is_empty() {
            self.join_without_id(group, caller, request);
        } else {
            self.join_with_id(group, caller, request);
        }
    }

    /// Answers a JoinGroup with an error. `member_id` goes into the response.
    pub(super) fn reject_join(&mut self, caller: CallerId, error: ErrorCode, member_id: &str) {
        self.reply(caller, Reply::Join(JoinReply::error(error, member_id)));
    }

    /// Checks `group.max.size`. During a rebalance, only the members that have rejoined are counted. So if a group is
    /// too large, the last members to join are rejected.
    fn has_space(&self, group: &Group, member_id: &str) -> bool {
        match group.state {
            GroupState::Empty | GroupState::Dead => true,
            GroupState::PreparingRebalance => {
                let waits = group.members.get(member_id).is_some_and(|member| member.joining.is_some());
                waits || group.joined() < self.config.max_size
            }
            GroupState::CompletingRebalance | GroupState::Stable => {
                group.members.contains_key(member_id) || group.members.len() < self.config.max_size
            }
        }
    }

    /// Rejects a client because the group is full. If the client was a member, it is removed, so the rebalance does not
    /// wait for it.
    fn reject_to_full_group(&mut self, group: &mut Group, caller: CallerId, member_id: &str) {
        self.end_session(group, member_id);
        group.remove(member_id);
        self.reject_join(caller, ErrorCode::GroupMaxSizeReached, "");
        self.complete_if_all_joined(group);
    }

    fn join_without_id(&mut self, group: &mut Group, caller: CallerId, request: JoinRequest) {
        let replaced = request.instance_id.as_ref().and_then(|instance| group.static_members.get(instance)).cloned();
        let name = request.instance_id.as_deref().unwrap_or(&request.client_id);
        let id: Arc<str> = format!("{name}-{}", Builder::from_random_bytes(self.random.bytes()).into_uuid()).into();
        match replaced {
            Some(old_id) => self.rejoin_static(group, caller, &old_id, &id, request),
            None if request.instance_id.is_none() && request.member_id_required => {
                self.add_pending_member(group, caller, id, request.session_timeout_ms);
            }
            None => self.add_member(group, caller, id, request),
        }
    }

    /// Gives a member id to a client before it joins (KIP-394). Otherwise a client that never gets the response to its
    /// first JoinGroup would leave a dead member behind.
    fn add_pending_member(&mut self, group: &mut Group, caller: CallerId, id: Arc<str>, session_timeout_ms: i32) {
        if group.pending.len() >= MAX_PENDING_MEMBERS {
            return self.reject_join(caller, ErrorCode::GroupMaxSizeReached, "");
        }
        self.start_session(group, &id, self.in_ms(session_timeout_ms));
        self.reject_join(caller, ErrorCode::MemberIdRequired, &id);
        group.pending.insert(id);
    }

    /// Adds a new member, which makes the group rebalance.
    fn add_member(&mut self, group: &mut Group, caller: CallerId, id: Arc<str>, request: JoinRequest) {
        // The delay of a group's first rebalance is extended as long as more members join.
        if let Some(delay) = &mut group.initial_delay {
            delay.someone_joined = true;
        }
        if group.members.is_empty() {
            group.protocol_type = Some(request.protocol_type.clone());
        }
        group.add(Member::new(id.clone(), caller, request));
        self.start_session(group, &id, self.in_ms(NEW_MEMBER_JOIN_TIMEOUT_MS));
        self.rebalance(group);
    }

    fn join_with_id(&mut self, group: &mut Group, caller: CallerId, request: JoinRequest) {
        let id = request.member_id.clone();
        if group.pending.contains(&*id) {
            return match request.instance_id {
                // Only dynamic members get ids before they join. The error is Kafka's.
                Some(_) => self.reject_join(caller, ErrorCode::UnknownServerError, &id),
                None => self.add_member(group, caller, id.as_str().into(), request),
            };
        }
        if let Err(error) = group.validate(&id, request.instance_id.as_deref()) {
            return self.reject_join(caller, error, &id);
        }
        let unchanged = group.members.get(&*id).is_some_and(|member| member.matches(&request.protocols));
        // True if the current generation's response still applies to the member, whether it received that response or
        // missed it.
        let is_still_valid = match group.state {
            GroupState::CompletingRebalance => unchanged,
            GroupState::Stable => unchanged && !group.is_leader(&id),
            GroupState::Empty | GroupState::PreparingRebalance | GroupState::Dead => false,
        };
        if is_still_valid {
            let reply = self.join_reply(group, &id);
            return self.reply(caller, Reply::Join(reply));
        }
        let (_, older) = group.update(&id, caller, request);
        self.answer_older_join(older, &id);
        self.rebalance(group);
    }

    /// Rejects a member's earlier JoinGroup that a new one has superseded. A client sends JoinGroup again after it
    /// loses its connection.
    pub(super) fn answer_older_join(&mut self, older: Option<CallerId>, member_id: &str) {
        if let Some(older) = older {
            self.reject_join(older, ErrorCode::RebalanceInProgress, member_id);
        }
    }

    /// Returns the response for a member of the present generation.
    pub(super) fn join_reply(&self, group: &Group, member_id: &str) -> JoinReply {
        JoinReply {
            error: ErrorCode::None,
            generation: group.generation,
            protocol_type: group.protocol_type.clone(),
            protocol: group.protocol.clone(),
            leader: group.leader.as_deref().unwrap_or_default().to_owned(),
            skip_assignment: false,
            member_id: member_id.to_owned(),
            members: if group.is_leader(member_id) { joined_members(group) } else { Vec::new() },
        }
    }
}

fn joined_members(group: &Group) -> Vec<JoinedMember> {
    let protocol = group.protocol.as_deref();
    let joined = |member: &Member| JoinedMember {
        member_id: member.id.to_string(),
        instance_id: member.instance_id.clone(),
        metadata: member.metadata(protocol).cloned().unwrap_or_default(),
    };
    group.members.values().map(joined).collect()
}
