//! The state of a classic group in memory: its members, and counters that make every step cheap. The rules are in the
//! files named for them (`join`, `rebalance`, `sync`, ...). The methods here send no replies and set no timers: their
//! callers do.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bytes::Bytes;
use model::ErrorCode;

use super::member::{Member, copy_protocols, rebalance_timeout};
use super::request::{JoinRequest, Protocol};
use super::{CallerId, GroupState, WriteId};
use crate::schema::{CONSUMER_PROTOCOL_TYPE, subscribed_topics};
use crate::store::{GroupStore, StoredGroup};

/// A classic group in memory.
pub(super) struct Group {
    pub(super) name: Arc<str>,
    pub(super) state: GroupState,
    /// The previous state. A rebalance of a group that was `Empty` waits for its delay, even if all members have
    /// joined.
    pub(super) previous: GroupState,
    /// The time of the last change of state, in milliseconds. `None` for a new group, and for one that was stored in an
    /// old format.
    pub(super) state_timestamp: Option<i64>,
    pub(super) generation: i32,
    /// The kind of clients, such as `consumer` or `connect`.
    pub(super) protocol_type: Option<String>,
    /// The assignment protocol that was chosen for this generation, such as `range`.
    pub(super) protocol: Option<String>,
    /// The leader. `None` only if there are no members.
    pub(super) leader: Option<Arc<str>>,
    pub(super) members: BTreeMap<Arc<str>, Member>,
    /// The member ids of static members, by instance id.
    pub(super) static_members: BTreeMap<String, Arc<str>>,
    /// The member ids that were given to clients which have not joined with them yet (KIP-394).
    pub(super) pending: BTreeSet<Arc<str>>,
    /// The members of this generation that have not sent SyncGroup yet.
    pub(super) unsynced: BTreeSet<Arc<str>>,
    /// The number of members that wait for the response to JoinGroup.
    joined: usize,
    /// The number of members that support each protocol.
    support: BTreeMap<String, usize>,
    /// The delay of the first rebalance of an empty group.
    pub(super) initial_delay: Option<InitialDelay>,
    /// The write of the leader's assignment, while it is in progress. If a rebalance begins meanwhile, this is `None`,
    /// and the result of the write is ignored.
    pub(super) assigning: Option<WriteId>,
    /// The latest write of the group as empty, until that write succeeds. Meanwhile the store still holds the old
    /// members, so the group must stay in memory, even if the write was rejected.
    pub(super) unsaved: Option<WriteId>,
}

/// The delay that gives a new group time for its members to join (`group.initial.rebalance.delay.ms`). It is extended
/// as long as more members join.
pub(super) struct InitialDelay {
    pub(super) current_ms: i32,
    /// The time by which the delay may still be extended. The whole delay is at most the rebalance timeout.
    pub(super) remaining_ms: i32,
    /// True if a member has joined since the delay was last extended.
    pub(super) someone_joined: bool,
}

impl Group {
    pub(super) fn new(name: &str) -> Self {
        Group {
            name: name.into(),
            state: GroupState::Empty,
            previous: GroupState::Dead,
            state_timestamp: None,
            generation: 0,
            protocol_type: None,
            protocol: None,
            leader: None,
            members: BTreeMap::new(),
            static_members: BTreeMap::new(),
            pending: BTreeSet::new(),
            unsynced: BTreeSet::new(),
            joined: 0,
            support: BTreeMap::new(),
            initial_delay: None,
            assigning: None,
            unsaved: None,
        }
    }

    /// Creates a group from its stored form, which has members only if the group was stable.
    pub(super) fn load(name: &str, stored: &StoredGroup) -> Self {
        let mut group = Group::new(name);
        group.generation = stored.generation;
        group.protocol_type = stored.protocol_type.clone();
        group.protocol = stored.protocol.clone();
        group.state_timestamp = stored.state_timestamp;
        for member in &stored.members {
            group.add(Member::load(member, stored.protocol.as_deref().unwrap_or_default()));
        }
        if !group.members.is_empty() {
            group.state = GroupState::Stable;
        }
        if let Some(leader) = stored.leader.as_deref()
            && let Some(member) = group.members.get(leader)
        {
            group.leader = Some(member.id.clone());
        }
        group
    }

    /// Returns the group from the store, or a new one.
    pub(super) fn stored_or_new(store: &GroupStore, name: &str) -> Self {
        store.group(name).map_or_else(|| Group::new(name), |stored| Group::load(name, stored))
    }

    /// Changes the state and records the time of the change, as Kafka does. The retention period of an empty group's
    /// offsets starts at that time.
    pub(super) fn enter(&mut self, state: GroupState, now_ms: i64) {
        self.previous = self.state;
        self.state = state;
        self.state_timestamp = Some(now_ms);
    }

    /// Adds a member, which is then no longer pending. The first member becomes the leader.
    pub(super) fn add(&mut self, member: Member) {
        self.pending.remove(&member.id);
        if self.leader.is_none() {
            self.leader = Some(member.id.clone());
        }
        if let Some(instance_id) = &member.instance_id {
            self.static_members.insert(instance_id.clone(), member.id.clone());
        }
        self.count(&member, 1);
        if let Some(replaced) = self.members.insert(member.id.clone(), member) {
            self.count(&replaced, -1);
        }
    }

    /// Removes a member or a pending member. If it was the leader, another member becomes the leader. The caller must
    /// end the session, and answer the requests for which the member waits.
    pub(super) fn remove(&mut self, member_id: &str) -> Option<Member> {
        self.pending.remove(member_id);
        self.unsynced.remove(member_id);
        let member = self.members.remove(member_id)?;
        self.count(&member, -1);
        if let Some(instance_id) = &member.instance_id
            && self.static_members.get(instance_id) == Some(&member.id)
        {
            self.static_members.remove(instance_id);
        }
        if self.is_leader(member_id) {
            self.leader = self.members.keys().next().cloned();
        }
        Some(member)
    }

    /// Moves a static member to the new member id of the process that replaces it. Returns the JoinGroup and the
    /// SyncGroup that are waiting under the old id. The caller must answer them.
    pub(super) fn replace_static_member(
        &mut self,
        old_id: &str,
        new_id: &Arc<str>,
    ) -> (Option<CallerId>, Option<CallerId>) {
        let mut member = self.members.remove(old_id).expect("a static member's id is that of a member");
        self.count(&member, -1);
        let waiting = (member.joining.take(), member.syncing.take());
        member.id = new_id.clone();
        member.is_new = false;
        if self.is_leader(old_id) {
            self.leader = Some(new_id.clone());
        }
        if self.unsynced.remove(old_id) {
            self.unsynced.insert(new_id.clone());
        }
        self.add(member);
        waiting
    }

    /// Updates a member from its new JoinGroup, and marks that request as waiting. Returns the previous settings, and
    /// the member's earlier JoinGroup if one is still waiting. The caller must answer the earlier request.
    pub(super) fn update(
        &mut self,
        member_id: &str,
        caller: CallerId,
        request: JoinRequest,
    ) -> (JoinSettings, Option<CallerId>) {
        let settings = JoinSettings {
            session_timeout_ms: request.session_timeout_ms,
            rebalance_timeout_ms: rebalance_timeout(&request),
            protocols: copy_protocols(request.protocols),
        };
        let older = self.set_joining(member_id, Some(caller));
        (self.set_join_settings(member_id, settings), older)
    }

    /// Replaces the values that a member's JoinGroup sets, and returns the old ones.
    pub(super) fn set_join_settings(&mut self, member_id: &str, settings: JoinSettings) -> JoinSettings {
        let mut member = self.members.remove(member_id).expect("only members are updated");
        self.count(&member, -1);
        let old = JoinSettings {
            session_timeout_ms: std::mem::replace(&mut member.session_timeout_ms, settings.session_timeout_ms),
            rebalance_timeout_ms: std::mem::replace(&mut member.rebalance_timeout_ms, settings.rebalance_timeout_ms),
            protocols: std::mem::replace(&mut member.protocols, settings.protocols),
        };
        self.count(&member, 1);
        self.members.insert(member.id.clone(), member);
        old
    }

    /// Sets or clears the JoinGroup for which a member waits. Returns the previous one.
    pub(super) fn set_joining(&mut self, member_id: &str, caller: Option<CallerId>) -> Option<CallerId> {
        let member = self.members.get_mut(member_id)?;
        let older = std::mem::replace(&mut member.joining, caller);
        self.joined = self.joined + usize::from(caller.is_some()) - usize::from(older.is_some());
        older
    }

    /// Adds a member to the counters `joined` and `support` (`by` is 1), or takes it out (`by` is -1). To change a
    /// member's protocols, take it out first and add it again afterwards.
    fn count(&mut self, member: &Member, by: isize) {
        if member.joining.is_some() {
            self.joined = self.joined.checked_add_signed(by).expect("a member that is taken out was added before");
        }
        for protocol in &member.protocols {
            let count = self.support.entry(protocol.name.clone()).or_default();
            *count = count.checked_add_signed(by).expect("a protocol that is taken out was added before");
            if *count == 0 {
                self.support.remove(&protocol.name);
            }
        }
    }

    /// Returns true if the group can be dropped from memory: it is empty, and the store holds its whole state.
    pub(super) fn is_idle(&self) -> bool {
        self.state == GroupState::Empty && self.pending.is_empty() && self.unsaved.is_none()
    }

    /// Returns the number of members that wait for the response to JoinGroup.
    pub(super) fn joined(&self) -> usize {
        self.joined
    }

    /// Returns true if the join phase need not wait any longer: all members have joined, and no member id is pending.
    pub(super) fn all_joined(&self) -> bool {
        self.joined == self.members.len() && self.pending.is_empty()
    }

    pub(super) fn is_leader(&self, member_id: &str) -> bool {
        self.leader.as_deref() == Some(member_id)
    }

    /// Returns the longest rebalance timeout of all members.
    pub(super) fn rebalance_timeout_ms(&self) -> i32 {
        self.members.values().map(|member| member.rebalance_timeout_ms).max().unwrap_or(0)
    }

    /// Checks that a member id belongs to a current member. If another process has replaced a static member, the old id
    /// is fenced.
    pub(super) fn validate(&self, member_id: &str, instance_id: Option<&str>) -> Result<(), ErrorCode> {
        if let Some(instance_id) = instance_id {
            match self.static_members.get(instance_id) {
                None => return Err(ErrorCode::UnknownMemberId),
                Some(current) if **current != *member_id => return Err(ErrorCode::FencedInstanceId),
                Some(_) => {}
            }
        }
        if self.members.contains_key(member_id) { Ok(()) } else { Err(ErrorCode::UnknownMemberId) }
    }

    /// Returns true if a client with these protocols can be a member together with the present ones.
    pub(super) fn supports(&self, protocol_type: &str, protocols: &[Protocol]) -> bool {
        if self.state == GroupState::Empty {
            return !protocol_type.is_empty() && !protocols.is_empty();
        }
        let common = |protocol: &Protocol| self.support.get(&protocol.name).copied() == Some(self.members.len());
        // If all members left during a rebalance, any protocol is possible.
        let is_free = self.members.is_empty() && !protocols.is_empty();
        self.protocol_type.as_deref() == Some(protocol_type) && (is_free || protocols.iter().any(common))
    }

    /// Chooses a protocol by vote: each member votes for its first protocol that all members support. A tie goes to the
    /// first name in alphabetical order.
    pub(super) fn choose_protocol(&self) -> Option<String> {
        let common = |name: &str| self.support.get(name).copied() == Some(self.members.len());
        let mut votes: BTreeMap<&str, usize> = BTreeMap::new();
        for member in self.members.values() {
            if let Some(choice) = member.protocols.iter().find(|protocol| common(&protocol.name)) {
                *votes.entry(&choice.name).or_default() += 1;
            }
        }
        let max = votes.values().copied().max()?;
        votes.into_iter().find(|&(_, count)| count == max).map(|(name, _)| name.to_owned())
    }

    /// Returns true if the members are consumers, so that the broker can read their subscriptions. Do not mistake this
    /// for a consumer group (KIP-848).
    pub(super) fn has_consumer_protocol_type(&self) -> bool {
        self.protocol_type.as_deref() == Some(CONSUMER_PROTOCOL_TYPE)
    }

    /// Returns the topics that the members subscribe to, or `None` if they can't be read.
    pub(super) fn subscribed_topics(&self) -> Option<BTreeSet<String>> {
        let mut topics = BTreeSet::new();
        for member in self.members.values() {
            let add = |topic: &str| {
                if !topics.contains(topic) {
                    topics.insert(topic.to_owned());
                }
            };
            subscribed_topics(member.metadata(self.protocol.as_deref())?, add).ok()?;
        }
        Some(topics)
    }

    /// Returns the group in its stored form, with the assignment that `assignment` returns for each member.
    pub(super) fn stored(&self, mut assignment: impl FnMut(&Member) -> Bytes) -> StoredGroup {
        let protocol = self.protocol.as_deref();
        StoredGroup {
            protocol_type: self.protocol_type.clone(),
            generation: self.generation,
            protocol: self.protocol.clone(),
            leader: self.leader.as_deref().map(str::to_owned),
            state_timestamp: self.state_timestamp,
            members: self.members.values().map(|member| member.stored(protocol, assignment(member))).collect(),
        }
    }
}

/// The values that a member's JoinGroup sets.
pub(super) struct JoinSettings {
    pub(super) session_timeout_ms: i32,
    pub(super) rebalance_timeout_ms: i32,
    pub(super) protocols: Vec<Protocol>,
}
