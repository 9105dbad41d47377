//! The network of a cluster loses packets in different ways under load, and the clients' history is then checked.
//! Clients always reach all brokers, even one that the other brokers cannot reach. Its responses must still be true.

use std::time::Duration;

use rdkafka::producer::{BaseRecord, Producer};
use testkit::process::{Cluster, Network};

use crate::cluster::{BROKERS, each_in_turn, launches, status_until, tidelog};
use support::alone;
use support::librdkafka::{acknowledged, create_replicated_topic, producer};
use support::load::Library;

/// For each broker in turn, cuts the links that `ways` returns, each as a pair (sender, receiver).
fn cut_in_turn(library: Library, ways: impl Fn(usize) -> Vec<(usize, usize)>) {
    let _alone = alone();
    let network = Network::of(BROKERS).unwrap();
    let cluster = Cluster::start_on(&network, &launches()).unwrap();
    each_in_turn(
        library,
        1,
        cluster,
        |_, id| ways(id).into_iter().try_for_each(|(from, to)| network.cut(from, to)),
        |_, id| ways(id).into_iter().try_for_each(|(from, to)| network.repair(from, to)),
    );
}

fn others(id: usize) -> impl Iterator<Item = usize> {
    (1..=BROKERS).filter(move |other| *other != id)
}

#[test]
fn a_cluster_whose_brokers_are_cut_off_from_the_others_in_turn_loses_nothing_acknowledged() {
    cut_in_turn(Library::Librdkafka, |id| others(id).flat_map(|other| [(id, other), (other, id)]).collect());
}

#[test]
fn a_cluster_whose_brokers_are_cut_off_from_the_others_in_turn_loses_nothing_acknowledged_to_the_java_client() {
    cut_in_turn(Library::Java, |id| others(id).flat_map(|other| [(id, other), (other, id)]).collect());
}

#[test]
fn a_cluster_whose_brokers_are_not_heard_by_the_others_in_turn_loses_nothing_acknowledged() {
    cut_in_turn(Library::Librdkafka, |id| others(id).map(|other| (id, other)).collect());
}

#[test]
fn a_cluster_whose_brokers_do_not_hear_the_others_in_turn_loses_nothing_acknowledged() {
    cut_in_turn(Library::Librdkafka, |id| others(id).map(|other| (other, id)).collect());
}

#[test]
fn a_cluster_in_which_two_brokers_do_not_reach_each_other_loses_nothing_acknowledged() {
    cut_in_turn(Library::Librdkafka, |id| {
        let next = id % BROKERS + 1;
        vec![(id, next), (next, id)]
    });
}

/// Starts a cluster with a topic of 12 partitions.
fn start_with_topic(network: &Network) -> Cluster {
    let launches: Vec<_> = launches().into_iter().map(|it| it.set("broker.session.timeout.ms", 2000)).collect();
    let cluster = Cluster::start_on(network, &launches).unwrap();
    create_replicated_topic(&cluster.addresses(), "orders", 12, 3);
    cluster
}

fn record(partition: i32) -> BaseRecord<'static, (), str> {
    BaseRecord::to("orders").partition(partition).payload("value")
}

#[test]
fn a_broken_link_to_the_controller_is_named_by_every_broker_and_takes_no_partition_offline() {
    let _alone = alone();
    let network = Network::of(BROKERS).unwrap();
    let cluster = start_with_topic(&network);
    let status = tidelog(&cluster.addresses(), &["cluster", "status"]).finish().stdout;
    let controller: usize = status.lines().find_map(|line| line.strip_prefix("controller\t")?.parse().ok()).unwrap();
    let other = controller % BROKERS + 1;
    network.cut(controller, other).and_then(|()| network.cut(other, controller)).unwrap();

    let named = format!("brokers {} and {} can't reach each other, for ", controller.min(other), controller.max(other));
    let seconds = |status: &str| status.split_once(&named)?.1.split(' ').next()?.parse::<u32>().ok();
    for broker in cluster.brokers() {
        // By then, the controller would have fenced the other broker.
        status_until(&broker.address(), |status| seconds(status) >= Some(4) && status.contains("has 1 problem"));
    }
    let producer = producer(&cluster.addresses(), &[]);
    (0..12).for_each(|partition| producer.send(record(partition)).unwrap());
    assert_eq!(acknowledged(&producer).len(), 12);

    network.repair(controller, other).and_then(|()| network.repair(other, controller)).unwrap();
    status_until(&cluster.addresses(), |status| status.contains("healthy\tyes"));
}

#[test]
fn a_leader_that_is_cut_off_does_not_hold_a_producer_until_its_timeout() {
    let _alone = alone();
    let network = Network::of(BROKERS).unwrap();
    let cluster = start_with_topic(&network);
    let long = ["request.timeout.ms", "socket.timeout.ms", "message.timeout.ms"].map(|name| (name, "300000"));
    let producer = producer(&cluster.addresses(), &long);
    for is_cut in [false, true] {
        others(1).filter(|_| is_cut).for_each(|other| network.cut(1, other).unwrap());
        (0..12).for_each(|partition| producer.send(record(partition)).unwrap());
        producer.flush(Duration::from_secs(30)).unwrap(); // it takes about three seconds
        assert_eq!(acknowledged(&producer).len(), 12);
    }
}

#[test]
fn clients_that_know_only_a_broker_that_is_cut_off_find_the_others() {
    let _alone = alone();
    let network = Network::of(BROKERS).unwrap();
    let cluster = start_with_topic(&network);
    let isolated = cluster.brokers()[0].address();
    others(1).for_each(|other| network.cut(1, other).and_then(|()| network.cut(other, 1)).unwrap());
    status_until(&isolated, |status| status.contains("the controller has no leader") && status.contains("is offline"));

    let producer = producer(&isolated, &[("enable.idempotence", "true")]);
    (0..12).for_each(|partition| producer.send(record(partition)).unwrap());
    assert_eq!(acknowledged(&producer).len(), 12);
    for partition in 0..12 {
        tidelog(&isolated, &["produce", "orders", "--partition", &partition.to_string()]).input("value\n").run();
    }
    tidelog(&isolated, &["topic", "create", "later", "--replication-factor", "1"]).run();
    let read = tidelog(&isolated, &["consume", "orders", "--group", "billing", "--from-beginning", "-n", "24"]).run();
    assert_eq!(read.lines().count(), 24);
}
