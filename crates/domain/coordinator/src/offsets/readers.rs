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

    /// Returns the client ids of the members of all groups to which a partition is assigned.
    pub fn assignees(&self, context: Context<'_>, partition: PartitionId) -> Vec<String> {
        let Some(topic) = context.cluster.topic_name(partition.topic) else { return Vec::new() };
        let key = (partition.topic, partition.index);
        let members = context.store.consumers().flat_map(|(_, group)| group.members.values());
        let owners =
            members.filter(|it| it.current.assigned.contains_key(&key) || it.current.revoking.contains_key(&key));
        let client_ids = owners.map(|member| member.profile.client_id.as_str());
        client_ids.chain(self.classic.assignees(&topic, partition.index)).map(str::to_owned).collect()
    }
}
