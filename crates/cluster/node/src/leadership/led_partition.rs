//! The partitions that this broker leads, such as those with the state of coordinators.

use std::future::Future;
use std::ops::Deref;
use std::sync::Arc;

use bytes::Bytes;
use coordinator::InTransaction;
use internal_topic::KeyValue;
use model::{ErrorCode, PartitionId};
use record::BatchBuilder;
use shard::entry::AppendEntry;
use shard::{Outcome, Partition};

use crate::{Node, Replica, ShardReplica};

/// A partition that this broker leads, tied to one Raft term of the partition's shard. State derived from the partition
/// is valid as long as [`holds`](Self::holds) returns true. Records proposed through this value are rejected in any
/// other term.
#[derive(Clone)]
pub struct LedPartition {
    /// The replica of the partition's shard.
    pub here: ShardReplica,
    /// The partition.
    pub replica: Arc<Partition>,
    /// The term of the shard's Raft group.
    pub term: u64,
    /// The leader epoch in this term.
    pub leader_epoch: i32,
}

impl Deref for LedPartition {
    type Target = Partition;

    fn deref(&self) -> &Partition {
        &self.replica
    }
}

/// A batch that the broker writes to a partition of a user's topic, such as dead letters.
#[derive(Clone)]
pub struct PartitionBatch {
    /// The partition.
    pub partition: PartitionId,
    /// The batch.
    pub batch: Bytes,
}

impl Node {
    /// Returns a partition if this broker leads it.
    ///
    /// # Errors
    /// UNKNOWN_TOPIC_ID, and those of [`led`](Node::led).
    pub fn led_at(&self, id: PartitionId) -> Result<LedPartition, ErrorCode> {
        let image = self.image();
        let topic = image.topic_by_id(id.topic).ok_or(ErrorCode::UnknownTopicId)?;
        let Replica { partition: replica, shard, .. } = self.led(&image, topic, id.index)?;
        let here = self.shards.load().get(&shard.id()).cloned().ok_or(ErrorCode::NotLeaderOrFollower)?;
        let term = here.leading_term(self.id()).ok_or(ErrorCode::NotLeaderOrFollower)?;
        let leader_epoch = replica.epoch_base().in_term(term);
        Ok(LedPartition { here, replica, term, leader_epoch })
    }
}

impl LedPartition {
    /// Returns true while this broker still leads the partition in the same term. Returns false once another broker may
    /// lead, or the partition has moved to another shard, even if it has moved back.
    pub fn holds(&self, node: &Node) -> bool {
        self.here.leading_term(node.id()) == Some(self.term) && self.is_open()
    }

    /// Returns true if no other broker can have been elected yet.
    pub fn has_lease(&self, node: &Node) -> bool {
        self.here.leased_term(node.id()) == Some(self.term)
    }

    /// Returns true if the shard of this partition also has `partition`, so that one entry can have batches for both.
    pub fn is_in_shard_of(&self, node: &Node, partition: PartitionId) -> bool {
        let image = node.image();
        let place = image.topic_by_id(partition.topic).and_then(|topic| topic.partition(partition.index));
        place.is_some_and(|place| place.shard == self.here.shard.id())
    }

    /// Appends records as one batch, and returns when they are applied.
    pub async fn append(&self, node: &Node, records: &[KeyValue]) -> Result<(), ErrorCode> {
        self.propose(node, records, None, None).await.await
    }

    /// Proposes records as one batch, ordered after all earlier proposals. `other` is a batch for another partition of
    /// the same shard. It goes into the same Raft entry, so either both batches are written or neither is.
    ///
    /// Returns when the records are queued. The returned future resolves when they are applied.
    pub async fn propose(
        &self,
        node: &Node,
        records: &[KeyValue],
        transaction: Option<InTransaction>,
        other: Option<PartitionBatch>,
    ) -> impl Future<Output = Result<(), ErrorCode>> + Send + use<> {
        let shard = &self.here.shard;
        let proposed = if shard.health().accepts_writes() {
            match self.encode(node.env.stable_clock.now_ms(), records, transaction, other.as_ref()) {
                Ok(entry) => shard.propose(entry).await.map_err(|err| err.code()),
                Err(err) => {
                    tracing::error!(partition = %self.id, %err, "a coordinator's records can't be written as a batch");
                    Err(ErrorCode::UnknownServerError)
                }
            }
        } else {
            Err(ErrorCode::KafkaStorageError)
        };
        async move {
            match proposed?.await.map_err(|err| err.code())?.1 {
                Outcome::Appended(results) => {
                    results.into_iter().try_for_each(|result| result.map(drop).map_err(moved))
                }
                Outcome::Rejected(code) => Err(code),
                _ => Ok(()),
            }
        }
    }

    fn encode(
        &self,
        now_ms: i64,
        records: &[KeyValue],
        transaction: Option<InTransaction>,
        other: Option<&PartitionBatch>,
    ) -> Result<Bytes, record::BuildError> {
        let mut batch = BatchBuilder::new();
        if let Some(InTransaction { producer, .. }) = transaction {
            batch = batch.producer(producer.id, producer.epoch, -1).transactional();
        }
        for (key, value) in records {
            batch.push(now_ms, Some(key), value.as_deref(), &[]);
        }
        let batch = batch.build()?;
        let mut entry = AppendEntry::default();
        entry.push(self.id, &batch);
        if let Some(PartitionBatch { partition, batch }) = other {
            entry.push(*partition, batch);
        }
        if let Some(InTransaction { number, .. }) = transaction {
            entry.in_transaction(number);
        }
        Ok(entry.encode_in_term(now_ms, self.term))
    }
}

/// Converts an error of the partition's shard, so that the client looks for the coordinator again.
fn moved(code: ErrorCode) -> ErrorCode {
    match code {
        ErrorCode::NotLeaderOrFollower => ErrorCode::NotCoordinator,
        other => other,
    }
}
