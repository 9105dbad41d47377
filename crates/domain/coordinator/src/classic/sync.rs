//! SyncGroup in a classic group: the leader sends the assignment, and all members wait until it is durable.
//!
//! The sync phase begins with a new generation, and ends when all members have sent SyncGroup. The group may be stable
//! before that: a follower that comes later gets its assignment at once.

use std::collections::BTreeMap;

use bytes::Bytes;
use model::ErrorCode;

use super::group::Group;
use super::request::SyncRequest;
use super::step::StepContext;
use super::{AfterWrite, CallerId, GroupState, Reply, SyncReply, WriteId};

impl StepContext<'_> {
    pub(super) fn sync(&mut self, group: &mut Group, caller: CallerId, request: SyncRequest) {
        if let Err(error) = validate(group, &request) {
            return self.reply(caller, Reply::Sync(SyncReply::error(error)));
        }
        match group.state {
            GroupState::CompletingRebalance => self.await_assignment(group, caller, request),
            GroupState::Stable => {
                self.mark_synced(group, &request.member_id);
                let assignment = group.members.get(&*request.member_id).map(|member| member.assignment.clone());
                let reply = sync_reply(group, assignment.unwrap_or_default());
                self.reply(caller, Reply::Sync(reply));
            }
            GroupState::PreparingRebalance => {
                self.reply(caller, Reply::Sync(SyncReply::error(ErrorCode::RebalanceInProgress)));
            }
            GroupState::Empty | GroupState::Dead => {
                self.reply(caller, Reply::Sync(SyncReply::error(ErrorCode::UnknownMemberId)));
            }
        }
    }

    fn await_assignment(&mut self, group: &mut Group, caller: CallerId, request: SyncRequest) {
        self.mark_synced(group, &request.member_id);
        let member = group.members.get_mut(&*request.member_id).expect("it was validated");
        if let Some(older) = member.syncing.replace(caller) {
            self.reply(older, Reply::Sync(SyncReply::error(ErrorCode::RebalanceInProgress)));
        }
        // If the leader sends SyncGroup again, only its first assignment is used.
        if group.is_leader(&request.member_id) && group.assigning.is_none() {
            let assignments = of_members(group, request.assignments);
            let by_id = assignments.clone();
            let after = AfterWrite::Assigned { assignments };
            let given = |member: &super::member::Member| by_id.get(&*member.id).cloned().unwrap_or_default();
            group.assigning = Some(self.write_group(group, given, after));
        }
    }

    /// Notes that a member has sent SyncGroup. Ends the sync phase if it was the last one.
    fn mark_synced(&mut self, group: &mut Group, member_id: &str) {
        group.unsynced.remove(member_id);
        if group.unsynced.is_empty() {
            self.end_sync_phase(group);
        }
    }

    /// Handles the result of the assignment's write: the group becomes stable, or starts another rebalance. If a
    /// rebalance has begun meanwhile, the assignment is ignored.
    pub(super) fn assignment_written(
        &mut self,
        group: &mut Group,
        write: WriteId,
        mut assignments: BTreeMap<String, Bytes>,
        result: Result<(), ErrorCode>,
    ) {
        if group.state != GroupState::CompletingRebalance || group.assigning != Some(write) {
            return;
        }
        group.assigning = None;
        if let Err(error) = result {
            self.withhold_assignment(group, error);
            self.rebalance(group);
            return;
        }
        for member in group.members.values_mut() {
            member.assignment = assignments.remove(&*member.id).unwrap_or_default();
        }
        group.enter(GroupState::Stable, self.now_ms);
        let (protocol_type, protocol) = (group.protocol_type.clone(), group.protocol.clone());
        self.answer_syncs(group, |member| SyncReply {
            error: ErrorCode::None,
            protocol_type: protocol_type.clone(),
            protocol: protocol.clone(),
            assignment: member.assignment.clone(),
        });
    }

    /// Handles the timeout of the sync phase. Removes the members that have not sent SyncGroup, including static
    /// members that were offline during the join phase, and starts a new rebalance.
    pub(super) fn sync_phase_ran_out(&mut self, group: &mut Group) {
        for id in std::mem::take(&mut group.unsynced) {
            self.remove_member(group, &id);
        }
        self.prepare_rebalance(group);
    }
}

fn validate(group: &Group, request: &SyncRequest) -> Result<(), ErrorCode> {
    group.validate(&request.member_id, request.instance_id.as_deref())?;
    if request.generation != group.generation {
        return Err(ErrorCode::IllegalGeneration);
    }
    // Only newer clients send both, see `SyncRequest`.
    let differ = |sent: &Option<String>, group: &Option<String>| sent.is_some() && group.is_some() && sent != group;
    if differ(&request.protocol_type, &group.protocol_type) || differ(&request.protocol, &group.protocol) {
        return Err(ErrorCode::InconsistentGroupProtocol);
    }
    Ok(())
}

/// Returns the reply with a member's assignment.
fn sync_reply(group: &Group, assignment: Bytes) -> SyncReply {
    let (protocol_type, protocol) = (group.protocol_type.clone(), group.protocol.clone());
    SyncReply { error: ErrorCode::None, protocol_type, protocol, assignment }
}

/// Returns the assignments of those who are still members. The bytes are copied, so that they do not keep the request's
/// frame in memory.
fn of_members(group: &Group, assignments: Vec<(String, Bytes)>) -> BTreeMap<String, Bytes> {
    let of_members = assignments.into_iter().filter(|(id, _)| group.members.contains_key(&**id));
    of_members.map(|(id, bytes)| (id, Bytes::copy_from_slice(&bytes))).collect()
}
