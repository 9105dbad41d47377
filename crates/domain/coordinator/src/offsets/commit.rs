//! OffsetCommit and TxnOffsetCommit, for groups of all types, and for consumers that use a group only to store their
//! offsets. The reply waits until the offsets are durable.

use internal_topic::{KeyValue, MAX_STRING_BYTES};
use model::ErrorCode;

use crate::classic::{Config, check_name};
use crate::consumer::ConsumerGroups;
use crate::context::Context;
use crate::effects::CallerId;
use crate::groups::Groups;
use crate::outbox::AfterWrite;
use crate::reply::{CommitReply, CommittedPartition, CommittedTopic, Reply};
use crate::request::{COPIED_COMMIT, CommitPartition, CommitRequest, CommitTopic};
use crate::schema::{Key, encode_offset};
use crate::store::CommittedOffset;

impl Groups {
    pub(crate) fn commit(&mut self, context: Context<'_>, caller: CallerId, request: &CommitRequest) {
        let subscribed = match self.check_commit(context, request) {
            Ok(()) => None,
            Err(ErrorCode::UnknownMemberId) if request.is_copy() => {
                Some(self.subscribed_topics(context.store, &request.group).unwrap_or_default())
            }
            Err(error) => return self.outbox.reply(caller, Reply::Commit(CommitReply::error(error, request))),
        };
        // A mirror may copy offsets into a group with members, except those with which they read.
        let is_in_use = |topic: &CommitTopic, partition: &CommitPartition| {
            let is_own = |it: &CommittedOffset| it.leader_epoch != COPIED_COMMIT && it.topic_id == topic.id;
            subscribed.as_ref().is_some_and(|topics| topics.as_ref().is_none_or(|it| it.contains(&topic.name)))
                && context.store.offset(&request.group, &topic.name, partition.partition).is_some_and(is_own)
        };
        let mut records = Vec::new();
        let mut topics = Vec::with_capacity(request.topics.len());
        for topic in &request.topics {
            let results = topic.partitions.iter().map(|partition| {
                let error = match record(self.classic.config(), context.now_ms, request, (topic, partition)) {
                    Ok(_) if is_in_use(topic, partition) => ErrorCode::UnknownMemberId,
                    Ok(record) => {
                        records.push(record);
                        ErrorCode::None
                    }
                    Err(error) => error,
                };
                CommittedPartition { partition: partition.partition, error }
            });
            topics.push(CommittedTopic { name: topic.name.clone(), id: topic.id, partitions: results.collect() });
        }
        let reply = Reply::Commit(CommitReply { topics });
        if records.is_empty() {
            return self.outbox.reply(caller, reply);
        }
        let write = self.outbox.write_in(request.transaction, &request.group, records, AfterWrite::Nothing);
        self.outbox.answer_after(write, caller, reply);
    }

    /// Asks the group whether the sender may commit.
    fn check_commit(&mut self, context: Context<'_>, request: &CommitRequest) -> Result<(), ErrorCode> {
        check_name(&request.group, true)?;
        match context.store.consumer(&request.group) {
            Some(group) => ConsumerGroups::check_commit(group, request),
            // The first records of a consumer group are being written, so nobody is a member yet.
            None if self.consumer.is_writing(&request.group) => Ok(()),
            None => {
                let exists = self.exists(context.store, &request.group);
                self.classic.check_commit(context.now_ms, exists, request, &mut self.outbox)
            }
        }
    }
}

/// Returns the record with the committed offset of one partition.
fn record(
    config: &Config,
    now_ms: i64,
    request: &CommitRequest,
    (topic, partition): (&CommitTopic, &CommitPartition),
) -> Result<KeyValue, ErrorCode> {
    let metadata = partition.metadata.as_deref().unwrap_or_default();
    let too_long = metadata.encode_utf16().count() > config.offset_metadata_max_chars;
    if too_long || metadata.len() > MAX_STRING_BYTES {
        return Err(ErrorCode::OffsetMetadataTooLarge);
    }
    if topic.name.len() > MAX_STRING_BYTES {
        return Err(ErrorCode::InvalidTopicException);
    }
    let key = Key::Offset { group: &request.group, topic: &topic.name, partition: partition.partition };
    let value = CommittedOffset {
        offset: partition.offset,
        leader_epoch: partition.leader_epoch,
        metadata: metadata.into(),
        commit_timestamp: now_ms,
        expire_timestamp: request.retention_ms.map(|retention_ms| now_ms.saturating_add(retention_ms)),
        topic_id: topic.id,
        record_offset: -1, // not encoded: the store sets it when the record is applied
    };
    Ok((key.encode(), Some(encode_offset(&value))))
}
