//! The committed offsets of all groups. The groups themselves only decide whether a member may commit, and which topics
//! the members read.
//!
//! | module | job |
//! |---|---|
//! | `commit` | OffsetCommit and TxnOffsetCommit |
//! | `delete` | OffsetDelete, DeleteGroups, and the removal of deleted topics |
//! | `readers` | finds the groups that have a position in a topic |
//! | `retention` | removes offsets that have not been used for long |
//!
//! The [`GroupStore`] holds the offsets. A commit is answered when the store has applied it. An offset is deleted by a
//! tombstone. The tombstone is written after any commits in progress, so it deletes their offsets too.

mod commit;
mod delete;
mod readers;
mod retention;
#[cfg(test)]
mod tests;

use std::collections::BTreeSet;

use internal_topic::KeyValue;
use model::ErrorCode;

use crate::groups::Groups;
use crate::outbox::AfterWrite;
use crate::schema::Key;
use crate::store::GroupStore;

pub use readers::Reading;

/// The maximum number of records of one write. Each takes about 100 bytes, so the batch stays well below
/// `max.message.bytes`.
const TOMBSTONES_PER_WRITE: usize = 2_000;

impl Groups {
    /// Returns true if there is a group with this name, even if it has only offsets, or a first commit in progress.
    pub(crate) fn exists(&self, store: &GroupStore, group: &str) -> bool {
        self.classic.is_live(group) || store.contains(group) || self.outbox.committing(group).next().is_some()
    }

    /// Returns the topics that a group's members subscribe to. `None` means that they are unknown, so any topic may be
    /// in use.
    ///
    /// # Errors
    /// NON_EMPTY_GROUP if the members are not consumers, because the broker then can't tell which topics they read.
    fn subscribed_topics(&self, store: &GroupStore, group: &str) -> Result<Option<BTreeSet<String>>, ErrorCode> {
        match store.consumer(group) {
            Some(group) => Ok(Some(group.subscribed_topics().into_iter().map(str::to_owned).collect())),
            None => self.classic.subscribed_topics(group),
        }
    }

    /// Writes tombstones, split into several writes if there are many. So some may be applied and others rejected.
    fn write_tombstones(&mut self, group: &str, mut records: Vec<KeyValue>) {
        while !records.is_empty() {
            let rest = records.split_off(records.len().min(TOMBSTONES_PER_WRITE));
            self.outbox.write(group, records, AfterWrite::Nothing);
            records = rest;
        }
    }
}

/// Returns the tombstone of an offset.
fn offset_tombstone(group: &str, topic: &str, partition: i32) -> KeyValue {
    (Key::Offset { group, topic, partition }.encode(), None)
}
