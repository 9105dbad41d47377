//! Corrupt files: a bit is flipped, or a file is cut or missing. The broker must name the corruption, and serve
//! everything else. It must not make the corruption worse: after the bytes are restored, all data is there again.

mod indexes;
mod journal;
mod lost_offsets;
mod manifests;
mod repair;
mod replicas;
mod segments;
mod while_mapped;

use std::path::PathBuf;

use rdkafka::error::KafkaError;
use support::librdkafka::{create_topic, producer};
use support::{LIMIT, Program};
use testkit::process::{Broker, Launch, binary};

use crate::kit::records::KeptRecords;

/// Starts brokers with two shards. Each has one partition of the topic.
fn launch() -> Launch {
    Broker::launch().set("shards.per.broker", 2)
}

/// Returns a killed broker with records in two partitions. The journal still has all of them.
fn killed_broker() -> (Broker, KeptRecords) {
    let mut broker = launch().start().unwrap();
    create_topic(&broker.address(), "kept", 2, &[]);
    let mut kept = KeptRecords::of("kept");
    for partition in [0, 1, 0, 1] {
        kept.produce(&broker.address(), partition, 100, 100);
    }
    broker.kill().unwrap();
    (broker, kept)
}

/// Returns a stopped broker with several segments in each partition. A checkpoint has emptied the journal.
fn stopped_broker() -> (Broker, KeptRecords) {
    let mut broker = launch().start().unwrap();
    create_topic(&broker.address(), "kept", 2, &[("segment.bytes", "1048576")]);
    let mut kept = KeptRecords::of("kept");
    for partition in [0, 1] {
        kept.produce(&broker.address(), partition, 600, 6000);
    }
    broker.stop().unwrap();
    (broker, kept)
}

/// Starts the broker. It must name the corruption with these words, serve the partition `good`, and refuse to serve
/// `bad`.
#[track_caller]
fn serves_all_but(broker: &mut Broker, kept: &KeptRecords, (good, bad): (i32, i32), words: &[&str]) {
    broker.restart().unwrap();
    broker.process().wait_for_line(&format!("say {words:?}"), LIMIT, |line| names(line, words)).unwrap();
    kept.check(&broker.address(), good);
    kept.clone().produce(&broker.address(), good, 1, 10);
    let rejected = try_to_produce(broker, kept, bad);
    assert_eq!(rejected.len(), 1);
}

fn tidelog(address: &str, arguments: &str) -> Program {
    Program::new(binary()).args(arguments.split(' ')).args(["--bootstrap", address])
}

fn names(line: &str, words: &[&str]) -> Option<()> {
    words.iter().all(|word| line.contains(word)).then_some(())
}

fn try_to_produce(broker: &Broker, kept: &KeptRecords, partition: i32) -> Vec<KafkaError> {
    let producer = producer(&broker.address(), &[("message.timeout.ms", "1000")]);
    kept.clone().try_produce(&producer, partition, 1, 10)
}

/// Returns the directory of a partition's segments.
fn partition_dir(broker: &Broker, partition: i32) -> PathBuf {
    let topic = broker.data_dir().join("topics/kept");
    let mut partitions = std::fs::read_dir(topic).unwrap().map(|entry| entry.unwrap().path());
    let prefix = format!("{partition}-");
    partitions.find(|path| path.file_name().unwrap().to_string_lossy().starts_with(&prefix)).unwrap()
}
