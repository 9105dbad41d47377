//! Writes the commit or abort markers of a transaction to its partitions, and then marks the transaction as complete.
//!
//! All partitions of one shard (Raft group) get their markers through one Raft entry. A duplicate of that entry has no
//! effect.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use coordinator::{Transaction, TransactionStatus};
use futures::future::join_all;
use model::{ErrorCode, PartitionId, RaftGroupId};
use node::{LedPartition, PeerRequest, kinds};
use peer::BoxFuture;
use serde::{Deserialize, Serialize};
use shard::entry::EndTransaction;
use shard::{Outcome, entry};

use crate::service::{IdLock, Transactions};

/// The first and the maximum pause before another attempt to write markers.
const FIRST_RETRY_BACKOFF: Duration = Duration::from_millis(20);
const MAX_RETRY_BACKOFF: Duration = Duration::from_secs(1);

/// Asks a shard's leader to write a transaction's markers to partitions of that shard.
#[derive(Serialize, Deserialize)]
pub struct EndInShard {
    shard: RaftGroupId,
    end: EndTransaction,
}

impl PeerRequest for EndInShard {
    const KIND: u8 = kinds::END_TRANSACTION;
    type Service = Transactions;
    /// The error code of each partition. Empty if the shard rejects the whole request.
    type Response = Vec<i16>;

    fn answer(self, service: Arc<Transactions>) -> BoxFuture<Vec<i16>> {
        Box::pin(async move {
            let results = service.end_transaction(self.shard, &self.end).await.unwrap_or_else(|err| {
                tracing::debug!(shard = %self.shard, err = err.name(), "a transaction could not be completed; its coordinator retries");
                Vec::new()
            });
            results.into_iter().map(|result| result.err().unwrap_or(ErrorCode::None).code()).collect()
        })
    }
}

impl Transactions {
    /// Writes the markers of a transaction whose outcome is decided, and retries as long as this broker is its
    /// coordinator. The lock of the transactional id is held until the end, so that the next request finds the
    /// transaction complete.
    pub(crate) async fn complete(
        self: Arc<Self>,
        id: String,
        lead: LedPartition,
        transaction: Transaction,
        _id_lock: IdLock,
    ) {
        let mut remaining = transaction.partitions.clone();
        let mut pause = FIRST_RETRY_BACKOFF;
        while !self.write_markers(&lead, &transaction, &mut remaining).await {
            if self.stop.requested_within(pause).await {
                return;
            }
            if !lead.holds(&self) {
                return; // the next coordinator finishes the transaction
            }
            pause = (pause * 2).min(MAX_RETRY_BACKOFF);
        }
        let completed = transaction.completed(self.env.stable_clock.now_ms());
        if let Err(err) = self.write(&lead, &id, Some(&completed)).await {
            tracing::debug!(
                id,
                err = err.name(),
                "a transaction's completion was not written; its coordinator retries"
            );
        }
    }

    /// Writes markers to the partitions in `remaining`, and removes each one when it is done. Returns true if none
    /// remains.
    async fn write_markers(
        self: &Arc<Self>,
        lead: &LedPartition,
        transaction: &Transaction,
        remaining: &mut BTreeMap<String, std::collections::BTreeSet<i32>>,
    ) -> bool {
        let mut image = self.image();
        if remaining.keys().any(|topic| image.topic(topic).is_none()) {
            // The topic is deleted and needs no marker, or it is so new that this broker has not heard of it.
            if self.controller.refresh().await.is_err() {
                return false;
            }
            image = self.image();
            remaining.retain(|topic, _| image.topic(topic).is_some());
        }
        let mut shards: BTreeMap<RaftGroupId, Vec<(PartitionId, &str)>> = BTreeMap::new();
        for (name, partitions) in &*remaining {
            let Some(topic) = image.topic(name) else { continue };
            for index in partitions {
                let Some(place) = topic.partition(*index) else { continue };
                shards.entry(place.shard).or_default().push((PartitionId { topic: topic.id, index: *index }, name));
            }
        }
        let orders = shards.into_iter().map(|(shard, partitions)| async move {
            let end = EndTransaction {
                producer_id: transaction.producer.id,
                producer_epoch: transaction.producer.epoch,
                number: transaction.number,
                commits: transaction.status == TransactionStatus::PrepareCommit,
                coordinator_epoch: lead.leader_epoch,
                partitions: partitions.iter().map(|(id, _)| *id).collect(),
            };
            let results = self.send_markers(EndInShard { shard, end }).await.unwrap_or_default();
            let done = partitions.into_iter().zip(results).filter(|(_, result)| needs_no_marker(*result));
            done.map(|((id, topic), _)| (topic.to_owned(), id.index)).collect::<Vec<_>>()
        });
        for (topic, index) in join_all(orders).await.into_iter().flatten() {
            if let Some(partitions) = remaining.get_mut(&topic) {
                partitions.remove(&index);
            }
        }
        remaining.retain(|_, partitions| !partitions.is_empty());
        remaining.is_empty()
    }

    /// Sends an order to the shard's leader, and returns the error code of each partition.
    async fn send_markers(self: &Arc<Self>, order: EndInShard) -> Option<Vec<i16>> {
        let shard = order.shard;
        let results = order.send(self, self.lead_of(shard)?.leader).await;
        let log = |reason: &String| tracing::debug!(%shard, reason, "a transaction's markers could not be written to its partitions");
        results.inspect_err(log).ok()
    }
}

/// Returns true if a partition with this result has its marker, or needs none.
fn needs_no_marker(code: i16) -> bool {
    // A partition rejects the marker's epoch if it has seen a newer epoch of the producer. In that case, the partition
    // has no open transaction of the old epoch.
    [ErrorCode::None, ErrorCode::InvalidProducerEpoch].iter().any(|done| done.code() == code)
}

impl Transactions {
    /// Ends a transaction in partitions of a shard that this broker leads. Returns the result of each partition.
    pub(crate) async fn end_transaction(
        &self,
        shard: RaftGroupId,
        end: &EndTransaction,
    ) -> Result<Vec<Result<(), ErrorCode>>, ErrorCode> {
        let here = self.shards.load().get(&shard).cloned().ok_or(ErrorCode::NotLeaderOrFollower)?;
        if !here.shard.health().accepts_writes() {
            return Err(ErrorCode::KafkaStorageError);
        }
        let entry = entry::end_transaction(self.env.stable_clock.now_ms(), end);
        match here.shard.submit(entry).await.map_err(|err| err.code())? {
            Outcome::Ended(results) => Ok(results),
            Outcome::Rejected(code) => Err(code),
            _ => Err(ErrorCode::UnknownServerError),
        }
    }
}
