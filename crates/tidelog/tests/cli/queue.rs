//! `tidelog queue`, and `tidelog consume --share`. A queue is a topic whose partitions, the lanes, deliver records of
//! another topic, each to one worker.

use std::time::Instant;

use client::{Client, ClientError, OffsetAt, Options, ReaderOptions, Readers};
use serde_json::json;

use crate::support::{LIMIT, fail, finish, json, produce, run, spawn, start_broker, write};

/// Takes the next record of a lane, and ends without an acknowledgement. Returns the record's value and header.
pub(crate) fn take(at: &str, queue: &str, lane: i32) -> String {
    let taken = async {
        let client = Client::new(vec![at.parse().unwrap()], Options::default());
        let topic = client.topic(queue).await.unwrap();
        let start = client.list_offsets(&topic, &[lane], OffsetAt::Start).await.unwrap();
        let mut readers = Readers::start(&client, vec![(topic, start)], ReaderOptions::default());
        let mut records = Vec::new();
        while records.is_empty() {
            for fetched in readers.next().await.unwrap() {
                let text = |bytes: Option<&[u8]>| String::from_utf8(bytes.unwrap().to_vec()).unwrap();
                let shown = fetched.for_each(|record| {
                    let header = record.headers.iter().next().unwrap();
                    records.push(format!("{} {}={}", text(record.value), text(Some(header.key)), text(header.value)));
                    Ok::<(), ClientError>(())
                });
                shown.unwrap();
            }
        }
        records.remove(0)
    };
    tokio::runtime::Runtime::new().unwrap().block_on(taken)
}

#[test]
fn a_queue_delivers_each_record_and_redrives_dead_letters() {
    let broker = start_broker();
    let at = &broker.address();
    run(at, &["topic", "create", "orders"]);
    write(at, "orders", "old\n");
    let create = ["queue", "create", "work", "--topic", "orders", "--workers", "3", "--attempts", "2"];
    let created = run(at, &[&create[..], &["--pause", "0s", "--dead-letters", "orders-dead"]].concat());
    assert_eq!(
        created,
        "created work, which delivers the records of orders to up to 3 workers; they share one consumer group, with any name except work\nrecords that fail 2 times are kept in orders-dead\n"
    );
    write(at, "orders", "one\ntwo\n");

    // Who only wants to look must not take records from the workers, so this is no attempt.
    let rejected = fail(at, &["consume", "work", "--from-beginning", "--count", "1"]);
    assert!(rejected.starts_with("work is a queue, so reading it takes records from its workers"), "{rejected}");
    assert!(
        rejected.contains("`tidelog consume orders`") && rejected.contains("`tidelog queue describe work`"),
        "{rejected}"
    );

    // A worker that never acknowledges gets the same record again each time, until it is dead.
    assert_eq!(take(at, "work", 0), "one queue.attempt=1");
    let workers = json(at, &["queue", "workers", "work"]);
    let worker = &workers.as_array().unwrap()[..];
    assert_eq!(worker.len(), 1, "only one record is in work: {workers}");
    assert_eq!((&worker[0]["offset"], &worker[0]["attempt"]), (&json!(1), &json!(1)), "{workers}");
    assert_eq!((&worker[0]["host"], &worker[0]["member"]), (&json!("127.0.0.1"), &json!("lane-0")), "{workers}");
    assert!(worker[0]["client"].as_str().unwrap().contains("tidelog"), "{workers}");
    assert_eq!(take(at, "work", 1), "two queue.attempt=1");
    assert_eq!(take(at, "work", 0), "one queue.attempt=2");
    let members = ["consume", "work", "--group", "workers", "--from-beginning", "--count", "1"];
    assert_eq!(run(at, &members), "two\n", "the group begins anew with each lane, and gets what is left");

    let described = || json(at, &["queue", "describe", "work"]);
    while described()["dead"] != json!(1) {}
    let described = described();
    assert_eq!((&described["workers"], &described["attempts"]), (&json!(3), &json!("2")));
    assert_eq!((&described["failed"], &described["dead_letters"]), (&json!(0), &json!("orders-dead")));
    let moved = json(at, &["queue", "redrive", "work"]);
    assert_eq!(moved, json!([{ "queue": "work", "dead_letters": "orders-dead", "moved": 1, "skipped": 0 }]));
    assert_eq!(json(at, &["queue", "redrive", "work"])[0]["moved"], json!(0), "each letter once");
    let letters = ["consume", "orders-dead", "--from-beginning", "--no-follow"];
    assert_eq!(run(at, &letters), "", "it has left its topic");
    let last = ["consume", "orders", "--last", "1", "--no-follow"];
    assert!(run(at, &last).lines().any(|value| value == "one"));

    let listed = json(at, &["queue", "list"]);
    let listed = &listed[0];
    assert_eq!((&listed["queue"], &listed["topic"], &listed["workers"]), (&json!("work"), &json!("orders"), &json!(3)));
    assert_eq!(listed["dead"], json!(0));
    let table = run(at, &["topic", "list", "--output", "table"]);
    assert!(table.starts_with("TOPIC ") && table.contains("QUEUE OF\n"), "{table}");
    assert!(table.lines().any(|line| line.starts_with("work ") && line.ends_with("  orders")), "{table}");
    assert_eq!(run(at, &["queue", "delete", "work"]), "deleted work\n");
    assert_eq!(json(at, &["queue", "list"]), json!([]));
    assert!(fail(at, &["topic", "describe", "work"]).contains("work"), "its topic is gone");
    assert!(run(at, &["consume", "orders", "--from-beginning", "--no-follow"]).contains("two\n"), "the records stay");
}

#[test]
fn a_recreated_queue_has_nothing_of_the_old_one() {
    let broker = start_broker();
    let at = &broker.address();
    run(at, &["topic", "create", "orders"]);
    write(at, "orders", "one\ntwo\n");
    let create = ["queue", "create", "work", "--topic", "orders", "--from-beginning"];
    let order = || run(at, &["config", "get", "group", "work", "queue.order"]);
    for delete in [["topic", "delete"], ["queue", "delete"]] {
        run(at, &[&create[..], &["--order", "key", "--dead-letters", "old-letters"]].concat());
        assert!(order().starts_with("queue.order\tkey"), "{}", order());
        assert_eq!(take(at, "work", 0), "one queue.attempt=1");
        run(at, &[&delete[..], &["work", "--yes"]].concat());
        run(at, &create);
        assert_eq!(take(at, "work", 0), "one queue.attempt=1");
        assert!(order().starts_with("queue.order\tlog"), "{}", order());
        assert_eq!(json(at, &["queue", "describe", "work"])["dead_letters"], json!("work-dead"));
        run(at, &["queue", "delete", "work", "--yes"]);
    }
    run(at, &[&create[..], &["--no-dead-letters"]].concat());
    assert_eq!(json(at, &["queue", "describe", "work"])["dead_letters"], json!(null));
}

#[test]
fn a_queue_counts_what_its_topic_has_before_a_worker_comes() {
    let broker = start_broker();
    let at = &broker.address();
    run(at, &["topic", "create", "orders"]);
    run(at, &["queue", "create", "work", "--topic", "orders"]);
    write(at, "orders", "one\ntwo\nthree\n");
    let ready = || json(at, &["queue", "describe", "work"])["ready"].clone();
    assert_eq!(ready(), json!(3));
    run(at, &["topic", "delete-records", "orders", "--before", "2", "--yes"]);
    assert_eq!(ready(), json!(1));
    run(at, &["topic", "delete", "orders", "--yes"]);
    run(at, &["topic", "create", "orders"]);
    write(at, "orders", "four\nfive\n");
    assert_eq!(ready(), json!(2));
}

#[test]
fn a_purged_queue_delivers_only_later_records() {
    let broker = start_broker();
    let at = &broker.address();
    run(at, &["topic", "create", "orders"]);
    run(at, &["queue", "create", "work", "--topic", "orders"]);
    write(at, "orders", "one\ntwo\n");
    produce(at, &["orders", "--header", "queue.delay.ms=10m"], "late\n").success().unwrap();
    let count = || {
        let described = json(at, &["queue", "describe", "work"]);
        (described["ready"].clone(), described["delayed"].clone())
    };
    assert_eq!(count(), (json!(2), json!(1)));
    assert_eq!(take(at, "work", 0), "one queue.attempt=1");
    assert_eq!(run(at, &["queue", "purge", "work"]), "emptied work\n");
    assert_eq!(count(), (json!(0), json!(0)));
    write(at, "orders", "new\n");
    assert_eq!(take(at, "work", 1), "new queue.attempt=1");
    assert_eq!(fail(at, &["queue", "purge", "orders"]), "orders is a topic, not a queue");
}

#[test]
fn delayed_records_whose_time_has_come_are_ready_even_without_a_slot() {
    let broker = start_broker();
    let at = &broker.address();
    run(at, &["topic", "create", "orders", "--partitions", "1"]);
    run(at, &["queue", "create", "work", "--topic", "orders"]);
    produce(at, &["orders", "--header", "queue.delay.ms=3s"], &"late\n".repeat(5000)).success().unwrap();
    let deadline = Instant::now() + LIMIT;
    loop {
        let described = json(at, &["queue", "describe", "work"]);
        if described["ready"] == 5000 && described["delayed"] == 0 {
            break;
        }
        assert!(Instant::now() < deadline, "{described}");
    }
}

#[test]
fn a_replayed_queue_delivers_its_records_again() {
    let broker = start_broker();
    let at = &broker.address();
    run(at, &["queue", "create", "work"]);
    write(at, "work-messages", "one\ntwo\n");
    assert!(json(at, &["queue", "describe", "work"])["oldest"].is_string());
    let work = ["consume", "work", "--group", "workers", "--no-follow"];
    assert_eq!(run(at, &work).lines().count(), 2);
    assert_eq!(json(at, &["queue", "describe", "work"])["oldest"], json!(null));
    assert_eq!(run(at, &["queue", "replay", "work", "--from", "1"]), "work continues at offset 1\n");
    assert_eq!(run(at, &work), "two\n");
    assert!(fail(at, &["queue", "replay", "work", "--from", "end"]).contains("no message at or after"));
    assert_eq!(fail(at, &["queue", "replay", "work-dead", "--from", "start"]), "work-dead is a topic, not a queue");
}

#[test]
fn a_share_group_with_several_partitions_is_replayed_and_purged() {
    let broker = start_broker();
    let at = &broker.address();
    run(at, &["topic", "create", "orders", "--partitions", "2"]);
    run(at, &["config", "set", "group", "tasters", "share.auto.offset.reset=earliest"]);
    write(at, "orders", "one\ntwo\n");
    run(at, &["consume", "orders", "--share", "tasters", "--count", "2"]);
    let ready = || json(at, &["queue", "describe", "tasters"])["ready"].clone();
    assert!(fail(at, &["queue", "replay", "tasters", "--from", "1"]).contains("an offset is ambiguous"));
    let replayed = json(at, &["queue", "replay", "tasters", "--from", "start"]);
    assert_eq!(replayed[0]["partitions"][1], json!({ "topic": "orders", "partition": 1, "offset": 0 }));
    assert_eq!(ready(), json!(2));
    run(at, &["queue", "purge", "tasters"]);
    assert_eq!(ready(), json!(0));
}

#[test]
fn an_invalid_queue_is_rejected_with_a_hint() {
    let broker = start_broker();
    let at = &broker.address();
    run(at, &["topic", "create", "orders"]);
    let unknown = fail(at, &["queue", "create", "work", "--topic", "order"]);
    assert!(unknown.contains("did you mean 'orders'"), "{unknown}");
    let taken = fail(at, &["queue", "create", "orders", "--topic", "orders"]);
    assert!(taken.contains("orders already exists: choose another name"), "{taken}");
    for letters in ["work", "orders"] {
        let shared = fail(at, &["queue", "create", "work", "--topic", "orders", "--dead-letters", letters]);
        assert!(shared.contains("dead letters need a separate topic"), "{shared}");
    }
    run(at, &["queue", "create", "other", "--topic", "orders"]);
    let lanes = fail(at, &["queue", "create", "work", "--topic", "orders", "--dead-letters", "other"]);
    assert!(lanes.contains("other is a queue"), "{lanes}");
    let missing = fail(at, &["queue", "describe", "work"]);
    assert!(missing.contains("Group work not found"), "{missing}");
    let undrivable = fail(at, &["queue", "redrive", "work"]);
    assert!(undrivable.contains("work has no dead-letter topic"), "{undrivable}");
    run(at, &["queue", "create", "work", "--topic", "orders"]);
    let of_queue = fail(at, &["queue", "create", "more", "--topic", "work"]);
    assert!(of_queue.contains("work is already a queue: create more for its source topic, orders"), "{of_queue}");
    let again = ["queue", "create", "work", "--if-not-exists", "--topic"];
    assert_eq!(json(at, &[&again[..], &["orders"]].concat())[0]["created"], json!(false));
    run(at, &["topic", "create", "others"]);
    assert!(fail(at, &[&again[..], &["others"]].concat()).contains("work already exists"));
}

#[test]
fn redrive_continues_after_a_dead_letter_whose_record_is_gone() {
    let broker = start_broker();
    let at = &broker.address();
    run(at, &["topic", "create", "orders"]);
    let create = ["queue", "create", "work", "--topic", "orders", "--attempts", "2", "--pause", "0s"];
    run(at, &[&create[..], &["--dead-letters", "orders-dead"]].concat());
    let letters = json(at, &["topic", "describe", "orders-dead"]).to_string();
    assert!(letters.contains(r#""retention.ms":"-1""#), "they are kept for ever: {letters}");
    let copies = |whether: &str| {
        let copy = format!("errors.deadletterqueue.copy.record.enable={whether}");
        run(at, &["config", "set", "group", "work", &copy, &format!("queue.dead.letter.headers.enable={whether}")]);
    };
    let until_dead = |count: i64| while json(at, &["queue", "describe", "work"])["dead"] != json!(count) {};
    copies("false");
    write(at, "orders", "gone\n");
    let headers = ["orders", "--header", "from=shop", "--header", "queue.delay.ms=1"];
    produce(at, &headers, "copied\ngood\n").success().unwrap();
    for taken in ["gone queue.attempt=1", "gone queue.attempt=2", "copied from=shop"] {
        assert_eq!(take(at, "work", 0), taken);
    }
    until_dead(1);
    copies("true");
    for taken in ["copied from=shop", "good from=shop"] {
        assert_eq!(take(at, "work", 0), taken);
    }
    until_dead(2);
    run(at, &["topic", "delete-records", "orders", "--before", "1", "--yes"]);
    let redriven = finish(at, &["queue", "redrive", "work"]).success().unwrap();
    assert_eq!(redriven.stdout, "1 dead letter redriven\n");
    assert!(redriven.stderr.contains("its record at offset 0 of orders-0 was deleted"), "{}", redriven.stderr);
    let letters = ["consume", "orders-dead", "--from-beginning", "--no-follow", "--format", "%o\\n"];
    assert_eq!(run(at, &letters), "0\n1\n", "nothing leaves the topic that is behind the letter that stays");
    let last = ["consume", "orders", "--last", "1", "--no-follow", "--format", "%s %h\\n"];
    assert_eq!(run(at, &last), "copied from=shop\n", "it is not delayed again");
}

#[test]
fn a_queue_misses_no_record_of_a_topic_that_is_deleted_and_created_again() {
    let broker = start_broker();
    let at = &broker.address();
    run(at, &["topic", "create", "orders"]);
    write(at, "orders", "before the queue\n");
    run(at, &["queue", "create", "work", "--topic", "orders"]);
    run(at, &["topic", "delete", "orders", "--yes"]);
    run(at, &["topic", "create", "orders"]);
    write(at, "orders", "first\n");
    assert_eq!(take(at, "work", 0), "first queue.attempt=1");
}

#[test]
fn members_of_a_share_group_get_records_that_no_other_has_printed() {
    let broker = start_broker();
    let at = &broker.address();
    run(at, &["topic", "create", "orders"]);
    run(at, &["config", "set", "group", "tasters", "share.auto.offset.reset=earliest"]);
    write(at, "orders", "one\ntwo\nthree\n");
    assert_eq!(run(at, &["consume", "orders", "--share", "tasters", "--count", "2"]), "one\ntwo\n");
    assert_eq!(run(at, &["consume", "orders", "--share", "tasters", "--count", "1"]), "three\n");
    let described = json(at, &["queue", "describe", "tasters"]);
    assert_eq!((&described["ready"], &described["in_work"]), (&json!(0), &json!(0)));
    let _idle = spawn(at, &["consume", "orders", "--share", "tasters"]);
    let deadline = Instant::now() + LIMIT;
    while json(at, &["queue", "describe", "tasters"])["consumers"] != 1 {
        assert!(Instant::now() < deadline, "a member without records is not counted");
    }
}
