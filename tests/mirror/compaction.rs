//! Sources whose compaction has removed transaction markers or tombstones. Tidelog removes markers at once.

use rdkafka::producer::Producer;
use support::LIMIT;
use support::librdkafka::{create_topic, producer};
use testkit::process::Broker;

use crate::common::*;

/// Starts a source with the compacted topic `table`, and a target that does not compact.
fn start(delete_retention_ms: &str) -> (Broker, Broker) {
    let source = launch().set("log.cleaner.backoff.ms", 50).start().unwrap();
    let settings = [
        ("cleanup.policy", "compact"),
        ("segment.ms", "1"),
        ("min.cleanable.dirty.ratio", "0"),
        ("delete.retention.ms", delete_retention_ms),
    ];
    create_topic(&source.address(), "table", 1, &settings);
    (source, launch().set("log.cleaner.enable", false).start().unwrap())
}

/// Writes more records, until compaction has run over all earlier ones in two passes.
fn compact(source: &str) {
    let producer = producer(source, &[]);
    for pass in ["first", "second", "third"] {
        eventually(|| {
            send(&producer, "table", "filler", pass);
            let all = values(source, "table");
            let is_compacted = !all.iter().any(|value| value != pass && ["first", "second"].contains(&value.as_str()));
            if is_compacted { Ok(()) } else { Err(format!("{all:?}")) }
        });
    }
}

fn without_fillers(address: &str) -> Vec<String> {
    read(address, "table", 0, "read_committed").into_iter().filter(|it| it.key != "filler").map(|it| it.value).collect()
}

#[test]
fn transactions_keep_their_outcomes_if_their_markers_are_removed_before_they_are_copied() {
    let (source, target) = start("86400000");
    let (source, target) = (&source.address(), &target.address());
    let (commits, aborts) = (transactional(source, "commits"), transactional(source, "aborts"));
    for (producer, value) in [(&commits, "committed"), (&aborts, "aborted")] {
        producer.begin_transaction().unwrap();
        send(producer, "table", value, value);
    }
    mirror(target, source, "table");
    tidelog(target, "mirror pause old");
    wait_for_output(target, "mirror status old", "paused\tyes");
    commits.commit_transaction(LIMIT).unwrap();
    aborts.abort_transaction(LIMIT).unwrap();
    // The next marker of each producer has the other outcome.
    commits.begin_transaction().unwrap();
    send(&commits, "table", "later", "aborted later");
    commits.abort_transaction(LIMIT).unwrap();
    aborts.begin_transaction().unwrap();
    send(&aborts, "table", "later", "committed later");
    aborts.commit_transaction(LIMIT).unwrap();
    compact(source);
    tidelog(target, "mirror resume old");
    wait_for_copy(target, "old");

    assert_eq!(without_fillers(source), ["committed", "committed later"]);
    assert_eq!(without_fillers(target), ["committed", "committed later"]);
    assert!(tidelog(target, "mirror verify old").starts_with("table\tequal\t"));
    let promoted = command(target, "mirror promote old --all --quiet-period 0s").finish().success().unwrap();
    assert_eq!(promoted.stderr, "", "no transaction is open");
}

#[test]
fn a_group_does_not_pass_a_record_whose_replacement_was_not_copied() {
    let (source, target) = start("86400000");
    let (source, target) = (&source.address(), &target.address());
    let consume =
        |address, count| tidelog(address, &format!("consume table --group g --from-beginning --count {count}"));
    write(source, "table", &["read", "replaced"]);
    consume(source, 1);
    mirror(target, source, "table");
    wait_for_output(target, "group describe g", "table\t0\t1\t2\t");
    tidelog(target, "mirror pause old");
    send(&producer(source, &[]), "table", "replaced", "newer");
    compact(source);
    assert_eq!(consume(source, 1), "newer\n");
    tidelog(target, "mirror promote old --all --force");
    assert_eq!(consume(target, 1), "replaced\n");
}

#[test]
fn a_copy_that_may_have_missed_a_tombstone_stops() {
    let (source, target) = start("1");
    let (source, target) = (&source.address(), &target.address());
    write(source, "table", &["kept"]);
    mirror(target, source, "table");
    tidelog(target, "mirror pause old");
    compact(source);
    tidelog(target, "mirror resume old");
    wait_for_problem(target, "longer than delete.retention.ms");
    tidelog(target, "mirror resume old --accept-loss");
    wait_for_copy(target, "old");
    assert_eq!(values(target, "table").last().unwrap(), "third");
}

#[test]
fn a_source_that_goes_back_is_noticed_even_if_it_has_compacted_the_reused_offsets() {
    let (mut old, mut new) = start("86400000");
    let (source, target) = (&old.address(), &new.address());
    write(source, "table", &["kept"]);
    let restore = back_up(&mut old);
    write(source, "table", &["lost"]);
    mirror(target, source, "table");
    new.stop().unwrap();
    restore(&mut old);
    compact(source);
    new.restart().unwrap();
    wait_for_problem(target, "only one side has the record at offset 1");
    assert_fails(command(target, "mirror promote old --all"), "tidelog mirror resync old --topic table");
    assert_fails(command(target, "mirror verify old"), "only one side has the record at offset 1");
    tidelog(target, "mirror resync old --topic table --accept-loss");
    wait_for_copy(target, "old");
    assert_eq!(without_fillers(target), ["kept"]);
}

#[test]
fn a_copy_continues_if_the_source_has_only_replaced_its_last_record() {
    let (source, mut broker) = start("86400000");
    let (source, target) = (&source.address(), &broker.address());
    write(source, "table", &["kept", "filler"]);
    mirror(target, source, "table");
    broker.stop().unwrap();
    compact(source);
    broker.restart().unwrap();
    wait_for_copy(target, "old");
    assert!(tidelog(target, "mirror verify old").starts_with("table\tequal\t"));
}

#[test]
fn verify_finds_a_forgotten_producer_at_an_offset_that_the_promoted_topic_has_compacted() {
    let ((source, _), target) = (start("86400000"), launch().set("log.cleaner.backoff.ms", 50).start().unwrap());
    let (source, target) = (&source.address(), &target.address());
    mirror(target, source, "table");
    promote(target, "table");
    write(source, "table", &["forgotten"]);
    compact(target);
    assert_fails(command(target, "mirror verify old"), "the batch at offset 0 has other records at the source");
}
