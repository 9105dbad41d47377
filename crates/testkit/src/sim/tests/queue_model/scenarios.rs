//! The cases that a plan can't express, most of them because they need several clients at once.

use std::time::Duration;

use futures::future::join_all;
use serde_json::json;
use tokio::time::sleep;

use super::plan::{Feature, Origin, Plan, Verdict, Via};
use super::player::Player;
use crate::sim::fault::Down;
use crate::sim::run::in_simulated_time;
use crate::sqs::SqsClient;

const SECOND: Duration = Duration::from_secs(1);

fn with_queue(brokers: i32, features: &[Feature], test: impl AsyncFnOnce(Player<'_>)) {
    let plan = Plan { seed: 1, brokers, origin: Origin::Sqs, features: features.into(), steps: Vec::new() };
    in_simulated_time(plan.seed, async { test(Player::start(&plan).await.unwrap()).await });
}

#[test]
fn a_receive_whose_reply_is_lost_between_brokers_uses_up_no_attempt() {
    with_queue(3, &[], async |player| {
        sleep(10 * SECOND).await; // leaders move
        let topic = player.at(0).client.topic("jobs").await.unwrap();
        let owner = topic.partitions[0].leader.unwrap().0;
        let (deaf, healthy) = (owner % 3 + 1, player.at(owner as usize - 1));
        let mut polls: Vec<SqsClient> = (0..3).map(|_| player.at(deaf as usize - 1).sqs().unwrap()).collect();
        let fault = async {
            sleep(SECOND).await;
            player.context.fleet.links().cut((1..=3).filter(|id| *id != deaf).map(|id| (id, deaf)));
            healthy.send(Via::Sqs, 1).await.unwrap();
            sleep(15 * SECOND).await;
        };
        let (answers, ()) = tokio::join!(join_all(polls.iter_mut().map(|poll| poll.receive(1, 1, 20))), fault);
        assert!(answers.iter().all(Result::is_err), "{answers:?}");
        assert_eq!(healthy.sqs().unwrap().receive(1, 30, 5).await.unwrap()[0].count, 1);
    });
}

#[test]
fn a_receive_is_not_confirmed_without_the_backup() {
    with_queue(1, &[Feature::Bucket], async |player| {
        let at = player.at(0);
        at.send(Via::Sqs, 1).await.unwrap();
        player.context.fleet.nodes()[0].set_store_unreachable(true);
        for _ in 0..3 {
            at.sqs().unwrap().receive(1, 1, 0).await.unwrap_err();
        }
        player.context.fleet.nodes()[0].set_store_unreachable(false);
        assert_eq!(at.sqs().unwrap().receive(1, 30, 5).await.unwrap()[0].count, 1);
    });
}

#[test]
fn a_receive_attempt_has_the_same_handle_at_each_broker() {
    with_queue(3, &[], async |player| {
        let at = |broker: usize| {
            let stream = player.context.fleet.nodes()[broker].connect_by(broker::QueueProtocol::Sqs);
            SqsClient::new(stream.unwrap(), "jobs.fifo")
        };
        at(0).create(json!({ "FifoQueue": "true", "ContentBasedDeduplication": "true" })).await.unwrap();
        at(0).call("SendMessage", json!({ "MessageBody": "1", "MessageGroupId": "a" })).await.unwrap();
        let mut handles = Vec::new();
        for broker in 0..3 {
            let answer = at(broker).call("ReceiveMessage", json!({ "ReceiveRequestAttemptId": "once" })).await.unwrap();
            handles.push(answer["Messages"][0]["ReceiptHandle"].as_str().unwrap().to_owned());
        }
        assert_eq!(handles, [&*handles[0]; 3]);
        at(2).call("DeleteMessage", json!({ "ReceiptHandle": handles[0] })).await.unwrap();
    });
}

#[test]
fn a_stop_answers_long_polls_as_empty() {
    for brokers in [1, 3] {
        with_queue(brokers, &[], async |player| {
            let mut polls: Vec<SqsClient> = (0..3).map(|_| player.at(0).sqs().unwrap()).collect();
            let stop = async {
                sleep(SECOND).await;
                player.context.fleet.nodes()[0].down(Down::Stop).await;
            };
            let (answers, ()) = tokio::join!(join_all(polls.iter_mut().map(|poll| poll.receive(1, 30, 20))), stop);
            assert!(answers.into_iter().all(|answer| answer.unwrap().is_empty()));
        });
    }
}

#[test]
fn idle_workers_of_all_protocols_get_equal_shares() {
    with_queue(1, &[], async |player| {
        let at = player.at(0);
        let work = async |via| {
            let mut count = 0;
            while at.receive(via, 5, Verdict::Accept).await.unwrap().is_some() {
                count += 1;
            }
            count
        };
        let send = async {
            for number in 1..=60 {
                sleep(SECOND).await;
                at.send(Via::Sqs, number).await.unwrap();
            }
        };
        assert_eq!(tokio::join!(join_all([Via::Sqs, Via::Redis, Via::Amqp].map(work)), send).0, [20; 3]);
    });
}

#[test]
fn a_deletion_returns_its_count_when_all_brokers_know_it() {
    with_queue(3, &[], async |player| {
        // The reply races with a task that runs every 100 ms.
        for round in 0..50 {
            let (at, other) = (player.at(round % 3), player.at((round + 1) % 3));
            at.send(Via::Sqs, 1).await.unwrap();
            sleep(Duration::from_millis(2 * round as u64)).await;
            assert_eq!(at.amqp().await.unwrap().delete("jobs").await.unwrap(), 1, "{round}");
            other.count(Via::Amqp).await.unwrap_err();
            at.create().await.unwrap();
        }
    });
}
