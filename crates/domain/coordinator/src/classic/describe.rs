//! DescribeGroups and ListGroups for classic groups. The names of states and types are Kafka's: tools compare them.

use std::collections::BTreeMap;
use std::fmt;

use bytes::Bytes;

use super::ClassicGroups;
use super::group::Group;
use crate::group_type::GroupType;
use crate::schema::decode_assignment;
use crate::store::GroupStore;
use GroupState::{Empty, Stable};

/// The state of a classic group.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum GroupState {
    /// The group has no members, but may have offsets.
    Empty,
    /// A rebalance has begun, and the members must join again.
    PreparingRebalance,
    /// All members have joined, and the leader must send the assignment.
    CompletingRebalance,
    /// All members have their assignment.
    Stable,
    /// The group does not exist.
    Dead,
}

impl GroupState {
    /// Returns the name of the state, as Kafka's tools show it.
    pub fn name(self) -> &'static str {
        match self {
            GroupState::Empty => "Empty",
            GroupState::PreparingRebalance => "PreparingRebalance",
            GroupState::CompletingRebalance => "CompletingRebalance",
            GroupState::Stable => "Stable",
            GroupState::Dead => "Dead",
        }
    }
}

impl fmt::Display for GroupState {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

/// The filter of ListGroups. Case does not matter, and an empty list matches all groups.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ListFilter {
    /// The names of states (from version 4).
    pub states: Vec<String>,
    /// The types, such as `classic` or `consumer` (from version 5).
    pub types: Vec<String>,
}

impl ListFilter {
    pub(crate) fn wants_type(&self, kind: GroupType) -> bool {
        self.types.is_empty() || self.types.iter().any(|requested| requested.eq_ignore_ascii_case(kind.name()))
    }

    pub(crate) fn wants_state(&self, state: &str) -> bool {
        self.states.is_empty() || self.states.iter().any(|requested| requested.eq_ignore_ascii_case(state))
    }
}

/// A group, as ListGroups shows it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ListedGroup {
    /// The group's name.
    pub group: String,
    /// The group's type.
    pub kind: GroupType,
    /// The protocol type, such as `consumer`. Empty for a simple group.
    pub protocol_type: String,
    /// The name of the group's state.
    pub state: &'static str,
}

/// A group, as DescribeGroups shows it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DescribedGroup {
    /// The group's state.
    pub state: GroupState,
    /// The protocol type, such as `consumer`. Empty for a simple group.
    pub protocol_type: String,
    /// The assignment protocol. Empty unless the group is stable.
    pub protocol: String,
    /// The members, sorted by their ids.
    pub members: Vec<DescribedMember>,
}

/// A member of a [`DescribedGroup`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DescribedMember {
    /// The member's id.
    pub member_id: String,
    /// The instance id of a static member.
    pub instance_id: Option<String>,
    /// The client id from the request header.
    pub client_id: String,
    /// The client's address, as `/address`.
    pub client_host: String,
    /// The member's metadata for the assignment protocol. Empty unless the group is stable.
    pub metadata: Bytes,
    /// The member's assignment.
    pub assignment: Bytes,
}

impl ClassicGroups {
    /// Returns the current state of a group, or `None` if there is no such group. DescribeGroups reports a missing
    /// group as "Dead" before version 6, and as GROUP_ID_NOT_FOUND from version 6 on.
    pub(crate) fn describe(&self, store: &GroupStore, group: &str) -> Option<DescribedGroup> {
        match self.groups.get(group) {
            Some(live) => Some(describe(live)),
            None if store.contains(group) => Some(describe(&Group::stored_or_new(store, group))),
            None => None,
        }
    }

    /// Returns the client id of each member, with its last assignment.
    pub(crate) fn assignments(&self) -> impl Iterator<Item = (&str, Vec<(String, Vec<i32>)>)> {
        let members = self.groups.values().flat_map(|group| group.members.values());
        members.filter_map(|member| Some((member.client_id.as_str(), decode_assignment(&member.assignment).ok()?)))
    }

    /// Returns the number of members of each group.
    pub(crate) fn sizes(&self, store: &GroupStore) -> BTreeMap<String, usize> {
        let stored =
            store.groups().map(|(name, group)| (name.to_owned(), group.map_or(0, |group| group.members.len())));
        let live = self.groups.iter().map(|(name, group)| (name.to_string(), group.members.len()));
        stored.chain(live).collect()
    }

    /// Returns the classic groups that match the filter, sorted by name. [`Groups::list`](crate::Groups::list) adds all
    /// others.
    pub(crate) fn list(&self, store: &GroupStore, filter: &ListFilter) -> Vec<ListedGroup> {
        if !filter.wants_type(GroupType::Classic) {
            return Vec::new();
        }
        let mut listed: BTreeMap<&str, (GroupState, Option<&str>)> = BTreeMap::new();
        for (name, stored) in store.groups().filter(|(name, _)| store.consumer(name).is_none()) {
            let state = if stored.is_some_and(|stored| !stored.members.is_empty()) { Stable } else { Empty };
            listed.insert(name, (state, stored.and_then(|stored| stored.protocol_type.as_deref())));
        }
        for (name, live) in self.groups.iter().filter(|(name, _)| store.consumer(name).is_none()) {
            listed.insert(name, (live.state, live.protocol_type.as_deref()));
        }
        let requested = listed.into_iter().filter(|(_, (state, _))| filter.wants_state(state.name()));
        let list = |(name, (state, protocol_type)): (&str, (GroupState, Option<&str>))| ListedGroup {
            group: name.to_owned(),
            kind: GroupType::Classic,
            protocol_type: protocol_type.unwrap_or_default().to_owned(),
            state: state.name(),
        };
        requested.map(list).collect()
    }
}

/// Describes a group. The protocol and the metadata are shown only for a stable group, because otherwise they are about
/// to change.
fn describe(group: &Group) -> DescribedGroup {
    let protocol = group.protocol.as_deref().filter(|_| group.state == Stable);
    DescribedGroup {
        state: group.state,
        protocol_type: group.protocol_type.clone().unwrap_or_default(),
        protocol: protocol.unwrap_or_default().to_owned(),
        members: group.members.values().map(|member| member.describe(protocol)).collect(),
    }
}
