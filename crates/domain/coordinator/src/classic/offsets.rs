//! The offset rules that are specific to classic groups: who may commit offsets, and which offsets are in use.
//! `crate::offsets` manages the offsets themselves.

use std::collections::BTreeSet;

use model::ErrorCode;

use super::group::Group;
use super::request::CommitRequest;
use super::step::StepContext;
use super::{ClassicGroups, GroupState, Outbox};
use crate::store::GroupStore;

impl ClassicGroups {
    /// Checks that the sender of an OffsetCommit is a member with the group's generation. A client without a generation
    /// may commit to a group without members, including a group that is only in the store or does not exist yet.
    pub(crate) fn check_commit(
        &mut self,
        now_ms: i64,
        exists: bool,
        request: &CommitRequest,
        outbox: &mut Outbox,
    ) -> Result<(), ErrorCode> {
        let checked = self.step(now_ms, &request.group, outbox, |context, group| context.check_commit(group, request));
        checked.unwrap_or(match request.generation {
            ..0 => Ok(()),
            _ if exists => Err(ErrorCode::UnknownMemberId),
            _ if request.knows_group_id_not_found => Err(ErrorCode::GroupIdNotFound),
            _ => Err(ErrorCode::IllegalGeneration),
        })
    }

    /// Returns the state of a group. Groups that are only in the store have no members.
    pub(crate) fn state(&self, group: &str) -> GroupState {
        self.groups.get(group).map_or(GroupState::Empty, |group| group.state)
    }

    /// Returns the time at which a group became empty. `None` if the group has members, never had any, or was stored in
    /// an old format.
    pub(crate) fn empty_since(&self, store: &GroupStore, group: &str) -> Option<i64> {
        let stored = || store.group(group).filter(|stored| stored.protocol_type.is_some())?.state_timestamp;
        self.groups.get(group).map_or_else(stored, |live| {
            live.state_timestamp.filter(|_| live.state == GroupState::Empty && live.protocol_type.is_some())
        })
    }

    /// Returns the topics that the members subscribe to. `None` means that the subscriptions can't be decoded, so any
    /// topic may be in use.
    ///
    /// # Errors
    /// NON_EMPTY_GROUP if the members are not consumers, because the broker then can't tell which topics they read.
    pub(crate) fn subscribed_topics(&self, group: &str) -> Result<Option<BTreeSet<String>>, ErrorCode> {
        let Some(group) = self.groups.get(group).filter(|group| group.state != GroupState::Empty) else {
            return Ok(Some(BTreeSet::new()));
        };
        if group.has_consumer_protocol_type() { Ok(group.subscribed_topics()) } else { Err(ErrorCode::NonEmptyGroup) }
    }

    /// Prepares the deletion of a group without members: discards its pending member ids.
    ///
    /// # Errors
    /// NON_EMPTY_GROUP if the group has members.
    pub(crate) fn prepare_deletion(&mut self, now_ms: i64, group: &str, outbox: &mut Outbox) -> Result<(), ErrorCode> {
        if self.state(group) != GroupState::Empty {
            return Err(ErrorCode::NonEmptyGroup);
        }
        self.step_then_forget_if_idle(now_ms, group, outbox, |context, group| {
            for id in std::mem::take(&mut group.pending) {
                context.end_session(group, &id);
            }
        });
        Ok(())
    }
}

impl StepContext<'_> {
    fn check_commit(&mut self, group: &mut Group, request: &CommitRequest) -> Result<(), ErrorCode> {
        check_commit(group, request)?;
        // A commit shows that the member is alive. Without membership, there is no session to extend.
        if matches!(group.state, GroupState::Stable | GroupState::PreparingRebalance) {
            self.keep_alive(group, &request.member_id);
        }
        Ok(())
    }
}

fn check_commit(group: &Group, request: &CommitRequest) -> Result<(), ErrorCode> {
    // A request without a generation comes from a consumer that assigns partitions to itself, or from an administrator.
    // It is allowed only while the group has no members.
    if request.generation < 0 && group.state == GroupState::Empty {
        return Ok(());
    }
    // An old transactional producer does not say for which member it commits.
    if request.names_no_member() {
        return Ok(());
    }
    group.validate(&request.member_id, request.instance_id.as_deref())?;
    if request.generation != group.generation {
        return Err(ErrorCode::IllegalGeneration);
    }
    // The member has joined the new generation, and must not commit offsets for partitions of the previous generation.
    // Transactional commits are exempt, because the end of a transaction can't wait for the rebalance.
    if group.state == GroupState::CompletingRebalance && request.transaction.is_none() {
        return Err(ErrorCode::RebalanceInProgress);
    }
    Ok(())
}
