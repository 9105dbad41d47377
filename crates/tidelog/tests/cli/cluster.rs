//! `tidelog cluster`, with a cluster that grows and shrinks.

use std::path::Path;
use std::thread::sleep;
use std::time::{Duration, Instant};

use rustix::process::Signal;
use serde_json::Value;
use testkit::process::{Broker, Cluster};

use crate::support::{LIMIT, TIDELOG, fail, finish, json, run, write};

/// Waits until the cluster's status meets a condition, and returns the status.
#[track_caller]
pub(crate) fn wait_for(at: &str, what: &str, is_so: impl Fn(&Value) -> bool) -> Value {
    let begun = Instant::now();
    loop {
        let finished = finish(at, &["cluster", "status", "--output", "json"]);
        let status: Value = serde_json::from_str(finished.stdout.lines().next().unwrap_or("null")).unwrap();
        if is_so(&status) {
            assert_eq!(finished.status.success(), status["healthy"] == true, "{}", finished.stderr);
            return status;
        }
        assert!(begun.elapsed() < LIMIT, "not {what}: {status} {}", finished.stderr);
        sleep(Duration::from_millis(200));
    }
}

/// Returns a broker's row of the status, or null if the cluster does not know the broker.
fn of_broker(status: &Value, id: i64) -> &Value {
    let brokers = status["brokers"].as_array().into_iter().flatten();
    brokers.into_iter().find(|broker| broker["broker"] == id).unwrap_or(&Value::Null)
}

/// Returns the number of shards that a broker carries, without those that are newer than the status `before`. A new cluster
/// creates shards in the background, even while it is healthy.
fn carries(status: &Value, id: i64, before: &Value) -> usize {
    let shards = |status: &Value| status["shards"].as_array().unwrap().clone();
    let is_new = |shard: &Value| shards(before).iter().all(|old| old["shard"] != shard["shard"]);
    let has_broker =
        |shard: &Value| ["members", "learners"].iter().any(|role| shard[role].as_array().unwrap().contains(&id.into()));
    let new = shards(status).iter().filter(|shard| is_new(shard) && has_broker(shard)).count();
    usize::try_from(of_broker(status, id)["carries"].as_u64().unwrap()).unwrap() - new
}

/// Returns the number of replicas of each partition.
fn replicas(at: &str, topic: &str) -> Vec<usize> {
    let described = json(at, &["topic", "describe", topic]);
    described["partitions"].as_array().unwrap().iter().map(|it| it["replicas"].as_array().unwrap().len()).collect()
}

/// Waits until a broker's disk has no replica of the selected shards.
#[track_caller]
fn wait_until_without(broker: &Broker, is_meant: impl Fn(u64) -> bool) {
    let (groups, begun) = (broker.data_dir().join("groups"), Instant::now());
    let id = |group: std::io::Result<std::fs::DirEntry>| group.unwrap().file_name().to_str().unwrap().parse().unwrap();
    while std::fs::read_dir(&groups).unwrap().map(id).any(&is_meant) {
        assert!(begun.elapsed() < LIMIT, "replicas are left in {}", groups.display());
        sleep(Duration::from_millis(50));
    }
}

/// Returns the shards with three members.
fn triple(status: &Value) -> Vec<u64> {
    let shards = status["shards"].as_array().into_iter().flatten();
    let triple = shards.filter(|shard| shard["members"].as_array().is_some_and(|members| members.len() == 3));
    triple.map(|shard| shard["shard"].as_u64().unwrap()).collect()
}

#[test]
fn a_broker_with_data_becomes_a_cluster_and_leaves_it_and_one_that_dies_is_replaced_without_a_loss() {
    let launch = Broker::launch().binary(Path::new(TIDELOG)).set("offsets.topic.num.partitions", 2);
    let launch = launch.set("broker.session.timeout.ms", 1000).set("broker.replacement.ms", 1000);
    let mut cluster = Cluster::start_as(&[launch.clone().set("shards.per.broker", 1)]).unwrap();
    let first = &cluster.brokers()[0].address();
    run(first, &["topic", "create", "orders", "--partitions", "2"]);
    let records: String = (0..1000).map(|number| format!("{number}\n")).collect();
    write(first, "orders", &records);
    run(first, &["group", "reset-offsets", "billing", "--topic", "orders", "--to", "end", "--execute"]);
    assert_eq!(wait_for(first, "healthy", |status| status["healthy"] == true)["controller_voters"], Value::from([1]));
    let command = run(first, &["cluster", "add"]);
    assert!(command.starts_with("tidelog serve --join 127."), "{command}");
    assert!(command.contains(" --set offsets.topic.num.partitions=2") && !command.contains("node.id"), "{command}");

    // The single broker becomes a cluster of three.
    let newcomer = launch.set("shards.per.broker", 1);
    cluster.join(&newcomer).unwrap();
    cluster.join(&newcomer).unwrap();
    let is_grown = |status: &Value| {
        status["healthy"] == true && status["controller_voters"].as_array().is_some_and(|voters| voters.len() == 3)
    };
    wait_for(first, "grown to three", |status| is_grown(status) && replicas(first, "__consumer_offsets") == [3, 3]);
    assert!(fail(first, &["cluster", "remove", "1"]).contains("drain it first"));
    assert!(fail(first, &["cluster", "drain", "9"]).contains("there is no broker 9; the cluster has 1, 2, 3"));
    assert!(fail(first, &["cluster", "drain", "1"]).contains("too few other brokers"));
    assert!(fail(first, &["config", "set", "broker", "all", "drained.brokers=2"]).contains("too few other brokers"));
    assert_eq!(of_broker(&wait_for(first, "unchanged", is_grown), 1)["state"], "serves");

    // A fourth broker takes over from broker 1, which leaves.
    cluster.join(&newcomer).unwrap();
    let last = &cluster.brokers()[3].address();
    run(last, &["cluster", "drain", "1", "--wait"]);
    let status = wait_for(last, "drained", |status| of_broker(status, 1)["state"] == "drained");
    assert_eq!((&of_broker(&status, 1)["carries"], &of_broker(&status, 1)["votes"]), (&0.into(), &false.into()));
    wait_until_without(&cluster.brokers()[0], |group| group != 0); // only the controller's group may stay
    run(last, &["cluster", "remove", "1", "--yes"]);
    cluster.broker(1).kill().unwrap();
    let status = wait_for(last, "healthy without broker 1", is_grown);
    assert_eq!(of_broker(&status, 1), &Value::Null);
    // Broker 2 dies. The cluster replaces it after `broker.replacement.ms`.
    cluster.join(&newcomer).unwrap();
    cluster.broker(2).kill().unwrap();
    let last = &cluster.brokers()[3].address();
    let is_replaced = |broker: &Value| broker["carries"] == 0 && broker["votes"] == false && broker["state"] == "away";
    wait_for(last, "replaced", |status| is_replaced(of_broker(status, 2)));
    run(last, &["cluster", "remove", "2", "--yes"]);
    wait_for(last, "healthy without broker 2", is_grown);
    let read = run(last, &["consume", "orders", "--from-beginning", "-n", "1000"]);
    let mut numbers: Vec<u32> = read.lines().map(|line| line.parse().unwrap()).collect();
    numbers.sort_unstable();
    assert!(numbers.into_iter().eq(0..1000), "{read}");
    let group = json(last, &["group", "describe", "billing"]);
    assert!(group["partitions"].as_array().unwrap().iter().all(|partition| partition["lag"] == 0), "{group}");

    // Broker 2 has not learned of its removal, and rejoins with its old data directory.
    cluster.broker(2).restart().unwrap();
    wait_for(last, "joined by broker 2", |status| of_broker(status, 2)["state"] == "serves" && is_grown(status));
}

#[test]
fn topics_get_three_replicas_with_the_third_broker_and_later_ones_by_a_command() {
    let launch = Broker::launch().binary(Path::new(TIDELOG)).set("shards.per.broker", 1);
    let mut cluster = Cluster::start_as(std::slice::from_ref(&launch)).unwrap();
    let first = &cluster.brokers()[0].address();
    run(first, &["topic", "create", "early", "--partitions", "2"]);
    write(first, "early", "1\n2\n");
    cluster.join(&launch).unwrap();
    assert!(fail(first, &["cluster", "replicate"]).contains("3 replicas need 3 brokers"));
    assert_eq!(replicas(first, "early"), [1, 1]);
    cluster.join(&launch).unwrap();
    wait_for(first, "grown to three", |status| status["controller_voters"].as_array().is_some_and(|it| it.len() == 3));
    assert_eq!(replicas(first, "early"), [3, 3]);

    for (topic, factor) in [("single", "1"), ("double", "2")] {
        run(first, &["topic", "create", topic, "--partitions", "3", "--replication-factor", factor]);
        write(first, topic, "1\n2\n");
    }
    assert_eq!(replicas(first, "single"), [1, 1, 1]);
    let printed = run(first, &["cluster", "replicate", "--wait"]);
    assert_eq!(printed, "double has three replicas now\nsingle has three replicas now\n");
    assert_eq!(run(first, &["cluster", "replicate"]), "all topics already have three replicas or more\n");
    wait_for(first, "healthy", |status| status["healthy"] == true);
    cluster.broker(1).kill().unwrap();
    let last = &cluster.brokers()[2].address();
    for topic in ["early", "single", "double"] {
        assert_eq!(run(last, &["consume", topic, "--from-beginning", "-n", "2"]).lines().count(), 2, "{topic}");
    }
}

#[test]
fn a_removed_broker_gets_the_current_acls_before_it_serves_again() {
    let launch = Broker::launch().binary(Path::new(TIDELOG)).set("super.users", "User:ANONYMOUS");
    let launch = launch.set("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer");
    let mut cluster = Cluster::start_as(&vec![launch.clone(); 3]).unwrap();
    cluster.join(&launch).unwrap();
    let at = &cluster.brokers()[0].address();
    cluster.broker(4).kill().unwrap();
    run(at, &["cluster", "drain", "4", "--wait"]);
    run(at, &["cluster", "remove", "4", "--yes"]);
    cluster.broker(4).restart().unwrap();
    assert!(!cluster.broker(4).printed().contains("can't reach the controller"), "{}", cluster.broker(4).printed());
    wait_for(at, "joined by broker 4", |status| of_broker(status, 4)["state"] == "serves");
}

#[test]
fn a_broker_that_was_removed_while_it_was_frozen_says_so_and_lists_no_stale_topics() {
    let launch = Broker::launch().binary(Path::new(TIDELOG));
    let mut cluster = Cluster::start_as(&vec![launch.clone(); 3]).unwrap();
    cluster.join(&launch).unwrap();
    let (at, removed) = (&cluster.brokers()[0].address(), &cluster.brokers()[3].address());
    cluster.broker(4).process().signal(Signal::STOP).unwrap();
    run(at, &["cluster", "drain", "4", "--wait"]);
    run(at, &["cluster", "remove", "4", "--yes"]);
    run(at, &["topic", "create", "later"]);
    cluster.broker(4).process().signal(Signal::CONT).unwrap();

    cluster.broker(4).process().wait_for_lines("this broker was removed from the cluster; stop it", 1, LIMIT).unwrap();
    assert!(run(&format!("{removed},{at}"), &["topic", "list"]).contains("later"));
    assert!(!finish(removed, &["topic", "list", "--timeout", "1s"]).status.success());
}

#[test]
fn an_offline_broker_is_reported_with_a_hint() {
    let launch = Broker::launch().binary(Path::new(TIDELOG)).set("broker.session.timeout.ms", 500);
    let mut cluster = Cluster::start_as(&vec![launch; 3]).unwrap();
    let at = &cluster.brokers()[0].address();
    run(at, &["topic", "create", "orders", "--partitions", "1", "--replication-factor", "3"]);
    run(at, &["topic", "create", "alone", "--partitions", "3", "--replication-factor", "1"]);
    let before = wait_for(at, "healthy", |status| status["healthy"] == true);
    cluster.broker(3).kill().unwrap();
    let is_told = |problem: &Value| {
        problem["problem"].as_str().is_some_and(|what| what.starts_with("broker 3 (127."))
            && problem["remedy"].as_str().is_some_and(|hint| hint.starts_with("restart it"))
    };
    let status = wait_for(at, "told to be away", |status| {
        of_broker(status, 3)["state"] == "away" && status["problems"].as_array().unwrap().iter().any(is_told)
    });
    assert_eq!(carries(&status, 3, &before), carries(&before, 3, &before), "shards that nobody leads now count, too");
    wait_for(at, "under-replicated", |status| {
        let partitions = status["under_replicated_partitions"].as_array().unwrap();
        partitions.iter().any(|it| it["partition"] == "orders-0" && it["not_in_sync"][0] == 3)
    });
    cluster.broker(3).restart().unwrap();
    wait_for(at, "healthy again", |status| status["healthy"] == true);
}

#[test]
fn a_broker_that_has_lost_the_others_reports_what_is_missing() {
    let launch = Broker::launch().binary(Path::new(TIDELOG)).set("broker.session.timeout.ms", 500);
    let mut cluster = Cluster::start_as(&vec![launch; 3]).unwrap();
    let at = &cluster.brokers()[0].address();
    run(at, &["topic", "create", "orders", "--partitions", "3", "--replication-factor", "3"]);
    let before = wait_for(at, "healthy", |status| status["healthy"] == true);
    (2..=3).for_each(|id| cluster.broker(id).kill().unwrap());
    let status = wait_for(at, "without the others", |status| {
        // Each shard loses its leader when its own lease ends, which may be after the others count as down.
        let has_no_leaders = status["shards"].as_array().is_some_and(|shards| {
            let is_replicated = |shard: &&Value| shard["members"].as_array().unwrap().len() > 1;
            shards.iter().filter(is_replicated).all(|shard| shard["leader"].is_null())
        });
        let is_alone = (2..=3).all(|id| of_broker(status, id)["state"] == "away");
        let has_no_majority = status["problems"].to_string().contains("broker 1: there is no majority");
        has_no_leaders && is_alone && has_no_majority && of_broker(status, 1)["state"] == "serves"
    });
    let problems: Vec<&str> =
        status["problems"].as_array().unwrap().iter().filter_map(|it| it["problem"].as_str()).collect();
    assert!(problems[0].starts_with("the controller has no leader"), "{problems:?}");
    assert_eq!(problems[1], "3 partitions have no leader, and can't be written or read");
    assert!(problems[2].starts_with("broker 2 (127.") && problems[3].starts_with("broker 3 (127."), "{problems:?}");
    assert_eq!(problems.len(), 5, "{problems:?}");
    assert_eq!(carries(&status, 1, &before), carries(&before, 1, &before));
    (2..=3).for_each(|id| cluster.broker(id).restart().unwrap());
    wait_for(at, "healthy again", |status| status["healthy"] == true);
}

#[test]
fn empty_shards_are_removed_from_all_brokers_and_from_an_offline_one_when_it_returns() {
    let launch = Broker::launch().binary(Path::new(TIDELOG)).set("shards.per.broker", 1);
    let mut cluster = Cluster::start_as(&vec![launch; 3]).unwrap();
    let at = &cluster.brokers()[0].address();
    run(at, &["topic", "create", "stays", "--partitions", "1", "--replication-factor", "1"]);
    run(at, &["topic", "create", "orders", "--partitions", "3", "--replication-factor", "3"]);
    write(at, "orders", "1\n2\n3\n");
    let made = triple(&wait_for(at, "healthy", |status| status["healthy"] == true));
    assert_eq!(made.len(), 3);
    cluster.broker(3).stop().unwrap();
    run(at, &["topic", "delete", "orders"]);
    wait_for(at, "without them", |status| status["shards"].is_array() && triple(status).is_empty());
    (1..=2).for_each(|id| wait_until_without(cluster.broker(id), |group| made.contains(&group)));
    cluster.broker(3).restart().unwrap();
    wait_until_without(cluster.broker(3), |group| made.contains(&group));
    assert!(!cluster.broker(3).data_dir().join("topics/orders").exists());

    run(at, &["topic", "create", "orders", "--partitions", "3", "--replication-factor", "3"]);
    write(at, "orders", "4\n");
    assert_eq!(run(at, &["consume", "orders", "--from-beginning", "-n", "1"]), "4\n");
}

#[test]
fn a_data_directory_gets_more_shards_on_a_larger_machine() {
    let launch = |cores: usize| Broker::launch().binary(Path::new(TIDELOG)).set("cpu.cores", cores);
    let shards = |status: &Value| status["shards"].as_array().map_or(0, Vec::len);
    let mut broker = launch(2).start().unwrap();
    write(&broker.address(), "old", "1\n2\n");
    assert_eq!(shards(&json(&broker.address(), &["cluster", "status"])), 2);
    broker.stop().unwrap();
    broker.restart_as(&launch(16)).unwrap();
    let at = &broker.address();
    run(at, &["topic", "create", "new"]);
    wait_for(at, "with 8 shards", |status| shards(status) == 8 && status["healthy"] == true);
    assert_eq!(run(at, &["consume", "old", "--from-beginning", "--no-follow"]), "1\n2\n");
}
