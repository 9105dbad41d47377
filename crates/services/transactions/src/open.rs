//! Lets an operator end a transaction that no coordinator has open. It asks all brokers.

use std::sync::Arc;

use access::Client;
use backup_sync::Confirmed;
use coordinator::{Producer, TransactionStatus};
use futures::future::join_all;
use model::{ErrorCode, PartitionId};
use node::{PeerRequest, kinds};
use peer::BoxFuture;
use security::{CLUSTER, Operation, ResourceType};
use serde::{Deserialize, Serialize};
use shard::entry::EndTransaction;

use crate::service::Transactions;

/// Asks a broker whether it coordinates an open transaction of this producer that includes this partition.
#[derive(Clone, Serialize, Deserialize)]
pub struct HasOpenRequest {
    /// The producer's id.
    pub producer_id: i64,
    /// The partition's topic.
    pub topic: String,
    /// The partition's index.
    pub partition: i32,
}

impl PeerRequest for HasOpenRequest {
    const KIND: u8 = kinds::OPEN_TRANSACTION;
    type Service = Transactions;
    type Response = bool;

    fn answer(self, service: Arc<Transactions>) -> BoxFuture<bool> {
        Box::pin(async move {
            service.led_transactional_ids().iter().filter_map(|partition| partition.transactional_ids()).any(|ids| {
                ids.all_ids().any(|(_, transaction)| {
                    let is_open = transaction.status == TransactionStatus::Ongoing || transaction.status.is_prepared();
                    let of_topic = transaction.partitions.get(&self.topic);
                    is_open
                        && transaction.producer.id == self.producer_id
                        && of_topic.is_some_and(|partitions| partitions.contains(&self.partition))
                })
            })
        })
    }
}

/// The end of a transaction, as an operator requests it.
#[derive(Clone, Copy)]
pub struct ManualMarker {
    /// The producer whose transaction ends.
    pub producer: Producer,
    /// True for a commit, and false for an abort.
    pub commits: bool,
    /// The epoch of the coordinator, which the marker stores.
    pub coordinator_epoch: i32,
}

impl Transactions {
    /// Ends a producer's open transaction in a partition that this broker leads, unless a coordinator is going to.
    pub async fn end_manually(
        self: &Arc<Self>,
        client: Client<'_>,
        ManualMarker { producer, commits, coordinator_epoch }: ManualMarker,
        topic: &str,
        index: i32,
    ) -> Confirmed<Result<(), ErrorCode>> {
        let change = async {
            let image = self.image();
            if !client.permissions(&image).may(Operation::Alter, ResourceType::Cluster, CLUSTER) {
                client.require_on_cluster(Operation::ClusterAction)?;
            }
            let topic = image.topic(topic).ok_or(ErrorCode::UnknownTopicOrPartition)?;
            let led = self.led(&image, topic, index)?;
            let Some(open) = led.partition.open_transaction(producer.id) else { return Ok(()) };
            let query = HasOpenRequest { producer_id: producer.id, topic: topic.name.to_string(), partition: index };
            if self.is_transaction_open(query).await? {
                return Err(ErrorCode::InvalidTxnState);
            }
            let end = EndTransaction {
                producer_id: producer.id,
                producer_epoch: producer.epoch,
                number: open.number,
                commits,
                coordinator_epoch,
                partitions: vec![PartitionId { topic: topic.id, index }],
            };
            self.end_transaction(led.place.shard, &end).await?.into_iter().collect()
        };
        self.backups.confirmed(change).await
    }

    /// Returns true if a coordinator still has the transaction open, and so will write its marker to this partition. Fails if
    /// a live broker does not respond, because it may be that coordinator.
    async fn is_transaction_open(self: &Arc<Self>, request: HasOpenRequest) -> Result<bool, ErrorCode> {
        let image = self.image();
        let brokers: Vec<_> = image.brokers().collect();
        let answers = join_all(brokers.iter().map(|broker| request.clone().send(self, broker.id))).await;
        if answers.iter().any(|answer| matches!(answer, Ok(true))) {
            return Ok(true);
        }
        let is_unknown = brokers.iter().zip(&answers).any(|(broker, answer)| !broker.fenced && answer.is_err());
        if is_unknown { Err(ErrorCode::RequestTimedOut) } else { Ok(false) }
    }
}
