//! Finds the groups that have a position in a topic.

use std::collections::{BTreeMap, BTreeSet};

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

    /// Returns each group with each wanted topic that its members subscribe to. Unlike [`readers`](Self::readers), it visits no
    /// offsets.
    pub fn subscriptions(&self, store: &GroupStore, is_wanted: &dyn Fn(&str) -> bool) -> BTreeSet<(String, String)> {
        let mut found = BTreeSet::new();
        for (group, _) in self.sizes(store).into_iter().filter(|(_, members)| *members > 0) {
            let topics = self.subscribed_topics(store, &group).ok().flatten().unwrap_or_default();
            found.extend(topics.into_iter().filter(|topic| is_wanted(topic)).map(|topic| (group.clone(), topic)));
        }
        found
    }
}
