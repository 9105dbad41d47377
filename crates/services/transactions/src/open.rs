//! Checks whether a transaction is still open at its coordinator, by asking all brokers.

use std::sync::Arc;

use coordinator::TransactionStatus;
use futures::future::join_all;
use node::{PeerRequest, kinds};
use peer::BoxFuture;
use serde::{Deserialize, Serialize};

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

impl Transactions {
    /// Returns true if a coordinator still has the transaction open, and so will write its marker to this partition. A
    /// broker that does not respond is treated as having no such transaction.
    pub async fn is_transaction_open(self: &Arc<Self>, request: HasOpenRequest) -> bool {
        let brokers: Vec<_> = self.image().brokers().map(|broker| broker.id).collect();
        let answers = join_all(brokers.into_iter().map(|id| request.clone().send(self, id))).await;
        answers.into_iter().any(|answer| answer.unwrap_or(false))
    }
}
