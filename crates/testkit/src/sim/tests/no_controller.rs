//! Five brokers, whose shards may have a majority while the controller has none.

use std::collections::BTreeSet;
use std::slice;
use std::sync::Arc;
use std::time::Duration;

use client::{ManagementRequest, NewTopic, OffsetAt};
use model::{BrokerId, PartitionId};
use tokio::time::{Instant, sleep, timeout};
use wire::messages::InitProducerIdRequest;

use super::operator::{cluster, create, until};
use super::takeovers::BALANCING_TIME;
use crate::sim::client::{Connection, Context};
use crate::sim::fault::Down;
use crate::sim::fleet::{address, client_of};
use crate::sim::node::Node;
use crate::sim::run::{all_down, in_simulated_time, start_all};
use crate::sim::topics::Topic;
use crate::sim::{heal, status};

/// Returns five brokers, of which 1 to 3 are the controller's voters, and a topic on all of them.
async fn five_brokers() -> (Context, Arc<Topic>) {
    let context =
        cluster(1, 5, &["replica.selector.class=org.apache.kafka.common.replica.RackAwareReplicaSelector"]).await;
    assert!(start_all(&context, &context.fleet.nodes()[3..], "to join").await);
    let topic = create(&context, "orders", 10, 3).await;
    sleep(BALANCING_TIME).await;
    assert_eq!(context.fleet.nodes()[0].broker().unwrap().image().controllers(), [1, 2, 3].map(BrokerId));
    (context, topic)
}

/// Returns those brokers after the death of 1 and 2. So broker 3 is the controller's last voter.
async fn cluster_without_controller() -> Context {
    let (context, _) = five_brokers().await;
    all_down(&context.fleet.nodes()[..2], Down::Kill).await;
    sleep(BALANCING_TIME).await;
    context
}

#[test]
fn shards_with_a_majority_serve_without_the_controller_also_after_restarts() {
    for (restarted, how) in [(2, Down::Kill), (2, Down::Stop), (3, Down::Kill), (4, Down::PowerCut)] {
        in_simulated_time(1, async {
            let context = cluster_without_controller().await;
            let node = &context.fleet.nodes()[restarted];
            node.down(how).await;
            assert!(start_all(&context, slice::from_ref(node), "without a controller").await);
            sleep(BALANCING_TIME).await;
            let state = status::fetch(&context).await.unwrap();
            let mut working = BTreeSet::new();
            for partition in &state.topics.iter().find(|topic| topic.name == "orders").unwrap().partitions {
                let has_majority = partition.replicas.iter().filter(|id| id.0 > 2).count() >= 2;
                assert_eq!(partition.leader.is_some(), has_majority, "{restarted} {how:?}: {partition:?}");
                working.extend(has_majority.then_some(partition.index));
            }
            assert!(!working.is_empty());
            assert!(
                heal::are_written_within(&context, |it| working.contains(&it.index), None, heal::RECOVERY_TIMEOUT)
                    .await
            );
        });
    }
}

#[test]
fn new_idempotent_producers_start_while_the_controller_has_no_majority() {
    in_simulated_time(1, async {
        let context = cluster_without_controller().await;
        let mut ids = BTreeSet::new();
        for node in &context.fleet.nodes()[2..] {
            let mut connection = Connection::open(&context, &address(node.id()), "producer").unwrap();
            for _ in 0..2_000 {
                let request = InitProducerIdRequest::default().with_transactional_id(None);
                let response = connection.call(4, &request).await.unwrap();
                assert!(response.error_code == 0 && ids.insert(response.producer_id), "{response:?}");
            }
        }
    });
}

#[test]
fn the_offsets_of_all_partitions_with_a_leader_are_known_without_the_controller() {
    in_simulated_time(1, async {
        let context = cluster_without_controller().await;
        let client = client_of(&context.fleet);
        for _ in 0..6 {
            let topic = client.topic("orders").await.unwrap();
            let led: Vec<i32> = topic.partitions.iter().filter(|it| it.leader.is_some()).map(|it| it.index).collect();
            let ends = client.known_offsets(slice::from_ref(&topic), OffsetAt::End).await;
            assert!(!led.is_empty() && ends.keys().map(|(_, index)| index).eq(&led), "{topic:?} {ends:?}");
        }
    });
}

#[test]
fn brokers_that_have_missed_a_deletion_do_not_serve_that_topic() {
    let cases = (0..3).flat_map(|voters_left| [(voters_left, false), (voters_left, true)]);
    for (voters_left, is_frozen) in cases {
        in_simulated_time(1, async {
            let (context, topic) = five_brokers().await;
            let (voters, others) = context.fleet.nodes().split_at(3);
            if is_frozen {
                others.iter().for_each(|it| it.pause())
            } else {
                all_down(others, Down::Kill).await
            }
            client_of(&context.fleet).delete_topic("orders").await.unwrap();
            all_down(&voters[voters_left..], Down::Kill).await;
            if is_frozen {
                others.iter().for_each(|it| it.resume());
            } else {
                assert!(start_all(&context, others, "after the deletion").await);
            }
            let case = format!("{voters_left} {is_frozen}");
            for _ in 0..100 {
                let is_served = |node: &Arc<Node>| {
                    let broker = node.broker().unwrap();
                    (0..10).any(|index| broker.led_at(PartitionId { topic: topic.id, index }).is_ok())
                };
                assert!(!others.iter().any(is_served), "{case}");
                sleep(BALANCING_TIME / 100).await;
            }
            let is_waiting =
                async || super::operator::status(&context).await.contains("while it was stopped or paused");
            assert_eq!(is_waiting().await, voters_left == 0, "{case}");
            let invites_consumers = |node: &Arc<Node>| {
                let broker = node.broker().unwrap();
                broker.shards.load().keys().any(|shard| broker.links.leaders.is_readable(*shard, broker.id()))
            };
            assert!(voters_left > 0 || !others.iter().any(invites_consumers), "{case}");
            sleep(10 * BALANCING_TIME).await; // requests to the controller time out
            assert!(start_all(&context, &voters[voters_left..], "again").await);
            until("informed", async || !is_waiting().await).await;
        });
    }
}

#[test]
fn brokers_that_were_all_frozen_serve_again_once_the_controller_is_back() {
    in_simulated_time(1, async {
        let (context, _) = five_brokers().await;
        let routes = || (1..=5).flat_map(|from| (1..=5).map(move |to| (from, to)));
        context.fleet.links().cut(routes());
        context.fleet.nodes().iter().for_each(|it| it.pause());
        sleep(BALANCING_TIME).await;
        context.fleet.nodes().iter().for_each(|it| it.resume());
        sleep(10 * BALANCING_TIME).await; // requests to the controller time out
        context.fleet.links().repair(routes());
        assert!(heal::is_led(&context, None).await);
    });
}

#[test]
fn a_broker_learns_of_a_deletion_from_the_last_voter() {
    in_simulated_time(1, async {
        let (context, topic) = five_brokers().await;
        let nodes = context.fleet.nodes();
        let has_topic = |at: usize| nodes[at].broker().unwrap().image().topic_by_id(topic.id).is_some();
        let routes = || [1, 2, 3, 5].into_iter().flat_map(|other| [(other, 4), (4, other)]);
        context.fleet.links().cut(routes());
        client_of(&context.fleet).delete_topic("orders").await.unwrap();
        all_down(&nodes[..2], Down::Kill).await;
        assert!(has_topic(3));
        context.fleet.links().repair(routes());
        until("deleted", async || !has_topic(3)).await;
    });
}

#[test]
fn a_repeated_deletion_spares_a_new_topic_with_that_name() {
    in_simulated_time(1, async {
        let (context, _) = five_brokers().await;
        let nodes = context.fleet.nodes();
        nodes[4].pause(); // the deletion waits for it
        let client = client_of(&context.fleet);
        let recreate = async {
            until("deleted", async || {
                nodes[..4].iter().all(|it| it.broker().unwrap().image().topic("orders").is_none())
            })
            .await;
            let new = NewTopic { name: "orders".to_owned(), ..NewTopic::default() };
            client.another().create_topic(&new).await.unwrap();
            nodes.iter().for_each(|node| node.cut_connections(1));
        };
        let begun = Instant::now();
        tokio::join!(biased; client.delete_topic("orders"), recreate).0.unwrap();
        assert!(begun.elapsed() > Duration::from_secs(5), "it waits for the frozen broker again");
        client.topic("orders").await.unwrap();
    });
}

#[test]
fn a_request_about_queues_fails_quickly_without_the_controller() {
    in_simulated_time(1, async {
        let client = client_of(&cluster_without_controller().await.fleet);
        let request = ManagementRequest { method: "GET".into(), target: "queues".into(), body: bytes::Bytes::new() };
        let response = timeout(BALANCING_TIME / 2, client.management(request)).await.unwrap().unwrap().unwrap();
        assert_eq!(response.status, 503);
    });
}
