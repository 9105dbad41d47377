//! Sources that no longer continue the copy. Nothing may be skipped or mixed silently.

use support::LIMIT;
use support::librdkafka::create_topic;

use crate::common::*;

#[test]
fn records_that_were_deleted_before_they_were_copied_stop_only_their_partition() {
    let (source, mut broker) = (launch().start().unwrap(), launch().start().unwrap());
    let (source, target) = (&source.address(), &broker.address());
    ["orders", "others"].iter().for_each(|topic| create_topic(source, topic, 1, &[]));
    write(source, "orders", &["0", "1", "2"]);
    tidelog(source, "topic delete-records orders --partition 0 --before 1");
    mirror(target, source, "o.*");
    assert_eq!(values(target, "orders"), ["1", "2"], "the first copy begins at the source's log start");

    broker.kill().unwrap();
    write(source, "orders", &["3", "4", "5"]);
    write(source, "others", &["other"]);
    tidelog(source, "topic delete-records orders --partition 0 --before 5");
    broker.restart().unwrap();
    wait_for_problem(target, "orders-0 has stopped: the source has deleted the offsets 3 to 4");
    wait_for_output(target, "cluster status --output json", "has stopped copying partitions of orders");
    wait_for_output(target, "mirror status old", "others\tcopying\t1\t100\t0\t");
    assert_fails(command(target, "mirror promote old --topic orders"), "--accept-loss");
    tidelog(target, "mirror resume old");
    wait_for_problem(target, "orders-0 has stopped");
    assert_eq!(values(target, "orders"), ["1", "2"]);

    tidelog(target, "mirror resume old --topic orders --accept-loss");
    wait_for_copy(target, "old");
    assert_eq!(assert_equal(source, target, "orders", 0), [1, 1]);
}

#[test]
fn a_source_that_has_lost_its_end_is_noticed_even_if_it_has_grown_past_the_copy() {
    let (mut old, mut new) = (launch().start().unwrap(), launch().start().unwrap());
    let (source, target) = (&old.address(), &new.address());
    let topics = ["shorter", "regrown"];
    topics.iter().for_each(|topic| create_topic(source, topic, 1, &[]));
    topics.iter().for_each(|topic| write(source, topic, &["0"]));
    let restore = back_up(&mut old);
    topics.iter().for_each(|topic| write(source, topic, &["lost", "lost too"]));
    mirror(target, source, ".*");

    new.stop().unwrap();
    restore(&mut old);
    write(source, "regrown", &["1", "2", "3"]);
    new.restart().unwrap();
    wait_for_problem(target, "shorter-0 has stopped: the source was truncated to offset 1");
    wait_for_problem(target, "regrown-0 has stopped: the source has another record at offset 2");
    assert_eq!(values(target, "regrown"), ["0", "lost", "lost too"]);
    assert_fails(
        command(target, "mirror verify old --topic regrown"),
        "regrown-0: the batch at offset 1 has other records",
    );

    let mut consumer = command(target, "consume regrown --group g --from-beginning").spawn();
    consumer.wait_for_lines("lost too", 1, LIMIT).unwrap();
    assert_fails(command(target, "mirror resync old --topic regr.*"), "the group g reads regrown");
    consumer.terminate(LIMIT).unwrap();
    tidelog(target, "mirror resync old --topic regrown --accept-loss");
    wait_for_output(target, "mirror status old", "regrown\tcopying\t1\t100\t0\t");
    assert_eq!(values(target, "regrown"), ["0", "1", "2", "3"]);
}

#[test]
fn a_deleted_or_recreated_topic_keeps_its_copy() {
    let (source, target) = (launch().start().unwrap(), launch().start().unwrap());
    let (source, target) = (&source.address(), &target.address());
    create_topic(source, "orders", 1, &[]);
    write(source, "orders", &["old"]);
    mirror(target, source, "orders");
    tidelog(source, "topic delete orders --yes");
    wait_for_problem(target, "orders was deleted at the source");
    create_topic(source, "orders", 1, &[]);
    write(source, "orders", &["new", "newer"]);
    wait_for_problem(target, "orders was deleted and created again");
    assert_fails(command(target, "mirror promote old --all"), "created again");
    tidelog(target, "mirror promote old --all --force");
    assert_eq!(values(target, "orders"), ["old"]);
}

#[test]
fn a_repartition_topic_may_always_skip_what_the_source_has_deleted() {
    let (source, target) = (launch().start().unwrap(), launch().start().unwrap());
    let (source, target, topic) = (&source.address(), &target.address(), "app-words-repartition");
    create_topic(source, topic, 1, &[]);
    let created = command(target, &format!("mirror create old --source {source} --topics app-.*")).finish();
    assert!(created.stderr.contains("add --accept-loss '.*-repartition'"), "{created:?}");
    tidelog(target, "mirror alter old --accept-loss .*-repartition");
    for before in [1, 3] {
        wait_for_copy(target, "old");
        tidelog(target, "mirror pause old");
        write(source, topic, &["consumed", "left"]);
        tidelog(source, &format!("topic delete-records {topic} --partition 0 --before {before}"));
        tidelog(target, "mirror resume old");
        wait_for_copy(target, "old");
        assert_eq!(values(target, topic), ["left"]);
    }
}
