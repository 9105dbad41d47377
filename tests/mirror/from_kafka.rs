//! Apache Kafka as the source.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::Duration;

use rdkafka::consumer::{BaseConsumer, CommitMode, Consumer};
use rdkafka::message::{Header, OwnedHeaders};
use rdkafka::producer::{BaseRecord, Producer};
use support::librdkafka::{config, create_topic, flush, producer, read_messages, text};
use support::{Kafka, LIMIT, TestBroker, Tools, java_client, node};
use testkit::process::Cluster;

use crate::common::*;

const CODECS: [&str; 5] = ["none", "gzip", "snappy", "lz4", "zstd"];

fn kafka() -> Kafka {
    let settings = [
        "group.initial.rebalance.delay.ms=0",
        "offsets.topic.num.partitions=1",
        "transaction.state.log.num.partitions=1",
        "log.cleaner.backoff.ms=200",
        "log.retention.hours=720",
    ];
    Kafka::start(|_| settings.map(str::to_owned).into())
}

/// Writes to all three topics in one codec until `is_over`. Every third transaction is aborted.
fn write_load(address: &str, codec: &str, rounds: &AtomicUsize, is_over: &AtomicBool) {
    let plain = producer(address, &[("compression.type", codec), ("enable.idempotence", "true")]);
    let start = || {
        let producer = producer(address, &[("compression.type", codec), ("transactional.id", codec)]);
        eventually(|| producer.init_transactions(LIMIT).map_err(|err| err.to_string()));
        producer
    };
    let mut transactions = start();
    for round in (0..).take_while(|_| !is_over.load(Ordering::Relaxed)) {
        transactions.begin_transaction().unwrap();
        for number in 0..6 {
            let (key, value) =
                (format!("key-{}", (round + number) % 20), format!("{codec}-{round}-{number}-").repeat(9));
            let headers = || OwnedHeaders::new().insert(Header { key: "codec", value: Some(codec) });
            let record =
                |topic| BaseRecord::to(topic).partition(number % 2).key(&key).payload(&value).headers(headers());
            plain.send(record("load-plain")).unwrap();
            drop((transactions.send(record("load-transactional")), transactions.send(record("load-compacted"))));
        }
        flush(&plain);
        flush(&transactions);
        let ended =
            if round % 3 == 0 { transactions.abort_transaction(LIMIT) } else { transactions.commit_transaction(LIMIT) };
        if ended.is_err() {
            transactions = start(); // this aborts the transaction
        }
        rounds.fetch_add(1, Ordering::Relaxed);
    }
}

#[test]
fn copies_equal_their_sources_after_brokers_of_both_clusters_were_killed_under_load() {
    let (mut kafka, mut cluster) = (kafka(), Cluster::start_as(&[launch(), launch(), launch()]).unwrap());
    let (source, target) = (kafka.address(), cluster.addresses());
    create_topic(&source, "load-plain", 2, &[]);
    create_topic(&source, "load-transactional", 2, &[("message.timestamp.type", "LogAppendTime")]);
    let compacted = [("cleanup.policy", "compact"), ("segment.ms", "200"), ("min.cleanable.dirty.ratio", "0.01")];
    create_topic(&source, "load-compacted", 2, &compacted);
    let (rounds, is_over) = (AtomicUsize::new(0), AtomicBool::new(false));
    let wait_for_load = || {
        let goal = rounds.load(Ordering::Relaxed) + 30;
        eventually(
            || if rounds.load(Ordering::Relaxed) >= goal { Ok(()) } else { Err("the load stands still".into()) },
        );
    };
    std::thread::scope(|scope| {
        let _stops = StopsOnDrop(&is_over);
        CODECS.iter().for_each(|codec| drop(scope.spawn(|| write_load(&source, codec, &rounds, &is_over))));
        // The first copy begins with a log that Kafka has compacted.
        eventually(|| {
            let first = read(&source, "load-compacted", 0, "read_committed").first().map(|record| record.offset);
            if first > Some(50) { Ok(()) } else { Err(format!("Kafka has not compacted offset {first:?}")) }
        });
        mirror(&target, &source, "load-.*");
        for id in 1..=3 {
            cluster.broker(id).kill().unwrap();
            wait_for_load();
            if id == 2 {
                kafka.kill_and_restart();
                wait_for_load();
            }
            cluster.broker(id).restart().unwrap();
            wait_for_load();
        }
        wait_for_copy(&target, "old");
        assert_fails(command(&target, "mirror promote old --all --quiet-period 1s"), "still gets writes");
    });
    (0..2).for_each(|partition| eventually(|| is_stable(&source, partition)));
    // A transaction stays open, and a later record is behind it.
    let open = transactional(&source, "open");
    open.begin_transaction().unwrap();
    send(&open, "load-transactional", "key", "open");
    write(&source, "load-transactional", &["behind"]);
    wait_for_copy(&target, "old");
    for partition in 0..2 {
        assert!(assert_equal(&source, &target, "load-plain", partition)[0] > 500);
        let [committed, all] = assert_equal(&source, &target, "load-transactional", partition);
        assert!(committed > 300 && all > committed + 100, "{committed} of {all}");
        // Each side compacts by itself, so only the last record of each key must be the same.
        let last = |address| -> BTreeMap<String, Record> {
            read(address, "load-compacted", partition, "read_committed")
                .into_iter()
                .map(|it| (it.key.clone(), it))
                .collect()
        };
        assert_eq!(last(&source), last(&target));
    }
    assert_eq!(tidelog(&target, "mirror verify old").matches("\tequal\t").count(), 3);
    assert!(tidelog(&target, "config get topic load-plain retention.ms").contains("2592000000"));

    let promoted = command(&target, "mirror promote old --all --quiet-period 1s").finish().success().unwrap();
    assert!(promoted.stderr.contains("load-transactional-0: abort 1 open transaction"), "{promoted:?}");
    // The new producers get the ids that the first ones had in Kafka.
    write(&target, "load-transactional", &["idempotent"]);
    let new = transactional(&target, "new");
    new.begin_transaction().unwrap();
    send(&new, "load-transactional", "key", "transactional");
    new.commit_transaction(LIMIT).unwrap();
    eventually(|| match &values(&target, "load-transactional")[..] {
        [.., before, a, b, c] if before != "open" && [a, b, c] == ["behind", "idempotent", "transactional"] => Ok(()),
        all => Err(format!("{:?}", all.last_chunk::<4>())),
    });
}

/// Fails until Kafka has written the markers of the load's last transactions.
fn is_stable(source: &str, partition: i32) -> Result<(), String> {
    let [stable, all] = ["read_committed", "read_uncommitted"].map(|level| {
        let consumer: BaseConsumer = config(source).set("isolation.level", level).create().unwrap();
        ["load-transactional", "load-compacted"].map(|topic| consumer.fetch_watermarks(topic, partition, LIMIT).ok())
    });
    if stable == all && !all.contains(&None) { Ok(()) } else { Err(format!("{stable:?} of {all:?}")) }
}

/// Ends the load, also after a panic.
struct StopsOnDrop<'a>(&'a AtomicBool);

impl Drop for StopsOnDrop<'_> {
    fn drop(&mut self) {
        self.0.store(true, Ordering::Relaxed);
    }
}

/// Reads `count` records as a member of a group, commits, and leaves.
fn consume(library: &str, address: &str, tools: &mut Tools, count: usize) -> Vec<String> {
    let printed = match library {
        "kafkajs" => {
            let program = node("kafkajs", "walk/move.js", &TestBroker::Elsewhere(address.to_owned()));
            program.args(["orders", library, &count.to_string()]).run()
        }
        "librdkafka" => {
            let mut config = config(address);
            config.set("group.id", library).set("auto.offset.reset", "earliest").set("enable.auto.commit", "false");
            let consumer: BaseConsumer = config.create().unwrap();
            consumer.subscribe(&["orders"]).unwrap();
            let messages = read_messages(&consumer, count);
            consumer.commit_consumer_state(CommitMode::Sync).unwrap();
            messages.iter().map(|message| format!("{}\n", text(message))).collect()
        }
        protocol => tools.run(&format!(
            "consumer.ConsoleConsumer --bootstrap-server {address} --topic orders --group {protocol} --from-beginning \
             --max-messages {count} --command-property group.protocol={protocol}"
        )),
    };
    printed.lines().filter(|line| line.starts_with("order-")).map(str::to_owned).collect()
}

#[test]
fn consumers_and_a_streams_application_continue_exactly_where_they_were() {
    let (mut kafka, broker) = (kafka(), launch().start().unwrap());
    let (source, target) = (kafka.address(), broker.address());
    ["orders", "words", "counts"].iter().for_each(|topic| create_topic(&source, topic, 1, &[]));
    // A restart raises Kafka's leader epoch above that of a new partition.
    kafka.kill_and_restart();
    let orders: Vec<String> = (0..30).map(|number| format!("order-{number}")).collect();
    write(&source, "orders", &orders[..20].iter().map(String::as_str).collect::<Vec<_>>());
    mirror(&target, &source, "orders,words.*,counts");
    let mut tools = Tools::at(source.clone());
    let libraries = ["classic", "consumer", "librdkafka", "kafkajs"];
    for library in libraries {
        let moved = [&source, &target].map(|address| consume(library, address, &mut tools, 8));
        assert_eq!(moved.concat(), orders[..16], "{library}");
    }

    let count_words = |address: &str, words: &[&str], expected: &[&str]| {
        let state = tempfile::tempdir().unwrap();
        let application = java_client("CountWords", &TestBroker::Elsewhere(address.to_owned()));
        let mut application =
            application.args(["application", "words", "counts", state.path().to_str().unwrap(), "classic"]).spawn();
        write(address, "words", words);
        eventually(|| {
            Some(values(address, "counts")).filter(|all| all != expected).map_or(Ok(()), |all| Err(format!("{all:?}")))
        });
        application.terminate(Duration::from_secs(60)).unwrap();
    };
    count_words(&source, &["tea", "tea"], &["1", "2"]);
    let promoted = tidelog(&target, "mirror promote old --all --quiet-period 500ms");
    assert!(promoted.contains("promoted words-counts-changelog"), "{promoted}");
    count_words(&target, &["tea", "milk"], &["1", "2", "3", "1"]);

    // The promotion has not set the groups back to their offsets in Kafka.
    write(&target, "orders", &orders[20..].iter().map(String::as_str).collect::<Vec<_>>());
    for library in libraries {
        assert_eq!(consume(library, &target, &mut tools, 14), orders[16..], "{library}");
    }
}
