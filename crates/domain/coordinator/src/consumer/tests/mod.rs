//! Tests of consumer groups: single rules in [`rules`], every order of events in a small group in [`search`], and long
//! random runs with both protocols, failed writes and new leaders in [`walk`].

mod rules;
mod search;
mod walk;

use std::cell::Cell;
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};

use model::{Random, TopicId};
use uuid::Uuid;

use crate::cluster::{Cluster, GroupSettings};
use crate::group_type::GroupType;

/// A counter in place of random bytes.
#[derive(Default)]
pub(super) struct Counter(AtomicU64);

impl Random for Counter {
    fn bytes(&self) -> [u8; 16] {
        u128::from(self.0.fetch_add(1, Ordering::Relaxed) + 1).to_be_bytes()
    }
}

/// A cluster with some topics.
#[derive(Default)]
pub(crate) struct Topics {
    sizes: BTreeMap<&'static str, i32>,
    version: u64,
    settings: GroupSettings,
    /// The number of times that all topics were looked through.
    searches: Cell<usize>,
}

impl Topics {
    pub(in crate::consumer) fn new(sizes: &[(&'static str, i32)]) -> Self {
        let settings = GroupSettings { assignment_interval_ms: 0, ..GroupSettings::default() };
        Topics { sizes: sizes.iter().copied().collect(), version: 1, settings, searches: Cell::default() }
    }

    pub(in crate::consumer) fn put(&mut self, topic: &'static str, size: i32) {
        self.sizes.insert(topic, size);
        self.version += 1;
    }
}

pub(super) fn id_of(topic: &str) -> TopicId {
    TopicId(Uuid::from_u128(topic.bytes().fold(0, |id, byte| (id << 8) | u128::from(byte))))
}

impl Cluster for Topics {
    fn version(&self) -> u64 {
        self.version
    }

    fn topic(&self, name: &str) -> Option<(TopicId, i32)> {
        self.sizes.get(name).map(|&size| (id_of(name), size))
    }

    fn topic_name(&self, id: TopicId) -> Option<String> {
        self.sizes.keys().find(|name| id_of(name) == id).map(|name| (*name).to_owned())
    }

    fn each_topic(&self, visit: &mut dyn FnMut(&str)) {
        self.searches.set(self.searches.get() + 1);
        self.sizes.keys().for_each(|name| visit(name));
    }

    fn group_settings(&self, _: GroupType, _: &str) -> GroupSettings {
        self.settings
    }
}
