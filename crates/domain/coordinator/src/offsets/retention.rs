//! Removes committed offsets that have not been used for `offsets.retention.minutes`, and groups that have nothing left.
//!
//! | group | the age of an offset counts from | never removed |
//! |---|---|---|
//! | simple (never had members) | its commit | |
//! | empty | the time when the group became empty, or, in old formats, its commit | |
//! | stable, with consumers as members | its commit | offsets of subscribed topics; all, if a subscription can't be read |
//! | consumer group or streams group | its commit | offsets of subscribed topics |
//! | rebalancing, or of another protocol type | | all offsets |

use super::offset_tombstone;
use crate::classic::GroupState;
use crate::context::Context;
use crate::effects::Effects;
use crate::group_type::GroupType;
use crate::groups::Groups;
use crate::schema::Key;

impl Groups {
    /// Writes tombstones for expired offsets, and for groups that have nothing left.
    ///
    /// Checks at most `groups` groups, in the order of their names, starting after `after`. Returns the name after
    /// which the next call must continue, or `None` at the end. Start a new scan every
    /// `offsets.retention.check.interval.ms`.
    pub fn expire_offsets(
        &mut self,
        context: Context<'_>,
        after: Option<&str>,
        groups: usize,
    ) -> (Effects, Option<String>) {
        let names: Vec<&str> = context.store.groups_after(after).take(groups).map(|(name, _)| name).collect();
        for &name in &names {
            // A tombstone would be written after a commit in progress, and delete the new offset.
            if !self.outbox.is_writing(name) {
                self.expire_offsets_of(context, name);
            }
        }
        let next = names.last().filter(|_| names.len() == groups).map(|&name| name.to_owned());
        (self.outbox.take_effects(), next)
    }

    fn expire_offsets_of(&mut self, context: Context<'_>, name: &str) {
        let Context { now_ms, store, .. } = context;
        let consumer = store.consumer(name);
        let empty_since = if consumer.is_none() { self.classic.empty_since(store, name) } else { None };
        // The topics whose offsets must not expire. `None` means that no offset may expire.
        let in_use = match self.classic.state(name) {
            GroupState::Empty | GroupState::Stable => self.subscribed_topics(store, name).ok().flatten(),
            _ => None,
        };
        let retention_ms = self.classic.config().offsets_retention_ms;
        let mut records = Vec::new();
        let mut any_left = false;
        for (topic, partition, offset) in store.offsets_of(name) {
            let is_expired = match offset.expire_timestamp {
                Some(expire_timestamp) => now_ms >= expire_timestamp,
                None => now_ms.saturating_sub(empty_since.unwrap_or(offset.commit_timestamp)) >= retention_ms,
            };
            if is_expired && in_use.as_ref().is_some_and(|topics| !topics.contains(topic)) {
                records.push(offset_tombstone(name, topic, partition));
            } else {
                any_left = true;
            }
        }
        match consumer {
            // A share group has no committed offsets. It stays until somebody deletes it.
            Some(group) if group.group_type == GroupType::Share => {}
            // If the group's last offsets expire in this scan, the next scan deletes the group.
            Some(group) if group.members.is_empty() && !any_left && records.is_empty() => {
                self.consumer.delete_empty(context, name, &mut self.outbox);
            }
            None if self.classic.state(name) == GroupState::Empty && !any_left && store.group(name).is_some() => {
                records.push((Key::Group(name).encode(), None));
            }
            _ => {}
        }
        self.write_tombstones(name, records);
    }
}
