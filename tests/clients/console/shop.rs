//! The console on data that is easy to misrepresent or to alter: transactions, odd records, and a stuck consumer.

use model::{Clock, SystemClock};
use rdkafka::consumer::{BaseConsumer, CommitMode, Consumer};
use rdkafka::message::{Header, Headers, OwnedHeaders, OwnedMessage};
use rdkafka::producer::{BaseRecord, Producer, ThreadedProducer};
use rdkafka::{Message, Offset, TopicPartitionList};
use serde_json::Value;
use support::librdkafka::{Deliveries, acknowledged, config, create_topic, producer, read_messages, reader};
use support::{LIMIT, Program};

use super::{address, browser, launch, tidelog, walk};
use crate::java_cluster::wait_until;

/// Writes an aborted, a committed and an open transaction to `payments`. Returns the producer of the open one.
pub(super) fn write_transactions(bootstrap: &str) -> ThreadedProducer<Deliveries> {
    create_topic(bootstrap, "payments", 1, &[]);
    let producer = producer(bootstrap, &[("transactional.id", "payer"), ("transaction.timeout.ms", "900000")]);
    producer.init_transactions(LIMIT).unwrap();
    let begin = |value: &str| {
        producer.begin_transaction().unwrap();
        producer.send(BaseRecord::<(), _>::to("payments").payload(value)).unwrap();
        acknowledged(&producer);
    };
    begin("first");
    producer.abort_transaction(LIMIT).unwrap();
    begin("second");
    producer.commit_transaction(LIMIT).unwrap();
    begin("third");
    producer
}

#[test]
fn uncommitted_records_are_marked_and_a_long_transaction_is_reported() {
    let mut broker = launch().start().unwrap();
    let _open = write_transactions(&broker.address());
    walk("transactions.js", &address(broker.process()), &[("UNTIL_REPORTED", "true")]);
    let downloaded = r#"{"value":"first","transaction":"aborted"}"#;
    let import = tidelog(&broker.address(), &["produce", "payments", "--input", "json"]).input(downloaded);
    assert!(import.finish().success().is_err());
}

#[test]
fn a_record_that_is_sent_again_is_the_same_byte_for_byte() {
    type Bytes<'a> = Option<&'a [u8]>;
    let records: [(Bytes<'_>, Bytes<'_>); 6] = [
        (Some(b"tombstone"), None),
        (Some(b""), Some(b"")),
        (None, Some(b"\n\r\nmixed\rline\nends \r\n")),
        (Some(b" two\r\nlines "), Some("\u{feff}é\u{85}\u{2028}</textarea>&amp;".as_bytes())),
        (Some(b"\xff\0"), Some(b"a\0b")),
        // The Avro int 1 in a form that no encoder writes.
        (None, Some(b"\0\0\0\0\x01\x82\0")),
    ];
    let headers: [(&str, Bytes<'_>); 7] = [
        ("a:b", Some(b" padded ")),
        ("same", None),
        ("same", Some(b"(null)")),
        ("", Some(b"")),
        ("lines", Some(b"1\r\n2")),
        ("binary", Some(b"\xff")),
        ("__dlq.errors.topic", Some(b"t")),
    ];
    let headers = headers.into_iter().fold(OwnedHeaders::new(), |all, (key, value)| all.insert(Header { key, value }));
    let mut broker = launch().start().unwrap();
    create_topic(&broker.address(), "odd", 16, &[]);
    let producer = producer(&broker.address(), &[]);
    for (key, payload) in records {
        producer
            .send(BaseRecord { key, payload, ..BaseRecord::to("odd").partition(5).headers(headers.clone()) })
            .unwrap();
    }
    acknowledged(&producer);
    walk("records.js", &address(broker.process()), &[("RECORDS", &records.len().to_string())]);

    let content =
        |it: &OwnedMessage| format!("{:?}", (it.key(), it.payload(), Vec::from_iter(it.headers().unwrap().iter())));
    let read = read_messages(&reader(&broker.address(), "odd", 5, Offset::Beginning, &[]), 2 * records.len());
    let read: Vec<String> = read.iter().map(content).collect();
    assert_eq!(read[..records.len()], read[records.len()..]);
}

#[test]
fn a_stuck_partition_is_reported_and_its_record_can_be_skipped() {
    let mut broker = launch().start().unwrap();
    let bootstrap = broker.address();
    create_topic(&bootstrap, "orders", 20, &[]);
    let producer = producer(&bootstrap, &[]);
    let now_ms = SystemClock.now_ms(); // the script uses a time of one partition for another
    let records = [("fine", 40), ("poison", 30), ("later", 20), ("more", 10), ("last", 9)];
    for partition in 0..20 {
        let count = if partition < 2 { 3 } else { 5 };
        for &(value, minutes_ago) in &records[..count] {
            let record = BaseRecord::<(), _>::to("orders").partition(partition).payload(value);
            producer.send(record.timestamp(now_ms - minutes_ago * 60_000)).unwrap();
        }
    }
    acknowledged(&producer);
    let mut settings = config(&bootstrap);
    settings.set("group.id", "billing").set("client.id", "biller").set("enable.auto.commit", "false");
    let consumer: BaseConsumer = settings.set("auto.offset.reset", "earliest").create().unwrap();
    consumer.subscribe(&["orders"]).unwrap();
    read_messages(&consumer, 2 * 3 + 18 * 5);
    let mut offsets = TopicPartitionList::new();
    for (partition, offset) in (0..20).zip([3, 1].into_iter().chain(std::iter::repeat(2))) {
        offsets.add_partition_offset("orders", partition, Offset::Offset(offset)).unwrap();
    }
    consumer.commit(&offsets, CommitMode::Sync).unwrap();

    let mut browser = browser("stuck.js", &address(broker.process())).spawn();
    browser.wait_for_lines("stop the consumer", 1, LIMIT).unwrap();
    drop(consumer);
    browser.wait_for_lines("done", 1, LIMIT).unwrap();
}

/// Returns the JSON of a page.
fn json(console: &str, path: &str) -> Value {
    let text = Program::new("curl").args(["-sf", "-H", "Accept: application/json", &format!("{console}{path}")]).run();
    serde_json::from_str(&text).unwrap()
}

#[test]
fn a_page_says_if_partitions_are_unchecked_and_does_not_check_markers_twice() {
    let mut broker = launch().start().unwrap();
    let bootstrap = broker.address();
    create_topic(&bootstrap, "wide", 201, &[]);
    let producer = producer(&bootstrap, &[("transactional.id", "wide"), ("transaction.timeout.ms", "900000")]);
    producer.init_transactions(LIMIT).unwrap();
    producer.begin_transaction().unwrap();
    for partition in 0..201 {
        producer.send(BaseRecord::<(), _>::to("wide").partition(partition).payload("record")).unwrap();
    }
    acknowledged(&producer);
    producer.commit_transaction(LIMIT).unwrap();
    let mut settings = config(&bootstrap);
    settings.set("group.id", "slow").set("enable.auto.commit", "false").set("auto.offset.reset", "earliest");
    let consumer: BaseConsumer = settings.create().unwrap();
    consumer.subscribe(&["wide"]).unwrap();
    read_messages(&consumer, 201); // librdkafka reads committed records, so all markers are written
    let mut offsets = TopicPartitionList::new();
    for partition in 0..201 {
        offsets.add_partition_offset("wide", partition, Offset::Offset(1)).unwrap();
    }
    consumer.commit(&offsets, CommitMode::Sync).unwrap();

    let console = broker.url("http").unwrap();
    let first = json(&console, "/groups/slow");
    assert!(first["unchecked"].to_string().contains("more than 200 have lag and no recent commit"), "{first}");
    let second = json(&console, "/groups/slow");
    assert_eq!((&second["lag"], &second["unchecked"]), (&Value::from(201), &Value::Array(Vec::new())));
    assert!(second["causes"][0].as_str().unwrap().starts_with("No record is waiting"), "{second}");
    assert_eq!(json(&console, "/")["status"], "healthy");
}

/// Returns the JSON of a page, and the number of requests of an API that the broker got for it.
fn json_and_requests(console: &str, path: &str, api: &str) -> (Value, u64) {
    let counts = || {
        let text = Program::new("curl").args(["-sf", &format!("{console}/metrics")]).run();
        ["Metadata", api].map(|api| {
            let series = format!(r#"tidelog_request_seconds_count{{api="{api}",phase="total"}} "#);
            text.lines().find_map(|line| line.strip_prefix(&series)).map_or(0, |count| count.parse().unwrap())
        })
    };
    let (before, page) = (counts(), json(console, path));
    wait_until("metrics that are not cached", || counts()[0] > before[0]);
    (page, counts()[1] - before[1])
}

#[test]
fn markers_that_are_about_to_expire_are_no_loss_and_are_read_once() {
    let mut broker = launch().set("log.retention.check.interval.ms", 86_400_000).start().unwrap();
    let (bootstrap, console) = (broker.address(), broker.url("http").unwrap());
    create_topic(&bootstrap, "brief", 1, &[("retention.ms", "1")]);
    let producers = ["one", "two"].map(|id| {
        let producer = producer(&bootstrap, &[("transactional.id", id), ("transaction.timeout.ms", "900000")]);
        producer.init_transactions(LIMIT).unwrap();
        producer.begin_transaction().unwrap();
        producer.send(BaseRecord::<(), _>::to("brief").payload("record")).unwrap();
        acknowledged(&producer);
        producer
    });
    producers.iter().for_each(|producer| producer.commit_transaction(LIMIT).unwrap());
    read_messages(&reader(&bootstrap, "brief", 0, Offset::Beginning, &[]), 2); // so the markers are written
    for (group, offset) in [("late", 1), ("done", 2)] {
        let consumer: BaseConsumer = config(&bootstrap).set("group.id", group).create().unwrap();
        let mut offsets = TopicPartitionList::new();
        offsets.add_partition_offset("brief", 0, Offset::Offset(offset)).unwrap();
        consumer.commit(&offsets, CommitMode::Sync).unwrap();
    }

    assert!(json_and_requests(&console, "/groups/done", "Fetch").1 > 0);
    let (overview, fetches) = json_and_requests(&console, "/", "Fetch");
    let warnings = overview["warnings"].to_string();
    assert!(warnings.contains("the group late will lose") && !warnings.contains("the group done"), "{warnings}");
    assert_eq!(fetches, 1, "only the record of the group late is read");
}

#[test]
fn a_plot_does_not_look_up_the_offsets_of_its_bars_again() {
    let mut broker = launch().start().unwrap();
    let (bootstrap, console) = (broker.address(), broker.url("http").unwrap());
    create_topic(&bootstrap, "steady", 1, &[]);
    let (producer, now_ms) = (producer(&bootstrap, &[]), SystemClock.now_ms());
    for minutes_ago in (0..150).rev() {
        producer.send(BaseRecord::<(), _>::to("steady").payload("x").timestamp(now_ms - minutes_ago * 60_000)).unwrap();
    }
    acknowledged(&producer);
    let load = || {
        let (page, lookups) = json_and_requests(&console, "/topics/steady/partitions", "ListOffsets");
        assert_eq!(page["written"]["records"].as_array().unwrap().iter().filter_map(Value::as_i64).sum::<i64>(), 150);
        lookups
    };
    let (first, second) = (load(), load());
    assert!(first > 50 && second < 15, "{first}, then {second}");
}
