//! After an accepted loss, new records reuse the lost offsets. No queue and no group may take them for finished.

use std::fs;

use testkit::process::Cluster;

use super::journal::place_of;
use super::repair::repair;
use super::*;
use crate::bucket::{command, wait_for_problem};
use crate::kit::files::flip;

fn lines(prefix: &str, count: usize) -> String {
    (0..count).map(|number| format!("{prefix}-{number}\n")).collect()
}

#[test]
fn queues_deliver_the_messages_that_reuse_the_offsets_of_a_repair() {
    // With two shards, some of these have their messages in the other shard than their progress.
    let queues = ["list1", "list2", "share1", "share2"];
    for lost in queues {
        let mut broker = launch().set("num.partitions", 1).start().unwrap();
        for queue in queues {
            let kind = if queue.starts_with("list") { "--list" } else { "--no-dead-letters --workers 1" };
            command(&broker, &format!("queue create {queue} {kind}")).run();
        }
        let send_and_receive = |broker: &Broker, jobs: String| {
            command(broker, &format!("queue send {lost}")).input(jobs.clone()).run();
            assert_eq!(command(broker, &format!("queue receive {lost} -n 100")).run(), jobs, "{lost}");
        };
        send_and_receive(&broker, lines("finished", 10));
        broker.kill().unwrap();
        let (file, at, _) = place_of(&broker, "finished-0");
        flip(&file, at);
        repair(&broker, &["--accept-loss"]).success().unwrap();
        broker.restart().unwrap();
        send_and_receive(&broker, lines("new", 5));
    }
}

#[test]
fn a_consumer_group_begins_at_the_start_of_recreated_partitions() {
    let mut cluster = Cluster::start(3).unwrap();
    command(cluster.broker(1), "topic create alone --partitions 3 --replication-factor 1").run();
    let produce_and_consume = |broker: &Broker, prefix, count| {
        for partition in 0..3 {
            command(broker, &format!("produce alone --partition {partition}")).input(lines(prefix, count)).run();
        }
        let read = command(broker, "consume alone -b --group billing --no-follow").run();
        assert_eq!((read.lines().count(), read.matches(prefix).count()), (3 * count, 3 * count));
    };
    produce_and_consume(cluster.broker(1), "old", 10);
    cluster.broker(3).kill().unwrap();
    fs::remove_dir_all(cluster.broker(3).data_dir()).unwrap();
    cluster.broker(3).restart().unwrap();
    wait_for_problem(cluster.broker(1), "accept-loss");
    command(cluster.broker(1), "cluster accept-loss --yes").run();
    produce_and_consume(cluster.broker(1), "new", 15);
}
