//! Disaster recovery between two Tidelog clusters, and copies in a bucket.

use rdkafka::producer::Producer;
use support::LIMIT;
use support::librdkafka::create_topic;

use crate::common::*;

#[test]
fn a_planned_switch_reverses_the_direction_and_back_without_losing_a_commit() {
    let (a, b) = (launch().start().unwrap(), launch().start().unwrap());
    let (a, b) = (&a.address(), &b.address());
    create_topic(a, "orders", 1, &[]);
    let producer = transactional(a, "slow");
    producer.begin_transaction().unwrap();
    send(&producer, "orders", "key", "at a");
    mirror(b, a, "orders");

    let mut reversal = command(a, &format!("mirror create back --source {b} --topics orders --reverse")).spawn();
    reversal.wait_for_lines("waiting for open transactions", 1, LIMIT).unwrap();
    assert_fails(command(a, "produce orders").input("too late\n"), "read-only copy");
    assert_fails(command(a, "mirror delete back --delete-topics --yes"), "orders is the original");
    producer.commit_transaction(LIMIT).unwrap();
    reversal.finish(LIMIT).unwrap().success().unwrap();
    tidelog(b, "mirror promote old --all --quiet-period 0s");
    tidelog(b, "mirror delete old");
    write(b, "orders", &["at b"]);
    assert_eq!(tidelog(b, "consume orders --group g --from-beginning --count 2"), "at a\nat b\n");
    wait_for_copy(a, "back");

    tidelog(b, &format!("mirror create old --source {a} --topics orders --reverse"));
    tidelog(a, "mirror promote back --all --quiet-period 0s");
    write(a, "orders", &["at a again"]);
    assert_eq!(tidelog(a, "consume orders --group g --count 1"), "at a again\n");
    wait_for_copy(b, "old");
    assert_eq!(assert_equal(a, b, "orders", 0), [3, 3]);
}

#[test]
fn a_forced_promotion_names_what_may_be_missing_and_the_old_primary_can_become_the_standby() {
    let (mut primary, standby) = (launch().start().unwrap(), launch().start().unwrap());
    let (a, b) = (&primary.address(), &standby.address());
    ["complete", "behind"].iter().for_each(|topic| create_topic(a, topic, 1, &[]));
    ["complete", "behind"].iter().for_each(|topic| write(a, topic, &["copied"]));
    mirror(b, a, ".*");
    tidelog(b, "mirror pause old --topic behind");
    write(a, "behind", &["lost"]);
    wait_for_output(b, "mirror status old", "behind\tpaused\t1\t50\t1\t");
    primary.kill().unwrap();

    assert_fails(command(b, "mirror promote old --topic complete"), "if the source is gone, add --force");
    let forced = command(b, "mirror promote old --all --force").finish().success().unwrap();
    assert!(forced.stderr.contains("behind-0: records from offset 1 on may be missing; the lag was 1"), "{forced:?}");
    ["complete", "behind"].iter().for_each(|topic| write(b, topic, &["at b", "more"]));

    // The record that differs is gone, so no comparison can find the difference.
    tidelog(b, "topic delete-records behind --partition 0 --before 2");

    primary.restart().unwrap();
    tidelog(a, &format!("mirror create old --source {b} --topics .* --reverse"));
    wait_for_problem(a, "behind-0 has stopped: the source was promoted without this cluster's offsets 1 to 1");
    wait_for_output(a, "mirror status old", "complete\tcopying\t1\t100\t0\t");
    assert_eq!(values(a, "complete"), ["copied", "at b", "more"]);
    assert_fails(command(a, "mirror resume old"), "nothing was resumed, since behind-0 has stopped");
    assert_eq!(values(a, "behind"), ["copied", "lost"]);
    assert_fails(command(a, "mirror verify old"), "behind-0: it has stopped");
}

#[test]
fn verify_finds_a_forgotten_producer_and_a_paused_mirror_still_moves_consumers() {
    let (source, target) = (launch().start().unwrap(), launch().start().unwrap());
    let (source, target) = (&source.address(), &target.address());
    create_topic(source, "t12", 1, &[]);
    write(source, "t12", &["0", "1"]);
    mirror(target, source, "t[0-9]{1,2}");
    tidelog(target, "mirror pause old");
    tidelog(source, "consume t12 --group g --from-beginning --count 1");
    assert_eq!(tidelog(target, "consume t12 --group g --from-beginning --count 1"), "1\n");
    tidelog(target, "mirror resume old");
    tidelog(target, "mirror promote old --all --quiet-period 0s");
    write(source, "t12", &["forgotten"]);
    assert_fails(command(target, "mirror verify old"), "the source's offsets 2 to 2 are missing");
}

#[test]
fn a_copy_in_tiered_storage_is_restored_from_its_backup_and_continues() {
    let (source, bucket) = (launch().start().unwrap(), tempfile::tempdir().unwrap());
    let (source, url) = (&source.address(), format!("file://{}", bucket.path().display()));
    let tiered = launch().set("remote.storage.url", &url).set("remote.sync.ms", 200);
    let tiered = tiered.set("remote.log.manager.task.interval.ms", 200);
    let mut broker = tiered.clone().start().unwrap();
    create_topic(source, "orders", 1, &[("segment.ms", "1")]);
    let aborted = transactional(source, "aborted");
    aborted.begin_transaction().unwrap();
    send(&aborted, "orders", "key", "aborted");
    aborted.abort_transaction(LIMIT).unwrap();
    write(source, "orders", &["0", "1", "2"]);
    mirror(&broker.address(), source, "orders");
    tidelog(&broker.address(), "topic alter orders --set remote.storage.enable=true --set local.retention.ms=1");
    eventually(|| {
        let listed = support::Program::new(testkit::process::binary()).args(["remote", "status", &url]).run();
        if listed.contains("\norders\t") { Ok(()) } else { Err(listed) }
    });
    broker.stop().unwrap();

    write(source, "orders", &["3"]);
    let restored = tiered.argument("--restore").argument(&url).start().unwrap();
    wait_for_copy(&restored.address(), "old");
    assert_eq!(assert_equal(source, &restored.address(), "orders", 0), [4, 5]);
    assert_fails(command(&restored.address(), "produce orders").input("no\n"), "read-only copy");
}
