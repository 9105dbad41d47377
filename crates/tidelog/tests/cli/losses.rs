//! Clusters in which brokers lose their disks.

use std::fs;
use std::path::Path;
use std::process::Command;

use testkit::process::{Broker, Child, Cluster, Finished};

use crate::cluster::wait_for;
use crate::support::{LIMIT, TIDELOG, fail, failure, finish, json, produce, run, spawn, write};

/// Starts three brokers that notice quickly that one is offline, each with one shard for each number of replicas.
fn start() -> Cluster {
    let launch = Broker::launch().binary(Path::new(TIDELOG)).set("broker.session.timeout.ms", 500);
    Cluster::start_as(&vec![launch.set("shards.per.broker", 1); 3]).unwrap()
}

/// Lets a broker come back with an empty disk.
fn wipe(broker: &mut Broker) {
    broker.kill().unwrap();
    fs::remove_dir_all(broker.data_dir()).unwrap();
    broker.restart().unwrap();
}

#[test]
fn topics_are_created_and_written_after_a_broker_has_lost_its_disk_with_empty_shards() {
    let mut cluster = start();
    let at = &cluster.brokers()[0].address();
    run(at, &["topic", "create", "gone", "--partitions", "3", "--replication-factor", "1"]);
    run(at, &["topic", "delete", "gone"]);
    wipe(cluster.broker(3));
    for number in 0..6 {
        let topic = format!("new-{number}");
        run(at, &["topic", "create", &topic, "--partitions", "1", "--replication-factor", "1"]);
        write(at, &topic, "1\n");
    }
    wait_for(at, "healthy", |status| status["healthy"] == true);
}

#[test]
fn partitions_without_any_replica_are_listed_and_recreated_when_an_operator_accepts_the_loss() {
    let mut cluster = start();
    let at = &cluster.brokers()[0].address();
    run(at, &["topic", "create", "alone", "--partitions", "3", "--replication-factor", "1"]);
    run(at, &["topic", "create", "safe", "--partitions", "3", "--replication-factor", "3"]);
    let write_to = |topic: &str, partition: &str, input: &str| {
        produce(at, &[topic, "--partition", partition], input).success().unwrap();
    };
    for partition in ["0", "1", "2"] {
        ["alone", "safe"].iter().for_each(|topic| write_to(topic, partition, "1\n2\n"));
    }
    assert!(fail(at, &["cluster", "accept-loss"]).contains("no partition has lost all of its replicas"));
    let replicas = json(at, &["topic", "describe", "alone"])["partitions"].clone();
    let lost = replicas.as_array().unwrap().iter().find(|it| it["replicas"] == serde_json::json!([3])).unwrap();
    let index = lost["partition"].to_string();
    let lost = format!("alone-{index}");
    wipe(cluster.broker(3));
    let what = format!("the records of {lost} are lost: no broker has a replica any more");
    wait_for(at, "told which records are lost", |status| {
        let problems = status["problems"].as_array().into_iter().flatten();
        problems.filter(|it| it["problem"] == what.as_str()).any(|it| it["remedy"].to_string().contains("accept-loss"))
    });
    // The lost shard gets no new partitions.
    run(at, &["topic", "create", "new", "--partitions", "6", "--replication-factor", "1"]);
    write(at, "new", "1\n2\n3\n4\n5\n6\n");

    assert_eq!(run(at, &["cluster", "accept-loss"]), format!("{lost} was recreated empty\n"));
    write_to("alone", &index, "3\n");
    wait_for(at, "healthy", |status| status["healthy"] == true);
    let count = |topic: &str| run(at, &["consume", topic, "--from-beginning", "--no-follow"]).lines().count();
    assert_eq!((count("safe"), count("alone")), (6, 5), "only the lost partition has lost its two records");
}

#[test]
fn a_dead_broker_with_the_only_replica_of_a_partition_can_be_drained_and_keeps_its_vote() {
    let mut cluster = start();
    let at = &cluster.brokers()[0].address();
    run(at, &["topic", "create", "alone", "--partitions", "3", "--replication-factor", "1"]);
    run(at, &["topic", "create", "safe", "--partitions", "3", "--replication-factor", "3"]);
    wait_for(at, "healthy", |status| status["healthy"] == true);
    cluster.broker(3).kill().unwrap();
    wait_for(at, "without broker 3", |status| status["problems"].to_string().contains("is offline"));
    let described = finish(at, &["topic", "describe", "alone", "--json"]);
    let partitions = serde_json::from_str::<serde_json::Value>(&described.stdout).unwrap()["partitions"].take();
    assert_eq!(partitions.as_array().unwrap().iter().filter(|it| it["end"] == 0).count(), 2);
    assert!(failure(described).starts_with("no leader has answered for 1 partition, such as alone-"));
    assert!(fail(at, &["cluster", "drain", "3"]).contains("keeps its old ones"));
    let status = wait_for(at, "told the way out", |status| status["problems"].to_string().contains("accept-loss"));
    assert!(!status["problems"].to_string().contains("are lost:"), "{status}");
    run(at, &["cluster", "accept-loss"]);
    let status = wait_for(at, "with a controller", |status| status["controller_voters"].is_array());
    assert_eq!(status["controller_voters"], serde_json::json!([1, 2, 3]));
}

#[test]
fn a_drain_that_waits_for_a_lost_partition_says_what_to_do() {
    let mut cluster = start();
    let at = &cluster.brokers()[0].address();
    run(at, &["topic", "create", "alone", "--partitions", "3", "--replication-factor", "1"]);
    wait_for(at, "healthy", |status| status["healthy"] == true);
    cluster.broker(3).kill().unwrap();
    wait_for(at, "without broker 3", |status| status["problems"].to_string().contains("is offline"));
    let mut drain = spawn(at, &["cluster", "drain", "3", "--wait"]);
    drain.wait_for_lines("`tidelog cluster accept-loss`", 1, LIMIT).unwrap();
}

fn repair(broker: &Broker, arguments: &[&str]) -> Finished {
    let mut command = Command::new(TIDELOG);
    command.arg("repair").arg("--data-dir").arg(broker.data_dir()).args(arguments);
    Child::spawn(&mut command).unwrap().finish(LIMIT).unwrap()
}

#[test]
fn a_cluster_continues_from_its_last_disk_when_an_operator_accepts_the_risk() {
    let mut cluster = start();
    let at = &cluster.brokers()[2].address();
    let read = |at: &str| run(at, &["consume", "orders", "--from-beginning", "--no-follow"]).lines().count();
    run(at, &["topic", "create", "orders", "--partitions", "3", "--replication-factor", "3"]);
    write(at, "orders", &"order\n".repeat(100));
    wait_for(at, "without lag", |status| {
        status["healthy"] == true && status["shards"].as_array().unwrap().iter().all(|shard| shard["lag"] == 0)
    });
    for id in [1, 2] {
        cluster.broker(id).kill().unwrap();
        fs::remove_dir_all(cluster.broker(id).data_dir()).unwrap();
    }
    wait_for(at, "naming the remedy", |status| status["problems"].to_string().contains("--lost-brokers"));
    cluster.broker(3).kill().unwrap(); // before its first checkpoint

    let survivor = &cluster.brokers()[2];
    for (ids, problem) in [("2,3", "broker 3 owns this directory"), ("1,7", "broker 7 is in none")] {
        let rejected = repair(survivor, &["--lost-brokers", ids, "--accept-loss"]);
        assert!(!rejected.status.success() && rejected.stderr.contains(problem), "{}", rejected.stderr);
    }
    assert!(repair(survivor, &["--lost-brokers", "1"]).stderr.contains("no Raft group needs this broker"));
    let shown = repair(survivor, &["--lost-brokers", "1,2"]);
    assert!(shown.stderr.contains("may lose records written after") && shown.stdout.contains("orders"));
    assert!(!shown.status.success() && shown.stderr.contains("nothing was changed"), "{}", shown.stderr);
    repair(survivor, &["--lost-brokers", "1,2", "--accept-loss"]).success().unwrap();

    cluster.broker(3).restart().unwrap();
    assert_eq!(read(at), 100);
    write(at, "orders", "alone\n");
    (1..=2).for_each(|id| cluster.broker(id).restart().unwrap());
    wait_for(at, "healthy", |status| {
        status["healthy"] == true && status["controller_voters"].as_array().unwrap().len() == 3
    });
    cluster.broker(3).kill().unwrap();
    let at = &cluster.brokers()[0].address();
    write(at, "orders", "without the survivor\n");
    assert_eq!(read(at), 102);
}
