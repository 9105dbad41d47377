//! Rebalances of classic groups, from the first cause to the new generation: all members join again (join phase), then
//! the leader assigns partitions (sync phase).

use model::ErrorCode;

use super::group::{Group, InitialDelay};
use super::step::StepContext;
use super::{AfterWrite, GroupState, Reply, SyncReply, WriteId};

/// The minimum time before an unsuccessful join phase is repeated. A client may send a rebalance timeout of 0, and the
/// broker would then be busy with its group forever.
const MIN_JOIN_PHASE_RETRY_MS: i32 = 1_000;

impl StepContext<'_> {
    /// Starts a rebalance. If the group is already in a join phase, ends that phase if all members have joined.
    ///
    /// If the group is empty afterwards, returns the id of the write that stores the empty group, so that a reply can
    /// wait for that write. The other functions in this file that return a write id follow the same rule.
    pub(super) fn rebalance(&mut self, group: &mut Group) -> Option<WriteId> {
        match group.state {
            GroupState::PreparingRebalance => self.complete_if_all_joined(group),
            _ => self.prepare_rebalance(group),
        }
    }

    /// Starts the join phase, and aborts any sync phase. Members learn of the rebalance from the response to their next
    /// heartbeat.
    pub(super) fn prepare_rebalance(&mut self, group: &mut Group) -> Option<WriteId> {
        if group.state == GroupState::CompletingRebalance {
            self.withhold_assignment(group, ErrorCode::RebalanceInProgress);
        }
        group.assigning = None; // a write of the assignment in progress is ignored
        group.unsynced.clear();
        self.end_sync_phase(group);
        let was_empty = group.state == GroupState::Empty;
        group.enter(GroupState::PreparingRebalance, self.now_ms);
        if was_empty {
            self.delay_first_rebalance(group);
            return None;
        }
        if group.all_joined() {
            return self.complete_join_phase(group);
        }
        self.start_join_phase(group, group.rebalance_timeout_ms());
        None
    }

    /// Delays the first rebalance of a new group. Otherwise its first member would get all partitions, and have most of
    /// them revoked immediately.
    fn delay_first_rebalance(&mut self, group: &mut Group) {
        let current_ms = self.config.initial_rebalance_delay_ms;
        let remaining_ms = group.rebalance_timeout_ms().saturating_sub(current_ms).max(0);
        group.initial_delay = Some(InitialDelay { current_ms, remaining_ms, someone_joined: false });
        self.start_join_phase(group, current_ms);
    }

    /// Ends the join phase if all members have joined. The first rebalance of a group always waits for its delay,
    /// because more members may join.
    pub(super) fn complete_if_all_joined(&mut self, group: &mut Group) -> Option<WriteId> {
        let first = group.previous == GroupState::Empty;
        if group.state == GroupState::PreparingRebalance && !first && group.all_joined() {
            return self.complete_join_phase(group);
        }
        None
    }

    /// Handles the timeout of the join phase, or the end of the initial rebalance delay. The delay is extended if more
    /// members have joined.
    pub(super) fn join_phase_ran_out(&mut self, group: &mut Group) {
        if let Some(delay) = &mut group.initial_delay
            && delay.someone_joined
            && delay.remaining_ms > 0
        {
            let next_ms = self.config.initial_rebalance_delay_ms.min(delay.remaining_ms);
            delay.remaining_ms = (delay.remaining_ms - delay.current_ms).max(0);
            delay.current_ms = next_ms;
            delay.someone_joined = false;
            return self.start_join_phase(group, next_ms);
        }
        self.complete_join_phase(group);
    }

    /// Ends the join phase, and starts the next generation. Members that have not joined are removed. Static members
    /// stay for now: they may come back before their session or the sync phase ends.
    pub(super) fn complete_join_phase(&mut self, group: &mut Group) -> Option<WriteId> {
        self.end_join_phase(group);
        group.initial_delay = None;
        let stays = |member: &super::member::Member| member.joining.is_some() || member.is_static();
        let absent: Vec<_> = group.members.values().filter(|member| !stays(member)).map(|m| m.id.clone()).collect();
        for id in absent {
            group.remove(&id);
            self.end_session(group, &id);
        }
        if !group.members.is_empty() && !elect_joined_leader(group) {
            // Only static members are left, and none has joined. The join phase is repeated until one comes back, or
            // all sessions have ended.
            self.start_join_phase(group, group.rebalance_timeout_ms().max(MIN_JOIN_PHASE_RETRY_MS));
            return None;
        }
        group.generation = group.generation.checked_add(1).unwrap_or(1);
        group.protocol = group.choose_protocol();
        if group.members.is_empty() {
            group.enter(GroupState::Empty, self.now_ms);
            group.unsaved = Some(self.write_group(group, |member| member.assignment.clone(), AfterWrite::Saved));
            return group.unsaved;
        }
        group.enter(GroupState::CompletingRebalance, self.now_ms);
        self.announce_generation(group);
        self.start_sync_phase(group, group.rebalance_timeout_ms());
        None
    }

    /// Answers all members that have joined, and waits for the SyncGroup of each member.
    fn announce_generation(&mut self, group: &mut Group) {
        let ids: Vec<_> = group.members.keys().cloned().collect();
        for id in ids {
            if let Some(caller) = group.set_joining(&id, None) {
                let reply = self.join_reply(group, &id);
                self.reply(caller, Reply::Join(reply));
            }
            if let Some(member) = group.members.get_mut(&id) {
                member.is_new = false;
            }
            self.keep_alive(group, &id);
            group.unsynced.insert(id);
        }
    }

    /// Clears all assignments, and sends an error to the members that wait for theirs.
    pub(super) fn withhold_assignment(&mut self, group: &mut Group, error: ErrorCode) {
        for member in group.members.values_mut() {
            member.assignment.clear();
        }
        self.answer_syncs(group, |_| SyncReply::error(error));
    }

    /// Answers all members that are waiting in SyncGroup, and restarts their sessions. The restart is needed because a
    /// session timer that fired during the wait was ignored.
    pub(super) fn answer_syncs(&mut self, group: &mut Group, reply: impl Fn(&super::member::Member) -> SyncReply) {
        let mut answered = Vec::new();
        for member in group.members.values_mut() {
            if let Some(caller) = member.syncing.take() {
                self.outbox.reply(caller, Reply::Sync(reply(member)));
                answered.push(member.id.clone());
            }
        }
        for id in answered {
            self.keep_alive(group, &id);
        }
    }
}

/// Makes sure that the leader has joined the new generation. Otherwise, makes one of the members that have joined the
/// leader. Returns false if no member has joined.
fn elect_joined_leader(group: &mut Group) -> bool {
    let has_joined = |id: &str| group.members.get(id).is_some_and(|member| member.joining.is_some());
    if group.leader.as_deref().is_some_and(has_joined) {
        return true;
    }
    match group.members.values().find(|member| member.joining.is_some()) {
        Some(member) => {
            group.leader = Some(member.id.clone());
            true
        }
        None => false,
    }
}
