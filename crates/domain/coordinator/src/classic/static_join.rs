//! A static member that comes back without its member id (KIP-345). It gets a new member id and keeps its place in the
//! group, and the old id is fenced.
//!
//! In a stable group whose protocol stays the same, there is no rebalance, and the other members notice nothing. The new
//! id is written first, and the reply follows when it is durable. In all other cases, the member joins the rebalance.

use std::sync::Arc;

use model::ErrorCode;

use super::after_write::StaticReplacement;
use super::group::Group;
use super::request::JoinRequest;
use super::step::StepContext;
use super::{AfterWrite, CallerId, GroupState, JoinReply, Reply, SyncReply};

impl StepContext<'_> {
    /// Handles the JoinGroup of a process whose instance id is that of the member `old_id`.
    pub(super) fn rejoin_static(
        &mut self,
        group: &mut Group,
        caller: CallerId,
        old_id: &Arc<str>,
        new_id: &Arc<str>,
        request: JoinRequest,
    ) {
        let old_leader = group.leader.clone();
        let can_skip_assignment = request.can_skip_assignment;
        self.replace_static_member(group, old_id, new_id);
        let (old_settings, _) = group.update(new_id, caller, request); // no older JoinGroup: it was answered just now
        self.keep_alive(group, new_id);
        match group.state {
            GroupState::Stable if group.choose_protocol() == group.protocol => {
                let after = AfterWrite::StaticMemberReplaced(Box::new(StaticReplacement {
                    caller,
                    old_id: old_id.clone(),
                    new_id: new_id.clone(),
                    old_settings,
                    old_leader,
                    generation: group.generation,
                    can_skip_assignment,
                }));
                self.write_group(group, |member| member.assignment.clone(), after);
            }
            // In `Stable`, the group needs another protocol. In `CompletingRebalance`, the leader may still assign
            // partitions to the old id, and the new id would get none.
            _ => {
                self.rebalance(group);
            }
        }
    }

    /// Replaces a static member with another process. Requests that are waiting under the old id come from the replaced
    /// process, so they are fenced. The caller must start the session of the new id.
    fn replace_static_member(&mut self, group: &mut Group, old_id: &Arc<str>, new_id: &Arc<str>) {
        let (joining, syncing) = group.replace_static_member(old_id, new_id);
        self.end_session(group, old_id);
        if let Some(caller) = joining {
            self.reject_join(caller, ErrorCode::FencedInstanceId, old_id);
        }
        if let Some(caller) = syncing {
            self.reply(caller, Reply::Sync(SyncReply::error(ErrorCode::FencedInstanceId)));
        }
    }

    /// Handles the result of the write that stores the new id: answers the member, and restores the old id if the write
    /// failed. Does nothing if a rebalance has begun meanwhile, because the rebalance will answer the member. Also does
    /// nothing if yet another process has replaced the member, because the member was fenced then.
    pub(super) fn static_member_replaced(
        &mut self,
        group: &mut Group,
        replacement: StaticReplacement,
        result: Result<(), ErrorCode>,
    ) {
        let member = group.members.get(&replacement.new_id);
        let still_waits = member.is_some_and(|member| member.joining == Some(replacement.caller));
        if !still_waits || group.state != GroupState::Stable || group.generation != replacement.generation {
            return;
        }
        group.set_joining(&replacement.new_id, None);
        match result {
            Ok(()) => {
                let reply = self.rejoin_reply(group, &replacement);
                self.reply(replacement.caller, Reply::Join(reply));
                self.keep_alive(group, &replacement.new_id);
            }
            Err(error) => {
                group.set_join_settings(&replacement.new_id, replacement.old_settings);
                self.replace_static_member(group, &replacement.new_id, &replacement.old_id);
                self.keep_alive(group, &replacement.old_id);
                self.reject_join(replacement.caller, error, "");
            }
        }
    }

    /// Returns the response for a static member that rejoined. If the member is the leader, it must not compute a new
    /// assignment, because the other members would not learn of it. Newer clients are told to skip the assignment
    /// (KIP-814). Older clients are told that the leader is their own old id, so they act as followers.
    fn rejoin_reply(&self, group: &Group, replacement: &StaticReplacement) -> JoinReply {
        let reply = self.join_reply(group, &replacement.new_id);
        if replacement.can_skip_assignment {
            return JoinReply { skip_assignment: group.is_leader(&replacement.new_id), ..reply };
        }
        let old_leader = replacement.old_leader.as_deref().unwrap_or_default();
        JoinReply { leader: old_leader.to_owned(), members: Vec::new(), ..reply }
    }
}
