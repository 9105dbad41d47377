//! The deleted topics whose offsets a coordinator must still remove.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::AtomicBool;

use model::{Mutex, TopicId};
use tokio::sync::Notify;

/// The ids of topics, by their names.
pub type Topics = BTreeMap<String, BTreeSet<TopicId>>;

/// The deleted topics whose offsets one coordinator must still remove. Its size is bounded by the number of deleted
/// topics.
#[derive(Default)]
pub(crate) struct Deletions {
    waiting: Mutex<Topics>,
    /// Notified when deleted topics are added.
    has_more: Notify,
    /// True once this broker's cluster image is known to be recent enough that any topic missing from it must have been
    /// deleted.
    pub(crate) knows_all: AtomicBool,
}

impl Deletions {
    pub(crate) fn add(&self, topics: &Topics) {
        let mut waiting = self.waiting.lock();
        for (name, ids) in topics {
            waiting.entry(name.clone()).or_default().extend(ids);
        }
        self.has_more.notify_one();
    }

    pub(crate) fn count(&self) -> usize {
        self.waiting.lock().len()
    }

    /// Waits until deleted topics are added.
    pub(crate) async fn added(&self) {
        self.has_more.notified().await;
    }

    /// Takes all deleted topics. The result is a function that returns true for a deleted topic's name and id.
    pub(crate) fn take_all(&self) -> impl Fn(&str, TopicId) -> bool + use<> {
        let topics = std::mem::take(&mut *self.waiting.lock());
        move |name, id| topics.get(name).is_some_and(|ids| ids.contains(&id))
    }
}
