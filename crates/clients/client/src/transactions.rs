//! Lists open transactions, and aborts them administratively.

use futures::future::join_all;
use model::BrokerId;
use wire::messages::{
    DescribeTransactionsRequest, InitProducerIdRequest, ListTransactionsRequest, ProducerId, TransactionalId,
};

use crate::error::answered;
use crate::topics::text;
use crate::{Client, ClientError, TopicPartition};

/// The states of a transaction that blocks readers with `read_committed`.
const OPEN: [&str; 3] = ["Ongoing", "PrepareCommit", "PrepareAbort"];

/// The maximum number of transactional ids in one DescribeTransactions request.
const MAX_DESCRIBED: usize = 1_000;

/// A transaction that has not ended.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Transaction {
    /// The producer's `transactional.id`.
    pub id: String,
    /// Kafka's name for the state: `Ongoing`, `PrepareCommit` or `PrepareAbort`.
    pub state: String,
    /// The id of the producer.
    pub producer_id: i64,
    /// The broker that coordinates it.
    pub coordinator: BrokerId,
    /// The time at which it began, in ms since the epoch. `None` if the coordinator does not say.
    pub started_ms: Option<i64>,
    /// The time after which the coordinator aborts it, in ms.
    pub timeout_ms: i32,
    /// The partitions that the transaction has written to.
    pub partitions: Vec<TopicPartition>,
}

impl Client {
    /// Returns the open transactions that the user may see, the oldest first. Brokers that don't answer are omitted.
    ///
    /// # Errors
    /// Fails if no broker can be reached.
    pub async fn open_transactions(&self) -> Result<Vec<Transaction>, ClientError> {
        Ok(self.known_transactions().await?.0)
    }

    /// Like [`open_transactions`](Self::open_transactions), with the error of a broker that is omitted.
    ///
    /// # Errors
    /// Fails if no broker can be reached.
    pub async fn known_transactions(&self) -> Result<(Vec<Transaction>, Option<ClientError>), ClientError> {
        let brokers = self.live_brokers().await?;
        let found = join_all(brokers.into_iter().map(|broker| self.transactions_of(broker))).await;
        let error = found.iter().find_map(|result| result.as_ref().err().cloned());
        let mut all: Vec<Transaction> = answered(found)?.into_iter().flatten().collect();
        all.sort_by_key(|transaction| transaction.started_ms.unwrap_or(i64::MAX));
        Ok((all, error))
    }

    async fn transactions_of(&self, coordinator: BrokerId) -> Result<Vec<Transaction>, ClientError> {
        let connection = self.broker(coordinator).await?;
        let request =
            ListTransactionsRequest::default().with_state_filters(OPEN.map(text).to_vec()).with_duration_filter(-1);
        let listed = connection.call(&request).await?;
        ClientError::check(listed.error_code, || format!("listing the transactions of broker {coordinator}"), None)?;
        let ids: Vec<TransactionalId> = listed.transaction_states.into_iter().map(|it| it.transactional_id).collect();
        let mut found = Vec::new();
        for some in ids.chunks(MAX_DESCRIBED) {
            let request = DescribeTransactionsRequest::default().with_transactional_ids(some.to_vec());
            // A transaction that has ended in the meantime is returned with an error.
            let described = connection.call(&request).await?.transaction_states.into_iter();
            found.extend(
                described.filter(|it| it.error_code == 0 && OPEN.contains(&it.transaction_state.as_str())).map(|it| {
                    Transaction {
                        id: it.transactional_id.to_string(),
                        state: it.transaction_state.to_string(),
                        producer_id: it.producer_id.0,
                        coordinator,
                        started_ms: Some(it.transaction_start_time_ms).filter(|ms| *ms >= 0),
                        timeout_ms: it.transaction_timeout_ms,
                        partitions: it
                            .topics
                            .iter()
                            .flat_map(|topic| topic.partitions.iter().map(|index| (topic.topic.to_string(), *index)))
                            .collect(),
                    }
                }),
            );
        }
        Ok(found)
    }

    /// Aborts the open transaction of a producer, and fences the producer: it can't continue with another transaction
    /// until it starts again.
    ///
    /// # Errors
    /// Returns the coordinator's error, for example if the user may not write with this `transactional.id`.
    pub async fn abort_transaction(&self, transaction: &Transaction) -> Result<(), ClientError> {
        let request = InitProducerIdRequest::default()
            .with_transactional_id(Some(TransactionalId(text(&transaction.id))))
            .with_transaction_timeout_ms(transaction.timeout_ms)
            .with_producer_id(ProducerId(-1))
            .with_producer_epoch(-1);
        let what = || format!("aborting the transaction of {}", transaction.id);
        let attempt = || async {
            let response = self.broker(transaction.coordinator).await?.call(&request).await?;
            ClientError::check(response.error_code, what, None)
        };
        self.retry().run(attempt).await
    }
}
