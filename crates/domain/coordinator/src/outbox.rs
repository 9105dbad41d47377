//! The outbox collects the [`Effects`] of a call, and tracks all writes in progress: for each write, the next step and
//! the replies to send when its result is known.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use internal_topic::KeyValue;
use model::{ErrorCode, TopicId};

use crate::classic;
use crate::effects::{CallerId, Effects, Write, WriteId};
use crate::reply::Reply;
use crate::request::InTransaction;

/// The step to run when a write completes, in addition to sending the replies that waited for the write.
pub(crate) enum AfterWrite {
    /// The write has records of a classic group.
    Classic(classic::AfterWrite),
    /// The write has records of a group for which the broker assigns partitions.
    Consumer {
        /// The version of the cluster's metadata in which the group's topics were looked up for this write. It becomes
        /// the group's `metadata_version` if the write succeeds.
        metadata_version: Option<u64>,
    },
    /// The write has committed offsets, and needs no further step.
    Nothing,
}

/// A write in progress.
struct PendingWrite {
    group: Arc<str>,
    after: AfterWrite,
    /// The replies to send when the write is applied. If the write fails, they are sent with its error.
    answers: Vec<(CallerId, Reply)>,
}

/// The effects of the current call, and all writes in progress. The number of writes is bounded in two ways: each
/// connection has only a few waiting requests, and the shard (Raft group) blocks the driver when it has too many
/// proposals.
#[derive(Default)]
pub(crate) struct Outbox {
    effects: Effects,
    last: u64,
    by_id: BTreeMap<WriteId, PendingWrite>,
    by_group: BTreeMap<Arc<str>, BTreeSet<WriteId>>,
}

impl Outbox {
    pub(crate) fn reply(&mut self, caller: CallerId, reply: Reply) {
        self.effects.replies.push((caller, reply));
    }

    /// Adds a write. `after` is the next step when the write's result is known.
    pub(crate) fn write(&mut self, group: &str, records: Vec<KeyValue>, after: AfterWrite) -> WriteId {
        self.write_in(None, group, records, after)
    }

    /// Adds a write that takes effect with a transaction, if there is one.
    pub(crate) fn write_in(
        &mut self,
        transaction: Option<InTransaction>,
        group: &str,
        records: Vec<KeyValue>,
        after: AfterWrite,
    ) -> WriteId {
        self.last += 1;
        let id = WriteId(self.last);
        let name: Arc<str> = group.into();
        self.by_group.entry(name.clone()).or_default().insert(id);
        self.by_id.insert(id, PendingWrite { group: name, after, answers: Vec::new() });
        self.effects.writes.push(Write { id, group: group.to_owned(), records, transaction });
        id
    }

    /// Makes a reply wait for a write that began in this call.
    pub(crate) fn answer_after(&mut self, id: WriteId, caller: CallerId, reply: Reply) {
        self.by_id.get_mut(&id).expect("the write began in this call").answers.push((caller, reply));
    }

    /// Ends a write, and sends the replies that waited for it. Returns its group and the next step, or `None` for a write
    /// of an earlier leadership.
    pub(crate) fn end(&mut self, id: WriteId, outcome: Result<(), ErrorCode>) -> Option<(Arc<str>, AfterWrite)> {
        let PendingWrite { group, after, answers } = self.by_id.remove(&id)?;
        let of_group = self.by_group.get_mut(&group).expect("each write is listed under its group");
        of_group.remove(&id);
        if of_group.is_empty() {
            self.by_group.remove(&group);
        }
        self.send(answers, outcome);
        Some((group, after))
    }

    /// Forgets all writes in progress, and answers those who wait for them with an error.
    pub(crate) fn abandon_writes(&mut self, error: ErrorCode) {
        self.by_group.clear();
        for write in std::mem::take(&mut self.by_id).into_values() {
            self.send(write.answers, Err(error));
        }
    }

    fn send(&mut self, answers: Vec<(CallerId, Reply)>, outcome: Result<(), ErrorCode>) {
        self.effects.replies.extend(answers.into_iter().map(|(caller, reply)| match outcome {
            Ok(()) => (caller, reply),
            Err(error) => (caller, reply.with_error(error)),
        }));
    }

    /// Returns true if records of a group are being written.
    pub(crate) fn is_writing(&self, group: &str) -> bool {
        self.by_group.contains_key(group)
    }

    /// Returns the groups of which records are being written.
    pub(crate) fn groups(&self) -> impl Iterator<Item = &Arc<str>> {
        self.by_group.keys()
    }

    /// Returns the partitions whose offsets are being committed for a group and are not in the store yet, in the order
    /// of the commits. The partitions are taken from the replies that wait for these writes, so rejected partitions are
    /// included.
    pub(crate) fn committing(&self, group: &str) -> impl Iterator<Item = (&str, TopicId, i32)> {
        let writes = self.by_group.get(group).into_iter().flatten();
        let answers = writes.filter_map(|id| self.by_id.get(id)).flat_map(|write| &write.answers);
        let commits =
            answers.filter_map(|(_, reply)| if let Reply::Commit(reply) = reply { Some(reply) } else { None });
        let topics = commits.flat_map(|reply| &reply.topics);
        topics.flat_map(|topic| {
            topic.partitions.iter().map(|partition| (topic.name.as_str(), topic.id, partition.partition))
        })
    }

    /// Returns the effects of this call, and begins the next one.
    pub(crate) fn take_effects(&mut self) -> Effects {
        std::mem::take(&mut self.effects)
    }
}

/// Maps the error of a log append to the error that the coordinator's client gets, as Kafka does.
pub(crate) fn client_error(append: ErrorCode) -> ErrorCode {
    match append {
        ErrorCode::UnknownTopicOrPartition | ErrorCode::NotEnoughReplicas | ErrorCode::RequestTimedOut => {
            ErrorCode::CoordinatorNotAvailable
        }
        ErrorCode::NotLeaderOrFollower | ErrorCode::KafkaStorageError => ErrorCode::NotCoordinator,
        ErrorCode::MessageTooLarge | ErrorCode::RecordListTooLarge | ErrorCode::InvalidFetchSize => {
            ErrorCode::UnknownServerError
        }
        other => other,
    }
}
