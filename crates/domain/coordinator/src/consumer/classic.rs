//! Members of a consumer group that speak the classic protocol: JoinGroup, SyncGroup, Heartbeat and LeaveGroup. The
//! broker assigns partitions to them as to any other member. The member's epoch serves as its generation, and the group
//! has no leader. (The state machine of classic groups is `crate::classic`.)

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bytes::Bytes;
use model::ErrorCode;

use super::Migration;
use super::draft::Draft;
use super::heartbeat::find_member;
use super::rejection::Rejection;
use crate::cluster::Cluster;
use crate::reply::{JoinReply, LeaveReply, LeftMember, SyncReply};
use crate::request::{HeartbeatRequest, JoinRequest, LeaveRequest, LeavingMember, SyncRequest};
use crate::schema::{CONSUMER_PROTOCOL_TYPE, NamedPartitions, Subscription, decode_subscription, encode_assignment};
use crate::store::{ClassicMember, ConsumerGroup, ConsumerMember, MemberProfile, MemberState, TopicPartition};

impl Draft<'_> {
    /// Executes JoinGroup. The reply does not wait for other members. If the member must first revoke partitions, its
    /// heartbeat responses tell it to rejoin.
    pub(super) fn join(&mut self, request: &JoinRequest) -> Result<JoinReply, ErrorCode> {
        if self.config.migration == Migration::Disabled
            || !self.group.supports(&request.protocol_type, &request.protocols)
        {
            return Err(ErrorCode::InconsistentGroupProtocol);
        }
        let is_new = request.member_id.is_empty();
        let id: Arc<str> = if is_new { self.new_member_id() } else { request.member_id.as_str().into() };
        // A known static member may rejoin even if the group is full.
        self.check_space(&id).or_else(|rejection| match request.instance_id.as_deref() {
            Some(instance_id) if self.group.static_member(instance_id).is_some() => Ok(()),
            _ => Err(rejection.error),
        })?;
        // The id need not be remembered: a dynamic member may join with any id.
        if is_new && request.instance_id.is_none() && request.member_id_required {
            return Ok(JoinReply::error(ErrorCode::MemberIdRequired, &id));
        }
        let metadata = request.protocols.first().map(|protocol| &*protocol.metadata).unwrap_or_default();
        let subscription = decode_subscription(metadata).map_err(|_| ErrorCode::InconsistentGroupProtocol)?;
        if let Some(instance_id) = request.instance_id.as_deref() {
            match self.group.static_member(instance_id).map(|(old_id, _)| old_id.clone()) {
                Some(old_id) if is_new => self.replace(&old_id, &id),
                None if is_new => {}
                _ => drop(self.find_member(&id, Some(instance_id)).map_err(|rejection| rejection.error)?),
            }
        }
        let owned = by_id(self.cluster, &subscription.owned);
        self.visible = None;
        let has_changed = self.put_profile(&id, profile(request, subscription));
        self.refresh(has_changed);
        self.assign_now(); // without a new target, each heartbeat would tell the member to join again
        self.advance(&id, Some(&owned), has_changed);
        Ok(JoinReply {
            error: ErrorCode::None,
            generation: self.group.members[&id].current.epoch,
            protocol_type: Some(CONSUMER_PROTOCOL_TYPE.to_owned()),
            protocol: request.protocols.first().map(|protocol| protocol.name.clone()),
            leader: String::new(),
            skip_assignment: false,
            member_id: id.to_string(),
            members: Vec::new(),
        })
    }

    /// Executes LeaveGroup. Administrators also use this request to remove members of the new protocol.
    pub(super) fn leave(&mut self, request: LeaveRequest) -> LeaveReply {
        let before = self.group.members.len();
        let leave = |leaving: LeavingMember| {
            let error = self.leave_one(&leaving).err().map_or(ErrorCode::None, |rejection| rejection.error);
            LeftMember { member_id: leaving.member_id, instance_id: leaving.instance_id, error }
        };
        let members = request.members.into_iter().map(leave).collect();
        if self.group.members.len() < before {
            self.raise_epoch();
        }
        LeaveReply { error: ErrorCode::None, members }
    }

    fn leave_one(&mut self, leaving: &LeavingMember) -> Result<(), Rejection> {
        let instance_id = leaving.instance_id.as_deref();
        let by_instance = instance_id.and_then(|instance_id| self.group.static_member(instance_id));
        // An administrator names a static member by its instance id alone.
        let id = match by_instance.filter(|_| leaving.member_id.is_empty()) {
            Some((id, _)) => id.to_string(),
            None => leaving.member_id.clone(),
        };
        self.find_member(&id, instance_id)?;
        self.remove(&id);
        Ok(())
    }
}

fn profile(request: &JoinRequest, subscription: Subscription) -> MemberProfile {
    MemberProfile {
        instance_id: request.instance_id.clone(),
        rack_id: subscription.rack_id,
        client_id: request.client_id.clone(),
        client_host: request.client_host.clone(),
        topics: subscription.topics.into_iter().collect(),
        pattern: None,
        rebalance_timeout_ms: match request.rebalance_timeout_ms {
            ..0 => request.session_timeout_ms,
            timeout_ms => timeout_ms,
        },
        assignor: None,
        classic: Some(ClassicMember {
            session_timeout_ms: request.session_timeout_ms,
            protocols: request.protocols.clone(),
        }),
        streams: None,
    }
}

/// Returns a classic member of a group, if the request has its generation.
fn classic_member<'a>(
    group: &'a ConsumerGroup,
    (name, id, instance_id, generation): (&str, &str, Option<&str>, i32),
) -> Result<(&'a ConsumerMember, &'a ClassicMember), ErrorCode> {
    let member = find_member(group, name, id, instance_id).map_err(|rejection| rejection.error)?;
    let classic = member.profile.classic.as_ref().ok_or(ErrorCode::UnknownMemberId)?;
    if member.current.epoch != generation {
        return Err(ErrorCode::IllegalGeneration);
    }
    Ok((member, classic))
}

/// Handles SyncGroup: returns the member's assignment.
pub(super) fn sync(
    group: &ConsumerGroup,
    cluster: &dyn Cluster,
    request: &SyncRequest,
) -> Result<SyncReply, ErrorCode> {
    let sender = (&*request.group, &*request.member_id, request.instance_id.as_deref(), request.generation);
    let (member, classic) = classic_member(group, sender)?;
    let protocol = classic.protocols.first();
    let is_other_type = request.protocol_type.as_deref().is_some_and(|requested| requested != CONSUMER_PROTOCOL_TYPE);
    let is_other_protocol = request.protocol.as_ref().is_some_and(|name| protocol.is_none_or(|own| own.name != *name));
    if is_other_type || is_other_protocol {
        return Err(ErrorCode::InconsistentGroupProtocol);
    }
    // A member that must revoke partitions has already rejoined, and needs to know which partitions it keeps.
    if group.epoch > member.current.epoch && member.current.state != MemberState::Unrevoked {
        return Err(ErrorCode::RebalanceInProgress);
    }
    Ok(SyncReply {
        error: ErrorCode::None,
        protocol_type: request.protocol_type.clone(),
        protocol: request.protocol.clone(),
        assignment: assignment(classic, member.current.assigned.keys(), cluster),
    })
}

/// Encodes the assignment of a classic member in the version of its subscription.
pub(super) fn assignment<'a>(
    member: &ClassicMember,
    partitions: impl Iterator<Item = &'a TopicPartition>,
    cluster: &dyn Cluster,
) -> Bytes {
    let metadata = member.protocols.first().map(|protocol| &*protocol.metadata).unwrap_or_default();
    let version = decode_subscription(metadata).map_or(0, |subscription| subscription.version);
    encode_assignment(version, &by_name(cluster, partitions))
}

/// Handles a classic member's heartbeat. The member must join again if there is a new assignment for it.
pub(super) fn heartbeat(group: &ConsumerGroup, request: &HeartbeatRequest) -> ErrorCode {
    let sender = (&*request.group, &*request.member_id, request.instance_id.as_deref(), request.generation);
    let (member, _) = match classic_member(group, sender) {
        Ok(member) => member,
        Err(error) => return error,
    };
    let must_rejoin = member.current.epoch < group.epoch
        || match member.current.state {
            MemberState::Stable => false,
            MemberState::Unrevoked | MemberState::Unknown => true,
            MemberState::Unreleased => has_free_partition(group, &request.member_id, member),
        };
    if must_rejoin { ErrorCode::RebalanceInProgress } else { ErrorCode::None }
}

/// Returns true if the member's target has a partition that the member lacks and that no other member still owns.
fn has_free_partition(group: &ConsumerGroup, id: &str, member: &ConsumerMember) -> bool {
    let Some(target) = group.targets.get(id) else { return false };
    let mut missing: BTreeSet<&TopicPartition> =
        target.iter().filter(|partition| !member.current.assigned.contains_key(partition)).collect();
    for theirs in group.members.values().map(|other| &other.current) {
        for partition in theirs.assigned.keys().chain(theirs.revoking.keys()) {
            missing.remove(partition);
        }
    }
    !missing.is_empty()
}

/// Converts partitions to topic ids. Unknown topics are omitted.
pub(super) fn by_id(cluster: &dyn Cluster, partitions: &NamedPartitions) -> BTreeSet<TopicPartition> {
    let topics = partitions.iter().filter_map(|(name, partitions)| Some((cluster.topic(name)?.0, partitions)));
    topics.flat_map(|(topic, partitions)| partitions.iter().map(move |&partition| (topic, partition))).collect()
}

/// Converts partitions to topic names. Deleted topics are omitted.
fn by_name<'a>(cluster: &dyn Cluster, partitions: impl Iterator<Item = &'a TopicPartition>) -> NamedPartitions {
    let mut topics: BTreeMap<_, Vec<i32>> = BTreeMap::new();
    for &(topic, partition) in partitions {
        topics.entry(topic).or_default().push(partition);
    }
    topics.into_iter().filter_map(|(topic, partitions)| Some((cluster.topic_name(topic)?, partitions))).collect()
}
