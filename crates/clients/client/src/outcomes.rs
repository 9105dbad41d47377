//! Reads all records together with the outcomes of their transactions.
//!
//! Below the last stable offset, the broker lists the aborted transactions (KIP-98). Above it, a transaction may have
//! ended too, but only its marker shows how.

use std::collections::BTreeMap;

use record::Marker;
use wire::messages::describe_producers_request::TopicRequest;
use wire::messages::fetch_response::AbortedTransaction;
use wire::messages::{DescribeProducersRequest, ProducerId, TopicName};

use crate::topics::text;
use crate::{Client, ClientError, Fetched, Topic};

/// The maximum number of fetches, of about 1 MiB each, in a search for the markers of one response.
const MAX_LOOKAHEAD: usize = 64;

/// The outcome of a record's transaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Outcome {
    /// The transaction was committed.
    Committed,
    /// The transaction was aborted.
    Aborted,
    /// The transaction has not ended.
    Open,
}

/// The transactions in a response.
#[derive(Default)]
struct Transactions {
    /// The first offset of each transaction whose marker has not been seen, by producer id.
    undecided: BTreeMap<i64, i64>,
    aborted: Vec<AbortedTransaction>,
}

impl Client {
    /// Like [`fetch_now`](Self::fetch_now), for use with [`Fetched::for_each_with_outcome`].
    ///
    /// # Errors
    /// Fails if a partition can't be read, or has no leader in time.
    pub async fn fetch_with_outcomes(
        &self,
        topic: &Topic,
        positions: &BTreeMap<i32, i64>,
    ) -> Result<Vec<Fetched>, ClientError> {
        let mut all = self.fetch_once(topic, positions, true).await?;
        if all.is_empty() {
            for unstable in self.fetch_now(topic, positions).await? {
                all.push(self.find_outcomes(topic, unstable).await?);
            }
        }
        Ok(all)
    }

    async fn find_outcomes(&self, topic: &Topic, fetched: Fetched) -> Result<Fetched, ClientError> {
        let (partition, end) = (fetched.partition(), fetched.next_offset());
        let mut transactions = Transactions::default();
        transactions.read(&fetched, end)?;
        // This lookup only saves the search for markers that don't exist.
        let open = self.open_in_partition(topic, partition).await.unwrap_or_default();
        let has_ended = |(producer, first): (&i64, &i64)| open.get(producer).is_none_or(|start| start > first);
        let (mut next, mut fetches) = (end, 0);
        while next < fetched.high_watermark() && transactions.undecided.iter().any(has_ended) {
            fetches += 1;
            if fetches > MAX_LOOKAHEAD {
                return Err(ClientError::Invalid(format!(
                    "the outcome of a long transaction in {}-{partition} is unknown while an earlier one is open; try \
                     again when that one has ended",
                    topic.name
                )));
            }
            let Some(later) = self.fetch_now(topic, &BTreeMap::from([(partition, next)])).await?.pop() else { break };
            transactions.read(&later, end)?;
            next = later.next_offset();
        }
        Ok(fetched.without(transactions.aborted).with_open(transactions.undecided))
    }

    /// Returns the first offset of each open transaction in a partition, by producer id (KIP-664).
    async fn open_in_partition(&self, topic: &Topic, partition: i32) -> Result<BTreeMap<i64, i64>, ClientError> {
        let requested = TopicRequest::default().with_name(TopicName(text(&topic.name)));
        let request =
            DescribeProducersRequest::default().with_topics(vec![requested.with_partition_indexes(vec![partition])]);
        let response = self.broker(topic.leader(partition)?).await?.call(&request).await?;
        let producers = response.topics.iter().flat_map(|it| &it.partitions).flat_map(|it| &it.active_producers);
        Ok(producers.map(|it| (it.producer_id.0, it.current_txn_start_offset)).filter(|it| it.1 >= 0).collect())
    }
}

impl Transactions {
    /// Adds the transactions that have records before the offset `end`, and applies all markers.
    fn read(&mut self, fetched: &Fetched, end: i64) -> Result<(), ClientError> {
        for batch in fetched.batches().filter(|batch| batch.attributes().is_transactional()) {
            let producer = batch.producer_id();
            if !batch.attributes().is_control() {
                if batch.base_offset() < end {
                    self.undecided.entry(producer).or_insert(batch.base_offset());
                }
            } else if let Some(first_offset) = self.undecided.remove(&producer) {
                fetched.for_each_in(&batch, &mut |marker| {
                    if marker.key.and_then(Marker::commits) == Some(false) {
                        let aborted = AbortedTransaction::default().with_producer_id(ProducerId(producer));
                        self.aborted.push(aborted.with_first_offset(first_offset));
                    }
                    Ok::<(), ClientError>(())
                })?;
            }
        }
        Ok(())
    }
}
