//! Removes members whose session expires, and members that do not revoke their partitions in time.

use std::sync::Arc;

use super::draft::Draft;
use super::{ConsumerGroups, Context, Job, LiveGroup, classic};
use crate::outbox::Outbox;
use crate::request::{HeartbeatRequest, Request};
use crate::store::{ConsumerGroup, ConsumerMember, MemberState};

/// The purpose of a timer.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Timer {
    /// The end of a member's session.
    Session { group: Arc<str>, member: Arc<str> },
    /// The deadline for a member to revoke partitions or, with the classic protocol, to rejoin.
    Rebalance { group: Arc<str>, member: Arc<str> },
}

impl Timer {
    fn names(&self) -> (&Arc<str>, &Arc<str>) {
        match self {
            Timer::Session { group, member } | Timer::Rebalance { group, member } => (group, member),
        }
    }
}

/// The session of a member. A heartbeat changes only `ends_ms`, which is checked when the timer fires.
#[derive(Default)]
pub(super) struct Session {
    ends_ms: i64,
    /// The epoch that the member must advance from before [`Timer::Rebalance`] fires. `None` while that timer is not
    /// armed.
    epoch_to_leave: Option<i32>,
}

impl Session {
    pub(super) fn extend(&mut self, now_ms: i64, timeout_ms: i32) {
        self.ends_ms = now_ms.saturating_add(i64::from(timeout_ms.max(0)));
    }
}

/// Returns a member's current epoch if the member must advance from it within the rebalance timeout, by revoking
/// partitions or, with the classic protocol, by rejoining. Returns `None` if the member has nothing to do.
fn epoch_to_leave(group: &ConsumerGroup, name: &str, id: &str, member: &ConsumerMember) -> Option<i32> {
    let epoch = member.current.epoch;
    let is_late = match member.profile.classic {
        None => member.current.state == MemberState::Unrevoked,
        Some(_) => {
            let request = HeartbeatRequest {
                group: name.to_owned(),
                member_id: id.to_owned(),
                instance_id: None,
                generation: epoch,
            };
            classic::heartbeat(group, &request) != model::ErrorCode::None
        }
    };
    is_late.then_some(epoch)
}

impl LiveGroup {
    /// Starts a member's session again, because it has sent a request. A static member that leaves for a while must come
    /// back before its present session ends.
    pub(super) fn extend_session(&mut self, draft: &Draft<'_>, request: &Request) {
        let (id, timeout_ms) = match request {
            Request::ConsumerHeartbeat(request) if request.epoch >= 0 => {
                (&request.member_id, draft.settings.session_timeout_ms)
            }
            Request::Join(request) => (&request.member_id, request.session_timeout_ms),
            _ => return,
        };
        if let Some(session) = self.sessions.get_mut(&**id) {
            session.extend(draft.now_ms, timeout_ms);
        }
    }

    /// Removes the member whose timer has fired, unless it has sent a heartbeat or moved on to another epoch meanwhile.
    pub(super) fn remove_if_late(&self, draft: &mut Draft<'_>, timer: &Timer) {
        let (_, id) = timer.names();
        let (Some(member), Some(session)) = (draft.group.members.get(id), self.sessions.get(id)) else { return };
        let is_late = match timer {
            Timer::Session { .. } => session.ends_ms <= draft.now_ms,
            Timer::Rebalance { .. } => {
                session.epoch_to_leave.is_some()
                    && session.epoch_to_leave == epoch_to_leave(&draft.group, draft.name, id, member)
            }
        };
        if is_late {
            draft.remove(id);
            draft.raise_epoch();
        }
    }
}

impl ConsumerGroups {
    /// Starts the sessions of all members with their full timeout, when this broker becomes leader.
    pub(crate) fn load_all(&mut self, context: Context<'_>) {
        for (name, _) in context.store.consumers().filter(|(_, group)| !group.members.is_empty()) {
            self.live.entry(name.into()).or_default();
            self.update_sessions(context, &name.into());
        }
    }

    /// Compares the sessions with the members in the store. Starts sessions and timers for new members, and ends those of
    /// members that have gone. Removes the group from memory if it has no members and no work. Call it after each write.
    pub(super) fn update_sessions(&mut self, context: Context<'_>, name: &Arc<str>) {
        let Some(live) = self.live.get_mut(name) else { return };
        let nobody = ConsumerGroup::default();
        let group = context.store.consumer(name).unwrap_or(&nobody);
        let timers = &mut self.timers;
        let session = |member: &Arc<str>| Timer::Session { group: name.clone(), member: member.clone() };
        let rebalance = |member: &Arc<str>| Timer::Rebalance { group: name.clone(), member: member.clone() };
        live.sessions.retain(|id, _| {
            let stays = group.members.contains_key(id);
            if !stays {
                timers.cancel(session(id));
                timers.cancel(rebalance(id));
            }
            stays
        });
        let settings = context.cluster.group_settings(group.group_type, name);
        for (id, member) in &group.members {
            let session_of_member = live.sessions.entry(id.clone()).or_insert_with(|| {
                let classic = member.profile.classic.as_ref();
                let mut new = Session::default();
                new.extend(context.now_ms, classic.map_or(settings.session_timeout_ms, |own| own.session_timeout_ms));
                timers.arm(session(id), new.ends_ms);
                new
            });
            let to_leave = epoch_to_leave(group, name, id, member);
            if to_leave != session_of_member.epoch_to_leave {
                session_of_member.epoch_to_leave = to_leave;
                match to_leave {
                    Some(_) => {
                        let timeout_ms = i64::from(member.profile.rebalance_timeout_ms.max(0));
                        timers.arm(rebalance(id), context.now_ms.saturating_add(timeout_ms));
                    }
                    None => timers.cancel(rebalance(id)),
                }
            }
        }
        if group.members.is_empty() && !live.is_writing && live.waiting.is_empty() {
            self.live.remove(name);
        }
    }

    /// Restarts the session of a classic member. Unlike other members, a classic member chooses its own session
    /// timeout.
    pub(super) fn extend_classic_session(&mut self, context: Context<'_>, group: &ConsumerGroup, name: &str, id: &str) {
        let classic = group.members.get(id).and_then(|member| member.profile.classic.as_ref());
        let session = self.live.get_mut(name).and_then(|live| live.sessions.get_mut(id));
        if let (Some(classic), Some(session)) = (classic, session) {
            session.extend(context.now_ms, classic.session_timeout_ms);
        }
    }

    /// Handles everything that is due.
    pub(crate) fn expire(&mut self, context: Context<'_>, outbox: &mut Outbox) {
        while let Some(timer) = self.timers.pop_due(context.now_ms) {
            let (name, id) = timer.names();
            let name = name.clone();
            let Some(live) = self.live.get_mut(&name) else { continue };
            let Some(session) = live.sessions.get(id) else { continue };
            if matches!(timer, Timer::Session { .. }) && session.ends_ms > context.now_ms {
                self.timers.arm(timer, session.ends_ms); // a heartbeat came since the timer was set
                continue;
            }
            // `update_sessions` cancels the timer when the member is gone. If the write fails, the timer fires again.
            self.timers.arm(timer.clone(), context.now_ms.saturating_add(RETRY_MS));
            // During a slow write the timer fires several times. Queue only one removal.
            if !live.waiting.iter().any(|job| matches!(job, Job::Remove(queued) if *queued == timer)) {
                live.waiting.push(Job::Remove(timer));
            }
            self.execute_waiting(context, &name, outbox);
        }
    }

    pub(crate) fn next_deadline(&self) -> Option<i64> {
        self.timers.next_ms()
    }
}

/// The time until the next attempt to remove a member whose removal could not be written.
const RETRY_MS: i64 = 1_000;
