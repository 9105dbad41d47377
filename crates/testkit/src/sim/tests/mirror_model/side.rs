//! One of the two clusters, as its clients see it.

use std::collections::BTreeMap;
use std::ops::Range;
use std::time::Duration;

use client::{Client, ClientError, OffsetAt};
use model::Clock;
use record::{BatchBuilder, Compression};
use tokio::time::sleep;
use wire::StrBytes;
use wire::messages::add_partitions_to_txn_request::{AddPartitionsToTxnTopic, AddPartitionsToTxnTransaction};
use wire::messages::produce_request::{PartitionProduceData, TopicProduceData};
use wire::messages::{
    AddPartitionsToTxnRequest, EndTxnRequest, InitProducerIdRequest, ProduceRequest, ProducerId, TopicName,
    TransactionalId,
};

use crate::sim::client::{Connection, Context};
use crate::sim::fleet::{address, client_of};

pub(super) const TOPIC: &str = "orders";

/// The last group only runs at the source.
pub(super) const GROUPS: [&str; 3] = ["a", "b", "stays"];

/// A record's number, which is its value.
pub(super) type Id = u32;

#[derive(Clone, Debug, Default, PartialEq)]
pub(super) struct Log {
    /// The offsets up to the last stable one.
    pub(super) offsets: Range<i64>,
    pub(super) records: BTreeMap<i64, Id>,
    pub(super) commits: BTreeMap<&'static str, i64>,
}

pub(super) struct Side {
    pub(super) context: Context,
    pub(super) client: Client,
}

/// Returns the key of a record. Half of the records have one of their own.
pub(super) fn key_of(id: Id) -> Id {
    if id.is_multiple_of(2) { id % 6 } else { id }
}

impl Side {
    pub(super) fn new(context: Context) -> Self {
        Side { client: client_of(&context.fleet), context }
    }

    fn batch(&self, id: Id) -> BatchBuilder {
        // Some records are small only if they are compressed.
        let (compression, width) =
            if id.is_multiple_of(7) { (Compression::Zstd, 3000) } else { (Compression::None, 1) };
        let (key, value) = (key_of(id).to_string(), format!("{id:0width$}"));
        let batch = BatchBuilder::new().compression(compression);
        let now_ms = self.context.world.clock.now_ms();
        let batch = batch.record(now_ms, Some(key.as_bytes()), Some(value.as_bytes()));
        // A second record, which the model ignores, lets deletions and commits fall inside of a batch.
        if id.is_multiple_of(3) { batch.record(now_ms, Some(b"filler"), Some(b"-")) } else { batch }
    }

    /// Returns true if the record is acknowledged.
    pub(super) async fn write(&self, index: i32, id: Id) -> bool {
        let client = self.client.with_retry_timeout(Duration::from_secs(1));
        let batch = self.batch(id).producer((1 << 40) + i64::from(id), 0, 0).build().unwrap();
        let Ok(topic) = client.topic(TOPIC).await else { return false };
        client.append(&topic, index, batch).await.is_ok()
    }

    /// Writes a record to partition 0 of a single broker, in a transaction. Returns the request that ends it.
    pub(super) async fn begin_transaction(&self, id: Id) -> EndTxnRequest {
        let name = TransactionalId(StrBytes::from_static_str("app"));
        let topic = TopicName(StrBytes::from_static_str(TOPIC));
        let mut connection = Connection::open(&self.context, &address(1), "client").unwrap();
        self.context.fleet.nodes()[0].broker().unwrap().ensure_internal(model::TopicName::TRANSACTION_STATE).await;
        let init = InitProducerIdRequest::default().with_transactional_id(Some(name.clone()));
        let (ProducerId(producer), epoch) = loop {
            match connection.call(3, &init.clone().with_transaction_timeout_ms(600_000)).await.unwrap() {
                response if response.error_code == 0 => break (response.producer_id, response.producer_epoch),
                _ => sleep(Duration::from_millis(100)).await,
            }
        };
        let transaction = AddPartitionsToTxnTransaction::default()
            .with_transactional_id(name.clone())
            .with_producer_id(ProducerId(producer))
            .with_producer_epoch(epoch)
            .with_topics(vec![AddPartitionsToTxnTopic::default().with_name(topic.clone()).with_partitions(vec![0])]);
        connection.call(3, &AddPartitionsToTxnRequest::default().with_transactions(vec![transaction])).await.unwrap();
        let batch = self.batch(id).producer(producer, epoch, 0).transactional().build().unwrap();
        let data = vec![PartitionProduceData::default().with_records(Some(batch))];
        let produce = ProduceRequest::default()
            .with_transactional_id(Some(name.clone()))
            .with_acks(-1)
            .with_timeout_ms(5_000)
            .with_topic_data(vec![TopicProduceData::default().with_name(topic).with_partition_data(data)]);
        connection.call(9, &produce).await.unwrap();
        EndTxnRequest::default()
            .with_transactional_id(name)
            .with_producer_id(ProducerId(producer))
            .with_producer_epoch(epoch)
    }

    pub(super) async fn end_transaction(&self, request: &EndTxnRequest) {
        Connection::open(&self.context, &address(1), "client").unwrap().call(3, request).await.unwrap();
        // The marker follows the response.
        let Ok(topic) = self.client.topic(TOPIC).await else { return };
        let end = async |at| self.client.list_offsets(&topic, &[0], at).await.unwrap();
        for polls in 0.. {
            sleep(Duration::from_millis(200)).await;
            if end(OffsetAt::LastStable).await == end(OffsetAt::End).await {
                return super::trace(&("marker", polls));
            }
            assert!(polls < 50, "the transaction stays open");
        }
    }

    /// Returns all partitions, which are none if the topic does not exist.
    pub(super) async fn logs(&self) -> Vec<Log> {
        let mut failures = 0;
        loop {
            match self.try_logs().await {
                Ok(logs) => return logs,
                Err(ClientError::UnknownTopic { .. }) => return Vec::new(),
                Err(err) => assert!(failures < 20, "{err}"),
            }
            failures += 1;
            sleep(Duration::from_millis(200)).await;
        }
    }

    async fn try_logs(&self) -> Result<Vec<Log>, ClientError> {
        let topic = self.client.topic(TOPIC).await?;
        let indexes: Vec<i32> = (0..).take(topic.partitions.len()).collect();
        let commits = self.client.committed_by(&GROUPS.map(str::to_owned), Some(&topic)).await?;
        let ends = self.client.list_offsets(&topic, &indexes, OffsetAt::LastStable).await?;
        let starts = self.client.list_offsets(&topic, &indexes, OffsetAt::Start).await?;
        let mut logs = Vec::new();
        for index in indexes {
            let mut log = Log { offsets: starts[&index]..ends[&index], ..Log::default() };
            for group in GROUPS {
                let all =
                    commits.get(group).ok_or_else(|| ClientError::Invalid(format!("{group} has no coordinator")))?;
                log.commits.extend(all.get(&(TOPIC.to_owned(), index)).map(|offset| (group, *offset)));
            }
            let mut at = log.offsets.start;
            while at < log.offsets.end {
                let fetched = self.client.fetch_once(&topic, &[(index, at)].into(), true).await?.pop();
                let mut fetched = fetched.ok_or_else(|| ClientError::Invalid(format!("offset {at} was deleted")))?;
                fetched.truncate(log.offsets.end);
                fetched.for_each(|record| {
                    let id: Option<Id> = str::from_utf8(record.value.unwrap()).unwrap().parse().ok();
                    log.records.extend(id.map(|id| (record.offset, id)));
                    Ok::<(), ClientError>(())
                })?;
                at = fetched.next_offset();
            }
            logs.push(log);
        }
        Ok(logs)
    }
}
