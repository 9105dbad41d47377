//! A disk that is slow, or hangs.

use std::time::Instant;

use rdkafka::producer::Producer;
use support::librdkafka::{create_replicated_topic, create_topic, flush, producer};
use support::{LIMIT, Program};
use testkit::process::{Broker, Cluster, binary};

use crate::kit::files::named;
use crate::kit::records::KeptRecords;
use crate::kit::strace::Fault;

const PROBLEM: &str = "a disk has not responded";

#[test]
fn producers_in_relaxed_mode_wait_for_a_slow_checkpoint_and_get_no_error() {
    let launch = Broker::launch().set("durability", "relaxed").set("journal.checkpoint.bytes", 1 << 20);
    let mut broker = Fault::at("fdatasync", 1).slows(&launch, 100).start().unwrap();
    create_topic(&broker.address(), "kept", 1, &[]);
    let mut kept = KeptRecords::of("kept");
    let producer = producer(&broker.address(), &[("retries", "0"), ("max.in.flight", "1"), ("batch.size", "300000")]);
    // Five times the journal's limit.
    assert_eq!(kept.try_produce(&producer, 0, 1400, 60_000), []);
    broker.kill().unwrap();
    broker.restart_as(&launch).unwrap();
    kept.check(&broker.address(), 0);
}

#[test]
fn a_hung_sync_is_reported_until_it_ends() {
    // Only the journal's thread makes this many calls.
    let mut broker = Fault::at("fdatasync", 40).hangs(&Broker::launch(), 20).start().unwrap();
    let address = broker.address();
    create_topic(&address, "kept", 1, &[]);
    let status = || Program::new(binary()).args(["cluster", "status", "--bootstrap", &address]).finish().stdout;
    let mut kept = KeptRecords::of("kept");
    std::thread::scope(|scope| {
        scope.spawn(|| {
            let producer = producer(&address, &[("linger.ms", "0")]);
            (0..40).for_each(|_| assert_eq!(kept.try_produce(&producer, 0, 1, 40_000), []));
        });
        broker.process().wait_for_lines(PROBLEM, 1, LIMIT).unwrap();
        assert!(status().contains(PROBLEM));
    });
    assert!(!status().contains(PROBLEM));
    kept.check(&address, 0);
}

#[test]
fn a_leader_that_hangs_on_a_segment_reports_it_and_lets_its_producer_go_to_the_next_leader() {
    let launch = Broker::launch().set("replica.lag.time.max.ms", 600_000);
    let mut cluster = Cluster::start_as(&vec![launch; 3]).unwrap();
    let address = cluster.addresses();
    create_replicated_topic(&address, "kept", 1, 3);
    // The request's own timeout must not be what ends the wait.
    let patient = [("enable.idempotence", "true"), ("request.timeout.ms", "280000"), ("socket.timeout.ms", "290000")];
    let (producer, mut kept) = (producer(&address, &patient), KeptRecords::of("kept"));
    assert_eq!(kept.try_produce(&producer, 0, 5, 60_000), []);
    let metadata = producer.client().fetch_metadata(Some("kept"), LIMIT).unwrap();
    let leader = cluster.broker(metadata.topics()[0].partitions()[0].leader() as usize);

    let segments = named(&leader.data_dir().join("topics/kept"), ".log");
    let strace = Fault::at("pwritev", 1).on(segments).blocks(leader.process().id());
    assert_eq!(kept.try_produce(&producer, 0, 5, 60_000), []);
    leader.process().wait_for_lines(PROBLEM, 1, LIMIT).unwrap();
    let in_sync =
        || producer.client().fetch_metadata(Some("kept"), LIMIT).unwrap().topics()[0].partitions()[0].isr().len();
    let begun = Instant::now();
    while in_sync() > 2 {
        assert!(begun.elapsed() < LIMIT);
        // The replica keeps up until its buffers are full.
        assert_eq!(kept.try_produce(&producer, 0, 5, 10_000), []);
    }
    drop(strace);
    kept.check(&address, 0);
}

#[test]
fn a_leader_with_slow_writes_of_segments_reports_them_and_hands_over() {
    let mut cluster = Cluster::start(3).unwrap();
    let address = cluster.addresses();
    create_replicated_topic(&address, "kept", 1, 3);
    let (producer, mut kept) = (producer(&address, &[("enable.idempotence", "true")]), KeptRecords::of("kept"));
    assert_eq!(kept.try_produce(&producer, 0, 5, 60_000), []);
    let leader_id =
        || producer.client().fetch_metadata(Some("kept"), LIMIT).unwrap().topics()[0].partitions()[0].leader();
    let first = leader_id();
    let leader = cluster.broker(first as usize);

    let segments = named(&leader.data_dir().join("topics/kept"), ".log");
    let strace = Fault::at("pwritev", 1).on(segments).slows_running(leader.process().id(), 1200);
    let status = || Program::new(binary()).args(["cluster", "status", "--bootstrap", &address]).finish().stdout;
    let begun = Instant::now();
    while leader_id() == first || !status().contains("the disk is slow: a write of segments") {
        assert!(begun.elapsed() < LIMIT, "{}", status());
        assert_eq!(kept.try_produce(&producer, 0, 20, 60_000), []);
    }
    drop(strace);
    kept.check(&address, 0);
}

#[test]
fn a_shutdown_cancels_a_checkpoint_that_would_take_a_minute() {
    const PARTITIONS: i32 = 400;
    let launch = Broker::launch().set("shards.per.broker", 1);
    let mut broker = Fault::at("fdatasync", 1).slows(&launch, 150).start().unwrap();
    create_topic(&broker.address(), "kept", PARTITIONS, &[]);
    let mut kept = KeptRecords::of("kept");
    let producer = producer(&broker.address(), &[("linger.ms", "200")]);
    (0..PARTITIONS).for_each(|partition| kept.send(&producer, partition, 1, 100));
    assert_eq!(kept.settle(flush(&producer)), []);
    broker.stop().unwrap();
    assert!(!broker.printed().contains("WARN"), "{}", broker.printed());
    broker.restart_as(&launch).unwrap();
    (0..PARTITIONS).step_by(133).for_each(|partition| kept.check(&broker.address(), partition));
}
