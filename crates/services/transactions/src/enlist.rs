//! Adds partitions to a transaction before a producer writes to them, so that they get its commit or abort marker. The
//! broker that leads such a partition asks the transaction's coordinator to do it.
//!
//! Clients from before KIP-890 add the partitions themselves, with AddPartitionsToTxn. For these clients, the
//! coordinator only verifies that the partitions were added.

use std::sync::Arc;

use coordinator::transaction::{EPOCH_PER_TRANSACTION, add, verify};
use coordinator::{InTransaction, Producer};
use model::{ErrorCode, TopicName};
use node::{Outcome, PeerRequest, kinds};
use peer::BoxFuture;
use serde::{Deserialize, Serialize};

use crate::service::Transactions;

/// Asks a transaction's coordinator to add partitions to the transaction, or to verify that they were added.
#[derive(Serialize, Deserialize)]
pub struct EnlistRequest {
    /// The transactional id.
    pub transactional_id: String,
    /// The producer's id.
    pub producer_id: i64,
    /// The producer's epoch.
    pub producer_epoch: i16,
    /// The partitions, by topic name and number.
    pub partitions: Vec<(String, i32)>,
    /// True if the coordinator may add the partitions. False if it checks that the client has added them.
    pub adds: bool,
}

impl PeerRequest for EnlistRequest {
    const KIND: u8 = kinds::ENLIST;
    type Service = Transactions;
    /// The transaction's number. The number increases with each transaction of a producer, so that partitions can tell
    /// the transactions apart.
    type Response = Outcome<i64>;

    fn answer(self, service: Arc<Transactions>) -> BoxFuture<Outcome<i64>> {
        Box::pin(async move { service.enlist_here(self).await.into() })
    }
}

impl Transactions {
    /// Adds partitions to the producer's transaction, or checks that the client has added them. Returns the transaction.
    pub async fn enlist(self: &Arc<Self>, request: EnlistRequest) -> Result<InTransaction, ErrorCode> {
        let producer = Producer { id: request.producer_id, epoch: request.producer_epoch };
        let coordinator = self.coordinator_in(TopicName::TRANSACTION_STATE, &request.transactional_id);
        let coordinator = coordinator.ok_or(ErrorCode::CoordinatorNotAvailable)?;
        let answer = request.send(self, coordinator).await.map_err(|_| ErrorCode::CoordinatorNotAvailable)?;
        Ok(InTransaction { producer, number: answer.into_result()? })
    }

    /// Adds or checks the partitions, and returns the transaction's number. This broker must be the coordinator.
    async fn enlist_here(self: &Arc<Self>, request: EnlistRequest) -> Result<i64, ErrorCode> {
        let EnlistRequest { transactional_id, producer_id, producer_epoch, partitions, adds } = request;
        let producer = Producer { id: producer_id, epoch: producer_epoch };
        let changed = self.change_transaction(&transactional_id, move |current, now_ms| {
            if adds {
                // Only clients with `transaction.version` 2 let the broker add partitions.
                add(current, producer, &partitions, EPOCH_PER_TRANSACTION, now_ms)
            } else {
                verify(current, producer, &partitions).map(|()| None) // `None`: the transaction stays as it is
            }
        });
        changed.await.map(|transaction| transaction.number)
    }
}
