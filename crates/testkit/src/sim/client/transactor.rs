//! A producer with a transactional id. Each transaction writes to some partitions and stores an offset of a group, and
//! is committed or aborted.
//!
//! Half of the producers follow the newer protocol, in which brokers add partitions to a transaction (KIP-890). A
//! request without a response is repeated. Now and then the client restarts within a transaction. The coordinator
//! aborts that transaction when the client gets its next producer epoch.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use model::{Clock, ErrorCode};
use record::BatchBuilder;
use tokio::time::sleep;
use wire::messages::add_partitions_to_txn_request::{AddPartitionsToTxnTopic, AddPartitionsToTxnTransaction};
use wire::messages::offset_commit_request::{OffsetCommitRequestPartition, OffsetCommitRequestTopic};
use wire::messages::produce_request::{PartitionProduceData, TopicProduceData};
use wire::messages::{
    AddOffsetsToTxnRequest, AddOffsetsToTxnResponse, AddPartitionsToTxnRequest, AddPartitionsToTxnResponse,
    EndTxnRequest, InitProducerIdRequest, ProduceRequest, ProducerId, Request, TopicName, TransactionalId,
    TxnOffsetCommitRequest, TxnOffsetCommitResponse,
};
use wire::{ApiKey, StrBytes};

use super::Context;
use super::connection::REQUEST_TIMEOUT;
use super::contacts::Contacts;
use super::group::{committed_stable, group_id, text};
use crate::history::Transaction;
use crate::sim::promises::KnownBounds;
use crate::sim::rng::Rng;
use crate::sim::topics::SimPartition;
use crate::sim::world::Phase;

/// The pause before a client retries.
const BACKOFF_MS: std::ops::Range<u64> = 20..200;

/// A transaction timeout that never passes within a run, even if the coordinator moves to a broker with another clock.
pub(crate) const LONG_TIMEOUT_MS: i32 = 7_200_000;

/// A transaction timeout that may pass during a fault. The coordinator then aborts the transaction.
const SHORT_TIMEOUT_MS: i32 = 3_000;

/// Errors that a producer may get after its transaction's timeout has passed.
const AFTER_TIMEOUT: [ErrorCode; 4] = [
    ErrorCode::InvalidProducerEpoch,
    ErrorCode::ProducerFenced,
    ErrorCode::InvalidTxnState,
    ErrorCode::TransactionAbortable,
];

/// A transactional producer.
pub(crate) struct Transactor {
    context: Context,
    contacts: Contacts,
    /// The transactional id, which is also the producer's name in the history.
    id: String,
    places: Vec<SimPartition>,
    rng: Rng,
    /// True for the newer protocol (KIP-890): brokers add partitions to the transaction, and each transaction has its
    /// own producer epoch.
    uses_new_protocol: bool,
    timeout_ms: i32,
    /// The producer id and the producer epoch.
    producer: (i64, i16),
    /// The next sequence number of each partition, by its index in `places`.
    sequences: BTreeMap<usize, i32>,
    /// The partitions that the client has added to the transaction, by their indexes in `places`.
    added: BTreeSet<usize>,
}

/// The coordinator that a request goes to.
#[derive(Clone, Copy)]
enum Coordinator {
    Transaction,
    Group,
}

/// An error: the coordinator has aborted the transaction. The producer must get a new epoch.
struct TransactionAborted;

/// The result of a request to end a transaction.
enum EndResult {
    Done,
    /// The request had no effect.
    Rejected,
    /// The last request was rejected, but an earlier one without a response may have ended the transaction.
    Unknown,
}

impl Transactor {
    pub(crate) fn new(context: &Context, id: &str, places: Vec<SimPartition>) -> Transactor {
        let mut rng = context.world.rng();
        Transactor {
            context: context.clone(),
            contacts: Contacts::new(context, id),
            id: id.to_owned(),
            places,
            uses_new_protocol: rng.one_in(2),
            timeout_ms: *rng.pick(&[LONG_TIMEOUT_MS, LONG_TIMEOUT_MS, SHORT_TIMEOUT_MS]),
            rng,
            producer: (-1, -1),
            sequences: BTreeMap::new(),
            added: BTreeSet::new(),
        }
    }

    /// Makes transactions until the faults end. Leaves none open, because readers of committed records could not read
    /// past it.
    pub(crate) async fn run(mut self) {
        self.init_producer_id().await;
        while self.context.world.phase() == Phase::Faults {
            self.transact().await;
            sleep(self.rng.millis(0..300)).await;
        }
    }

    /// Makes one transaction, from the first write to its commit or abort.
    async fn transact(&mut self) {
        let world = self.context.world.clone();
        let transaction = world.next_number();
        self.added.clear();
        for _ in 0..1 + self.rng.index(3) {
            let place = self.rng.index(self.places.len());
            if self.write(transaction, place).await.is_err() || self.rng.one_in(40) {
                self.init_producer_id().await;
                return world.history.aborted(transaction);
            }
        }
        if self.store_offset(transaction).await.is_err() {
            self.init_producer_id().await;
            return self.record_outcome(transaction, false);
        }
        let commits = !self.rng.one_in(4);
        if commits {
            world.history.committing(transaction);
        }
        match self.end(commits).await {
            EndResult::Done => self.record_outcome(transaction, commits),
            rejected => {
                self.init_producer_id().await;
                // If the commit's result is unknown, readers may see the transaction or not.
                if !commits || matches!(rejected, EndResult::Rejected) {
                    self.record_outcome(transaction, false);
                }
            }
        }
        self.check_offset().await;
    }

    /// Records the certain outcome of a transaction, and of the offset in it.
    fn record_outcome(&self, transaction: Transaction, is_committed: bool) {
        let (world, at) = (&self.context.world, &self.places[0].at);
        world.promises(|promises| promises.commits.record_response(&self.id, at, transaction, is_committed));
        if is_committed {
            world.count("transactions committed");
            world.history.committed(transaction);
        } else {
            world.history.aborted(transaction);
        }
    }

    /// Stores the transaction's number as an offset for the first partition. The group has the producer's name.
    async fn store_offset(&mut self, transaction: Transaction) -> Result<(), TransactionAborted> {
        let (world, place) = (self.context.world.clone(), self.places[0].clone());
        let offset = transaction as i64;
        world.promises(|promises| promises.commits.record_request(&self.id, &place.at, transaction, offset));
        if !self.uses_new_protocol {
            let request = AddOffsetsToTxnRequest::default()
                .with_transactional_id(self.transactional_id())
                .with_producer_id(ProducerId(self.producer.0))
                .with_producer_epoch(self.producer.1)
                .with_group_id(group_id(&self.id));
            let code = |response: AddOffsetsToTxnResponse| response.error_code;
            self.call_until_done(Coordinator::Transaction, (0, i16::MAX), &request, code).await?;
        }
        let partition = OffsetCommitRequestPartition::default()
            .with_partition_index(place.index)
            .with_committed_offset(offset)
            .with_committed_leader_epoch(-1)
            .with_committed_metadata(Some(text(&transaction.to_string())));
        let topic = OffsetCommitRequestTopic::default().with_name(topic_name(&place)).with_partitions(vec![partition]);
        let request = TxnOffsetCommitRequest {
            transactional_id: self.transactional_id(),
            group_id: group_id(&self.id),
            producer_id: ProducerId(self.producer.0),
            producer_epoch: self.producer.1,
            generation_id: -1,
            topics: vec![topic],
            ..TxnOffsetCommitRequest::default()
        };
        let code = |response: TxnOffsetCommitResponse| {
            let partitions = response.topics.iter().flat_map(|topic| &topic.partitions);
            partitions.map(|partition| partition.error_code).next().unwrap_or_default()
        };
        // Version 6 names topics by id.
        let versions = if self.uses_new_protocol { (5, 5) } else { (0, 4) };
        self.call_until_done(Coordinator::Group, versions, &request, code).await
    }

    /// Looks up the stored offset. `committed_stable` checks that it is that of the last committed transaction.
    async fn check_offset(&mut self) {
        let Some(address) = self.contacts.coordinator(&self.id).await else { return };
        let Ok(connection) = self.contacts.open(&address).await else { return };
        if committed_stable(&self.context, connection, &self.id, &self.places[..1]).await.is_err() {
            self.contacts.forget_broker(&address);
        }
    }

    /// Sends a request of the transaction to a coordinator, until it succeeds. `code` returns the error code of a
    /// response.
    async fn call_until_done<M: Request + Clone>(
        &mut self,
        of: Coordinator,
        versions: (i16, i16),
        request: &M,
        code: impl Fn(M::Response) -> i16,
    ) -> Result<(), TransactionAborted> {
        loop {
            let address = match of {
                Coordinator::Transaction => self.contacts.transaction_coordinator(&self.id).await,
                Coordinator::Group => self.contacts.coordinator(&self.id).await,
            };
            if let Some(address) = address
                && let Ok((_, response)) =
                    self.contacts.call(&address, versions, |_| request.clone(), REQUEST_TIMEOUT).await
            {
                match self.check_error_in_transaction(M::API, code(response)) {
                    Ok(()) => return Ok(()),
                    Err(error) if !error.is_retriable() => return Err(TransactionAborted),
                    Err(_) => {}
                }
            }
            sleep(self.rng.millis(BACKOFF_MS)).await;
        }
    }

    /// Gets a new epoch, which fences all requests of the earlier life and aborts its open transaction.
    async fn init_producer_id(&mut self) {
        let request = InitProducerIdRequest::default()
            .with_transactional_id(Some(self.transactional_id()))
            .with_transaction_timeout_ms(self.timeout_ms);
        loop {
            if let Some(address) = self.contacts.transaction_coordinator(&self.id).await {
                let call = self.contacts.call(&address, (0, i16::MAX), |_| request.clone(), REQUEST_TIMEOUT);
                if let Ok((_, response)) = call.await
                    && self.check_error(ApiKey::InitProducerId, response.error_code, &[]).is_ok()
                {
                    self.context.world.count("transactional producers begun");
                    return self.set_producer((response.producer_id.0, response.producer_epoch));
                }
            }
            sleep(self.rng.millis(BACKOFF_MS)).await;
        }
    }

    /// Takes the producer id and epoch from a response. Sequence numbers begin again with each epoch.
    fn set_producer(&mut self, producer: (i64, i16)) {
        if self.producer != producer {
            self.sequences.clear();
        }
        self.producer = producer;
    }

    /// Writes a batch, and retries until it is acknowledged.
    async fn write(&mut self, transaction: Transaction, place: usize) -> Result<(), TransactionAborted> {
        if !self.uses_new_protocol && self.added.insert(place) {
            self.add(place).await?;
        }
        let world = self.context.world.clone();
        let (at, count) = (self.places[place].at.clone(), 1 + self.rng.index(3));
        let sequence = self.sequences.entry(place).or_default();
        let mut batch = BatchBuilder::new().producer(self.producer.0, self.producer.1, *sequence).transactional();
        *sequence += count as i32;
        let values: Vec<u64> = (0..count).map(|_| world.next_number()).collect();
        for value in &values {
            world.history.in_transaction(transaction, *value);
            world.history.send(&self.id, &at, *value);
            batch.push(world.clock.now_ms(), None, Some(&value.to_be_bytes()), &[]);
        }
        let batch = batch.build().expect("a batch of a few records can be built");
        let offset = loop {
            if let Some(offset) = self.produce(place, &batch).await? {
                break offset;
            }
            sleep(self.rng.millis(BACKOFF_MS)).await;
        };
        for (value, offset) in values.iter().zip(offset..) {
            world.history.acknowledged(*value, offset);
        }
        world.check(|promises| promises.bounds.check_end(&at, KnownBounds::default(), offset + count as i64));
        Ok(())
    }

    /// Sends a batch once. Returns its offset, or `None` if it must be sent again.
    async fn produce(&mut self, place: usize, batch: &Bytes) -> Result<Option<i64>, TransactionAborted> {
        let place = self.places[place].clone();
        let Some(leader) = self.contacts.leader(&place).await else { return Ok(None) };
        let id = self.transactional_id();
        let request = |version| {
            let data = PartitionProduceData::default().with_index(place.index).with_records(Some(batch.clone()));
            let mut topic = TopicProduceData::default().with_partition_data(vec![data]);
            match version {
                ..13 => topic.name = topic_name(&place),
                13.. => topic.topic_id = place.topic.id.0,
            }
            let request = ProduceRequest::default().with_acks(-1).with_timeout_ms(10_000).with_topic_data(vec![topic]);
            request.with_transactional_id(Some(id))
        };
        // From version 12 on, the broker adds the partition to the transaction.
        let versions = if self.uses_new_protocol { (12, i16::MAX) } else { (3, 11) };
        let response = self.contacts.call(&leader.address, versions, request, REQUEST_TIMEOUT).await;
        let Ok((_, response)) = response else { return Ok(None) };
        let answer = response.responses.first().and_then(|topic| topic.partition_responses.first());
        let Some(answer) = answer else { return Ok(None) };
        match self.check_error_in_transaction(ApiKey::Produce, answer.error_code) {
            Ok(()) => Ok(Some(answer.base_offset)),
            Err(error) => {
                self.contacts.forget_leader(&place);
                if error.is_retriable() { Ok(None) } else { Err(TransactionAborted) }
            }
        }
    }

    /// Adds a partition to the transaction, as clients before KIP-890 do.
    async fn add(&mut self, place: usize) -> Result<(), TransactionAborted> {
        let place = &self.places[place];
        let topic = AddPartitionsToTxnTopic::default().with_name(topic_name(place)).with_partitions(vec![place.index]);
        let transaction = AddPartitionsToTxnTransaction::default()
            .with_transactional_id(self.transactional_id())
            .with_producer_id(ProducerId(self.producer.0))
            .with_producer_epoch(self.producer.1)
            .with_topics(vec![topic]);
        let request = AddPartitionsToTxnRequest::default().with_transactions(vec![transaction]);
        let code = |response: AddPartitionsToTxnResponse| {
            let topics = response.results_by_transaction.iter().flat_map(|result| &result.topic_results);
            let partitions = topics.flat_map(|topic| &topic.results_by_partition);
            partitions.map(|partition| partition.partition_error_code).next().unwrap_or(response.error_code)
        };
        // Only brokers use later versions.
        self.call_until_done(Coordinator::Transaction, (0, 3), &request, code).await
    }

    /// Requests the commit or the abort of the transaction, until there is a result.
    async fn end(&mut self, commits: bool) -> EndResult {
        let request = EndTxnRequest::default()
            .with_transactional_id(self.transactional_id())
            .with_producer_id(ProducerId(self.producer.0))
            .with_producer_epoch(self.producer.1)
            .with_committed(commits);
        let versions = if self.uses_new_protocol { (5, i16::MAX) } else { (0, 4) };
        let mut is_first = true;
        loop {
            if let Some(address) = self.contacts.transaction_coordinator(&self.id).await {
                let response = self.contacts.call(&address, versions, |_| request.clone(), REQUEST_TIMEOUT).await;
                if let Ok((_, response)) = response {
                    match self.check_error_in_transaction(ApiKey::EndTxn, response.error_code) {
                        Ok(()) if self.uses_new_protocol => {
                            self.set_producer((response.producer_id.0, response.producer_epoch));
                            return EndResult::Done;
                        }
                        Ok(()) => return EndResult::Done,
                        Err(error) if error.is_retriable() => {}
                        Err(_) if is_first => return EndResult::Rejected,
                        Err(_) => return EndResult::Unknown,
                    }
                }
                is_first = false;
            }
            sleep(self.rng.millis(BACKOFF_MS)).await;
        }
    }

    fn check_error(&self, api: ApiKey, code: i16, expected: &[ErrorCode]) -> Result<(), ErrorCode> {
        self.context.check_error(&self.id, api, code, expected)
    }

    /// Checks an error code. The coordinator may abort only transactions with a short timeout by itself.
    fn check_error_in_transaction(&self, api: ApiKey, code: i16) -> Result<(), ErrorCode> {
        self.check_error(api, code, if self.timeout_ms == LONG_TIMEOUT_MS { &[] } else { &AFTER_TIMEOUT })
    }

    fn transactional_id(&self) -> TransactionalId {
        TransactionalId(StrBytes::from_string(self.id.clone()))
    }
}

fn topic_name(place: &SimPartition) -> TopicName {
    TopicName(StrBytes::from_string(place.topic.name.clone()))
}
