//! Links that stay broken. The time is simulated, so a slow machine changes nothing.

use std::time::Duration;

use model::ErrorCode;
use record::BatchBuilder;
use tokio::time::{Instant, sleep, timeout};
use wire::StrBytes;
use wire::messages::join_group_request::JoinGroupRequestProtocol;
use wire::messages::metadata_request::MetadataRequestTopic;
use wire::messages::produce_request::{PartitionProduceData, TopicProduceData};
use wire::messages::{
    FindCoordinatorRequest, GroupId, InitProducerIdRequest, JoinGroupRequest, MetadataRequest, ProduceRequest,
    TopicName, TransactionalId,
};

use super::takeovers::{BALANCING_TIME, cluster_of, cluster_with, coordinator, leader, make_topic};
use crate::amqp::AmqpClient;
use crate::sim::client::{Admin, Connection, Contacts, Context, Transactor};
use crate::sim::fault::Shape;
use crate::sim::heal;
use crate::sim::run::in_simulated_time;
use crate::sim::tampering::Tampering;

/// The time within which a cluster with broken links must serve its clients.
const SERVED_WITHIN: Duration = Duration::from_secs(5);

/// The time within which a leader without a majority must answer the requests that wait.
const ANSWERED_WITHIN: Duration = Duration::from_secs(2);

/// Each transaction also commits an offset of a group.
async fn assert_served_during(brokers: &[i32], shape: Shape, is_mtu: bool) {
    let context = cluster_of(brokers.len() as i32).await;
    let topic = make_topic(&context, Admin::new(&context, "admin"), "orders").await;
    tokio::spawn(Transactor::new(&context, "transactor", topic.places().collect()).run());
    sleep(BALANCING_TIME).await;
    if is_mtu {
        context.fleet.links().lower_mtu(shape.broken_links(brokers))
    } else {
        context.fleet.links().cut(shape.broken_links(brokers))
    }
    // The last rounds are after `broker.session.timeout.ms`.
    for round in 0..3 {
        let committed = || context.world.counts().get("transactions committed").copied().unwrap_or(0);
        let (before, end) = (committed(), Instant::now() + SERVED_WITHIN);
        assert!(heal::is_led_within(&context, None, SERVED_WITHIN).await, "{shape:?} of {brokers:?}, round {round}");
        tokio::time::sleep_until(end).await;
        assert!(committed() > before + 1, "{shape:?} of {brokers:?}, round {round}");
    }
    assert_eq!(context.world.findings(), []);
}

#[test]
fn partitions_and_transactions_are_served_whichever_link_is_broken() {
    for brokers in [[1, 2, 3], [2, 3, 1], [3, 1, 2]] {
        for (shape, is_mtu) in [(Shape::OneLink, false), (Shape::OneWay, false), (Shape::OneLink, true)] {
            in_simulated_time(1, assert_served_during(&brokers, shape, is_mtu));
        }
    }
}

#[test]
fn partitions_and_transactions_are_served_in_a_chain_a_ring_and_a_star_of_five() {
    for shape in [Shape::Chain, Shape::Ring, Shape::Star] {
        in_simulated_time(1, assert_served_during(&[3, 1, 4, 5, 2], shape, false));
    }
}

/// Cuts off the broker at an address, in both directions or only from it. Returns a client's connection to it.
fn cut_off(context: &Context, address: &str, is_one_way: bool) -> Connection {
    let id = context.fleet.at(address).unwrap().id();
    let others = (1..=context.fleet.nodes().len() as i32).filter(|other| *other != id);
    context
        .fleet
        .links()
        .cut(others.flat_map(|other| [(id, other), if is_one_way { (id, other) } else { (other, id) }]));
    Connection::open(context, address, "client").unwrap()
}

fn produce_to_orders() -> ProduceRequest {
    let batch = BatchBuilder::new().record(-1, None, Some(b"value")).build().ok();
    let data = TopicProduceData::default()
        .with_name(TopicName(StrBytes::from_static_str("orders")))
        .with_partition_data(vec![PartitionProduceData::default().with_records(batch)]);
    ProduceRequest::default().with_acks(-1).with_timeout_ms(30_000).with_topic_data(vec![data])
}

fn produce_idempotently(sequence: i32) -> ProduceRequest {
    let mut request = produce_to_orders();
    let batch = BatchBuilder::new().producer(7, 0, sequence).record(-1, None, Some(b"value")).build();
    request.topic_data[0].partition_data[0].records = batch.ok();
    request
}

#[test]
fn the_second_batch_of_a_new_producer_is_not_acknowledged_after_the_first_has_failed() {
    in_simulated_time(1, async {
        let context = cluster_of(3).await;
        let topic = make_topic(&context, Admin::new(&context, "admin"), "orders").await;
        sleep(BALANCING_TIME).await;
        let mut connection = Connection::open(&context, &leader(&context, &topic, None).await, "client").unwrap();
        let all = (1..=3).flat_map(|from| (1..=3).map(move |to| (from, to)));
        context.fleet.links().slow_down(all, Duration::from_millis(60));
        connection.send(9, &produce_idempotently(0).with_timeout_ms(100)).await.unwrap();
        connection.send(9, &produce_idempotently(1)).await.unwrap();
        for _ in 0..2 {
            let response = connection.receive::<ProduceRequest>().await.unwrap();
            assert_eq!(response.responses[0].partition_responses[0].error_code, ErrorCode::RequestTimedOut.code());
        }
    });
}

#[test]
fn a_client_that_keeps_writing_to_the_wrong_broker_is_disconnected() {
    in_simulated_time(1, async {
        let context = cluster_of(3).await;
        let topic = make_topic(&context, Admin::new(&context, "admin"), "orders").await;
        sleep(BALANCING_TIME).await;
        let leader = leader(&context, &topic, None).await;
        let wrong = context.fleet.addresses().iter().find(|address| ***address != *leader).unwrap();
        for (pause_s, answers) in [(1, 10..12), (6, 20..21)] {
            let (mut connection, mut count) = (Connection::open(&context, wrong, "client").unwrap(), 0);
            while count < 20 && connection.call(9, &produce_to_orders()).await.is_ok() {
                count += 1;
                sleep(Duration::from_secs(pause_s)).await;
            }
            assert!(answers.contains(&count), "{count} answers with pauses of {pause_s} s");
        }
    });
}

#[test]
fn a_leader_that_is_cut_off_ends_a_waiting_write_with_a_timeout_and_rejects_the_retry() {
    for is_one_way in [false, true] {
        in_simulated_time(1, async {
            let context = cluster_of(3).await;
            let topic = make_topic(&context, Admin::new(&context, "admin"), "orders").await;
            sleep(BALANCING_TIME).await;
            let request = produce_to_orders();
            let mut connection = cut_off(&context, &leader(&context, &topic, None).await, is_one_way);
            for expected in [ErrorCode::RequestTimedOut, ErrorCode::NotLeaderOrFollower] {
                let response = timeout(ANSWERED_WITHIN, connection.call(9, &request)).await.unwrap().unwrap();
                assert_eq!(response.responses[0].partition_responses[0].error_code, expected.code());
            }
        });
    }
}

#[test]
fn a_batch_that_follows_a_lost_one_gets_a_retriable_error_from_the_reelected_leader() {
    in_simulated_time(1, async {
        let context = cluster_of(3).await;
        let topic = make_topic(&context, Admin::new(&context, "admin"), "orders").await;
        sleep(BALANCING_TIME).await;
        let address = leader(&context, &topic, None).await;
        let mut connection = Connection::open(&context, &address, "client").unwrap();
        let mut produce = async |sequence: i32| {
            connection.call(9, &produce_idempotently(sequence)).await.unwrap().responses[0].partition_responses[0]
                .error_code
        };
        assert_eq!(produce(0).await, 0);
        cut_off(&context, &address, false);
        assert_eq!(produce(1).await, ErrorCode::RequestTimedOut.code());
        sleep(SERVED_WITHIN).await;
        context.fleet.links().repair((1..=3).flat_map(|from| (1..=3).map(move |to| (from, to))));
        sleep(3 * BALANCING_TIME).await;

        assert_eq!(produce(2).await, ErrorCode::RequestTimedOut.code());
        assert_eq!([produce(1).await, produce(2).await], [0, 0]);
    });
}

#[test]
fn a_broker_that_is_cut_off_tells_of_the_others_and_disconnects_a_client_that_keeps_asking() {
    in_simulated_time(1, async {
        let context = cluster_of(3).await;
        let topic = make_topic(&context, Admin::new(&context, "admin"), "orders").await;
        sleep(BALANCING_TIME).await;
        let address = leader(&context, &topic, None).await;
        cut_off(&context, &address, false);
        sleep(SERVED_WITHIN).await;
        let connect = || Connection::open(&context, &address, "client").unwrap();
        for name in ["orders", "unknown"] {
            let topic = MetadataRequestTopic::default().with_name(Some(TopicName(StrBytes::from_static_str(name))));
            let request = MetadataRequest::default().with_topics(Some(vec![topic]));
            let mut connection = connect();
            for _ in 0..2 {
                let response = timeout(ANSWERED_WITHIN, connection.call(12, &request)).await.unwrap().unwrap();
                assert_eq!(response.brokers.len(), 3, "{name}");
                // kafkajs gives up without a controller, and asks the controller for a producer id.
                let controller =
                    response.brokers.iter().find(|broker| broker.node_id == response.controller_id).unwrap();
                assert_ne!(format!("{}:{}", controller.host.as_str(), controller.port), address.to_string(), "{name}");
            }
            assert!(connection.call(12, &request).await.is_err(), "{name}");
        }

        // kafkajs uses this version, and discards a response with a partition error.
        let response = connect().call(6, &MetadataRequest::default().with_topics(None)).await.unwrap();
        let orders = response.topics.iter().find(|it| it.name.as_ref().is_some_and(|name| name.as_str() == "orders"));
        assert!(orders.unwrap().partitions.iter().all(|partition| partition.error_code == 0), "{response:?}");

        let request = FindCoordinatorRequest::default().with_coordinator_keys(vec![StrBytes::from_static_str("group")]);
        let mut connection = connect();
        for _ in 0..2 {
            let response = timeout(ANSWERED_WITHIN, connection.call(4, &request)).await.unwrap().unwrap();
            assert_eq!(response.coordinators[0].error_code, ErrorCode::CoordinatorNotAvailable.code());
        }
        assert!(connection.call(4, &request).await.is_err());

        let request = InitProducerIdRequest::default().with_transactional_id(None);
        let mut connection = connect();
        assert_eq!(connection.call(4, &request).await.unwrap().error_code, 0, "it has ids in reserve");
        let node = context.fleet.nodes().iter().find(|node| crate::sim::fleet::address(node.id()) == address);
        let broker = node.unwrap().broker().unwrap();
        while timeout(ANSWERED_WITHIN, broker.controller.allocate_producer_id()).await.is_ok_and(|id| id.is_ok()) {}
        for _ in 0..2 {
            let response = timeout(ANSWERED_WITHIN, connection.call(4, &request)).await.unwrap().unwrap();
            assert_eq!(response.error_code, ErrorCode::CoordinatorLoadInProgress.code());
        }
        assert!(connection.call(4, &request).await.is_err());
    });
}

#[test]
fn a_group_coordinator_that_is_cut_off_sends_waiting_members_away() {
    in_simulated_time(1, async {
        let context = cluster_of(3).await;
        coordinator(&context).await;
        sleep(BALANCING_TIME).await;
        let address = coordinator(&context).await;
        let join = JoinGroupRequest::default()
            .with_group_id(GroupId(StrBytes::from_static_str("group")))
            .with_session_timeout_ms(300_000)
            .with_rebalance_timeout_ms(300_000)
            .with_protocol_type(StrBytes::from_static_str("consumer"))
            .with_protocols(vec![JoinGroupRequestProtocol::default().with_name(StrBytes::from_static_str("range"))]);
        let mut first = Connection::open(&context, &address, "first").unwrap();
        assert_eq!(first.call(3, &join).await.unwrap().error_code, 0);
        // The second member waits for the first one to join again.
        let response = timeout(ANSWERED_WITHIN, cut_off(&context, &address, false).call(3, &join)).await;
        assert_eq!(response.unwrap().unwrap().error_code, ErrorCode::NotCoordinator.code());
    });
}

#[test]
fn a_transaction_coordinator_that_is_cut_off_sends_waiting_producers_away() {
    in_simulated_time(1, async {
        let context = cluster_of(3).await;
        Contacts::new(&context, "client").transaction_coordinator("id").await;
        sleep(BALANCING_TIME).await;
        let address = Contacts::new(&context, "client").transaction_coordinator("id").await.unwrap();
        let request = InitProducerIdRequest::default()
            .with_transactional_id(Some(TransactionalId(StrBytes::from_static_str("id"))))
            .with_transaction_timeout_ms(60_000);
        let mut connection = Connection::open(&context, &address, "client").unwrap();
        assert_eq!(connection.call(4, &request).await.unwrap().error_code, 0);
        let response = timeout(ANSWERED_WITHIN, cut_off(&context, &address, false).call(4, &request)).await;
        assert_eq!(response.unwrap().unwrap().error_code, ErrorCode::NotCoordinator.code());
    });
}

/// The holder shares no shard with most owners of the queues, so their connections would rest.
#[test]
fn the_messages_that_a_silent_broker_holds_are_released_after_five_seconds() {
    in_simulated_time(1, async {
        let context = cluster_with(16, Tampering { has_amqp: true, ..Tampering::default() }).await;
        let connect = async |at: usize| {
            AmqpClient::open(context.fleet.nodes()[at].connect_by(broker::QueueProtocol::Amqp).unwrap()).await
        };
        let (mut other, mut holder) = (connect(0).await.unwrap(), connect(15).await.unwrap());
        let queues: Vec<String> = (0..16).map(|number| format!("jobs-{number}")).collect();
        for queue in &queues {
            other.declare(queue, &[]).await.unwrap();
            other.publish("", queue, 0, b"job").await.unwrap();
        }
        sleep(2 * BALANCING_TIME).await;
        for queue in &queues {
            holder.get(queue).await.unwrap().unwrap();
            other.consume(queue, 0, false).await.unwrap();
        }
        sleep(Duration::from_secs(2)).await;

        cut_off(&context, &context.fleet.addresses()[15], false);
        let begun = Instant::now();
        for _ in &queues {
            other.delivery().await.unwrap();
            assert!((5_000..6_500).contains(&begun.elapsed().as_millis()), "{:?}", begun.elapsed());
        }
    });
}
