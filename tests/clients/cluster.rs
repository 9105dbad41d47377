//! Responses that only a cluster gives, as bytes on the wire.

use model::ErrorCode;
use support::librdkafka::create_replicated_topic;
use support::unique;
use testkit::process::Cluster;
use wire::StrBytes;
use wire::messages::describe_topic_partitions_request::TopicRequest;
use wire::messages::{DescribeTopicPartitionsRequest, TopicName};

use crate::java_cluster::{metadata, send_request, start, wait_until};

#[test]
fn a_broker_that_is_offline_is_reported_so_and_what_it_led_alone_keeps_its_epoch() {
    let mut cluster = start();
    let (shared, alone) = (unique("shared"), unique("alone"));
    create_replicated_topic(&cluster.addresses(), &shared, 1, 3);
    create_replicated_topic(&cluster.addresses(), &alone, 1, 1);
    let partition = |cluster: &Cluster, at: usize, topic: &str| {
        metadata(&cluster.brokers()[at], topic).topics[0].partitions[0].clone()
    };
    let before = partition(&cluster, 0, &alone);
    assert!(before.offline_replicas.is_empty() && before.leader_epoch >= 0, "{before:?}");
    let gone = before.leader_id;
    cluster.broker(gone.0 as usize).kill().unwrap();
    // The index of another broker. Indexes start at 0, and ids at 1.
    let survivor = usize::from(gone.0 == 1);
    wait_until("named offline", || partition(&cluster, survivor, &shared).offline_replicas == [gone]);

    let leaderless = partition(&cluster, survivor, &alone);
    assert_eq!(ErrorCode::from_code(leaderless.error_code), ErrorCode::LeaderNotAvailable);
    assert_eq!((leaderless.leader_id.0, leaderless.leader_epoch), (-1, before.leader_epoch));
    assert_eq!((&*leaderless.isr_nodes, &*leaderless.offline_replicas), (&[gone][..], &[gone][..]));
    let name = TopicName(StrBytes::from_string(alone.clone()));
    let request = DescribeTopicPartitionsRequest::default()
        .with_topics(vec![TopicRequest::default().with_name(name)])
        .with_response_partition_limit(10);
    let described = send_request(&cluster.brokers()[survivor], 0, &request).topics[0].partitions[0].clone();
    assert_eq!((described.error_code, described.leader_id.0), (0, -1), "as in Kafka");
    assert_eq!(described.leader_epoch, before.leader_epoch);
    assert_eq!((&*described.isr_nodes, &*described.offline_replicas), (&[gone][..], &[gone][..]));
}
