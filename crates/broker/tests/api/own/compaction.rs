//! Tests compaction as clients see it.

use std::collections::BTreeMap;
use std::time::Duration;

use broker::Running;
use disk::SimDisk;
use record::{BatchBuilder, BatchView, Records};
use wire::messages::offset_commit_request::{OffsetCommitRequestPartition, OffsetCommitRequestTopic};
use wire::messages::offset_fetch_request::{OffsetFetchRequestGroup, OffsetFetchRequestTopics};
use wire::messages::produce_request::{PartitionProduceData, TopicProduceData};
use wire::messages::{
    BrokerId, EndTxnRequest, FindCoordinatorRequest, GroupId, InitProducerIdRequest, ListOffsetsRequest,
    OffsetCommitRequest, OffsetFetchRequest, ProduceRequest, TransactionalId,
};

use crate::client::{Client, name, text};
use crate::own::in_process::{self, SimulatedClock};

/// The error code of a record that its topic doesn't take.
const INVALID_RECORD: i16 = 87;

async fn start(disk: &SimDisk) -> (Running, Client) {
    let settings = [
        "offsets.topic.num.partitions=1",
        "offsets.topic.segment.bytes=1048576",
        "shards.per.broker=1",
        "log.retention.check.interval.ms=60000",
    ];
    let broker = in_process::start(disk, &settings).await;
    let client = Client::of(&broker);
    (broker, client)
}

/// The keys and values of records, by offset.
type Content = BTreeMap<i64, (String, Option<String>)>;

impl Client {
    /// Returns all records of a topic's only partition, read as consumers do.
    async fn records(&mut self, topic: &str) -> Content {
        let (mut content, mut next) = (Content::new(), 0);
        loop {
            let partition = self.fetch(topic, next).await;
            assert_eq!(partition.error_code, 0);
            let mut rest = &partition.records.clone().unwrap_or_default()[..];
            if rest.is_empty() {
                assert_eq!(next, partition.high_watermark, "a reader gets to the end");
                return content;
            }
            while !rest.is_empty() {
                let Ok((batch, after)) = BatchView::split_first(rest) else { break };
                for record in &Records::of(&batch, 1 << 20).unwrap() {
                    let record = record.unwrap();
                    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
                    let key = record.key.map(text).unwrap_or_default();
                    content.insert(record.offset, (key, record.value.map(text)));
                }
                (next, rest) = (batch.last_offset() + 1, after);
            }
        }
    }

    async fn commit(&mut self, group: &str, offset: i64) {
        let partition = OffsetCommitRequestPartition::default()
            .with_committed_offset(offset)
            .with_committed_leader_epoch(-1)
            .with_committed_metadata(Some(text(&"m".repeat(4000))));
        let topic = OffsetCommitRequestTopic::default().with_name(name("events")).with_partitions(vec![partition]);
        let request = OffsetCommitRequest::default()
            .with_group_id(GroupId(text(group)))
            .with_generation_id_or_member_epoch(-1)
            .with_topics(vec![topic]);
        assert_eq!(self.ask(8, &request).await.topics[0].partitions[0].error_code, 0);
    }

    async fn committed(&mut self, group: &str) -> i64 {
        let topic = OffsetFetchRequestTopics::default().with_name(name("events")).with_partition_indexes(vec![0]);
        let group = OffsetFetchRequestGroup::default()
            .with_group_id(GroupId(text(group)))
            .with_member_epoch(-1)
            .with_topics(Some(vec![topic]));
        let request = OffsetFetchRequest::default().with_groups(vec![group]);
        self.ask(8, &request).await.groups[0].topics[0].partitions[0].committed_offset
    }

    /// Waits until a group has a coordinator.
    async fn find_coordinator(&mut self, group: &str) {
        let request = FindCoordinatorRequest::default().with_coordinator_keys(vec![text(group)]);
        while self.ask(4, &request).await.coordinators[0].error_code != 0 {
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    }
}

/// Waits until a condition is true, for less than the five minutes after which a failed compaction is retried.
async fn until(mut is_so: impl AsyncFnMut() -> bool) {
    for _ in 0..240 {
        if is_so().await {
            return;
        }
        tokio::time::sleep(Duration::from_secs(1)).await;
    }
    panic!("it has not come to that within four minutes");
}

/// Returns the last value of each key.
fn last_values(content: &Content) -> BTreeMap<String, Option<String>> {
    content.values().cloned().collect()
}

#[tokio::test(start_paused = true)]
async fn a_compacted_topic_keeps_the_last_value_of_each_key_over_restarts() {
    let disk = SimDisk::new(0);
    let (broker, mut client) = start(&disk).await;
    let settings = [
        ("cleanup.policy", "compact"),
        ("internal.segment.bytes", "2000"),
        ("min.cleanable.dirty.ratio", "0.01"),
        ("delete.retention.ms", "0"),
        ("file.delete.delay.ms", "0"),
    ];
    client.create("events", &settings).await;
    assert_eq!(client.produce("events", None, Some("no key")).await, INVALID_RECORD);
    for round in 0..40 {
        for key in 0..10 {
            let value = format!("{round}{}", "x".repeat(50));
            assert_eq!(client.produce("events", Some(&format!("key {key}")), Some(&value)).await, 0);
        }
        if round == 20 {
            client.produce("events", Some("deleted"), Some("once")).await;
            client.produce("events", Some("deleted"), None).await;
        }
    }
    let before = client.records("events").await;
    let mut compacted = Content::new();
    until(async || {
        compacted = client.records("events").await;
        // Left are one record for each of the 10 keys, and the active segment: its 2000 bytes hold fewer than 20
        // batches of more than 100 bytes.
        compacted.len() <= 10 + 2000 / 100 && !compacted.values().any(|(key, _)| key == "deleted")
    })
    .await;
    assert!(compacted.iter().all(|(offset, record)| before[offset] == *record), "each stays where it was");
    let mut expected = last_values(&before);
    expected.remove("deleted");
    assert_eq!(last_values(&compacted), expected);

    // Gives the broker the time to delete the files of replaced segments.
    tokio::time::sleep(Duration::from_secs(5)).await;
    broker.stop().await;
    let (broker, mut client) = start(&disk).await;
    assert_eq!(client.records("events").await, compacted);
    assert_eq!(client.produce("events", Some("key 1"), Some("new")).await, 0);
    broker.stop().await;
}

#[tokio::test(start_paused = true)]
async fn a_compacted_topic_that_also_deletes_and_one_that_does_neither() {
    let (broker, mut client) = start(&SimDisk::new(0)).await;
    for (topic, policy) in [("both", "compact,delete"), ("neither", "")] {
        let settings = [("cleanup.policy", policy), ("internal.segment.bytes", "500"), ("retention.bytes", "1000")];
        client.create(topic, &settings).await;
        for value in 0..40 {
            let value = format!("{value}{}", "x".repeat(50));
            assert_eq!(client.produce(topic, Some(&format!("key {value}")), Some(&value)).await, 0);
        }
    }
    assert_eq!(client.produce("both", None, Some("no key")).await, INVALID_RECORD);
    assert_eq!(client.produce("neither", None, Some("no key")).await, 0);
    let earliest = |topic: &str| {
        let wanted = wire::messages::list_offsets_request::ListOffsetsPartition::default()
            .with_timestamp(-2)
            .with_current_leader_epoch(-1);
        let topic = wire::messages::list_offsets_request::ListOffsetsTopic::default()
            .with_name(name(topic))
            .with_partitions(vec![wanted]);
        ListOffsetsRequest::default().with_replica_id(BrokerId(-1)).with_topics(vec![topic])
    };
    until(async || client.ask(7, &earliest("both")).await.topics[0].partitions[0].offset > 0).await;
    assert_eq!(client.ask(7, &earliest("neither")).await.topics[0].partitions[0].offset, 0);
    assert_eq!(client.records("neither").await.len(), 41);
    broker.stop().await;
}

#[tokio::test(start_paused = true)]
async fn the_topic_of_group_offsets_does_not_grow_for_ever_and_loses_no_offset() {
    let disk = SimDisk::new(0);
    let (broker, mut client) = start(&disk).await;
    client.create("events", &[]).await;
    client.find_coordinator("readers").await;
    client.commit("early", 7).await;
    for offset in 0..600 {
        client.commit(if offset % 2 == 0 { "even" } else { "odd" }, offset).await;
    }
    // A commit has more than 4000 bytes, so a segment of 1 MiB holds about 260 of them. Only the active segment keeps
    // all.
    until(async || client.records("__consumer_offsets").await.len() < 300).await;
    let offsets = [("early", 7), ("even", 598), ("odd", 599)];
    for (group, offset) in offsets {
        assert_eq!(client.committed(group).await, offset);
    }
    broker.stop().await;
    let (broker, mut client) = start(&disk).await;
    client.find_coordinator("readers").await;
    for (group, offset) in offsets {
        assert_eq!(client.committed(group).await, offset, "after a restart");
    }
    client.commit("even", 1000).await;
    assert_eq!(client.committed("even").await, 1000);
    broker.stop().await;
}

#[tokio::test(start_paused = true)]
async fn compaction_continues_as_soon_as_an_open_transaction_has_ended() {
    let (broker, mut client) = start(&SimDisk::new(0)).await;
    client.create("events", &[("cleanup.policy", "compact"), ("internal.segment.bytes", "500")]).await;
    let id = TransactionalId(text("id"));
    let find = FindCoordinatorRequest::default().with_key_type(1).with_coordinator_keys(vec![text("id")]);
    until(async || client.ask(4, &find).await.coordinators[0].error_code == 0).await;
    let init = InitProducerIdRequest::default().with_transactional_id(Some(id.clone()));
    let producer = client.ask(5, &init.with_transaction_timeout_ms(900_000)).await;
    let batch = BatchBuilder::new().producer(producer.producer_id.0, producer.producer_epoch, 0).transactional();
    let batch = batch.record(model::Clock::now_ms(&SimulatedClock), Some(b"key"), Some(b"first")).build().ok();
    let data = vec![PartitionProduceData::default().with_records(batch)];
    let data = vec![TopicProduceData::default().with_name(name("events")).with_partition_data(data)];
    let produce = ProduceRequest::default().with_transactional_id(Some(id.clone())).with_acks(-1).with_topic_data(data);
    assert_eq!(client.ask(12, &produce).await.responses[0].partition_responses[0].error_code, 0);
    for _ in 0..40 {
        assert_eq!(client.produce("events", Some("key"), Some(&"x".repeat(50))).await, 0);
    }
    tokio::time::sleep(Duration::from_secs(60)).await; // several rounds of the cleaner
    assert_eq!(client.records("events").await.len(), 41);

    let end = EndTxnRequest::default().with_transactional_id(id).with_committed(true);
    let end = end.with_producer_id(producer.producer_id).with_producer_epoch(producer.producer_epoch);
    assert_eq!(client.ask(5, &end).await.error_code, 0);
    until(async || client.records("events").await.len() < 10).await;
    broker.stop().await;
}

#[tokio::test(start_paused = true)]
async fn compaction_continues_when_a_segment_has_more_old_versions_than_names() {
    let (broker, mut client) = start(&SimDisk::new(0)).await;
    let settings = [
        ("cleanup.policy", "compact"),
        ("internal.segment.bytes", "20000"),
        ("min.cleanable.dirty.ratio", "0"),
        ("file.delete.delay.ms", "864000000"),
    ];
    client.create("events", &settings).await;
    for key in 0..100 {
        assert_eq!(client.produce("events", Some(&key.to_string()), Some("old")).await, 0);
    }
    // Each of these values closes the segment of the one before, so each pass removes a record from the first segment.
    for key in 0..100 {
        assert_eq!(client.produce("events", Some(&key.to_string()), Some(&"x".repeat(15_000))).await, 0);
        until(async || !client.records("events").await.contains_key(&(key - 1))).await;
    }
    broker.stop().await;
}

#[tokio::test(start_paused = true)]
async fn compaction_continues_soon_after_a_failed_checkpoint() {
    let disk = SimDisk::new(0);
    let (broker, mut client) = start(&disk).await;
    client.create("events", &[("cleanup.policy", "compact"), ("internal.segment.bytes", "500")]).await;
    for _ in 0..40 {
        assert_eq!(client.produce("events", Some("key"), Some(&"x".repeat(50))).await, 0);
    }
    disk.fail_opens("topics", 1); // the first checkpoint must sync this directory
    until(async || client.records("events").await.len() < 10).await;
    broker.stop().await;
}
