//! Topics and queues whose `min.insync.replicas` is above the number of in-sync replicas, or that have no
//! majority that can write.

use std::time::Duration;

use model::ErrorCode;
use serde_json::json;
use tokio::time::sleep;
use wire::StrBytes;
use wire::messages::produce_request::{PartitionProduceData, TopicProduceData};
use wire::messages::{ProduceRequest, TopicName};

use super::operator::{cluster, create, metadata, status, until};
use super::takeovers::{BALANCING_TIME, leader, write_to};
use crate::amqp::{AmqpClient, Event};
use crate::sim::client::Connection;
use crate::sim::fault::Down;
use crate::sim::node::Node;
use crate::sim::run::in_simulated_time;
use crate::sqs::SqsClient;

#[test]
fn no_protocol_appends_once_metadata_shows_too_few_in_sync_replicas() {
    in_simulated_time(1, async {
        let context = cluster(1, 3, &["min.insync.replicas=3", "amqp=localhost", "sqs=localhost"]).await;
        let (nodes, addresses) = (context.fleet.nodes(), context.fleet.addresses());
        create(&context, "orders", 1, 3).await;
        let mut amqp = AmqpClient::open(nodes[0].connect_by(broker::QueueProtocol::Amqp).unwrap()).await.unwrap();
        amqp.declare("jobs", &[]).await.unwrap();
        amqp.enable_confirms().await.unwrap();
        let sqs = || SqsClient::new(nodes[0].connect_by(broker::QueueProtocol::Sqs).unwrap(), "tasks");
        sqs().create(json!({})).await.unwrap();
        sleep(BALANCING_TIME).await;

        nodes[2].pause();
        for address in &addresses[..2] {
            until("out of sync", async || {
                let topics = metadata(&context, address).await.topics;
                topics.iter().flat_map(|topic| &topic.partitions).all(|partition| partition.isr_nodes.len() == 2)
            })
            .await;
        }
        let records = || -> i64 {
            let shards = nodes[0].broker().unwrap().shards.load_full();
            let partitions = shards.values().flat_map(|here| here.shard.view().all());
            partitions.filter(|it| !it.topic.is_internal()).map(|it| it.log.log_end()).sum()
        };

        let batch = record::BatchBuilder::new().record(-1, None, Some(b"order")).build().ok();
        let data = TopicProduceData::default()
            .with_name(TopicName(StrBytes::from_static_str("orders")))
            .with_partition_data(vec![PartitionProduceData::default().with_records(batch)]);
        let request = ProduceRequest::default().with_acks(-1).with_timeout_ms(1_000).with_topic_data(vec![data]);
        let mut codes = Vec::new();
        for address in &addresses[..2] {
            let response = Connection::open(&context, address, "client").unwrap().call(9, &request).await.unwrap();
            codes.push(ErrorCode::from_code(response.responses[0].partition_responses[0].error_code));
        }
        assert!(codes.contains(&ErrorCode::NotEnoughReplicas), "{codes:?}");

        amqp.publish("", "jobs", 0, b"job").await.unwrap();
        assert!(matches!(amqp.next().await.unwrap(), Event::Confirm { is_stored: false, .. }));
        let rejected = sqs().call("SendMessage", json!({ "MessageBody": "task" })).await.unwrap_err();
        assert!(rejected.to_string().contains("min.insync.replicas"), "{rejected}");
        assert_eq!(records(), 0);

        nodes[2].resume();
        until("accepted", async || sqs().call("SendMessage", json!({ "MessageBody": "task" })).await.is_ok()).await;
    });
}

#[test]
fn a_broker_that_stores_nothing_leaves_the_in_sync_replicas() {
    let faults: [fn(&Node); 3] = [Node::stall_disk, |node| node.disk().make_read_only(), |node| node.leave_free(0)];
    for fault in faults {
        in_simulated_time(1, async {
            let context = cluster(1, 3, &["min.insync.replicas=3", "replica.lag.time.max.ms=600000"]).await;
            let topic = create(&context, "orders", 1, 3).await;
            sleep(BALANCING_TIME).await;
            fault(&context.fleet.nodes()[2]);
            let is_rejected = async || {
                let mut codes = write_to(&context, &topic, 6, &context.fleet.addresses()[..2]).await.into_iter();
                codes.any(|(_, code)| code == ErrorCode::NotEnoughReplicas)
            };
            assert!(until("rejected", is_rejected).await < Duration::from_secs(15));
            until("named", async || status(&context).await.contains("partitions of orders reject writes")).await;
        });
    }
}

#[test]
fn a_leader_rejects_records_that_would_wait_for_a_hung_disk() {
    in_simulated_time(1, async {
        let context = cluster(1, 3, &[]).await;
        let topic = create(&context, "orders", 1, 3).await;
        sleep(BALANCING_TIME).await;
        let address = leader(&context, &topic, None).await;
        let leader = context.fleet.at(&address).unwrap();
        let followers: Vec<_> = context.fleet.nodes().iter().filter(|node| node.id() != leader.id()).collect();
        followers[0].stall_disk();
        followers[1].down(Down::Kill).await;
        let is_rejected = async || {
            write_to(&context, &topic, 6, std::slice::from_ref(&address)).await[0].1 == ErrorCode::KafkaStorageError
        };
        assert!(until("rejected", is_rejected).await < Duration::from_secs(15));
    });
}
