//! The way back after a promotion. The migration guide's test also takes it with Apache Kafka.

use rdkafka::message::{Header, OwnedHeaders};
use rdkafka::producer::{BaseRecord, Producer};
use support::LIMIT;
use support::librdkafka::{acknowledged, create_topic, producer};
use testkit::process::Broker;

use crate::common::*;

const ROLLBACK: &str = "mirror rollback old --topic orders";

/// Starts a source whose topic `orders` has one record, and a cluster that has promoted its copy.
fn start(settings: &[(&str, &str)]) -> (Broker, Broker) {
    let (source, target) = (launch().start().unwrap(), launch().start().unwrap());
    create_topic(&source.address(), "orders", 2, settings);
    write(&source.address(), "orders", &["old"]);
    mirror(&target.address(), &source.address(), "orders");
    promote(&target.address(), "orders");
    (source, target)
}

fn without_offsets(address: &str, partition: i32) -> Vec<Record> {
    read(address, "orders", partition, "read_committed").into_iter().map(|it| Record { offset: 0, ..it }).collect()
}

#[test]
fn committed_records_and_groups_go_back_after_a_killed_run() {
    let (source, mut broker) = start(&[]);
    let (source, target) = (&source.address(), &broker.address());
    let transactions = transactional(target, "app");
    for (value, commits) in [("first", true), ("aborted", false), ("second", true)] {
        transactions.begin_transaction().unwrap();
        send(&transactions, "orders", value, value);
        if commits { transactions.commit_transaction(LIMIT) } else { transactions.abort_transaction(LIMIT) }.unwrap();
    }
    tidelog(target, "consume orders --group g --from-beginning --read-committed --count 2");
    let plain = producer(target, &[("compression.type", "zstd")]);
    let headers = OwnedHeaders::new()
        .insert(Header { key: "a", value: Some("1") })
        .insert(Header::<&str> { key: "a", value: None });
    plain
        .send(
            BaseRecord::<[u8], ()>::to("orders").partition(1).key(&[0, 255]).timestamp(1_900_000_000).headers(headers),
        )
        .unwrap();
    acknowledged(&plain);

    transactions.begin_transaction().unwrap();
    send(&transactions, "orders", "last", "last");
    let mut killed = command(target, ROLLBACK).spawn();
    wait_for_problem(target, "the rollback of orders has not finished");
    assert_fails(command(target, "produce orders").input("too late\n"), "read-only during a rollback");
    assert_fails(command(target, "mirror delete old --delete-topics"), "orders is the original");
    killed.kill().unwrap();
    transactions.commit_transaction(LIMIT).unwrap();
    broker.kill().unwrap();
    broker.restart().unwrap();
    eventually(|| {
        Some(values(target, "orders")).filter(|all| all.len() < 4).map_or(Ok(()), |all| Err(format!("{all:?}")))
    });
    let expected = [0, 1].map(|partition| without_offsets(target, partition));

    assert_eq!(tidelog(target, &format!("{ROLLBACK} --dry-run")), "would roll back orders: 4 records, 1 group\n");
    assert_eq!(values(source, "orders"), ["old"]);
    assert_eq!(tidelog(target, ROLLBACK), "rolled back orders: 4 records, 1 group\n");
    assert_eq!([0, 1].map(|partition| without_offsets(source, partition)), expected);
    assert!(tidelog(source, "group describe g").contains("orders\t0\t2\t4\t"));
    assert_eq!(tidelog(target, ROLLBACK), "rolled back orders: 0 records, 0 groups\n");
    write(source, "orders", &["at the source"]);
    wait_for_copy(target, "old");
    assert_eq!(assert_equal(source, target, "orders", 0), [5, 5]);
}

#[test]
fn a_rollback_that_fails_halfway_can_be_cancelled_and_continues_without_duplicates() {
    let (source, target) = start(&[("max.message.bytes", "1000")]);
    let (source, target) = (&source.address(), &target.address());
    tidelog(target, "topic alter orders --set max.message.bytes=9000");
    let large = "x".repeat(1000);
    write(target, "orders", &["same", "same", &large, "same"]);
    assert_fails(command(target, ROLLBACK), "orders stays read-only");
    assert_eq!(values(source, "orders"), ["old", "same", "same"]);

    tidelog(target, "mirror promote old --topic orders --force");
    write(target, "orders", &["after the cancellation"]);
    tidelog(source, "topic alter orders --set max.message.bytes=9000");
    assert_eq!(tidelog(target, ROLLBACK), "rolled back orders: 3 records, 0 groups\n");
    assert_eq!(values(source, "orders"), ["old", "same", "same", &large, "same", "after the cancellation"]);
}

#[test]
fn nothing_changes_if_a_consumer_runs_or_the_source_has_grown() {
    let (source, target) = start(&[]);
    let (source, target) = (&source.address(), &target.address());
    let mut consumer = command(target, "consume orders --group g --from-beginning").spawn();
    consumer.wait_for_lines("old", 1, LIMIT).unwrap();
    assert_fails(command(target, ROLLBACK), "the group g reads orders here");
    consumer.terminate(LIMIT).unwrap();
    write(source, "orders", &["forgotten"]);
    assert_fails(
        command(target, ROLLBACK),
        "orders-0 has records at the source that this cluster lacks, from offset 1",
    );
    write(target, "orders", &["still writable"]);
}

#[test]
fn a_topic_without_new_records_keeps_its_copy() {
    let (source, target) = start(&[]);
    let (source, target) = (&source.address(), &target.address());
    let id = || tidelog(target, "topic describe orders --output json").split("\"id\"").nth(1).unwrap()[..24].to_owned();
    let before = id();
    tidelog(target, ROLLBACK);
    write(source, "orders", &["new"]);
    wait_for_copy(target, "old");
    assert_eq!((values(target, "orders"), id()), (vec!["old".to_owned(), "new".to_owned()], before));
}
