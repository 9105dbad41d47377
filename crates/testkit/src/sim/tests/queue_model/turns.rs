//! Idle workers of a queue for Kafka clients, which wait with long polls of different lengths.

use std::cell::RefCell;
use std::time::Duration;

use futures::future::join_all;
use tokio::time::{Instant, sleep};
use wire::messages::fetch_request::{FetchPartition, FetchTopic};
use wire::messages::{FetchRequest, TopicName};

use super::kafka::Job;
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
            let leader = at.client.topic(at.name()).await.unwrap().partitions[0].leader.unwrap();
            let address = &player.context.fleet.addresses()[leader.0 as usize - 1];
            let mut connection = Connection::open(&player.context, address, "tidelog").unwrap();
            let mut offset = 0;
            loop {
                let lane = FetchPartition::default().with_fetch_offset(offset).with_partition_max_bytes(1 << 20);
                let topic = FetchTopic::default().with_topic(TopicName(at.name().into())).with_partitions(vec![lane]);
                let request = FetchRequest::default().with_max_wait_ms(470).with_min_bytes(1).with_max_bytes(1 << 20);
                let response = connection.call(11, &request.with_topics(vec![topic])).await.unwrap();
                if response.responses[0].partitions[0].records.as_ref().is_some_and(|records| !records.is_empty()) {
                    note();
                    at.commit(&Job { number: 0, offset }).await.unwrap();
                    offset += 1;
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

#[test]
fn idle_workers_of_all_clients_take_turns() {
    for brokers in [1, 3] {
        with_queue_of(Origin::Share, brokers, &[], async |player| {
            sleep(Duration::from_secs(20)).await; // leaders move
            let vias = [Via::Amqp, Via::Amqp, Via::Kafka, Via::ShareGroup];
            let counts = &RefCell::new(vias.map(|_| 0));
            let workers = vias.iter().enumerate().map(|(index, via)| {
                work(&player, *via, index % brokers as usize, move || counts.borrow_mut()[index] += 1)
            });
            let send = async {
                for number in 0..80 {
                    sleep(Duration::from_millis(730)).await;
                    player.at(0).send(Via::Amqp, number).await.unwrap();
                }
                sleep(Duration::from_secs(1)).await;
            };
            tokio::select! { _ = join_all(workers) => {}, () = send => {} }
            assert!(counts.borrow().iter().all(|count| (16..=24).contains(count)), "{brokers}: {counts:?}");
        });
    }
}

#[test]
fn a_worker_whose_broker_is_frozen_delays_no_other() {
    let mut delays = Vec::new();
    for distance in [1, 2] {
        with_queue_of(Origin::Share, 3, &[], async |player| {
            sleep(Duration::from_secs(20)).await;
            let at = player.at(0);
            let leader = at.client.topic(&at.topic()).await.unwrap().partitions[0].leader.unwrap().0 as usize - 1;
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
