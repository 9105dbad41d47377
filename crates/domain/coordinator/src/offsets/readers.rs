//! Finds the groups that have a position in a topic.

use std::collections::{BTreeMap, BTreeSet};

use model::PartitionId;

use crate::Context;
use crate::groups::Groups;
use crate::store::GroupStore;

/// The way in which a group uses a topic.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reading {
    /// The group only has committed offsets.
    Stopped,
    /// An open transaction has offsets of the group.
    InTransaction,
    /// Members subscribe to the topic.
    Running,
}

impl Groups {
    /// Returns the groups of any type that read these topics, by group and topic.
    pub fn readers(&self, store: &GroupStore, topics: &BTreeSet<String>) -> BTreeMap<(String, String), Reading> {
        let mut readers = BTreeMap::new();
        let mut note = |group: &str, topic: &str, reading| {
            if topics.contains(topic) {
                readers.insert((group.to_owned(), topic.to_owned()), reading);
            }
        };
        for group in self.sizes(store).keys() {
            let subscribed = self.subscribed_topics(store, group).ok().flatten();
            // Members with unknown subscriptions may read every topic that the group has read before.
            let with_offsets = if subscribed.is_some() { Reading::Stopped } else { Reading::Running };
            for (topic, _, _) in store.offsets_of(group) {
                note(group, topic, with_offsets);
            }
            for topic in subscribed.unwrap_or_default() {
                note(group, &topic, Reading::Running);
            }
        }
        for (group, topic) in store.unstable_topics() {
            note(group, topic, Reading::InTransaction);
        }
        readers
    }

    /// Returns each wanted partition with the client id of each member, of any group, to which it is assigned.
    pub fn assignees(&self, context: Context<'_>, wanted: &BTreeSet<PartitionId>) -> Vec<(PartitionId, String)> {
        let mut found = Vec::new();
        let mut add = |topic, index, client_id: &str| {
            found.extend(wanted.get(&PartitionId { topic, index }).map(|id| (*id, client_id.to_owned())));
        };
        for member in context.store.consumers().flat_map(|(_, group)| group.members.values()) {
            let owned = member.current.assigned.keys().chain(member.current.revoking.keys());
            owned.for_each(|(topic, index)| add(*topic, *index, &member.profile.client_id));
        }
        for (client_id, topics) in self.classic.assignments() {
            for (name, indexes) in topics {
                let Some((topic, _)) = context.cluster.topic(&name) else { continue };
                indexes.into_iter().for_each(|index| add(topic, index, client_id));
            }
        }
        found
    }
}
