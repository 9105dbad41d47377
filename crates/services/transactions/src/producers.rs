//! The calls of producers. Each checks the client's ACLs. One that returns a [`Confirmed`] is rejected on a fenced broker, and
//! waits for the backup if it changes something. Adding to a transaction needs neither, because its end does both.

use std::sync::Arc;
use std::time::Duration;

use access::Client;
use backup_sync::Confirmed;
use coordinator::transaction::{EPOCH_PER_TRANSACTION, add, end, init, needs_producer_id, verify};
use coordinator::{InTransaction, Producer};
use model::{ErrorCode, TopicName};
use security::CLUSTER;
use security::Operation::{ClusterAction, IdempotentWrite, Read, Write};
use security::ResourceType::{Cluster, Group, Topic, TransactionalId};

use crate::enlist::EnlistRequest;
use crate::service::Transactions;

/// The `transaction.version` of clients that add partitions themselves, and keep their epoch after a transaction.
const FIRST_VERSION: i16 = 0;

/// The interval at which a broker checks that it has enough producer ids.
const RESERVE_INTERVAL: Duration = Duration::from_secs(5);

/// Keeps producer ids in reserve until the broker stops, so that new producers can start while the controller has no majority.
pub async fn reserve_producer_ids(service: Arc<Transactions>) {
    loop {
        tokio::select! {
            biased;
            () = service.stop.requested() => return,
            _ = service.controller.reserve_producer_ids() => {} // the next round tries again
        }
        if !service.tick(RESERVE_INTERVAL).await {
            return;
        }
    }
}

impl Transactions {
    /// Returns a new id for a producer without transactions. It waits for the backup, because a restored broker must not
    /// give out the same id again.
    pub async fn init_idempotent(&self, client: Client<'_>) -> Confirmed<Result<Producer, ErrorCode>> {
        let change = async {
            if !client.permissions(&self.image()).may_any_topic(Write) {
                client.require_on_cluster(IdempotentWrite)?;
            }
            Ok(Producer { id: self.new_producer_id_unless_stale().await?, epoch: 0 })
        };
        self.backups.confirmed(change).await
    }

    /// Fences the earlier producers of a transactional id, aborts their open transaction, and returns the new producer.
    /// `expected` is the id and the epoch that the client has had so far.
    pub async fn init_transactional(
        self: &Arc<Self>,
        client: Client<'_>,
        id: &str,
        timeout_ms: i32,
        mut expected: Option<Producer>,
    ) -> Confirmed<Result<Producer, ErrorCode>> {
        let change = async {
            client.require(Write, TransactionalId, id)?;
            if id.is_empty() {
                return Err(ErrorCode::InvalidRequest);
            }
            if !(1..=self.config().transaction_max_timeout_ms()).contains(&timeout_ms) {
                return Err(ErrorCode::InvalidTransactionTimeout);
            }
            loop {
                let needs_id = needs_producer_id(self.transaction(id)?.as_ref());
                let new_id = if needs_id { Some(self.new_producer_id_unless_stale().await?) } else { None };
                let state = self.change_transaction(id, move |current, now_ms| {
                    // Another producer may have been here since, and have used up the epochs.
                    let needs_id = needs_producer_id(current);
                    let new_id = if needs_id { new_id.ok_or(ErrorCode::ConcurrentTransactions)? } else { -1 };
                    init(current, expected, timeout_ms, new_id, now_ms).map(Some)
                });
                let state = state.await?;
                if !state.status.is_prepared() {
                    return Ok(state.producer);
                }
                // The open transaction is being aborted. The next try waits until that is done.
                expected = expected.map(|_| state.producer);
            }
        };
        self.backups.confirmed(change).await
    }

    /// Adds all of these partitions to a transaction, or none. With `only_verifies`, checks that they were added.
    pub async fn add_partitions(
        self: &Arc<Self>,
        client: Client<'_>,
        id: &str,
        producer: Producer,
        partitions: Vec<(String, i32)>,
        only_verifies: bool,
    ) -> Result<(), ErrorCode> {
        if !client.permissions(&self.image()).may(ClusterAction, Cluster, CLUSTER) {
            client.require(Write, TransactionalId, id)?;
            partitions.iter().try_for_each(|(topic, _)| client.require(Write, Topic, topic))?;
        }
        let changed = self.change_transaction(id, move |current, now_ms| {
            if only_verifies {
                verify(current, producer, &partitions).map(|()| None)
            } else {
                add(current, producer, &partitions, FIRST_VERSION, now_ms)
            }
        });
        changed.await.map(drop)
    }

    /// Adds the partition with a group's offsets to a transaction.
    pub async fn add_offsets(
        self: &Arc<Self>,
        client: Client<'_>,
        id: &str,
        producer: Producer,
        group: &str,
    ) -> Result<(), ErrorCode> {
        client.require(Write, TransactionalId, id)?;
        client.require(Read, Group, group)?;
        // The producer may come before any member of the group, which would create the topic.
        self.ensure_internal(TopicName::CONSUMER_OFFSETS).await;
        let offsets = self.state_partition(TopicName::CONSUMER_OFFSETS, group);
        let index = offsets.ok_or(ErrorCode::CoordinatorNotAvailable)?.index;
        let partitions = [(TopicName::CONSUMER_OFFSETS.to_owned(), index)];
        let added = self
            .change_transaction(id, move |current, now_ms| add(current, producer, &partitions, FIRST_VERSION, now_ms));
        added.await.map(drop)
    }

    /// Returns the transaction in which a producer may commit offsets of a group that this broker coordinates. With `adds`,
    /// the producer need not have [added](Self::add_offsets) the group.
    pub async fn transaction_for_offsets(
        self: &Arc<Self>,
        client: Client<'_>,
        id: &str,
        producer: Producer,
        group: &str,
        adds: bool,
    ) -> Confirmed<Result<InTransaction, ErrorCode>> {
        self.backups.check_fence()?; // the commit waits for the backup
        let find = async {
            client.require(Write, TransactionalId, id)?;
            let offsets = self.lead_in(TopicName::CONSUMER_OFFSETS, group)?;
            let request = EnlistRequest {
                transactional_id: id.to_owned(),
                producer_id: producer.id,
                producer_epoch: producer.epoch,
                partitions: vec![(offsets.topic.to_string(), offsets.id.index)],
                adds,
            };
            self.enlist(request).await.map_err(|error| match error {
                // After these errors a client would look for the group's coordinator again, but they are about the
                // transaction's.
                ErrorCode::CoordinatorNotAvailable | ErrorCode::NotCoordinator => ErrorCode::CoordinatorLoadInProgress,
                error => error,
            })
        };
        Ok(find.await)
    }

    /// Commits or aborts a transaction, and returns the id and the epoch with which the producer continues. With
    /// `has_own_epoch`, each transaction of the producer has its own epoch (KIP-890).
    pub async fn end(
        self: &Arc<Self>,
        client: Client<'_>,
        id: &str,
        producer: Producer,
        commits: bool,
        has_own_epoch: bool,
    ) -> Confirmed<Result<Producer, ErrorCode>> {
        let change = async {
            client.require(Write, TransactionalId, id)?;
            let version = if has_own_epoch { EPOCH_PER_TRANSACTION } else { FIRST_VERSION };
            // When the epochs of a producer id are used up, the producer continues with a new id.
            let needs_id = has_own_epoch && needs_producer_id(self.transaction(id)?.as_ref());
            let new_id = if needs_id { self.new_producer_id().await? } else { -1 };
            let ended = self.change_transaction(id, move |current, now_ms| {
                end(current, producer, commits, version, new_id, now_ms)
            });
            let state = ended.await?;
            // The partitions may still have to be told, but the producer need not wait for that: its next id and epoch
            // are certain already.
            Ok(if state.status.is_prepared() { state.completed(state.updated_ms).producer } else { state.producer })
        };
        self.backups.confirmed(change).await
    }

    /// Returns a producer id that no other producer has.
    async fn new_producer_id(&self) -> Result<i64, ErrorCode> {
        self.controller.allocate_producer_id().await.map_err(|err| err.code())
    }

    /// A broker that is cut off does not wait for the controller, so that the producer soon asks another broker. The error
    /// is Kafka's for a broker that has run out of ids.
    async fn new_producer_id_unless_stale(&self) -> Result<i64, ErrorCode> {
        tokio::select! {
            biased;
            id = self.new_producer_id() => id,
            () = self.until_stale() => Err(ErrorCode::CoordinatorLoadInProgress),
        }
    }
}
