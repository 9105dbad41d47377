//! The state machine of classic groups at their coordinator.
//!
//! It follows Kafka's ClassicGroup. The broker sees no difference between eager and cooperative rebalances, since the
//! members assign partitions among themselves.
//!
//! A group is in memory while it has members, pending members (member ids that were given to clients which have not
//! joined yet, KIP-394), or a state that is not written yet. Any other group is only in the [`GroupStore`].
//!
//! A *step* handles one event of one group: a request, the result of a write, or a timer. The rules are methods of
//! [`StepContext`], which has everything that a step may use.
//!
//! ```text
//!            join                      all joined, or time is up                leader's assignment is durable
//!   Empty ────────▶ PreparingRebalance ────────────────────────▶ CompletingRebalance ────────────▶ Stable
//!     ▲                 │        ▲                                    │ join, leave, session timeout  │
//!     └─────────────────┘        └────────────────────────────────────┴───────────────────────────────┘
//!       nobody joined
//! ```
//!
//! | module | job |
//! |---|---|
//! | `config` | settings |
//! | `join`, `static_join`, `sync`, `heartbeat`, `leave` | one request each |
//! | `rebalance` | rebalances, from their cause to the new generation |
//! | `offsets` | decides who may commit offsets, and which offsets are in use |
//! | `describe` | shows groups to tools |
//! | `release` | converts groups to the consumer protocol (KIP-848), and back |
//! | `group`, `member` | the state in memory |
//! | `step`, `timers`, `after_write` | what a step may use: time, timers, and steps that follow a write |

mod after_write;
mod config;
mod describe;
mod group;
mod heartbeat;
#[cfg(test)]
mod invariants;
mod join;
mod leave;
mod member;
mod offsets;
mod rebalance;
mod release;
mod static_join;
mod step;
mod sync;
#[cfg(test)]
pub(crate) mod tests;
mod timers;

use std::collections::BTreeMap;
use std::sync::Arc;

use internal_topic::MAX_STRING_BYTES;
use model::{ErrorCode, Random};

pub use config::Config;
pub use describe::{DescribedGroup, DescribedMember, GroupState, ListFilter, ListedGroup};

pub(crate) use after_write::AfterWrite;
use group::Group;
use leave::leave_unknown_group;
use step::StepContext;
use timers::{Timer, Timers};

use crate::effects::{CallerId, WriteId};
use crate::outbox::Outbox;
use crate::reply::{JoinReply, JoinedMember, LeaveReply, LeftMember, Reply, SyncReply};
use crate::request::{self, HeartbeatRequest, Request};
use crate::store::{GroupStore, StoredGroup};

/// The classic groups of one partition of `__consumer_offsets`, at its leader.
///
/// Each call gets the time as an argument, in milliseconds. The time should not go backwards. The store must be that of
/// the same partition. Apply a write to the store before you call [`ClassicGroups::written`] for it.
pub(crate) struct ClassicGroups {
    config: Config,
    random: Arc<dyn Random>,
    /// The groups that are in memory, as described at the top of this file. All other groups are only in the store.
    groups: BTreeMap<Arc<str>, Group>,
    timers: Timers,
}

impl ClassicGroups {
    /// Creates a coordinator without groups. If the store has groups, call [`ClassicGroups::load_all`] next.
    pub(crate) fn new(config: Config, random: Arc<dyn Random>) -> Self {
        ClassicGroups { config, random, groups: BTreeMap::new(), timers: Timers::default() }
    }

    pub(crate) fn config(&self) -> &Config {
        &self.config
    }

    /// Handles a heartbeat, and returns the state of the group as an error code. This is the most frequent request. It
    /// has no effects and does not need the store, since all members are in memory.
    pub(crate) fn heartbeat(&mut self, now_ms: i64, request: &HeartbeatRequest) -> ErrorCode {
        if let Err(error) = check_name(&request.group, false) {
            return error;
        }
        let group = self.groups.get_mut(&*request.group);
        group.map_or(ErrorCode::UnknownMemberId, |group| group.heartbeat(now_ms, request))
    }

    /// Handles a JoinGroup, SyncGroup or LeaveGroup that [`ClassicGroups::check`] accepts. The reply is in the effects of this call or of a later one.
    pub(crate) fn handle(
        &mut self,
        now_ms: i64,
        store: &GroupStore,
        caller: CallerId,
        request: Request,
        outbox: &mut Outbox,
    ) {
        let name = request.group().to_owned();
        let exists = self.ensure_loaded(now_ms, store, &name, outbox);
        // The JoinGroup of a new member creates the group.
        let creates_group = matches!(&request, Request::Join(join) if join.member_id.is_empty());
        if !exists && !creates_group {
            return outbox.reply(caller, unknown_group_reply(request));
        }
        self.insert_empty(&name);
        self.step_then_forget_if_idle(now_ms, &name, outbox, |context, group| match request {
            Request::Join(request) => context.join(group, caller, request),
            Request::Sync(request) => context.sync(group, caller, request),
            Request::Leave(request) => context.leave(group, caller, request),
            _ => unreachable!("`Groups` passes no other requests"),
        });
    }

    /// Handles the result of a write, after its replies have been sent. `Ok` means that the store has applied the
    /// records. After an error, the group continues as if the records will never be applied. (They may still be applied
    /// later: see [`Groups::written`].)
    ///
    /// [`Groups::written`]: crate::Groups::written
    pub(crate) fn written(
        &mut self,
        now_ms: i64,
        name: &str,
        (write, after): (WriteId, AfterWrite),
        outcome: Result<(), ErrorCode>,
        outbox: &mut Outbox,
    ) {
        self.step_then_forget_if_idle(now_ms, name, outbox, |context, group| match after {
            AfterWrite::Assigned { assignments } => context.assignment_written(group, write, assignments, outcome),
            AfterWrite::StaticMemberReplaced(replacement) => {
                context.static_member_replaced(group, *replacement, outcome)
            }
            AfterWrite::Saved if outcome.is_ok() => drop(group.unsaved.take_if(|last| *last <= write)),
            AfterWrite::Saved => {}
        });
    }

    /// Handles all timers that are due: session timeouts, and timeouts of join and sync phases.
    pub(crate) fn expire(&mut self, now_ms: i64, outbox: &mut Outbox) {
        while let Some(timer) = self.timers.pop_due(now_ms) {
            let name = timer.group().clone();
            self.step_then_forget_if_idle(now_ms, &name, outbox, |context, group| match timer {
                Timer::Session { member, .. } => context.session_ran_out(group, &member),
                Timer::Join { .. } => context.join_phase_ran_out(group),
                Timer::Sync { .. } => context.sync_phase_ran_out(group),
            });
        }
    }

    /// Returns the earliest time at which [`ClassicGroups::expire`] may have work. An early call does no harm.
    pub(crate) fn next_deadline(&self) -> Option<i64> {
        self.timers.next_ms()
    }

    /// Loads a group with members from the store. Called when this broker becomes leader, and after a successful or
    /// failed change of the group's type. The sessions of all members restart.
    pub(crate) fn load(&mut self, now_ms: i64, name: &str, stored: &StoredGroup, outbox: &mut Outbox) {
        self.insert_stored(now_ms, name, stored, outbox);
        self.forget_if_idle(name);
    }

    /// Puts a stored group into memory, and starts the sessions of its members. If the group is larger than
    /// `group.max.size`, a rebalance starts, so that the members commit their offsets before some of them are removed.
    fn insert_stored(&mut self, now_ms: i64, name: &str, stored: &StoredGroup, outbox: &mut Outbox) {
        let live = Group::load(name, stored);
        let too_large = live.members.len() > self.config.max_size;
        self.groups.insert(live.name.clone(), live);
        self.step(now_ms, name, outbox, |context, group| {
            for member in group.members.values() {
                context.start_session(group, &member.id, context.in_ms(member.session_timeout_ms));
            }
            if too_large {
                context.prepare_rebalance(group);
            }
        });
    }

    /// Loads all groups of the store that have members.
    pub(crate) fn load_all(&mut self, now_ms: i64, store: &GroupStore, outbox: &mut Outbox) {
        for (name, stored) in store.groups() {
            if let Some(stored) = stored.filter(|stored| !stored.members.is_empty()) {
                self.load(now_ms, name, stored, outbox);
            }
        }
    }

    /// Handles the loss of leadership. All waiting members get NOT_COORDINATOR, and all groups are removed from memory.
    pub(crate) fn unload(&mut self, outbox: &mut Outbox) {
        for member in std::mem::take(&mut self.groups).into_values().flat_map(|group| group.members.into_values()) {
            member.answer_with_error(ErrorCode::NotCoordinator, outbox);
        }
        self.timers.clear();
    }

    /// Returns true if a group is in memory.
    pub(crate) fn is_live(&self, group: &str) -> bool {
        self.groups.contains_key(group)
    }

    /// Returns true if no group is in memory.
    #[cfg(test)]
    pub(crate) fn is_empty(&self) -> bool {
        self.groups.is_empty()
    }

    /// Loads a group into memory for the next step, unless it is loaded already. Returns false if there is no group
    /// with this name.
    fn ensure_loaded(&mut self, now_ms: i64, store: &GroupStore, name: &str, outbox: &mut Outbox) -> bool {
        if self.groups.contains_key(name) {
            return true;
        }
        match store.group(name) {
            Some(stored) => self.insert_stored(now_ms, name, stored, outbox),
            None if store.contains(name) => self.insert_empty(name),
            None => return false,
        }
        true
    }

    fn insert_empty(&mut self, name: &str) {
        self.groups.entry(name.into()).or_insert_with(|| Group::new(name));
    }

    /// Executes one step of a group, if the group is in memory. Then drops the group from memory if it is idle, meaning
    /// that the store holds its whole state.
    fn step_then_forget_if_idle<R>(
        &mut self,
        now_ms: i64,
        name: &str,
        outbox: &mut Outbox,
        step: impl FnOnce(&mut StepContext<'_>, &mut Group) -> R,
    ) -> Option<R> {
        let result = self.step(now_ms, name, outbox, step);
        self.forget_if_idle(name);
        result
    }

    /// Like `step_then_forget_if_idle`, but the group stays in memory.
    fn step<R>(
        &mut self,
        now_ms: i64,
        name: &str,
        outbox: &mut Outbox,
        step: impl FnOnce(&mut StepContext<'_>, &mut Group) -> R,
    ) -> Option<R> {
        let group = self.groups.get_mut(name)?;
        let Self { config, random, timers, .. } = self;
        Some(step(&mut StepContext { now_ms, config, random: &**random, timers, outbox }, group))
    }

    fn forget_if_idle(&mut self, name: &str) {
        if self.groups.get(name).is_some_and(Group::is_idle) {
            self.groups.remove(name);
        }
    }

    /// Runs the checks that Kafka makes on a JoinGroup, SyncGroup or LeaveGroup before it looks up the group, whatever
    /// the group's type: the group's name and the session timeout. Also checks that the strings of a JoinGroup fit into
    /// a record.
    pub(crate) fn check(&self, request: &Request) -> Result<(), ErrorCode> {
        check_name(request.group(), false)?;
        let Request::Join(join) = request else { return Ok(()) };
        let session = self.config.min_session_timeout_ms..=self.config.max_session_timeout_ms;
        if !session.contains(&join.session_timeout_ms) {
            return Err(ErrorCode::InvalidSessionTimeout);
        }
        let names = [&join.client_id, &join.client_host, &join.protocol_type].into_iter().chain(&join.instance_id);
        let mut names = names.chain(join.protocols.iter().map(|protocol| &protocol.name));
        // Only the client id or the instance id gets the suffix. One limit for all strings is simpler.
        if names.all(|name| name.len() + MEMBER_ID_SUFFIX_BYTES <= MAX_STRING_BYTES) {
            Ok(())
        } else {
            Err(ErrorCode::InvalidRequest)
        }
    }
}

/// Checks a group's name. As in Kafka, old clients may still commit offsets under the empty name, so a group with that
/// name can be deleted, too.
pub(crate) fn check_name(group: &str, may_be_empty: bool) -> Result<(), ErrorCode> {
    let is_fine = group.len() <= MAX_STRING_BYTES && (may_be_empty || !group.is_empty());
    if is_fine { Ok(()) } else { Err(ErrorCode::InvalidGroupId) }
}

/// The length of the suffix of a member id: a dash and a UUID. The suffix follows the client id, or the instance id of
/// a static member.
const MEMBER_ID_SUFFIX_BYTES: usize = 37;

/// Returns the reply to a request of a member of a group that does not exist.
fn unknown_group_reply(request: Request) -> Reply {
    match request {
        Request::Leave(leave) => Reply::Leave(leave_unknown_group(leave)),
        request => Reply::rejection(request, ErrorCode::UnknownMemberId),
    }
}
