//! Reading records of transactions.

use std::collections::BTreeMap;

use client::{Client, ClientError, OffsetAt, Outcome, Reader, ReaderOptions, Topic};
use record::BatchBuilder;
use wire::StrBytes;
use wire::messages::produce_request::{PartitionProduceData, TopicProduceData};
use wire::messages::{
    EndTxnRequest, FindCoordinatorRequest, InitProducerIdRequest, ProduceRequest, ProduceResponse, ProducerId,
    TopicName, TransactionalId,
};

use crate::requests::Requests;
use crate::support::{TestBroker, create, values};

/// FindCoordinator's key type for transactions.
const TRANSACTION: i8 = 1;

/// A producer for which the broker adds the partitions to each transaction (KIP-890).
struct TransactionalProducer {
    requests: Requests,
    id: TransactionalId,
    producer_id: ProducerId,
    epoch: i16,
}

impl TransactionalProducer {
    async fn start(broker: &TestBroker, name: &'static str) -> Self {
        let mut requests = Requests::connect(&broker.address).await;
        let name = StrBytes::from_static_str(name);
        let find = FindCoordinatorRequest::default().with_key_type(TRANSACTION);
        let find = find.with_coordinator_keys(vec![name.clone()]);
        requests.call_until_done(6, &find, |found| found.coordinators[0].error_code).await;
        let init = InitProducerIdRequest::default()
            .with_transactional_id(Some(TransactionalId(name.clone())))
            .with_transaction_timeout_ms(60_000)
            .with_producer_id(ProducerId(-1))
            .with_producer_epoch(-1);
        let begun = requests.call_until_done(5, &init, |begun| begun.error_code).await;
        let (producer_id, epoch) = (begun.producer_id, begun.producer_epoch);
        TransactionalProducer { requests, id: TransactionalId(name), producer_id, epoch }
    }

    /// Writes the first record of a transaction. Waits for the end of the transaction before.
    async fn write(&mut self, topic: &Topic, value: &str) {
        let batch = BatchBuilder::new().producer(self.producer_id.0, self.epoch, 0).transactional();
        let batch = batch.record(1000, None, Some(value.as_bytes())).build().unwrap();
        let data = PartitionProduceData::default().with_index(0).with_records(Some(batch));
        let data = TopicProduceData::default()
            .with_name(TopicName(StrBytes::from_string(topic.name.clone())))
            .with_partition_data(vec![data]);
        let produce = ProduceRequest::default()
            .with_transactional_id(Some(self.id.clone()))
            .with_acks(-1)
            .with_timeout_ms(30_000)
            .with_topic_data(vec![data]);
        let code = |written: &ProduceResponse| written.responses[0].partition_responses[0].error_code;
        self.requests.call_until_done(12, &produce, code).await;
    }

    async fn end(&mut self, commits: bool) {
        let end = EndTxnRequest::default()
            .with_transactional_id(self.id.clone())
            .with_producer_id(self.producer_id)
            .with_producer_epoch(self.epoch)
            .with_committed(commits);
        let ended = self.requests.call_until_done(5, &end, |ended| ended.error_code).await;
        (self.producer_id, self.epoch) = (ended.producer_id, ended.producer_epoch);
    }
}

/// Returns the values that a reader of committed records gets before the offset `end`.
async fn committed_values(client: &Client, topic: &Topic, end: i64) -> Vec<String> {
    let options = ReaderOptions { read_committed: true, ..ReaderOptions::default() };
    let mut reader = Reader::new(client.clone(), topic.clone(), BTreeMap::from([(0, 0)]), options);
    let mut values = Vec::new();
    while reader.positions()[&0] < end {
        for fetched in reader.next().await.unwrap() {
            let read = fetched.for_each(|record| {
                values.push(String::from_utf8_lossy(record.value.unwrap()).into_owned());
                Ok::<(), ClientError>(())
            });
            read.unwrap();
        }
    }
    assert_eq!(reader.positions()[&0], end, "nothing is read beyond");
    values
}

#[tokio::test(flavor = "multi_thread")]
async fn a_reader_of_committed_records_gets_no_others() {
    let broker = TestBroker::start().await;
    let client = broker.client();
    let topic = create(&client, "t", 1, &[]).await;
    let mut producer = TransactionalProducer::start(&broker, "writer").await;
    producer.write(&topic, "aborted").await;
    producer.end(false).await;
    producer.write(&topic, "committed").await;
    producer.end(true).await;
    producer.write(&topic, "open").await;

    // A marker follows each of the first two records.
    let end = async |at: OffsetAt| client.list_offsets(&topic, &[0], at).await.unwrap()[&0];
    assert_eq!((end(OffsetAt::LastStable).await, end(OffsetAt::End).await), (4, 5));
    assert_eq!(committed_values(&client, &topic, 4).await, ["committed"]);
    assert_eq!(values(&client, &topic, 3).await, ["aborted", "committed", "open"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn outcomes_are_exact_before_and_after_an_open_transaction() {
    let broker = TestBroker::start().await;
    let client = broker.client();
    let topic = create(&client, "t", 1, &[]).await;
    let mut producer = TransactionalProducer::start(&broker, "writer").await;
    let mut hanging = TransactionalProducer::start(&broker, "hanging").await;
    let mut expected = Vec::new();
    for is_blocked in [false, true] {
        if is_blocked {
            hanging.write(&topic, "open").await;
            expected.push(Some(Outcome::Open));
        }
        for outcome in [Outcome::Aborted, Outcome::Committed] {
            producer.write(&topic, "record").await;
            // These records push the marker into a later response.
            for _ in 0..3 {
                let filler = BatchBuilder::new().record(1000, None, Some(&[0; 600_000])).build().unwrap();
                client.append(&topic, 0, filler).await.unwrap();
            }
            producer.end(outcome == Outcome::Committed).await;
            expected.extend([Some(outcome), None, None, None]);
        }
    }
    producer.write(&topic, "open").await;
    expected.push(Some(Outcome::Open));

    let (mut offset, mut outcomes) = (0, Vec::new());
    while let Some(fetched) = client.fetch_with_outcomes(&topic, &[(0, offset)].into()).await.unwrap().pop() {
        fetched.for_each_with_outcome(&mut |_, outcome| outcomes.push(outcome)).unwrap();
        offset = fetched.next_offset();
    }
    assert_eq!(outcomes, expected);
}
