//! The way back after a promotion. The migration guide's test also takes it with Apache Kafka.

use model::ErrorCode;
use rdkafka::consumer::{BaseConsumer, CommitMode, Consumer};
use rdkafka::message::{Header, OwnedHeaders};
use rdkafka::producer::{BaseRecord, Producer};
use rdkafka::{Offset, TopicPartitionList};
use support::librdkafka::{acknowledged, config, create_topic, producer};
use support::{LIMIT, Tools};
use testkit::process::Broker;

use crate::common::*;
use crate::proxy;

const ROLLBACK: &str = "mirror rollback old --topic orders";
const VERIFY: &str = "mirror verify old";

/// Starts a source whose topic `orders` has one record, and a cluster that has promoted its copy.
fn start(settings: &[(&str, &str)]) -> (Broker, Broker) {
    let source = launch().set("offset.metadata.max.bytes", 10).set("log.cleaner.enable", false);
    let (source, target) = (source.start().unwrap(), launch().set("log.cleaner.backoff.ms", 50).start().unwrap());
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
    assert_fails(command(target, "mirror verify old"), "the rollback of orders has not finished");
    assert_fails(command(target, "produce orders").input("too late\n"), "read-only during a rollback");
    assert_fails(command(target, "mirror delete old --delete-topics"), "orders is the original");
    assert_fails(command(target, "topic delete orders --yes"), "orders is the original");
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
    assert_eq!(tidelog(target, ROLLBACK), "orders is a copy already\n");
    write(source, "orders", &["at the source"]);
    wait_for_copy(target, "old");
    assert_eq!(assert_equal(source, target, "orders", 0), [5, 5]);
}

#[test]
fn a_run_that_is_killed_between_two_batches_continues_with_batches_of_another_size() {
    let (source, target) = start(&[("max.message.bytes", "2000")]);
    let (source, target) = (&source.address(), &target.address());
    let lines: String = (0..500).map(|number| format!("{number:0400}\n")).collect();
    tidelog(target, "topic alter orders --unset max.message.bytes");
    command(target, "produce orders --partition 0").input(lines).run();
    let expected = without_offsets(target, 0);
    // With this quota, the source would take minutes for all records.
    let mut tools = Tools::at(source.clone());
    let quota = "ConfigCommand @ --alter --entity-type clients --entity-default";
    tools.run(&format!("{quota} --add-config producer_byte_rate=1000"));
    let mut killed = command(target, ROLLBACK).spawn();
    tidelog(source, "consume orders --from-beginning --count 10");
    killed.kill().unwrap();
    assert!(values(source, "orders").len() < expected.len());

    tools.run(&format!("{quota} --delete-config producer_byte_rate"));
    tidelog(source, "topic alter orders --set max.message.bytes=50000");
    eventually(|| command(target, ROLLBACK).finish().success().map(drop).map_err(|err| err.to_string()));
    assert_eq!(without_offsets(source, 0), expected);
}

/// Runs a rollback that writes all records, and then fails because the group `g` commits an offset with metadata that the
/// source rejects. Afterwards, that group has a valid offset again.
fn fail_after_the_records(target: &str, offset: i64) {
    fail_with_options(target, offset, "");
}

fn fail_with_options(target: &str, offset: i64, options: &str) {
    let commit = |metadata: &str| {
        let consumer: BaseConsumer = config(target).set("group.id", "g").create().unwrap();
        let mut offsets = TopicPartitionList::new();
        let mut partition = offsets.add_partition("orders", 0);
        partition.set_offset(Offset::Offset(offset)).unwrap();
        partition.set_metadata(metadata);
        consumer.commit(&offsets, CommitMode::Sync).unwrap();
    };
    commit(&"x".repeat(100));
    assert_fails(command(target, &format!("{ROLLBACK}{options}")), "orders stays read-only");
    commit("");
}

#[test]
fn a_failed_rollback_can_be_cancelled_and_continues_without_duplicates_behind_an_aborted_transaction() {
    let (source, target) = start(&[]);
    let (source, target) = (&source.address(), &target.address());
    write(target, "orders", &["same", "same"]);
    fail_after_the_records(target, 2);
    assert_eq!(values(source, "orders"), ["old", "same", "same"]);
    let forgotten = transactional(source, "forgotten");
    forgotten.begin_transaction().unwrap();
    send(&forgotten, "orders", "key", "aborted");
    forgotten.abort_transaction(LIMIT).unwrap();
    wait_for_output(source, "topic describe orders", "\t0\t5\n");

    tidelog(target, "mirror promote old --topic orders --force");
    assert_fails(command(target, VERIFY), "the batch at offset 3 is missing in the copy");
    write(target, "orders", &["same"]);
    assert_eq!(tidelog(target, ROLLBACK), "rolled back orders: 1 record, 1 group, after 2 records in earlier runs\n");
    assert_eq!(values(source, "orders"), ["old", "same", "same", "same"]);
    assert!(tidelog(source, "group describe g").contains("orders\t0\t2\t6\t"));
}

#[test]
fn verify_counts_neither_deleted_records_nor_those_of_a_cancelled_rollback() {
    let (source, target) = start(&[]);
    let (source, target) = (&source.address(), &target.address());
    write(target, "orders", &["1", "2", "3"]);
    fail_after_the_records(target, 4);
    tidelog(target, "mirror promote old --topic orders --force");
    assert_eq!(tidelog(target, VERIFY), "orders\tequal\t1\t0\t0\n");

    tidelog(target, ROLLBACK); // both sides now have one batch with the three records
    tidelog(source, "topic delete-records orders --partition 0 --before 2");
    wait_for_output(target, VERIFY, "orders\tequal\t2\t0\t0\n");
}

#[test]
fn records_are_written_again_only_once_if_either_side_has_deleted_some() {
    let (source, target) = start(&[]);
    let (source, target) = (&source.address(), &target.address());
    write(target, "orders", &["1", "2", "3"]);
    fail_after_the_records(target, 4);
    tidelog(source, "topic delete-records orders --partition 0 --before 4");
    assert_fails(command(target, ROLLBACK), "add --accept-duplicates");
    fail_with_options(target, 4, " --accept-duplicates --accept-loss");
    assert_eq!(values(source, "orders"), ["1", "2", "3"]);

    tidelog(target, "mirror promote old --topic orders --force");
    tidelog(target, "topic delete-records orders --partition 0 --before 3");
    assert_fails(command(target, &format!("{ROLLBACK} --force")), "add --accept-duplicates");
    assert_eq!(values(source, "orders"), ["1", "2", "3"]);
    fail_with_options(target, 4, " --accept-duplicates");
    tidelog(target, ROLLBACK);
    assert_eq!(values(source, "orders"), ["1", "2", "3", "3"]);
}

#[test]
fn a_source_that_forgets_the_producer_gets_each_record_once() {
    // Kafka before 2.5 forgets a producer when its records are old. This source forgets it after each batch.
    let (_source, source) = proxy::start(launch().set("offset.metadata.max.bytes", 10), |_, batch| {
        (batch.base_sequence() > 0).then_some(ErrorCode::UnknownProducerId)
    });
    let target = launch().start().unwrap();
    let (source, target) = (&source, &target.address());
    create_topic(source, "orders", 1, &[("max.message.bytes", "1000")]);
    mirror(target, source, "orders");
    promote(target, "orders");
    // Each of them needs a batch of its own.
    let large = ["1", "2", "3", "4", "5"].map(|digit| digit.repeat(200));
    let large = large.each_ref().map(String::as_str);
    write(target, "orders", &large[..3]);
    fail_after_the_records(target, 2);
    tidelog(target, "mirror promote old --topic orders --force");
    write(target, "orders", &large[3..]);
    assert_eq!(tidelog(target, ROLLBACK), "rolled back orders: 2 records, 1 group, after 3 records in earlier runs\n");
    assert_eq!(values(source, "orders"), large);
    assert!(tidelog(source, "group describe g").contains("orders\t0\t2\t5\t"));
}

#[test]
fn a_promoted_topic_keeps_its_tombstones_for_the_way_back() {
    let compacted = [
        ("cleanup.policy", "compact"),
        ("segment.ms", "1"),
        ("min.cleanable.dirty.ratio", "0"),
        ("delete.retention.ms", "0"),
    ];
    let (source, target) = start(&compacted);
    let (source, target) = (&source.address(), &target.address());
    command(target, "produce orders --partition 0 --key old --null null").input("null\n").run();
    let producer = producer(target, &[]);
    for passes in [["first", "old"], ["second", "first"], ["third", "second"]] {
        eventually(|| {
            send(&producer, "orders", "filler", passes[0]);
            Some(values(target, "orders"))
                .filter(|all| all.contains(&passes[1].to_owned()))
                .map_or(Ok(()), |all| Err(format!("{all:?}")))
        });
    }
    tidelog(target, ROLLBACK);
    assert_eq!(values(source, "orders")[..2], ["old", "null"]);
}

#[test]
fn nothing_changes_if_a_consumer_runs_a_record_is_too_large_or_the_source_has_grown() {
    let (source, target) = start(&[]);
    let (source, target) = (&source.address(), &target.address());
    let mut consumer = command(target, "consume orders --group g --from-beginning").spawn();
    consumer.wait_for_lines("old", 1, LIMIT).unwrap();
    assert_fails(command(target, ROLLBACK), "the group g reads orders here");
    consumer.terminate(LIMIT).unwrap();
    write(target, "orders", &[&"x".repeat(500)]);
    tidelog(source, "topic alter orders --set max.message.bytes=1000");
    assert_fails(command(target, ROLLBACK), "raise max.message.bytes at the source");
    tidelog(source, "topic alter orders --unset max.message.bytes");
    write(source, "orders", &["forgotten"]);
    assert_fails(
        command(target, &format!("{ROLLBACK} --accept-loss --accept-duplicates")),
        "orders-0 has records at the source that this cluster lacks, from offset 1",
    );
    write(target, "orders", &["still writable"]);

    tidelog(target, &format!("{ROLLBACK} --force"));
    assert_eq!(values(source, "orders"), ["old", "forgotten", &"x".repeat(500), "still writable"]);
}

#[test]
fn share_consumers_queues_and_offsets_in_open_transactions_are_readers_too() {
    let (source, target) = start(&[]);
    let (source, target) = (&source.address(), &target.address());
    tidelog(target, "config set group shared share.auto.offset.reset=earliest");
    let mut consumer = command(target, "consume orders --share shared").spawn();
    consumer.wait_for_lines("old", 1, LIMIT).unwrap();
    assert_fails(command(target, ROLLBACK), "the group shared reads orders here; stop its consumers");
    consumer.terminate(LIMIT).unwrap();

    let dry_run = || command(target, &format!("{ROLLBACK} --dry-run")).finish().stderr;
    let refusal = "the share group shared loses its progress in orders";
    eventually(|| Some(dry_run()).filter(|it| !it.contains(refusal)).map_or(Ok(()), Err));
    assert_fails(command(target, ROLLBACK), refusal);
    assert_fails(command(target, "mirror resync old --topic orders --force"), refusal);
    tidelog(target, "group delete shared --yes");

    tidelog(target, "queue create work --topic orders");
    assert_fails(command(target, ROLLBACK), "the queue work would deliver all records of orders again");
    tidelog(target, "queue delete work --yes");

    let consumer: BaseConsumer = config(target).set("group.id", "g").create().unwrap();
    let mut offsets = TopicPartitionList::new();
    offsets.add_partition_offset("orders", 0, Offset::Offset(1)).unwrap();
    let transactions = transactional(target, "app");
    transactions.begin_transaction().unwrap();
    transactions.send_offsets_to_transaction(&offsets, &consumer.group_metadata().unwrap(), LIMIT).unwrap();
    assert_fails(command(target, ROLLBACK), "when its open transaction has ended");
    transactions.commit_transaction(LIMIT).unwrap();
    wait_for_output(target, ROLLBACK, "rolled back orders: 0 records, 1 group");
    assert!(tidelog(source, "group describe g").contains("orders\t0\t1\t1\t"));
}

#[test]
fn a_dry_run_finds_missing_permissions_and_records_without_keys() {
    let (source, target) = (Secure::start(), launch().start().unwrap());
    let target = &target.address();
    source.admin("topic create orders").run();
    let settings = source.admin("user add app --consume orders --group other --for java").run();
    let file = source.file("source.properties", &settings);
    let allow = |acl: &str| source.admin(&format!("acl add app --allow {acl}")).run();
    allow("describe-configs --topic orders");
    allow("describe --group g");
    tidelog(target, &format!("mirror create old --source-config {file} --topics orders"));
    promote(target, "orders");
    command(target, "produce orders").input("no key\n").run();
    tidelog(target, "consume orders --group g --from-beginning --count 1");

    let dry_run = || command(target, &format!("{ROLLBACK} --source-config {file} --dry-run"));
    assert_fails(dry_run(), "name a user with Read and Write on the topic");
    allow("write --topic orders");
    assert_fails(dry_run(), "name a user with Read on the group");
    allow("read --group g");
    assert_eq!(dry_run().run(), "would roll back orders: 1 record, 1 group\n");
    source.admin("topic alter orders --set cleanup.policy=compact").run();
    assert_fails(dry_run(), "and then set cleanup.policy=delete");
    assert_fails(dry_run().arg("--accept-loss"), "has a record without a key");
    source.admin("acl remove app --allow read --topic orders").run();
    assert_fails(dry_run(), "name a user with Read and Write on the topic");
    assert_fails(command(target, "mirror resync old --topic orders --force"), "lacks Read on the topic orders");
}

#[test]
fn a_source_with_other_records_before_the_promotion_is_refused_even_by_force() {
    let (mut broker, target) = (launch().start().unwrap(), launch().start().unwrap());
    let (source, target) = (&broker.address(), &target.address());
    create_topic(source, "orders", 1, &[]);
    write(source, "orders", &["old"]);
    let restore = back_up(&mut broker);
    write(source, "orders", &["paid"]);
    mirror(target, source, "orders");
    promote(target, "orders");
    write(target, "orders", &["new"]);
    restore(&mut broker);
    for evidence in ["was truncated to offset 1", "has another record at offset 1", "has another record at offset 1"] {
        assert_fails(command(target, &format!("{ROLLBACK} --force")), evidence);
        write(source, "orders", &["other"]);
    }
    assert_eq!(values(target, "orders"), ["old", "paid", "new"]);
}

#[test]
fn a_source_that_has_compacted_its_last_records_must_have_later_ones_with_their_keys() {
    let (mut broker, target) = (launch().set("log.cleaner.backoff.ms", 50).start().unwrap(), launch().start().unwrap());
    let (source, target) = (&broker.address(), &target.address());
    let compacted = [("cleanup.policy", "compact"), ("segment.ms", "1"), ("min.cleanable.dirty.ratio", "0")];
    create_topic(source, "orders", 1, &compacted);
    write(source, "orders", &["old"]);
    let restore = back_up(&mut broker);
    write(source, "orders", &["paid"]);
    mirror(target, source, "orders");
    promote(target, "orders");
    let compact_offset_1 = |key: &str| {
        eventually(|| {
            write(source, "orders", &[key]);
            let records = read(source, "orders", 0, "read_committed");
            if records.iter().all(|record| record.offset != 1) { Ok(()) } else { Err(format!("{records:?}")) }
        });
    };
    compact_offset_1("paid");
    tidelog(target, &format!("{ROLLBACK} --force --dry-run"));
    restore(&mut broker);
    compact_offset_1("other");
    assert_fails(command(target, &format!("{ROLLBACK} --force")), "lacks the record at offset 1");
}

#[test]
fn a_topic_must_stay_in_the_mirror_and_the_source_must_keep_its_new_records() {
    let (source, target) = start(&[("cleanup.policy", "compact,delete"), ("retention.ms", "3600000")]);
    let (source, target) = (&source.address(), &target.address());
    tidelog(target, "topic alter orders --set retention.ms=7200000 --set cleanup.policy=delete");
    write(target, "orders", &["new"]);
    for setting in ["retention.ms=7200000", "cleanup.policy=delete"] {
        assert_fails(command(target, ROLLBACK), &format!("{setting} there, or add --accept-loss"));
        tidelog(source, &format!("topic alter orders --set {setting}"));
    }
    tidelog(target, &format!("{ROLLBACK} --dry-run"));
    tidelog(target, "mirror alter old --exclude orders");
    assert_fails(command(target, ROLLBACK), "orders no longer matches the mirror's patterns");
}

#[test]
fn unread_records_that_the_source_has_deleted_are_dropped_only_if_that_is_accepted() {
    let (source, target) = start(&[]);
    let (source, target) = (&source.address(), &target.address());
    tidelog(target, "consume orders --group g --from-beginning --count 1");
    tidelog(target, "group reset-offsets g --to earliest --topic orders --execute");
    tidelog(source, "topic delete-records orders --partition 0 --before 1");
    assert_fails(command(target, &format!("{ROLLBACK} --force")), "the group g has not read orders-0 up to offset 1");
    let forced = command(target, &format!("{ROLLBACK} --accept-loss")).finish().success().unwrap();
    assert!(forced.stderr.contains("orders-0: discard offset 0"), "{forced:?}");
}

#[test]
fn a_refusal_names_all_losses_also_of_records_that_an_earlier_run_has_written() {
    let (source, target) = start(&[]);
    let (source, target) = (&source.address(), &target.address());
    write(target, "orders", &["1", "2", "3"]);
    fail_after_the_records(target, 2);
    tidelog(source, "topic delete-records orders --partition 0 --before 3");
    tidelog(source, "topic alter orders --set retention.ms=3600000");
    let refusal = assert_fails(command(target, ROLLBACK), "the group g has not read orders-0 up to offset 3");
    assert!(refusal.contains("set retention.ms="), "{refusal}");
    tidelog(target, &format!("{ROLLBACK} --accept-loss"));
    assert!(tidelog(source, "group describe g").contains("orders\t0\t3\t4\t"));
}

#[test]
fn records_that_the_source_deletes_during_the_run_are_a_loss_too() {
    let (_source, source) = &proxy::start(launch(), |source, batch| {
        if batch.bytes().windows(3).any(|bytes| bytes == b"new") {
            tidelog(source, "topic delete-records orders --partition 0 --before 2");
        }
        None
    });
    let target = launch().start().unwrap();
    let target = &target.address();
    create_topic(source, "orders", 1, &[]);
    write(source, "orders", &["read", "unread"]);
    mirror(target, source, "orders");
    promote(target, "orders");
    for group in ["g", "h"] {
        tidelog(target, &format!("consume orders --group {group} --from-beginning --count 1"));
    }
    write(target, "orders", &["new"]);
    assert_fails(command(target, ROLLBACK), "the groups g, h have not read orders-0 up to offset 2");
    tidelog(target, &format!("{ROLLBACK} --accept-loss"));
    assert!(tidelog(source, "group describe g").contains("orders\t0\t2\t3\t"));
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
