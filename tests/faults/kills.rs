//! `kill -9` at one system call after the other. Each kind of call that changes files is tested: during starts,
//! appends, checkpoints, new segments and deletions. Afterwards every acknowledged record must be there once, at its
//! offset.

use std::time::Duration;

use rdkafka::producer::{Producer, ThreadedProducer};
use support::librdkafka::{Deliveries, create_topic, flush, producer};
use testkit::process::{Broker, Launch};

use crate::kit::records::{KeptRecords, bounds};
use crate::kit::strace::Fault;

/// The number of records for each broker, if it lives that long. They cause some checkpoints and new segments.
const RECORDS: usize = 200;

const RECORD_BYTES: usize = 15_000;

fn launch() -> Launch {
    Broker::launch()
        .set("shards.per.broker", 2)
        .set("journal.file.bytes", 1 << 20)
        .set("journal.checkpoint.bytes", 1 << 20)
        .set("log.segment.delete.delay.ms", 0)
        .set("log.retention.check.interval.ms", 20)
}

/// Starts brokers that die at these calls, one after the other, and finally one that lives.
fn die_at(call: &'static str, numbers: impl IntoIterator<Item = usize>) {
    let mut broker = launch().start().unwrap();
    let address = broker.address();
    create_topic(&address, "kept", 2, &[]);
    // One topic's segments grow, and each start cuts them back. The other topic's segments are created and deleted.
    create_topic(&address, "short-lived", 1, &[("segment.bytes", "1048576"), ("retention.bytes", "1000000")]);
    let mut kept = KeptRecords::of("kept");
    let mut short_lived = KeptRecords::of("short-lived");
    // A checkpoint names the growing segments. A start would remove other segments, and not cut them back.
    kept.produce(&address, 0, 10, 100);
    kept.produce(&address, 1, 10, 100);
    broker.stop().unwrap();
    // This producer continues with each next broker, and must find each of its records in the log once. Its batches are
    // small, so that there are many writes.
    let patient = producer(
        &address,
        &[("enable.idempotence", "true"), ("retry.backoff.max.ms", "100"), ("batch.num.messages", "2")],
    );
    let careless = producer(&address, &[]);
    let (mut died, mut sent) = (0, 10);
    for number in numbers {
        let dies = Fault::at(call, number);
        // The broker may also die before it is ready.
        if broker.restart_as(&dies.kills(&launch())).is_ok() {
            kept.send(&patient, 0, RECORDS / 2, RECORD_BYTES);
            kept.send(&patient, 1, RECORDS / 2, RECORD_BYTES);
            short_lived.send(&careless, 0, RECORDS / 2, RECORD_BYTES);
            sent += RECORDS / 2;
            until_dead_or_done(&mut broker, &patient);
        }
        died += usize::from(!broker.process().is_running());
    }
    assert!(died > 1, "{died} died at {call}");

    broker.restart().unwrap();
    assert_eq!(kept.settle(flush(&patient)), []);
    for partition in [0, 1] {
        assert_eq!((kept.count(partition), bounds(&address, "kept", partition)), (sent, (0, sent as i64)));
        kept.check(&address, partition);
    }
}

fn until_dead_or_done(broker: &mut Broker, producer: &ThreadedProducer<Deliveries>) {
    while broker.process().is_running() && producer.in_flight_count() > 0 {
        // This usually ends by its timeout, and then the broker is checked again.
        producer.flush(Duration::from_millis(20)).ok();
    }
}

#[test]
fn a_kill_before_any_write_loses_nothing() {
    die_at("pwritev", [1, 2, 3, 5, 8, 13, 21, 34]);
}

#[test]
fn a_kill_before_any_sync_of_a_file_loses_nothing() {
    die_at("fdatasync", [1, 2, 3, 5, 8, 13, 21, 34]);
}

#[test]
fn a_kill_before_any_sync_of_a_directory_loses_nothing() {
    die_at("fsync", [1, 2, 3]);
}

#[test]
fn a_kill_before_any_opening_of_a_file_loses_nothing() {
    die_at("openat", [10, 12, 14, 16, 20, 24, 28]);
}

#[test]
fn a_kill_before_any_change_of_a_name_loses_nothing() {
    die_at("rename", [1, 2, 3]);
    die_at("unlink", [1, 1, 2]);
    die_at("mkdir", [1, 2, 3]);
}

#[test]
fn a_kill_before_any_change_of_a_length_loses_nothing() {
    die_at("ftruncate", [1; 6]);
}

#[test]
fn the_first_request_after_a_restart_is_not_sent_on_the_old_connection() {
    let (mut broker, runtime) = (testkit::process::Broker::start().unwrap(), tokio::runtime::Runtime::new().unwrap());
    let address = broker.address();
    support::librdkafka::create_topic(&address, "t", 1, &[]);
    let connect = || client::Client::new(vec![address.parse().unwrap()], client::Options::default());
    let (idle, end) = (connect(), client::OffsetAt::End);
    let topics = [runtime.block_on(idle.topic("t")).unwrap()];
    runtime.block_on(idle.list_offsets(&topics[0], &[0], end)).unwrap();
    broker.restart().unwrap();
    runtime.block_on(connect().list_offsets(&topics[0], &[0], end)).unwrap();
    assert_eq!(runtime.block_on(idle.known_offsets(&topics, end)).len(), 1, "this lookup is not retried");
}
