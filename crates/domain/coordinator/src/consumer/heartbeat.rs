//! ConsumerGroupHeartbeat and ShareGroupHeartbeat, and the parts that StreamsGroupHeartbeat shares with them. With a
//! heartbeat, a member joins, keeps its session alive, reports the partitions that it has revoked, or leaves.

use std::collections::BTreeSet;
use std::sync::Arc;

use internal_topic::MAX_STRING_BYTES;
use model::ErrorCode;

use super::draft::{AWAY, Draft};
use super::rejection::{Rejection, reject};
use crate::cluster::GroupSettings;
use crate::group_type::GroupType;
use crate::reply::ConsumerHeartbeatReply;
use crate::request::ConsumerHeartbeatRequest;
use crate::store::{ConsumerGroup, ConsumerMember, CurrentAssignment, MemberProfile, MemberState, TopicPartition};

/// The member epochs by which a request joins the group or leaves it (KIP-848). With [`AWAY`], a static member leaves
/// for a while.
pub(super) const JOIN: i32 = 0;
const LEAVE: i32 = -1;

/// The heartbeat interval of a member that is waiting for partitions. With the usual 5 s, partitions would go unread
/// for that long after another member has revoked them.
pub(super) const WAITING_HEARTBEAT_MS: i32 = 500;

impl Draft<'_> {
    /// Executes a heartbeat. A rejection must leave the draft unchanged, because other requests share the draft.
    pub(super) fn heartbeat(
        &mut self,
        request: &ConsumerHeartbeatRequest,
    ) -> Result<ConsumerHeartbeatReply, Rejection> {
        if request.epoch < JOIN {
            return self.depart(request);
        }
        if let Some(reported) = &request.streams {
            return self.streams_heartbeat(request, reported);
        }
        let id: Arc<str> = match &*request.member_id {
            "" => self.new_member_id(),
            id => id.into(),
        };
        let owned: Option<BTreeSet<TopicPartition>> =
            request.owned.as_ref().map(|owned| owned.iter().copied().collect());
        if request.epoch == JOIN {
            self.admit(&id, request)?;
        } else {
            let member = self.find_member(&id, request.instance_id.as_deref())?;
            let owns_only_assigned = || {
                let owned = owned.as_ref();
                owned.is_some_and(|owned| owned.iter().all(|partition| member.current.assigned.contains_key(partition)))
            };
            check_epoch(self.group.group_type, &member.current, request.epoch, owns_only_assigned)?;
        }
        let before = self.group.members.get(&id).map(|member| member.current.clone()).unwrap_or_default();
        self.visible = Some(request.visible.clone());
        let has_changed = self.put_profile(&id, self.updated_profile(&id, request));
        self.refresh(has_changed);
        self.assign_if_due();
        self.advance(&id, owned.as_ref(), has_changed);
        let current = &self.group.members[&id].current;
        let is_new_assignment = !before.assigned.keys().eq(current.assigned.keys());
        let assigned = (is_new_assignment || is_full(request)).then(|| current.assigned.keys().copied().collect());
        let (member_id, epoch) = (Some(id.to_string()), current.epoch);
        let heartbeat_interval_ms = self.next_heartbeat_in_ms(&id);
        Ok(ConsumerHeartbeatReply {
            error: ErrorCode::None,
            message: None,
            member_id,
            epoch,
            heartbeat_interval_ms,
            assigned,
            streams: None,
        })
    }

    /// Returns the time until a member's next heartbeat. A member that waits for partitions or for the next assignment
    /// sends it earlier than usual.
    pub(super) fn next_heartbeat_in_ms(&self, id: &str) -> i32 {
        let usual_ms = self.settings.heartbeat_interval_ms;
        let is_revoking = self.group.members[id].current.state == MemberState::Unrevoked;
        if is_revoking || self.is_settled(id) {
            return usual_ms; // a member reports at once what it has given back
        }
        let waits_ms = if self.group.epoch == self.group.target_epoch {
            WAITING_HEARTBEAT_MS
        } else {
            i32::try_from(self.assignment_due_in_ms()).unwrap_or(i32::MAX).max(1)
        };
        waits_ms.min(usual_ms)
    }

    /// Checks that a member may join. A static member replaces the existing member with the same instance id, if the
    /// existing member has left temporarily or speaks the classic protocol (a classic client can't announce a temporary
    /// leave).
    pub(super) fn admit(&mut self, id: &Arc<str>, request: &ConsumerHeartbeatRequest) -> Result<(), Rejection> {
        let Some(instance_id) = request.instance_id.as_deref() else { return self.check_space(id) };
        let Some((old_id, old)) = self.group.static_member(instance_id) else { return self.check_space(id) };
        if old_id == id {
            return Ok(());
        }
        if old.profile.classic.is_none() && old.current.epoch != AWAY {
            let message = format!(
                "Static member {id} with instance id {instance_id} cannot join the group because the instance id is \
                 owned by {old_id} member."
            );
            return reject(ErrorCode::UnreleasedInstanceId, message);
        }
        let old_id = old_id.clone();
        self.replace(&old_id, id);
        Ok(())
    }

    /// Returns the member with this id, as the function [`find_member`] does.
    pub(super) fn find_member(&self, id: &str, instance_id: Option<&str>) -> Result<&Arc<ConsumerMember>, Rejection> {
        find_member(&self.group, self.name, id, instance_id)
    }

    /// Returns a member's profile with the changes that the request reports.
    pub(super) fn updated_profile(&self, id: &str, request: &ConsumerHeartbeatRequest) -> MemberProfile {
        let old = self.group.members.get(id).map(|member| member.profile.clone()).unwrap_or_default();
        MemberProfile {
            instance_id: request.instance_id.clone().or(old.instance_id),
            rack_id: request.rack_id.clone().or(old.rack_id),
            client_id: request.client_id.clone(),
            client_host: request.client_host.clone(),
            topics: request.topics.as_ref().map_or(old.topics, |topics| topics.iter().cloned().collect()),
            pattern: request.pattern.clone().or(old.pattern).filter(|pattern| !pattern.is_empty()),
            rebalance_timeout_ms: request.rebalance_timeout_ms.unwrap_or(old.rebalance_timeout_ms),
            assignor: request.assignor.clone().or(old.assignor),
            classic: None, // from this request on, the member speaks the new protocol
            streams: old.streams,
        }
    }

    /// Handles a member that leaves. A static member that will come back ([`AWAY`]) keeps its place and its partitions
    /// until its session ends.
    fn depart(&mut self, request: &ConsumerHeartbeatRequest) -> Result<ConsumerHeartbeatReply, Rejection> {
        let member = self.find_member(&request.member_id, request.instance_id.as_deref())?.clone();
        if request.epoch == LEAVE {
            self.remove(&request.member_id);
            self.raise_epoch();
        } else {
            let id: Arc<str> = request.member_id.as_str().into();
            // The member has stopped, so it has released everything that it had to revoke.
            let current = CurrentAssignment { epoch: AWAY, state: MemberState::Stable, ..member.current.clone() };
            let (revoking, revoking_tasks) = Default::default();
            self.put_current(&id, CurrentAssignment { revoking, revoking_tasks, ..current });
        }
        if request.streams.as_ref().is_some_and(|reported| reported.stops_all) {
            self.streams.stop_all(&request.member_id);
        }
        Ok(ConsumerHeartbeatReply {
            error: ErrorCode::None,
            message: None,
            member_id: Some(request.member_id.clone()),
            epoch: request.epoch,
            heartbeat_interval_ms: 0,
            assigned: None,
            streams: None,
        })
    }
}

/// Returns the member with this id. Fails if there is none, or if another process has replaced the static member.
pub(super) fn find_member<'a>(
    group: &'a ConsumerGroup,
    name: &str,
    id: &str,
    instance_id: Option<&str>,
) -> Result<&'a Arc<ConsumerMember>, Rejection> {
    if let Some(instance_id) = instance_id {
        return match group.static_member(instance_id) {
            None => reject(ErrorCode::UnknownMemberId, format!("Instance id {instance_id} is unknown.")),
            Some((current, _)) if **current != *id => {
                let message =
                    format!("Static member {id} with instance id {instance_id} was fenced by member {current}.");
                reject(ErrorCode::FencedInstanceId, message)
            }
            Some((_, member)) => Ok(member),
        };
    }
    match group.members.get(id) {
        Some(member) => Ok(member),
        None => reject(ErrorCode::UnknownMemberId, format!("Member {id} is not a member of group {name}.")),
    }
}

/// Checks the epoch in a heartbeat that neither joins nor leaves. A member that missed the response with its current
/// epoch may send the previous epoch, if it owns no partitions beyond its current assignment (`owns_only_assigned`).
pub(super) fn check_epoch(
    group_type: GroupType,
    current: &CurrentAssignment,
    received: i32,
    owns_only_assigned: impl FnOnce() -> bool,
) -> Result<(), Rejection> {
    let (known, relation) = (current.epoch, if received > current.epoch { "greater" } else { "smaller" });
    if current.state != MemberState::Unknown
        && (received == known || (received < known && received == current.previous_epoch && owns_only_assigned()))
    {
        return Ok(());
    }
    let message = format!(
        "The {} group member has a {relation} member epoch ({received}) than the one known by the group coordinator \
         ({known}). The member must abandon all its partitions and rejoin.",
        group_type.name()
    );
    reject(ErrorCode::FencedMemberEpoch, message)
}

/// Returns true if a request has all fields, even unchanged ones. Clients send such a request when they join, and after an
/// error. They then need to know their whole assignment.
fn is_full(request: &ConsumerHeartbeatRequest) -> bool {
    let subscribes = request.topics.is_some() || request.pattern.is_some();
    let has_other_fields = match request.group_type {
        GroupType::Share => true, // it has none
        _ => request.rebalance_timeout_ms.is_some() && request.owned.is_some(),
    };
    request.epoch == JOIN || (subscribes && has_other_fields)
}

/// The fast path for the most frequent request, a heartbeat that changes nothing. Returns the reply, or `None` for any
/// other heartbeat. The reply must be the same as that of [`Draft::heartbeat`].
pub(super) fn steady(
    group: &ConsumerGroup,
    request: &ConsumerHeartbeatRequest,
    settings: &GroupSettings,
) -> Option<ConsumerHeartbeatReply> {
    let member = group.members.get(&*request.member_id)?;
    let (profile, current) = (&member.profile, &member.current);
    let is_settled = current.state == MemberState::Stable
        && [group.epoch, group.target_epoch, request.epoch].iter().all(|&epoch| epoch == current.epoch);
    let same = |reported: &Option<String>, known: &Option<String>| reported.is_none() || reported == known;
    let same_topics = request.topics.as_ref().is_none_or(|topics| {
        topics.iter().all(|topic| profile.topics.contains(topic)) && topics.len() == profile.topics.len()
    });
    let is_known = same_topics
        && same(&request.instance_id, &profile.instance_id)
        && same(&request.rack_id, &profile.rack_id)
        && same(&request.assignor, &profile.assignor)
        && same(&request.pattern.clone().filter(|pattern| !pattern.is_empty()), &profile.pattern)
        && (request.pattern.as_deref() != Some("") || profile.pattern.is_none()) // an empty one ends the subscription
        && request.rebalance_timeout_ms.is_none_or(|timeout_ms| timeout_ms == profile.rebalance_timeout_ms)
        && (&request.client_id, &request.client_host) == (&profile.client_id, &profile.client_host);
    (is_settled && is_known && profile.classic.is_none()).then(|| ConsumerHeartbeatReply {
        error: ErrorCode::None,
        message: None,
        member_id: Some(request.member_id.clone()),
        epoch: current.epoch,
        heartbeat_interval_ms: settings.heartbeat_interval_ms,
        assigned: is_full(request).then(|| current.assigned.keys().copied().collect()),
        streams: None,
    })
}

/// Validates the fields of a request, without looking at the group. The error messages are Kafka's.
pub(super) fn check(request: &ConsumerHeartbeatRequest, offered: &[super::Assignor]) -> Result<(), Rejection> {
    if request.group_type == GroupType::Streams {
        return super::streams::check(request);
    }
    let invalid = |message: &str| reject(ErrorCode::InvalidRequest, message);
    let is_empty = |text: &Option<String>| text.as_deref() == Some("");
    if request.group.is_empty() {
        return invalid("GroupId can't be empty.");
    }
    if is_empty(&request.instance_id) {
        return invalid("InstanceId can't be empty.");
    }
    if is_empty(&request.rack_id) {
        return invalid("RackId can't be empty.");
    }
    match request.epoch {
        _ if request.group_type == GroupType::Share => super::share::check(request)?,
        JOIN => {
            if request.member_id.is_empty() && request.member_id_required {
                return invalid("MemberId can't be empty.");
            }
            if request.rebalance_timeout_ms.is_none() {
                return invalid("RebalanceTimeoutMs must be provided in first request.");
            }
            if request.owned.as_ref().is_none_or(|owned| !owned.is_empty()) {
                return invalid("TopicPartitions must be empty when (re-)joining.");
            }
            if request.topics.is_none() && request.pattern.is_none() {
                return invalid(
                    "Either SubscribedTopicNames or SubscribedTopicRegex must be non-null when (re-)joining.",
                );
            }
        }
        ..AWAY => return invalid("MemberEpoch is invalid."),
        _ if request.member_id.is_empty() => return invalid("MemberId can't be empty."),
        AWAY if request.instance_id.is_none() => return invalid("InstanceId can't be null."),
        _ => {}
    }
    let texts = [&request.group, &request.member_id, &request.client_id, &request.client_host].into_iter();
    let texts = texts.chain(&request.instance_id).chain(&request.rack_id).chain(&request.pattern);
    if texts.chain(request.topics.iter().flatten()).any(|text| text.len() > MAX_STRING_BYTES) {
        return invalid("A string in the request is longer than 32767 bytes.");
    }
    if let Some(wish) = &request.assignor
        && !offered.iter().any(|assignor| assignor.name() == wish)
    {
        let names: Vec<&str> = offered.iter().map(|assignor| assignor.name()).collect();
        let message = format!("ServerAssignor {wish} is not supported. Supported assignors: {}.", names.join(", "));
        return reject(ErrorCode::UnsupportedAssignor, message);
    }
    if let Some(pattern) = request.pattern.as_deref().filter(|pattern| !pattern.is_empty())
        && let Err(err) = super::pattern::compile(pattern)
    {
        let message = format!("SubscribedTopicRegex `{pattern}` is not a valid regular expression: {err}.");
        return reject(ErrorCode::InvalidRegularExpression, message);
    }
    Ok(())
}
