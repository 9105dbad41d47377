//! The metadata that a mirror copies, and the requests that a read-only copy rejects.

use std::time::Duration;

use rdkafka::Offset;
use support::librdkafka::{create_topic, read_messages, reader, text};
use support::{Program, TestBroker, Tools};

use crate::common::*;

#[test]
fn topics_partitions_settings_log_starts_and_schemas_follow_the_source() {
    let (source, target) = (launch().start().unwrap(), launch().start().unwrap());
    let (source, target) = (&source.address(), &target.address());
    create_topic(source, "orders", 1, &[("retention.ms", "99000000"), ("min.insync.replicas", "2")]);
    create_topic(source, "private", 1, &[]);
    write(source, "orders", &["0", "1"]);
    tidelog(source, "queue create orders-queue --topic orders");
    let created = command(target, &format!("mirror create old --source {source} --topics orders.*")).finish();
    assert!(created.success().unwrap().stderr.contains("orders-queue is a queue, and is not copied"));

    create_topic(source, "orders-eu", 1, &[]);
    tidelog(source, "topic alter orders --partitions 2 --set retention.ms=77000000");
    command(source, "produce orders --partition 1").input("new partition\n").run();
    tidelog(source, "topic delete-records orders --partition 0 --before 1");
    command(source, "schema register orders-value /dev/stdin --type avro").input(r#"{"type":"string"}"#).run();
    wait_for_output(target, "schema list", "orders-value");
    wait_for_output(target, "config get topic orders retention.ms", "77000000");
    wait_for_output(
        target,
        "mirror status old --partitions",
        "orders\t0\tcopying\t1\t2\t2\t0\t0.0\norders\t1\tcopying\t0\t1\t1\t0",
    );
    let topics = tidelog(target, "topic list");
    assert!(
        topics.contains("orders-eu") && !topics.contains("private") && !topics.contains("orders-queue\t"),
        "{topics}"
    );
    assert!(!tidelog(target, "config get topic orders min.insync.replicas").contains('2'));

    let read_only = "orders is a read-only copy in the mirror 'old'";
    assert_fails(command(target, "produce orders").input("no\n"), read_only);
    assert_fails(command(target, "topic alter orders --partitions 3"), read_only);
    assert_fails(command(target, "topic alter orders --set retention.ms=1"), read_only);
    assert_fails(
        command(target, "topic delete-records orders --partition 0 --before 2"),
        "policy violation: the topic's cleanup.policy lacks delete, or a mirror keeps it read-only",
    );
    assert_fails(command(target, "mirror delete old"), "is not promoted");
    let (code, printed) =
        Tools::new(&TestBroker::Elsewhere(target.clone())).finish("FeatureCommand @ disable --feature mirror.version");
    assert!(code != 0 && printed.contains("The cluster has mirrors"), "{printed}");
}

#[test]
fn a_local_commit_is_replaced_only_when_the_group_has_moved_back_to_the_source() {
    let (source, target) = (launch().start().unwrap(), launch().start().unwrap());
    let (source, target) = (&source.address(), &target.address());
    create_topic(source, "orders", 1, &[]);
    write(source, "orders", &["0", "1", "2", "3", "4", "5"]);
    let consume = |address: &str, count: u32| {
        tidelog(address, &format!("consume orders --group g --from-beginning --count {count}"))
    };
    mirror(target, source, "orders");
    assert_eq!(consume(source, 3), "0\n1\n2\n");
    tidelog(source, "group reset-offsets g --to 1 --topic orders --execute");
    assert_eq!(consume(target, 2), "1\n2\n", "a copied offset also follows backwards");
    assert_eq!(consume(target, 1), "3\n");
    tidelog(target, "group reset-offsets g --to 0 --topic orders --execute");
    assert_eq!(consume(target, 1), "0\n", "the source's old offset does not undo a local reset");
    assert_eq!(consume(source, 4), "1\n2\n3\n4\n");
    assert_eq!(consume(target, 1), "5\n");

    // A change of the mirror drops its memory of the source's offsets, as a restart does.
    tidelog(target, "group reset-offsets g --to 0 --topic orders --execute");
    tidelog(target, "mirror alter old --rate-limit 10MB");
    assert_eq!(consume(target, 1), "0\n");
}

#[test]
fn a_commit_beyond_the_copy_gets_the_end_of_the_copy() {
    let (source, target) = (launch().start().unwrap(), launch().start().unwrap());
    let (source, target) = (&source.address(), &target.address());
    create_topic(source, "orders", 1, &[]);
    write(source, "orders", &["0", "1"]);
    mirror(target, source, "orders");
    tidelog(target, "mirror pause old --topic orders");
    write(source, "orders", &["2", "3"]);
    tidelog(source, "consume orders --group g --from-beginning --count 3");
    wait_for_output(target, "mirror status old", "orders\tpaused\t1\t50\t2\t");
    wait_for_output(target, "group describe g", "orders\t0\t2\t2\t0");
    assert_fails(command(target, "mirror promote old --all"), "orders is paused");
    tidelog(target, "mirror resume old");
    assert_eq!(tidelog(target, "consume orders --group g --count 1"), "3\n");
}

#[test]
fn a_slow_first_copy_shows_its_progress_and_an_estimate() {
    let (source, target) = (launch().start().unwrap(), launch().http(Some("127.0.0.1:0")).start().unwrap());
    let (source, mut broker) = (&source.address(), target);
    let target = &broker.address();
    create_topic(source, "orders", 1, &[]);
    write(source, "orders", &[&*"x".repeat(500); 300]);
    tidelog(target, &format!("mirror create old --source {source} --topics orders --rate-limit 2kB"));
    eventually(|| {
        let status = status(target);
        let topic = &status["topics"][0];
        let is_under_way = (1..50).contains(&topic["percent_copied"].as_i64().unwrap_or(0));
        if is_under_way && status["seconds_remaining"].as_i64() > Some(30) { Ok(()) } else { Err(status.to_string()) }
    });
    let page = Program::new("curl").args(["-sf", &format!("{}/mirrors", broker.url("http").unwrap())]).run();
    assert!(page.contains(" remaining.") && page.contains(">orders<"), "{page}");
    assert!(tidelog(target, "mirror verify old").starts_with("orders\tbehind\t"));
    tidelog(target, "mirror alter old --rate-limit 0");
    tidelog(target, "mirror promote old --all --quiet-period 0s");
    assert_eq!(assert_equal(source, target, "orders", 0), [300, 300]);
}

#[test]
fn five_thousand_partitions_share_two_connections() {
    let (mut source, target) = (launch().http(Some("127.0.0.1:0")).start().unwrap(), launch().start().unwrap());
    let (address, target) = (&source.address(), &target.address());
    (0..5).for_each(|number| create_topic(address, &format!("wide-{number}"), 1000, &[]));
    mirror(target, address, "wide-.*");
    command(address, "produce wide-4 --partition 999").input("last\n").run();
    assert_eq!(tidelog(target, "consume wide-4 --partition 999 --from-beginning --count 1"), "last\n");
    let url = format!("{}/clients", source.url("http").unwrap());
    let clients = Program::new("curl").args(["-sf", "-H", "Accept: application/json", &url]).run();
    let clients: serde_json::Value = serde_json::from_str(&clients).unwrap();
    let mirror = clients["clients"].as_array().unwrap().iter().filter(|it| it["client_id"] == "tidelog-mirror");
    assert_eq!(mirror.map(|it| it["connections"].as_u64().unwrap()).sum::<u64>(), 2, "{clients}");
}

#[test]
fn wrong_arguments_are_rejected_with_their_fix_before_anything_is_created() {
    let (source, target) = (launch().start().unwrap(), launch().start().unwrap());
    let (source, target) = (&source.address(), &target.address());
    [source, target].iter().for_each(|address| create_topic(address, "orders", 1, &[]));
    let nobody = format!("{}:1", source.split(':').next().unwrap());
    for (arguments, error) in [
        (format!("--source {source} --topics orders"), "this cluster has another topic of that name"),
        (format!("--source {source} --topics order"), "no topic to copy matches 'order'"),
        (format!("--source {source} --topics *"), "use .* to match"),
        (format!("--source {source} --topics orders --replication-factor 3"), "must be between 1 and 1"),
        (format!("--source {source} --topics orders --acls"), "does not enforce ACLs"),
        (format!("--source {source} --topics orders --reverse"), "mirrors none of these topics"),
        (format!("--source {target} --topics orders"), "the source is this cluster"),
        (format!("--source {nobody} --topics orders"), "cannot reach the source"),
        ("--topics orders".to_owned(), "add --source"),
    ] {
        assert_fails(command(target, &format!("mirror create old {arguments}")), error);
    }
    assert_eq!(tidelog(target, "mirror status --output json"), "[]\n");
}

#[test]
fn a_rehearsal_with_the_name_of_a_real_group_is_named_and_undone_by_its_next_commit() {
    let (source, target) = (launch().start().unwrap(), launch().start().unwrap());
    let (source, target) = (&source.address(), &target.address());
    create_topic(source, "orders", 1, &[]);
    write(source, "orders", &["0", "1", "2", "3", "4"]);
    let consume = |address: &str, count: u32| tidelog(address, &format!("consume orders --group g -b --count {count}"));
    consume(source, 1);
    mirror(target, source, "orders");
    consume(target, 3);
    let warning = "the group g has committed offset 4 of orders-0 here, and 1 at the source";
    eventually(|| Some(status(target).to_string()).filter(|it| !it.contains(warning)).map_or(Ok(()), Err));
    assert_eq!(consume(source, 1), "1\n");
    assert_eq!(consume(target, 1), "2\n");
    assert!(promote(target, "ord.*").contains("offset 3 of orders-0 here, and 2 at the source"));
}

#[test]
fn a_reader_whose_stored_offset_is_beyond_the_copy_waits_for_it() {
    let (source, target) = (launch().start().unwrap(), launch().start().unwrap());
    let (source, target) = (&source.address(), &target.address());
    create_topic(source, "orders", 1, &[]);
    write(source, "orders", &["0"]);
    mirror(target, source, "orders");
    tidelog(target, "mirror pause old");
    write(source, "orders", &["1", "2", "3"]);
    let settings = [("auto.offset.reset", "earliest"), ("fetch.wait.max.ms", "10")];
    let consumer = reader(target, "orders", 0, Offset::Offset(3), &settings);
    assert!(consumer.poll(Duration::from_secs(1)).is_none());
    tidelog(target, "mirror resume old");
    assert_eq!(text(&read_messages(&consumer, 1)[0]), "3");
    let beyond_the_source = reader(target, "orders", 0, Offset::Offset(9), &settings);
    assert_eq!(text(&read_messages(&beyond_the_source, 1)[0]), "0");
}

#[test]
fn status_and_verify_look_for_new_topics_and_partitions_at_the_source() {
    let (source, target) = (launch().start().unwrap(), launch().start().unwrap());
    let (source, target) = (&source.address(), &target.address());
    create_topic(source, "t-one", 1, &[("min.insync.replicas", "1")]);
    write(source, "t-one", &["0"]);
    let create =
        format!("mirror create old --source {source} --topics t-.* --set index.interval.bytes=77 --output json");
    let plan: serde_json::Value = serde_json::from_str(&tidelog(target, &create)).unwrap();
    assert!(plan["bytes"].as_i64() > Some(60) && plan["disk_needed"] == plan["bytes"], "{plan}");
    assert!(plan["warnings"].to_string().contains("min.insync.replicas of t-one is not copied"), "{plan}");

    create_topic(source, "t-two", 200, &[]);
    write(source, "t-two", &["new"]);
    assert!(tidelog(target, "mirror status old --wait").contains("t-two\tcopying\t200\t100\t"));
    assert!(tidelog(target, "config get topic t-two index.interval.bytes").contains("77"));
    assert_eq!(tidelog(target, "mirror verify old"), "t-one\tequal\t1\t0\t0\nt-two\tequal\t1\t0\t0\n");

    promote(target, "t-.*");
    tidelog(source, "topic alter t-one --partitions 2");
    command(source, "produce t-one --partition 1").input("late\n").run();
    create_topic(source, "t-three", 1, &[]);
    let verified = command(target, "mirror verify old").finish();
    assert!(verified.stdout.starts_with("t-one\tdifferent\t1\t0\t0\nt-three\tmissing\t"), "{verified:?}");
    assert!(!verified.status.success() && verified.stderr.contains("t-one-1 was added at the source"), "{verified:?}");
}
