//! The errors that clients get: a lasting one must not look temporary, and a temporary one must not look fatal.

use std::collections::BTreeSet;
use std::time::Duration;

use model::ErrorCode;
use serde_json::json;
use tokio::time::sleep;
use wire::messages::fetch_request::{FetchPartition, FetchTopic};
use wire::messages::offset_commit_request::{OffsetCommitRequestPartition, OffsetCommitRequestTopic};
use wire::messages::produce_request::{PartitionProduceData, TopicProduceData};
use wire::messages::{FetchRequest, GroupId, OffsetCommitRequest, ProduceRequest, TopicName};

use super::plan::{Feature, Origin, Via};
use super::scenarios::{with_queue, with_queue_of};
use crate::sim::client::Connection;
use crate::sim::fault::Down;

#[test]
fn a_worker_gets_only_errors_that_java_retries_while_the_source_has_no_leader() {
    with_queue_of(Origin::Share, 3, &[Feature::OneReplica], async |player| {
        let at = player.at(0);
        at.send(Via::Kafka, 1).await.unwrap();
        let source = at.client.topic(&at.topic()).await.unwrap().partitions[0].leader.unwrap();
        let lanes = at.client.topic(at.name()).await.unwrap().partitions;
        let (index, lane) = (0..).zip(lanes).find(|(_, lane)| lane.leader != Some(source)).unwrap();
        let address = &player.context.fleet.addresses()[lane.leader.unwrap().0 as usize - 1];
        let mut worker = Connection::open(&player.context, address, "worker").unwrap();
        let partition = FetchPartition::default().with_partition(index).with_partition_max_bytes(1 << 20);
        let topic = FetchTopic::default().with_topic(TopicName(at.name().into())).with_partitions(vec![partition]);
        let request = FetchRequest::default().with_max_wait_ms(500).with_max_bytes(1 << 20).with_topics(vec![topic]);
        let mut fetch = async || worker.call(11, &request).await.unwrap().responses.remove(0).partitions.remove(0);
        at.client.commit("creates-the-coordinators", &[((at.topic(), 0), 0)].into()).await.unwrap();
        assert!(fetch().await.records.is_some_and(|records| !records.is_empty()));
        player.context.fleet.nodes()[source.0 as usize - 1].down(Down::Kill).await;
        // Each fetch at the same offset releases the record, which needs the source's leader.
        for _ in 0..10 {
            assert_eq!(ErrorCode::from_code(fetch().await.error_code), ErrorCode::NotLeaderOrFollower);
            sleep(Duration::from_secs(1)).await;
        }
        let partition = OffsetCommitRequestPartition::default().with_partition_index(index).with_committed_offset(1);
        let topic = OffsetCommitRequestTopic::default().with_name(TopicName(at.name().into()));
        let request = OffsetCommitRequest::default().with_topics(vec![topic.with_partitions(vec![partition])]);
        let mut codes = BTreeSet::new();
        for group in ["a", "b", "c", "d", "e", "f"] {
            let response = worker.call(8, &request.clone().with_group_id(GroupId(group.into()))).await.unwrap();
            codes.insert(ErrorCode::from_code(response.topics[0].partitions[0].error_code).name());
        }
        codes.remove(ErrorCode::NotCoordinator.name());
        assert_eq!(codes, [ErrorCode::CoordinatorLoadInProgress.name()].into());
    });
}

#[test]
fn sqs_does_not_ask_for_a_retry_of_a_message_that_its_topic_rejects() {
    with_queue(3, &[], async |player| {
        player.at(0).set_on_topic(&[("max.message.bytes", "1000")]).await.unwrap();
        for broker in 0..3 {
            let message = json!({ "MessageBody": "x".repeat(2000) });
            let error = player.at(broker).sqs().unwrap().call("SendMessage", message).await.unwrap_err().to_string();
            assert!(error.contains("InvalidParameterValue") && error.contains("max.message.bytes"), "{error}");
        }
    });
}

#[test]
fn a_running_worker_does_not_take_the_name_of_a_queue_that_can_be_resumed() {
    with_queue_of(Origin::Share, 1, &[], async |player| {
        let at = player.at(0);
        at.send(Via::Kafka, 1).await.unwrap();
        at.client.delete_topic(at.name()).await.unwrap();
        at.client.topic_or_create(at.name()).await.unwrap_err();
        at.send(Via::Redis, 2).await.unwrap_err();
        at.amqp().await.unwrap().declare(at.name(), &[]).await.unwrap_err();
        at.sqs().unwrap().create(json!({})).await.unwrap_err();
        at.create().await.unwrap();
        assert_eq!(at.count(Via::Cli).await.unwrap(), 1);
    });
}

#[test]
fn a_fenced_broker_rejects_a_write_to_a_list_like_any_other() {
    let mut errors = Vec::new();
    for origin in [Origin::List, Origin::Sqs] {
        with_queue_of(origin, 1, &[Feature::Bucket], async |player| {
            let (at, fleet) = (player.at(0), &player.context.fleet);
            at.send(Via::Redis, 1).await.unwrap();
            let mut batch = record::BatchBuilder::new();
            batch.push(0, None, Some(b"2"), &[]);
            let partition = PartitionProduceData::default().with_records(Some(batch.build().unwrap()));
            let topic = TopicProduceData::default().with_name(TopicName(at.topic().into()));
            let request = ProduceRequest::default().with_acks(-1).with_timeout_ms(1_000);
            let request = request.with_topic_data(vec![topic.with_partition_data(vec![partition])]);
            let connect = || Connection::open(&player.context, &fleet.addresses()[0], "producer").unwrap();
            let response = player.ask_fenced(&fleet.nodes()[0], connect, async |mut old| old.call(9, &request).await);
            let answer = response.await.unwrap().unwrap().responses.remove(0).partition_responses.remove(0);
            errors.push(ErrorCode::from_code(answer.error_code));
        });
    }
    assert!(errors[0] == errors[1] && errors[0] != ErrorCode::None, "{errors:?}");
}
