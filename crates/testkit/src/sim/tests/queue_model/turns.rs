//! Idle workers of a queue for Kafka clients, which wait with long polls of different lengths.

use std::cell::RefCell;
use std::time::Duration;

use client::{Producer, ProducerOptions, Record};
use futures::future::join_all;
use model::BrokerId;
use tokio::time::{Instant, sleep, timeout};
use wire::messages::fetch_request::{FetchPartition, FetchTopic};
use wire::messages::{FetchRequest, TopicName};

use super::plan::{Origin, Verdict, Via};
use super::player::Player;
use super::scenarios::with_queue_of;
use crate::sim::client::Connection;

/// Processes messages forever, and calls `note` for each. All workers except AMQP's poll.
async fn work(player: &Player<'_>, via: Via, broker: usize, note: impl Fn()) {
    let at = player.at(broker);
    match via {
        Via::Amqp => {
            let mut amqp = at.amqp().await.unwrap();
            amqp.consume(at.name(), 1, false).await.unwrap();
            loop {
                let tag = amqp.delivery().await.unwrap().tag;
                note();
                amqp.ack(tag).await.unwrap();
            }
        }
        Via::Kafka => {
            let lanes = at.client.topic(at.name()).await.unwrap().partitions;
            let index = lanes.iter().find(|lane| lane.leader == Some(BrokerId(broker as i32 + 1))).unwrap().index;
            let address = &player.context.fleet.addresses()[broker];
            let mut connection = Connection::open(&player.context, address, "tidelog").unwrap();
            let mut offset = 0;
            loop {
                let lane = FetchPartition::default().with_partition(index).with_fetch_offset(offset);
                let lane = lane.with_partition_max_bytes(1 << 20);
                let topic = FetchTopic::default().with_topic(TopicName(at.name().into())).with_partitions(vec![lane]);
                let request = FetchRequest::default().with_max_wait_ms(470).with_min_bytes(1).with_max_bytes(1 << 20);
                let response = connection.call(11, &request.with_topics(vec![topic])).await.unwrap();
                if response.responses[0].partitions[0].records.as_ref().is_some_and(|records| !records.is_empty()) {
                    note();
                    offset += 1;
                    at.client.commit("workers", &[((at.name().to_owned(), index), offset)].into()).await.unwrap();
                }
            }
        }
        _ => loop {
            if at.receive(via, 3600, Verdict::Accept).await.unwrap().is_some() {
                note();
            }
        },
    }
}

/// Returns how many of 80 messages each worker gets.
async fn shares<const N: usize>(player: &Player<'_>, workers: [(Via, usize); N], delay_ms: u32) -> [u32; N] {
    let counts = &RefCell::new([0; N]);
    let workers =
        (0..).zip(workers).map(|(index, (via, at))| work(player, via, at, move || counts.borrow_mut()[index] += 1));
    let send = async {
        let at = player.at(0);
        let topic = at.client.topic(&at.topic()).await.unwrap();
        let partitions = topic.partitions.len() as i32;
        let mut producer = Producer::start(at.client.clone(), topic, ProducerOptions::default()).await.unwrap();
        for number in 0..80 {
            sleep(Duration::from_millis(730)).await;
            if delay_ms == 0 {
                at.send(Via::Amqp, number).await.unwrap(); // an input for the relay of the first worker
            } else {
                let delay = delay_ms.to_string();
                let headers = &[record::Header { key: b"queue.delay.ms", value: Some(delay.as_bytes()) }];
                let partition = Some(number as i32 % partitions);
                producer.send(Record { value: Some(b"1"), partition, headers, ..Record::default() }).await.unwrap();
                producer.flush().await.unwrap();
            }
        }
        sleep(Duration::from_secs(4)).await;
    };
    tokio::select! { _ = join_all(workers) => {}, () = send => {} }
    *counts.borrow()
}

/// Gives each broker a lane, and returns the index of the broker that leads the source.
async fn spread_lanes(player: &Player<'_>) -> usize {
    let at = player.at(0);
    at.client.add_partitions(at.name(), 9).await.unwrap();
    sleep(Duration::from_secs(20)).await; // leaders move
    at.client.topic(&at.topic()).await.unwrap().partitions[0].leader.unwrap().0 as usize - 1
}

#[test]
fn idle_workers_of_all_clients_take_turns() {
    for (brokers, delay_ms) in [(1, 0), (1, 1000), (3, 0), (3, 1000)] {
        with_queue_of(Origin::Share, brokers, &[], async |player| {
            let (leader, last) = (spread_lanes(&player).await, brokers as usize - 1);
            let workers = [(Via::Amqp, 0), (Via::Amqp, last), (Via::Kafka, leader), (Via::ShareGroup, 0)];
            let counts = shares(&player, workers, delay_ms).await;
            assert!(counts.iter().all(|count| (18..=22).contains(count)), "{brokers}, {delay_ms}: {counts:?}");
        });
    }
}

#[test]
fn delayed_records_in_other_partitions_take_no_turn_from_a_worker() {
    with_queue_of(Origin::Share, 1, &[], async |player| {
        let at = player.at(0);
        at.client.add_partitions(&at.topic(), 2).await.unwrap();
        let counts = shares(&player, [(Via::Amqp, 0), (Via::ShareGroup, 0)], 3000).await;
        assert!(counts.iter().all(|count| (38..=42).contains(count)), "{counts:?}");
    });
}

/// Its worker may be busy with a record from another broker.
#[test]
fn a_lane_away_from_the_source_comes_after_idle_workers() {
    with_queue_of(Origin::Share, 3, &[], async |player| {
        let leader = spread_lanes(&player).await;
        let away = (Via::Kafka, (leader + 1) % 3);
        let [_, count] = shares(&player, [(Via::Amqp, leader), away], 0).await;
        assert!(count < 8, "{count}");
    });
}

#[test]
fn a_worker_whose_broker_is_frozen_delays_no_other() {
    let mut delays = Vec::new();
    for distance in [1, 2] {
        with_queue_of(Origin::Share, 3, &[], async |player| {
            let leader = spread_lanes(&player).await;
            let (at, other) = (player.at(leader), (leader + distance) % 3);
            let mut worker = at.amqp().await.unwrap();
            worker.consume("jobs", 100, false).await.unwrap();
            at.send(Via::Amqp, 1).await.unwrap();
            worker.delivery().await.unwrap();
            // This one has had no turn yet, so it is the next.
            let mut frozen = player.at(other).amqp().await.unwrap();
            frozen.consume("jobs", 1, false).await.unwrap();
            sleep(Duration::from_millis(200)).await;
            player.context.fleet.nodes()[other].pause();
            let sent = Instant::now();
            at.send(Via::Amqp, 2).await.unwrap();
            worker.delivery().await.unwrap();
            delays.push(sent.elapsed().as_millis());
        });
    }
    // One of the frozen brokers may be the queue's coordinator, which each delivery needs.
    assert!(delays.iter().any(|delay| (50..300).contains(delay)), "{delays:?}");
}

/// Both the wait for records and a request open a new source partition, which writes the group's state.
#[test]
fn a_request_during_a_hung_wait_for_records_does_not_block_the_queue() {
    with_queue_of(Origin::Share, 1, &[], async |player| {
        let (at, node) = (player.at(0), &player.context.fleet.nodes()[0]);
        let mut worker = at.amqp().await.unwrap();
        at.client.add_partitions(&at.topic(), 2).await.unwrap();
        node.stall_disk();
        worker.consume("jobs", 1, false).await.unwrap();
        for pause in [7, 17, 27] {
            sleep(Duration::from_secs(pause)).await;
            assert!(at.hold(Via::Amqp, 0).await.is_err());
        }
        node.set_sync_time(Duration::ZERO);
        sleep(Duration::from_secs(30)).await;
        at.send(Via::Kafka, 1).await.unwrap();
        timeout(Duration::from_secs(10), worker.delivery()).await.unwrap().unwrap();
    });
}
