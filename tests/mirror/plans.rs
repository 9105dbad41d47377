//! The plans of promotions, rollbacks and resyncs after an emergency, with groups on both sides. A seeded model in the
//! simulation tries their combinations.

use std::time::Duration;

use rdkafka::consumer::{BaseConsumer, Consumer};
use rdkafka::producer::Producer;
use support::LIMIT;
use support::librdkafka::{config, create_topic, producer, read_messages, text};
use testkit::process::Broker;

use crate::common::*;
use crate::proxy;

const ROLLBACK: &str = "mirror rollback old --topic orders";
const RESYNC: &str = "mirror resync old --topic orders";

/// Starts a source whose topic `orders` has four records, and a cluster with its copy.
fn start() -> (Broker, Broker) {
    let (source, target) = (launch().start().unwrap(), launch().start().unwrap());
    create_topic(&source.address(), "orders", 1, &[]);
    write(&source.address(), "orders", &["0", "1", "2", "3"]);
    mirror(&target.address(), &source.address(), ".*");
    (source, target)
}

fn consume(address: &str, count: u32) -> String {
    tidelog(address, &format!("consume orders --group g --from-beginning --count {count}"))
}

#[test]
fn a_partition_that_had_diverged_is_not_written_to_the_source_again() {
    let (mut broker, target) = start();
    let (source, target) = (&broker.address(), &target.address());
    let restore = back_up(&mut broker);
    write(source, "orders", &["lost"]);
    wait_for_copy(target, "old");
    restore(&mut broker);
    wait_for_problem(target, "orders-0 has stopped");
    tidelog(target, "mirror promote old --all --force");
    write(target, "orders", &["new"]);
    let all_flags = format!("{ROLLBACK} --force --accept-loss --accept-duplicates");
    assert_fails(command(target, &all_flags), "it is unknown which records of orders-0 the source has");
    assert_eq!(values(source, "orders"), ["0", "1", "2", "3"]);
}

#[test]
fn a_paused_copy_takes_no_offsets_and_no_promotion_from_a_source_that_was_restored() {
    let (mut broker, target) = start();
    let (source, target) = (&broker.address(), &target.address());
    consume(source, 4);
    let restore = back_up(&mut broker);
    write(source, "orders", &["lost"]);
    wait_for_copy(target, "old");
    wait_for_output(target, "group describe g", "orders\t0\t4\t5\t");
    tidelog(target, "mirror pause old");
    restore(&mut broker);
    write(source, "orders", &["other"]);
    assert_eq!(consume(source, 1), "other\n");
    let planned = command(target, "mirror promote old --all --force --dry-run --quiet-period 0s").finish();
    assert!(planned.stderr.contains("orders-0: the source has fewer or other records before offset 5"), "{planned:?}");
    tidelog(target, "mirror resume old");
    assert_fails(command(target, "mirror promote old --all --quiet-period 0s"), "orders-0 has stopped");
    tidelog(target, "mirror promote old --all --force");
    assert_eq!(consume(target, 1), "lost\n");
}

#[test]
fn a_source_that_has_deleted_all_copied_offsets_may_have_been_restored() {
    let (mut broker, target) = start();
    let (source, target) = (&broker.address(), &target.address());
    let restore = back_up(&mut broker);
    write(source, "orders", &["lost"]);
    wait_for_copy(target, "old");
    tidelog(target, "mirror pause old");
    restore(&mut broker);
    write(source, "orders", &["other", "next"]);
    tidelog(source, "topic delete-records orders --partition 0 --before 5");
    assert_eq!(consume(source, 1), "next\n");
    assert_fails(command(target, RESYNC), "orders-0 has records in the offsets 0 to 4 that the source may lack");
    tidelog(target, "mirror promote old --all --force");
    assert_eq!(consume(target, 5), "0\n1\n2\n3\nlost\n");
    let rollback = format!("{ROLLBACK} --force");
    assert_fails(command(target, &rollback), "the source may have lost the offsets 0 to 4 in a restore");
    tidelog(target, &format!("{rollback} --accept-loss"));
}

#[test]
fn the_dry_run_of_a_rollback_names_an_open_transaction() {
    let (_source, target) = start();
    let target = &target.address();
    promote(target, "orders");
    let producer = transactional(target, "app");
    producer.begin_transaction().unwrap();
    send(&producer, "orders", "key", "open");
    let planned = command(target, &format!("{ROLLBACK} --dry-run")).finish().success().unwrap();
    assert!(planned.stderr.contains("orders has an open transaction"), "{planned:?}");
}

#[test]
fn the_dry_run_of_a_promotion_copies_no_offsets() {
    let (mut broker, target) = start();
    let (source, target) = (&broker.address(), &target.address());
    consume(source, 1);
    wait_for_output(target, "group describe g", "orders\t0\t1\t4\t");
    tidelog(target, "mirror pause old");
    write(source, "orders", &["4"]);
    consume(source, 4);
    let planned = command(target, "mirror promote old --all --force --dry-run --quiet-period 0s").finish();
    assert!(planned.stderr.contains("g has offset 5 at the source, and continues here at the end, 4"), "{planned:?}");
    broker.stop().unwrap();
    tidelog(target, "mirror promote old --all --force");
    assert_eq!(consume(target, 1), "1\n");
}

#[test]
fn a_former_primary_takes_the_offsets_of_groups_that_have_moved_away() {
    let (a, b) = start();
    let (a, b) = (&a.address(), &b.address());
    consume(a, 1);
    tidelog(a, &format!("mirror create old --source {b} --topics orders --reverse"));
    assert_eq!(consume(b, 2), "1\n2\n");
    promote(b, "orders");
    wait_for_output(a, "mirror status old", "orders\tcopying");
    assert_eq!(consume(a, 1), "3\n");
}

#[test]
fn a_group_skips_neither_the_sources_later_records_nor_a_transaction_that_it_has_committed() {
    let (source, target) = start();
    let (source, target) = (&source.address(), &target.address());
    let transaction = transactional(source, "app");
    transaction.begin_transaction().unwrap();
    send(&transaction, "orders", "key", "open");
    wait_for_copy(target, "old");
    tidelog(target, "mirror pause old");
    transaction.commit_transaction(LIMIT).unwrap();
    write(source, "orders", &["late"]);
    let planned =
        command(target, "mirror promote old --all --force --dry-run --quiet-period 0s").finish().success().unwrap();
    assert!(planned.stdout == "would promote orders\n" && planned.stderr.contains("may be missing"), "{planned:?}");
    assert_fails(command(target, "produce orders").input("too early\n"), "read-only copy");
    tidelog(target, "mirror promote old --all --force");
    write(target, "orders", &["new"]);
    tidelog(target, "consume orders --group g --from-beginning --read-committed --count 5");

    let refusal = assert_fails(command(target, &format!("{ROLLBACK} --force")), "or add --accept-duplicates");
    assert!(refusal.contains("move the group g at the source from no offset to offset 4"), "{refusal}");
    tidelog(target, &format!("{ROLLBACK} --force --accept-duplicates"));
    assert_eq!(consume(source, 3), "open\nlate\nnew\n");
}

#[test]
fn a_group_that_has_only_run_at_the_source_keeps_its_offset_there() {
    let (source, target) = start();
    let (source, target) = (&source.address(), &target.address());
    consume(source, 4);
    promote(target, "orders");
    tidelog(source, "group reset-offsets g --to 1 --topic orders --execute");
    write(target, "orders", &["new"]);
    assert_eq!(tidelog(target, ROLLBACK), "rolled back orders: 1 record, 0 groups\n");
    assert_eq!(consume(source, 1), "1\n");
}

#[test]
fn commits_at_the_source_while_this_cluster_is_down_are_copied_after_a_rollback_and_named_before() {
    let (source, mut broker) = start();
    let (source, target) = (&source.address(), &broker.address());
    let read_while_down = |broker: &mut Broker, count| {
        broker.kill().unwrap();
        consume(source, count);
        broker.restart().unwrap();
    };
    consume(target, 1);
    read_while_down(&mut broker, 2);
    assert!(promote(target, "orders").contains("the group g has committed offset 1 of orders-0 here, and 2 at"));
    tidelog(target, ROLLBACK);
    read_while_down(&mut broker, 1);
    assert_eq!(consume(target, 1), "3\n");
}

#[test]
fn a_group_that_reads_another_topic_here_keeps_its_offset() {
    let (source, target) = start();
    let (source, target) = (&source.address(), &target.address());
    promote(target, "orders");
    write(target, "orders", &["new"]);
    consume(target, 3);
    command(target, "produce other").input("other\n").run();
    let mut member = command(target, "consume other --group g --from-beginning").spawn();
    member.wait_for_lines("other", 1, LIMIT).unwrap();
    tidelog(target, ROLLBACK);
    wait_for_output(target, "group describe g", "orders\t0\t3\t5\t");
    assert!(tidelog(source, "group describe g").contains("orders\t0\t3\t5\t"));
}

#[test]
fn a_consumer_that_starts_during_a_new_copy_waits_for_its_offset() {
    let (source, target) = start();
    let (source, target) = (&source.address(), &target.address());
    write(source, "orders", &[&*"x".repeat(5000); 30]);
    promote(target, "orders");
    write(target, "orders", &["new"]);
    consume(target, 35);
    tidelog(target, "mirror alter old --rate-limit 1kB");
    tidelog(target, ROLLBACK);
    write(source, "orders", &["next"]);
    let consumer: BaseConsumer =
        config(target).set("group.id", "g").set("auto.offset.reset", "earliest").create().unwrap();
    consumer.subscribe(&["orders"]).unwrap();
    eventually(|| {
        assert!(consumer.poll(LIMIT / 1000).is_none());
        (consumer.assignment().unwrap().count() == 1).then_some(()).ok_or("no assignment".to_owned())
    });
    assert!(consumer.committed(Duration::from_secs(2)).is_err(), "the consumer has got an offset");
    tidelog(target, "mirror alter old --rate-limit 0");
    assert_eq!(text(&read_messages(&consumer, 1)[0]), "next");
}

#[test]
fn a_dry_run_knows_the_size_of_records_in_the_sources_compression() {
    let (source, target) = start();
    let (source, target) = (&source.address(), &target.address());
    promote(target, "orders");
    send(&producer(target, &[("compression.type", "zstd")]), "orders", "key", &"x".repeat(5000));
    tidelog(source, "topic alter orders --set max.message.bytes=1000 --set compression.type=uncompressed");
    assert_fails(command(target, &format!("{ROLLBACK} --dry-run")), "or set compression.type=producer");
    tidelog(source, "topic alter orders --set compression.type=producer");
    tidelog(target, ROLLBACK);
}

#[test]
fn verify_finds_records_from_after_the_promotion_that_the_source_has_deleted() {
    let (source, target) = start();
    let (source, target) = (&source.address(), &target.address());
    promote(target, "orders");
    write(target, "orders", &["new", "newer"]);
    write(source, "orders", &["forgotten"]);
    tidelog(source, "topic delete-records orders --partition 0 --before 5");
    assert_fails(command(target, "mirror verify old"), "the source's offsets 4 to 4 may be from after the promotion");
}

#[test]
fn a_former_primary_with_an_extra_partition_stops_it() {
    let (a, b) = start();
    let (a, b) = (&a.address(), &b.address());
    tidelog(b, "mirror promote old --all --force");
    tidelog(a, "topic alter orders --partitions 2");
    command(a, "produce orders --partition 1").input("only here\n").run();
    tidelog(a, &format!("mirror create old --source {b} --topics orders --reverse"));
    wait_for_problem(a, "orders-1 has stopped: the source was promoted without this partition");
    assert_fails(command(a, RESYNC), "orders-1 has records in offset 0 that the source may lack");
    tidelog(a, &format!("{RESYNC} --accept-loss"));
    wait_for_copy(a, "old");
}

#[test]
fn a_resync_sets_a_moved_group_back_only_if_that_is_accepted() {
    let (source, target) = start();
    let (source, target) = (&source.address(), &target.address());
    consume(source, 1);
    consume(target, 2);
    let refusal = assert_fails(command(target, &format!("{RESYNC} --force")), "or add --accept-duplicates");
    assert!(refusal.contains("orders-0: move the group g here from offset 3 to offset 1"), "{refusal}");
    assert_eq!(tidelog(target, &format!("{RESYNC} --accept-duplicates --dry-run")), "would copy orders again\n");
    assert_eq!(consume(target, 1), "3\n");
    tidelog(target, &format!("{RESYNC} --accept-duplicates"));
    assert_eq!(consume(target, 1), "1\n");
}

#[test]
fn records_that_the_source_deletes_just_before_a_commit_are_a_loss_too() {
    let delete = |source: &str| drop(tidelog(source, "topic delete-records orders --partition 0 --before 2"));
    let (_source, source) = &proxy::start_with(launch(), |_, _| None, delete);
    let target = launch().start().unwrap();
    let target = &target.address();
    create_topic(source, "orders", 1, &[]);
    write(source, "orders", &["read", "unread"]);
    mirror(target, source, "orders");
    promote(target, "orders");
    consume(target, 1);
    assert_fails(command(target, ROLLBACK), "the group g has not read orders-0 up to offset 2");
    assert_eq!(values(target, "orders"), ["read", "unread"]);
}
