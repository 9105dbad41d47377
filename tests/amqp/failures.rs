//! Killed brokers, and a consumer that stops reading.

use std::collections::BTreeSet;

use futures::stream::{FuturesUnordered, StreamExt};
use model::{Clock, SystemClock};
use record::BatchBuilder;
use support::amqp::{Client, connect, publish_confirmed};
use support::{LIMIT, Program, jvm_of_tools};
use testkit::amqp::{Argument, Event};
use testkit::process::{Cluster, binary};

use crate::{launch, with_timeout};

async fn next_number(client: &mut Client) -> (u64, u64) {
    let delivery = client.delivery().await.unwrap();
    (delivery.tag, std::str::from_utf8(&delivery.body).unwrap().trim().parse().unwrap())
}

/// Returns a command of `tidelog`, whose arguments are separated by spaces.
fn tidelog(bootstrap: &str, command: &str) -> Program {
    Program::new(binary()).args(command.split(' ')).args(["--bootstrap", bootstrap])
}

/// Returns the leader of each partition.
fn leaders_of(cluster: &Cluster, topic: &str) -> Vec<usize> {
    let described = tidelog(&cluster.addresses(), &format!("topic describe {topic} --output json")).run();
    let described: serde_json::Value = serde_json::from_str(&described).unwrap();
    described["partitions"].as_array().unwrap().iter().map(|it| it["leader"].as_u64().unwrap() as usize).collect()
}

/// Creates the queue for Kafka clients `work` with the records from 1 to `last`. They are in one batch, which
/// a queue delivers whole even if it has fewer slots.
async fn create_work(bootstrap: &str, last: u64) {
    tidelog(bootstrap, "topic create orders --partitions 1").run();
    tidelog(bootstrap, "queue create work --topic orders --backoff 1ms").run();
    let addresses = bootstrap.split(',').map(|address| address.parse().unwrap()).collect();
    let client = client::Client::new(addresses, client::Options { timeout: LIMIT, ..client::Options::default() });
    let add = |batch: BatchBuilder, number: u64| {
        batch.record(SystemClock.now_ms(), None, Some(number.to_string().as_bytes()))
    };
    let batch = (1..=last).fold(BatchBuilder::new(), add).build().unwrap();
    client.append(&client.topic("orders").await.unwrap(), 0, batch).await.unwrap();
}

#[test]
fn a_kill_under_load_loses_no_confirmed_message_and_no_definition() {
    with_timeout(async {
        let mut broker = launch().start().unwrap();
        let mut publisher = connect(&mut broker).await;
        publisher.declare("jobs", &[]).await.unwrap();
        publisher.bind_to_fanout("jobs").await.unwrap();
        publisher.declare_exclusive("private").await.unwrap();
        for number in 1..=3000 {
            publisher.publish("amq.fanout", "", 0, number.to_string().as_bytes()).await.unwrap();
        }
        let mut confirmed = 0;
        while confirmed < 1000 {
            let Event::Confirm { tag, is_stored: true, .. } = publisher.next().await.unwrap() else { panic!("a nack") };
            confirmed = tag;
        }
        let mut worker = connect(&mut broker).await;
        worker.consume("jobs", 10, false).await.unwrap();
        for _ in 0..100 {
            let (tag, _) = next_number(&mut worker).await;
            worker.ack(tag).await.unwrap();
        }
        worker.close().await.unwrap();
        broker.kill().unwrap();
        broker.restart().unwrap();

        let mut worker = connect(&mut broker).await;
        assert!(publish_confirmed(&mut worker, "amq.fanout", "", b"0").await);
        worker.consume("jobs", 0, false).await.unwrap();
        let first = worker.delivery().await.unwrap();
        assert_eq!((&first.body[..], first.is_redelivered), (&b"101"[..], true));
        let mut last = 101;
        while let (_, number @ 1..) = next_number(&mut worker).await {
            assert_eq!(number, last + 1);
            last = number;
        }
        assert!(last >= confirmed, "{confirmed} were confirmed, and the last one is {last}");
        assert!(worker.count("private").await.unwrap_err().to_string().contains("NOT_FOUND"));
    });
}

#[test]
fn a_consumer_keeps_its_connection_and_its_messages_when_the_leader_is_killed() {
    with_timeout(async {
        let mut cluster = Cluster::start_as(&vec![launch(); 3]).unwrap();
        let mut publisher = connect(cluster.broker(1)).await;
        publisher.declare("jobs", &[]).await.unwrap();
        for number in 0..10 {
            assert!(publish_confirmed(&mut publisher, "", "jobs", number.to_string().as_bytes()).await);
        }
        let leader = leaders_of(&cluster, "jobs")[0];
        let [first, second] = [leader % 3 + 1, (leader + 1) % 3 + 1];

        // The consumer at the leader loses its messages, and the one at another broker keeps them.
        let (mut doomed, mut survivor) = (connect(cluster.broker(leader)).await, connect(cluster.broker(first)).await);
        for (consumer, numbers) in [(&mut survivor, [0, 1]), (&mut doomed, [2, 3])] {
            consumer.consume("jobs", 2, false).await.unwrap();
            assert_eq!([next_number(consumer).await.1, next_number(consumer).await.1], numbers);
        }
        cluster.broker(leader).kill().unwrap();

        let mut other = connect(cluster.broker(second)).await;
        assert!(publish_confirmed(&mut other, "", "jobs", b"10").await);
        other.consume("jobs", 0, false).await.unwrap();
        let mut received = BTreeSet::new();
        while received.len() < 9 {
            assert!(received.insert(next_number(&mut other).await.1));
        }
        assert_eq!(received, (2..=10).collect());
        survivor.ack(1).await.unwrap();
        survivor.close().await.unwrap();
        assert_eq!(next_number(&mut other).await.1, 1);
    });
}

#[test]
fn a_consumer_that_stops_reading_holds_few_messages_and_blocks_nobody() {
    with_timeout(async {
        const COUNT: usize = 1000;
        let mut broker = launch().start().unwrap();
        let (mut stalled, mut publisher) = (connect(&mut broker).await, connect(&mut broker).await);
        stalled.declare("jobs", &[("x-queue-type", Argument::Text("quorum"))]).await.unwrap();
        stalled.consume("jobs", 0, false).await.unwrap();
        for number in 0..COUNT {
            assert!(
                publish_confirmed(&mut publisher, "", "jobs", format!("{number}{}", " ".repeat(100_000)).as_bytes())
                    .await
            );
        }
        let ready = publisher.count("jobs").await.unwrap();
        assert!(ready > 700, "only {ready} are left for other consumers");

        drop(stalled);
        publisher.consume("jobs", 0, false).await.unwrap();
        let mut received = BTreeSet::new();
        while received.len() < COUNT {
            assert!(received.insert(next_number(&mut publisher).await.1));
        }
    });
}

#[test]
fn consumers_of_a_queue_for_kafka_clients_get_every_record_although_a_broker_is_killed() {
    with_timeout(async {
        const COUNT: u64 = 300;
        let mut cluster = Cluster::start_as(&vec![launch(); 3]).unwrap();
        let bootstrap = cluster.addresses();
        let tidelog = |command: &str| tidelog(&bootstrap, command);
        tidelog("topic create orders --partitions 6").run();
        tidelog("queue create work --topic orders --lock 15s --backoff 1ms").run();
        tidelog("produce orders").input((0..COUNT).map(|number| format!("{number}\n")).collect::<String>()).run();

        let (mut doomed, mut survivor) = (connect(cluster.broker(1)).await, connect(cluster.broker(2)).await);
        let mut received = BTreeSet::new();
        for consumer in [&mut doomed, &mut survivor] {
            consumer.consume("work", 5, false).await.unwrap();
            for _ in 0..5 {
                assert!(received.insert(next_number(consumer).await.1), "two consumers hold one record");
            }
        }
        cluster.broker(1).kill().unwrap();

        // Requeued records, and those of the killed broker, arrive again.
        for tag in 1..=5 {
            survivor.reject(tag, true).await.unwrap();
        }
        received.clear();
        while received.len() < COUNT as usize {
            let (tag, number) = next_number(&mut survivor).await;
            received.insert(number);
            survivor.ack(tag).await.unwrap();
        }
        survivor.close().await.unwrap();
        assert_eq!(connect(cluster.broker(3)).await.count("work").await.unwrap(), 0);
    });
}

#[test]
fn the_new_leader_of_a_queue_for_kafka_clients_stores_the_verdicts_on_records_of_the_old_one() {
    // Without delays, the leader acquires whole batches instead of single records.
    ["queue.delay.enable=true", "queue.delay.enable=false"].into_iter().for_each(settle_after_a_leader_change);
}

fn settle_after_a_leader_change(setting: &str) {
    with_timeout(async {
        // The verdicts are in the middle of a batch, and behind more records than the queue has slots.
        let launch = launch().set("group.share.partition.max.record.locks", 100);
        let launch = launch.set("auto.leader.rebalance.enable", false); // only the kill may change the leader
        let mut cluster = Cluster::start_as(&vec![launch; 3]).unwrap();
        create_work(&cluster.addresses(), 300).await;
        tidelog(&cluster.addresses(), &format!("config set group work {setting}")).run();
        let leader = leaders_of(&cluster, "orders")[0];
        let mut worker = connect(cluster.broker(leader % 3 + 1)).await;
        worker.consume("work", 150, false).await.unwrap();
        for number in 1..=150 {
            assert_eq!(next_number(&mut worker).await, (number, number));
        }
        cluster.broker(leader).kill().unwrap();
        worker.ack(149).await.unwrap();
        worker.reject(150, false).await.unwrap();
        worker.close().await.unwrap();

        let mut next = connect(cluster.broker(leader % 3 + 1)).await;
        next.consume("work", 300, false).await.unwrap();
        let mut missing: BTreeSet<u64> = (1..149).chain(151..=300).collect();
        while !missing.is_empty() {
            let (tag, number) = next_number(&mut next).await;
            assert!(missing.remove(&number), "{number} has come again");
            next.ack(tag).await.unwrap();
        }
    });
}

#[test]
fn an_offline_partition_fails_only_the_close_of_the_client_that_has_acknowledged_its_record() {
    with_timeout(async {
        let mut cluster = Cluster::start_as(&vec![launch(); 3]).unwrap();
        let bootstrap = cluster.addresses();
        tidelog(&bootstrap, "topic create orders --partitions 3 --replication-factor 1").run();
        tidelog(&bootstrap, "queue create work --topic orders").run();
        let leaders = leaders_of(&cluster, "orders");
        let healthy = leaders.iter().position(|leader| *leader != leaders[0]).unwrap();
        let mut workers = Vec::new();
        for partition in [0, healthy] {
            tidelog(&bootstrap, &format!("produce orders --partition {partition}")).input("1\n").run();
            let mut worker = connect(cluster.broker(leaders[healthy])).await;
            worker.consume("work", 1, false).await.unwrap();
            next_number(&mut worker).await;
            workers.push(worker);
        }
        cluster.broker(leaders[0]).kill().unwrap();

        let closes = workers.into_iter().enumerate().map(async |(index, mut worker)| {
            worker.ack(1).await.unwrap();
            (index, worker.close().await.is_ok())
        });
        let in_order_of_completion: Vec<_> = closes.collect::<FuturesUnordered<_>>().collect().await;
        assert_eq!(in_order_of_completion, [(1, true), (0, false)]);
    });
}

#[test]
fn an_acknowledgement_from_before_a_replay_skips_no_record() {
    with_timeout(async {
        let mut broker = launch().start().unwrap();
        create_work(&broker.address(), 3).await;
        let mut worker = connect(&mut broker).await;
        worker.consume("work", 3, false).await.unwrap();
        for number in 1..=3 {
            assert_eq!(next_number(&mut worker).await, (number, number));
        }
        Program::from(jvm_of_tools())
            .args(["org.apache.kafka.tools.consumer.group.ShareGroupCommand", "--bootstrap-server", &broker.address()])
            .args("--reset-offsets --group work --topic orders --to-earliest --execute".split(' '))
            .run();
        worker.ack(2).await.unwrap();
        worker.close().await.unwrap();

        let mut next = connect(&mut broker).await;
        next.consume("work", 3, false).await.unwrap();
        let mut received = BTreeSet::new();
        while received.len() < 3 {
            received.insert(next_number(&mut next).await.1);
        }
        assert_eq!(received, [1, 2, 3].into());
    });
}
