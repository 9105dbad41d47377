//! Describing groups of Kafka Streams.

use wire::StrBytes;
use wire::messages::StreamsGroupHeartbeatRequest;
use wire::messages::streams_groups::{Subtopology, Topology};

use crate::requests::Requests;
use crate::support::{TestBroker, create};

fn text(text: &str) -> StrBytes {
    StrBytes::from_string(text.to_owned())
}

#[tokio::test(flavor = "multi_thread")]
async fn the_tasks_of_a_streams_group_are_shown_as_the_partitions_that_they_read() {
    let broker = TestBroker::with(&["group.streams.initial.rebalance.delay.ms=0"], None).await;
    let client = broker.client();
    create(&client, "orders", 2, &[]).await;
    create(&client, "prices", 1, &[]).await;
    client.committed("billing").await.unwrap(); // waits for the group's coordinator
    let mut requests = Requests::connect(&broker.address).await;
    let subtopology = Subtopology {
        subtopology_id: text("0"),
        source_topics: vec![text("orders"), text("prices")],
        ..Subtopology::default()
    };
    let join = StreamsGroupHeartbeatRequest {
        group_id: text("billing"),
        member_id: text("m"),
        rebalance_timeout_ms: 60_000,
        topology: Some(Topology { epoch: 0, subtopologies: vec![subtopology] }),
        active_tasks: Some(Vec::new()),
        standby_tasks: Some(Vec::new()),
        warmup_tasks: Some(Vec::new()),
        process_id: Some(text("p")),
        client_tags: Some(Vec::new()),
        ..StreamsGroupHeartbeatRequest::default()
    };
    let mut epoch = requests.call_until_done(1, &join, |joined| joined.error_code).await.member_epoch;
    let group = loop {
        let group = client.group("billing").await.unwrap();
        if !group.members[0].partitions.is_empty() {
            break group;
        }
        let stay = StreamsGroupHeartbeatRequest {
            group_id: text("billing"),
            member_id: text("m"),
            member_epoch: epoch,
            rebalance_timeout_ms: -1,
            ..StreamsGroupHeartbeatRequest::default()
        };
        epoch = requests.call_until_done(1, &stay, |stays| stays.error_code).await.member_epoch;
    };
    let read = [("orders", 0), ("orders", 1), ("prices", 0)].map(|(topic, partition)| (topic.to_owned(), partition));
    assert_eq!(group.members[0].partitions, read);
}
