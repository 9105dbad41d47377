//! DeleteGroups, OffsetDelete, and the removal of deleted topics. All write tombstones, for offsets in the store and
//! for commits that are still being written.

use std::collections::{BTreeMap, BTreeSet};

use model::{ErrorCode, TopicId};

use super::offset_tombstone;
use crate::classic::{self, check_name};
use crate::context::Context;
use crate::effects::{CallerId, Effects};
use crate::groups::Groups;
use crate::outbox::AfterWrite;
use crate::reply::{DeleteOffsetsReply, Reply};
use crate::request::DeleteOffsetsRequest;
use crate::schema::Key;
use crate::store::GroupStore;

impl Groups {
    /// DeleteGroups: deletes a group without members, and all its offsets.
    pub(crate) fn delete_group(&mut self, context: Context<'_>, caller: CallerId, name: &str) {
        if let Err(error) = self.prepare_deletion(context, name) {
            return self.outbox.reply(caller, Reply::DeleteGroup(error));
        }
        let offsets = self.committed(context.store, name);
        let mut records: Vec<_> = offsets.map(|(topic, partition)| offset_tombstone(name, topic, partition)).collect();
        records.push((Key::Group(name).encode(), None));
        let write = self.outbox.write(name, records, AfterWrite::Classic(classic::AfterWrite::Saved));
        self.outbox.answer_after(write, caller, Reply::DeleteGroup(ErrorCode::None));
    }

    /// Checks that a group can be deleted. For a consumer, share or streams group, also deletes the group's records, in
    /// a separate write that precedes the deletion of the offsets.
    fn prepare_deletion(&mut self, context: Context<'_>, name: &str) -> Result<(), ErrorCode> {
        check_name(name, true)?;
        let consumer = context.store.consumer(name);
        if self.consumer.is_writing(name) || consumer.is_some_and(|group| !group.members.is_empty()) {
            return Err(ErrorCode::NonEmptyGroup);
        }
        // Committing the open transaction would recreate the group. The client retries until the transaction ends.
        if context.store.has_unstable_offsets(name) {
            return Err(ErrorCode::CoordinatorLoadInProgress);
        }
        if !self.exists(context.store, name) {
            return Err(ErrorCode::GroupIdNotFound);
        }
        if consumer.is_some() {
            self.consumer.delete_empty(context, name, &mut self.outbox);
        }
        self.classic.prepare_deletion(context.now_ms, name, &mut self.outbox)
    }

    /// OffsetDelete: deletes offsets of topics that no member subscribes to.
    pub(crate) fn delete_offsets(&mut self, context: Context<'_>, caller: CallerId, request: &DeleteOffsetsRequest) {
        let name = &*request.group;
        let subscribed = check_name(name, false).and_then(|()| {
            if self.exists(context.store, name) {
                self.subscribed_topics(context.store, name)
            } else {
                Err(ErrorCode::GroupIdNotFound)
            }
        });
        let subscribed = match subscribed {
            Ok(subscribed) => subscribed,
            Err(error) => return self.outbox.reply(caller, Reply::DeleteOffsets(DeleteOffsetsReply::error(error))),
        };
        let committed: BTreeSet<_> = self.committed(context.store, name).collect();
        let mut records = Vec::new();
        let mut topics = Vec::with_capacity(request.topics.len());
        for (topic, partitions) in &request.topics {
            let in_use = subscribed.as_ref().is_none_or(|subscribed| subscribed.contains(topic));
            let error = if in_use { ErrorCode::GroupSubscribedToTopic } else { ErrorCode::None };
            if !in_use {
                let present = partitions.iter().filter(|&&partition| committed.contains(&(topic.as_str(), partition)));
                records.extend(present.map(|&partition| offset_tombstone(name, topic, partition)));
            }
            topics.push((topic.clone(), partitions.iter().map(|&partition| (partition, error)).collect()));
        }
        let reply = Reply::DeleteOffsets(DeleteOffsetsReply { error: ErrorCode::None, topics });
        if records.is_empty() {
            return self.outbox.reply(caller, reply);
        }
        let write = self.outbox.write(name, records, AfterWrite::Nothing);
        self.outbox.answer_after(write, caller, reply);
    }

    /// Returns the partitions for which a group has committed offsets, either stored or still being written. A
    /// partition may appear twice.
    fn committed<'a>(&'a self, store: &'a GroupStore, group: &'a str) -> impl Iterator<Item = (&'a str, i32)> {
        let stored = store.offsets_of(group).map(|(topic, partition, _)| (topic, partition));
        stored.chain(self.outbox.committing(group).map(|(topic, _, partition)| (topic, partition)))
    }

    /// Writes tombstones for the offsets of deleted topics, in all groups. `is_gone` gets a topic's name and the id
    /// that it had at the commit, since a new topic may have the same name.
    pub fn forget_topics(&mut self, context: Context<'_>, is_gone: impl Fn(&str, TopicId) -> bool) -> Effects {
        let mut of_groups: BTreeMap<String, BTreeSet<(String, i32)>> = BTreeMap::new();
        for (group, _) in context.store.groups() {
            let gone = context.store.offsets_of(group).filter(|(topic, _, offset)| is_gone(topic, offset.topic_id));
            let gone: BTreeSet<_> = gone.map(|(topic, partition, _)| (topic.to_owned(), partition)).collect();
            if !gone.is_empty() {
                of_groups.insert(group.to_owned(), gone);
            }
        }
        for group in self.outbox.groups() {
            let offsets = of_groups.entry(group.to_string()).or_default();
            for (topic, id, partition) in self.outbox.committing(group) {
                let offset = (topic.to_owned(), partition);
                // The tombstone is written after the commits in progress, so the partition's last commit decides
                // whether a tombstone is needed.
                if is_gone(topic, id) {
                    offsets.insert(offset)
                } else {
                    offsets.remove(&offset)
                };
            }
        }
        for (name, offsets) in of_groups {
            let tombstones = offsets.iter().map(|(topic, partition)| offset_tombstone(&name, topic, *partition));
            self.write_tombstones(&name, tombstones.collect());
        }
        self.outbox.take_effects()
    }
}
