//! The context of one step of the state machine: everything that the step may use or change, apart from the group. A
//! step handles one event of one group: a request, the result of a write, or a timer.

use std::sync::Arc;

use bytes::Bytes;
use model::Random;

use super::group::Group;
use super::timers::{Timer, Timers};
use super::{AfterWrite, CallerId, Config, Outbox, Reply, WriteId};
use crate::outbox;
use crate::schema::{Key, encode_group};

/// The context of one step. The rules of groups are methods of this type: one file for each request (`join`, `sync`,
/// ...), and `rebalance`.
pub(super) struct StepContext<'a> {
    pub(super) now_ms: i64,
    pub(super) config: &'a Config,
    pub(super) random: &'a dyn Random,
    pub(super) timers: &'a mut Timers,
    pub(super) outbox: &'a mut Outbox,
}

impl StepContext<'_> {
    pub(super) fn reply(&mut self, caller: CallerId, reply: Reply) {
        self.outbox.reply(caller, reply);
    }

    /// Writes the group's generation and members, with the assignments that `assignment` returns. `after` is the next
    /// step when the write's result is known.
    pub(super) fn write_group(
        &mut self,
        group: &Group,
        assignment: impl FnMut(&super::member::Member) -> Bytes,
        after: AfterWrite,
    ) -> WriteId {
        let value = encode_group(&group.stored(assignment));
        let records = vec![(Key::Group(&group.name).encode(), Some(value))];
        self.outbox.write(&group.name, records, outbox::AfterWrite::Classic(after))
    }

    /// Returns the time `delay_ms` from now. A negative delay is treated as zero.
    pub(super) fn in_ms(&self, delay_ms: i32) -> i64 {
        self.now_ms.saturating_add(i64::from(delay_ms.max(0)))
    }

    /// Arms the timer for the end of a session. If `Member::session_ends_ms` has moved later by the time the timer
    /// fires, the session continues.
    pub(super) fn start_session(&mut self, group: &Group, member: &Arc<str>, ends_ms: i64) {
        let timer = Timer::Session { group: group.name.clone(), member: member.clone() };
        self.timers.arm(timer, ends_ms);
    }

    /// Restarts a member's session with the full timeout. Does nothing for a client that is not a member.
    pub(super) fn keep_alive(&mut self, group: &mut Group, member_id: &str) {
        let Some(member) = group.members.get_mut(member_id) else { return };
        member.extend_session(self.now_ms);
        let (id, ends_ms) = (member.id.clone(), member.session_ends_ms);
        self.start_session(group, &id, ends_ms);
    }

    /// Cancels the timer of a session. Call it for each member or pending member that is removed, unless the timer has
    /// just fired.
    pub(super) fn end_session(&mut self, group: &Group, member: &str) {
        self.timers.cancel(Timer::Session { group: group.name.clone(), member: member.into() });
    }

    pub(super) fn start_join_phase(&mut self, group: &Group, timeout_ms: i32) {
        self.timers.arm(Timer::Join { group: group.name.clone() }, self.in_ms(timeout_ms));
    }

    pub(super) fn end_join_phase(&mut self, group: &Group) {
        self.timers.cancel(Timer::Join { group: group.name.clone() });
    }

    pub(super) fn start_sync_phase(&mut self, group: &Group, timeout_ms: i32) {
        self.timers.arm(Timer::Sync { group: group.name.clone() }, self.in_ms(timeout_ms));
    }

    pub(super) fn end_sync_phase(&mut self, group: &Group) {
        self.timers.cancel(Timer::Sync { group: group.name.clone() });
    }
}
