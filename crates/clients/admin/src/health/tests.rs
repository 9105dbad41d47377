//! The problems that are reported for the states of a cluster.

use client::{Partition, QuorumMember};
use model::TopicId;

use super::*;

fn broker(id: i32) -> ClusterBroker {
    ClusterBroker { id: BrokerId(id), address: format!("host-{id}:9092").parse().unwrap(), rack: None }
}

fn ids(ids: &[i32]) -> Vec<BrokerId> {
    ids.iter().copied().map(BrokerId).collect()
}

fn group(group: i32, voters: &[i32]) -> Quorum {
    let member = |id: BrokerId| QuorumMember { id, lag: Some(0), caught_up_ms: Some(1) };
    let voters: Vec<QuorumMember> = ids(voters).into_iter().map(member).collect();
    Quorum { group, leader: Some(BrokerId(1)), term: 1, voters, observers: Vec::new(), lost_partitions: None }
}

/// A cluster of three brokers, and a topic with replicas on all of them.
fn healthy() -> ClusterState {
    let partition = |index| Partition {
        index,
        leader: Some(BrokerId(1)),
        leader_epoch: 0,
        replicas: ids(&[1, 2, 3]),
        in_sync: ids(&[1, 2, 3]),
    };
    let topic = Topic {
        name: "orders".to_owned(),
        id: TopicId::NIL,
        is_internal: false,
        partitions: (0..2).map(partition).collect(),
    };
    let cluster = Cluster {
        id: "c".to_owned(),
        controller: Some(BrokerId(1)),
        brokers: (1..=3).map(broker).collect(),
        away: Vec::new(),
        features: Vec::new(),
    };
    let controller = Some(group(0, &[1, 2, 3]));
    ClusterState {
        cluster,
        topics: vec![topic],
        controller,
        shards: vec![group(1, &[1, 2, 3])],
        drained: Vec::new(),
        reported: Vec::new(),
    }
}

fn whats(state: &ClusterState) -> Vec<String> {
    state.problems().into_iter().map(|problem| problem.what).collect()
}

#[test]
fn nothing_is_wrong_with_a_healthy_cluster() {
    assert_eq!(healthy().problems(), []);
}

#[test]
fn an_offline_broker_is_one_problem_whatever_it_hosts() {
    let mut state = healthy();
    state.cluster.away.push(state.cluster.brokers.pop().unwrap());
    state.topics[0].partitions.iter_mut().for_each(|partition| partition.in_sync = ids(&[1, 2]));
    assert_eq!(whats(&state), ["broker 3 (host-3:9092) is offline"]);
    let hint = &state.problems()[0].hint;
    assert!(hint.contains("an empty data directory, --node-id 3, and --cluster or --join"), "{hint}");
    assert!(
        hint.contains("if there are enough other brokers for its replicas, run `tidelog cluster drain 3 --wait`"),
        "{hint}"
    );
    state.drained = ids(&[3]);
    assert!(state.problems()[0].hint.starts_with("it is being drained"));
    (state.controller, state.shards) = (Some(group(0, &[1, 2])), vec![]);
    assert!(state.problems()[0].hint.ends_with("run `tidelog cluster remove 3` if it is permanently gone"));
}

#[test]
fn an_offline_broker_with_the_only_replica_is_named_and_no_empty_directory_is_advised() {
    let mut state = healthy();
    state.cluster.away.push(state.cluster.brokers.pop().unwrap());
    let partition = &mut state.topics[0].partitions[0];
    (partition.leader, partition.replicas, partition.in_sync) = (None, ids(&[3]), ids(&[3]));
    let hints: Vec<String> = state.problems().into_iter().map(|problem| problem.hint).collect();
    assert_eq!(hints[0], "start the offline brokers (3): these partitions have no other replica");
    assert!(hints[1].starts_with("restart it with its data directory"), "{hints:?}");
}

#[test]
fn the_partitions_that_the_only_broker_still_serves_are_not_called_unreadable() {
    let mut state = healthy();
    state.cluster.brokers.truncate(1);
    state.shards[0].leader = None;
    assert!(!whats(&state).iter().any(|what| what.contains("or read")), "{:?}", whats(&state));
}

#[test]
fn a_leaderless_shard_is_reported_once_though_clients_know_of_an_old_leader() {
    let mut state = healthy();
    state.shards[0].leader = None;
    assert_eq!(whats(&state), ["2 partitions have no leader, and can't be written or read"]);
    state.shards.push(group(2, &[1, 2, 3])); // the partitions may be in either shard
    assert_eq!(whats(&state), ["the shards 1 have no leader: any partitions in them can't be written or read"]);
    state.cluster.away.extend(state.cluster.brokers.pop());
    assert!(whats(&state)[0].starts_with("the shards 1 have no leader"), "a majority is still online");
    state.cluster.brokers.append(&mut state.cluster.away);
    state.topics[0].partitions.iter_mut().for_each(|partition| partition.leader = None);
    assert_eq!(whats(&state), ["2 partitions have no leader, and can't be written or read"]);
    assert_eq!(state.problems()[0].hint, NO_MAJORITY);
}

#[test]
fn lost_partitions_are_listed_with_the_command_that_accepts_the_loss() {
    let mut state = healthy();
    (state.shards[0].leader, state.shards[0].lost_partitions) = (None, Some(vec!["orders-1".to_owned()]));
    state.topics[0].partitions[1].leader = None;
    assert_eq!(whats(&state), ["the records of orders-1 are lost: no broker has a replica any more"]);
    assert!(state.problems()[0].hint.contains("`tidelog cluster accept-loss`"));
    state.topics[0].partitions[1].leader = Some(BrokerId(3)); // clients still know of an old leader
    assert_eq!(whats(&state).len(), 1);
    state.cluster.away.extend(state.cluster.brokers.pop());
    assert_eq!(
        whats(&state)[0],
        "no online broker has a replica of orders-1",
        "a drained broker may only have stopped"
    );
    state.cluster.brokers.append(&mut state.cluster.away);
    state.shards[0].lost_partitions = Some(Vec::new());
    assert_eq!(state.problems(), [], "an empty shard is replaced by itself");
}

#[test]
fn a_broker_reports_its_own_problems_and_notices_are_not_problems() {
    let mut state = healthy();
    let reported = |broker, what: &str, is_notice| BrokerProblem {
        broker,
        what: what.to_owned(),
        hint: "do it".to_owned(),
        is_notice,
    };
    state.reported = vec![reported(Some(BrokerId(2)), "the disk is full", false), reported(None, "they differ", true)];
    assert_eq!(whats(&state), ["broker 2: the disk is full"]);
    assert_eq!(state.notices(), [Problem { what: "they differ".to_owned(), hint: "do it".to_owned() }]);
}

#[test]
fn a_topic_with_two_replicas_is_a_notice() {
    let mut state = healthy();
    assert_eq!(state.notices(), []);
    let partition = &mut state.topics[0].partitions[1];
    (partition.replicas, partition.in_sync) = (ids(&[1, 2]), ids(&[1, 2]));
    assert_eq!(state.problems(), []);
    assert!(state.notices()[0].what.ends_with("if either of their brokers stops: orders"));
}

#[test]
fn a_lagging_broker_is_distinguished_from_an_offline_one() {
    let mut state = healthy();
    state.topics[0].partitions[0].in_sync = ids(&[1, 2]);
    assert_eq!(whats(&state), ["broker 3 is behind on 1 partition"]);
}

#[test]
fn unavailability_is_reported_first() {
    let mut state = healthy();
    state.controller = None;
    state.cluster.away = state.cluster.brokers.split_off(1);
    for partition in &mut state.topics[0].partitions {
        (partition.leader, partition.in_sync) = (None, Vec::new());
    }
    let problems = state.problems();
    assert_eq!(problems[0].hint, "start the offline brokers (2, 3): the controller needs a majority of its voters");
    assert_eq!(problems[1].what, "2 partitions have no leader, and can't be written or read");
    assert_eq!(problems[1].hint, "start more of the brokers 2, 3: a majority of the replicas is needed");
    assert_eq!(problems.len(), 4);
}

#[test]
fn a_stuck_drain_and_a_controller_that_has_not_grown_are_reported() {
    let mut state = healthy();
    state.drained = ids(&[3]);
    assert_eq!(whats(&state), ["broker 3 is drained, but there are too few other brokers to take over its replicas"]);
    state.cluster.away.push(broker(4));
    assert_eq!(whats(&state), ["broker 4 (host-4:9092) is offline"]);
    state.cluster.brokers.append(&mut state.cluster.away);
    assert_eq!(state.problems(), []);
    state.shards = vec![group(1, &[1, 2, 3, 4])]; // broker 4 is taking over from broker 3
    assert_eq!(state.problems(), []);
    state.controller = Some(group(0, &[1]));
    assert_eq!(whats(&state), ["the controller has only 1 of 3 voters"]);
}
