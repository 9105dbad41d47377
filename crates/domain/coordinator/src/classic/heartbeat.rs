//! Heartbeat in classic groups, and session expiry.

use model::ErrorCode;

use super::group::Group;
use super::request::HeartbeatRequest;
use super::step::StepContext;
use super::{GroupState, Reply, SyncReply};

impl Group {
    /// Handles a heartbeat, and extends the member's session. The timer is not re-armed: when it fires, it checks the
    /// new session deadline. So a heartbeat changes only the member.
    pub(super) fn heartbeat(&mut self, now_ms: i64, request: &HeartbeatRequest) -> ErrorCode {
        if let Err(error) = self.validate(&request.member_id, request.instance_id.as_deref()) {
            return error;
        }
        if request.generation != self.generation {
            return ErrorCode::IllegalGeneration;
        }
        if let Some(member) = self.members.get_mut(&*request.member_id) {
            member.extend_session(now_ms);
        }
        match self.state {
            GroupState::PreparingRebalance => ErrorCode::RebalanceInProgress,
            // Members may send heartbeats as soon as they have joined, before the leader has sent the assignment.
            GroupState::CompletingRebalance | GroupState::Stable => ErrorCode::None,
            GroupState::Empty | GroupState::Dead => ErrorCode::UnknownMemberId,
        }
    }
}

impl StepContext<'_> {
    /// Handles a session's timer: removes a member, or a pending member, that sent nothing for the whole session
    /// timeout.
    pub(super) fn session_ran_out(&mut self, group: &mut Group, member_id: &str) {
        if group.pending.remove(member_id) {
            self.complete_without(group);
            return;
        }
        // A member that is waiting for a response does not expire: its session restarts when the response is sent.
        let Some(member) = group.members.get(member_id).filter(|member| !member.needs_no_heartbeats()) else { return };
        if member.session_ends_ms > self.now_ms {
            self.start_session(group, &member.id, member.session_ends_ms); // a heartbeat came since the timer was set
        } else {
            self.remove_member(group, member_id);
            match group.state {
                GroupState::Stable | GroupState::CompletingRebalance => {
                    self.rebalance(group);
                }
                _ => self.complete_without(group),
            }
        }
    }

    /// Ends the join phase if it waited only for a member that has just been removed. Unlike
    /// [`StepContext::complete_if_all_joined`], this also cuts the delay of a group's first rebalance short.
    fn complete_without(&mut self, group: &mut Group) {
        if group.state == GroupState::PreparingRebalance && group.all_joined() {
            self.complete_join_phase(group);
        }
    }

    /// Removes a member, and answers its waiting requests with an error, so that it joins again if it is still alive.
    pub(super) fn remove_member(&mut self, group: &mut Group, member_id: &str) {
        self.end_session(group, member_id);
        let Some(member) = group.remove(member_id) else { return };
        if let Some(caller) = member.joining {
            self.reject_join(caller, ErrorCode::UnknownMemberId, "");
        }
        if let Some(caller) = member.syncing {
            self.reply(caller, Reply::Sync(SyncReply::error(ErrorCode::UnknownMemberId)));
        }
    }
}
