//! A full disk. The broker rejects new records with an error that clients retry, and everything else works. When there
//! is space again, it accepts records again. Each broker has its own file system, which is small enough to fill.

use std::path::Path;
use std::time::{Duration, Instant};

use rdkafka::admin::{AdminClient, AdminOptions};
use rdkafka::client::DefaultClientContext;
use rdkafka::consumer::{BaseConsumer, Consumer};
use rdkafka::error::KafkaError;
use rdkafka::types::RDKafkaErrorCode;
use rdkafka::{Offset, TopicPartitionList};
use support::librdkafka::{config, create_topic, create_topic_on, flush, producer};
use support::{LIMIT, amqp};
use testkit::amqp::Event;
use testkit::process::{Broker, Cluster, Launch};

use crate::bucket::{command, wait_for_problem, wait_until};
use crate::kit::files::{cut, named};
use crate::kit::mount::Tmpfs;
use crate::kit::records::{KeptRecords, bounds};

/// The size of the file system. The default reserve is an eighth of it, and a journal file 1/32.
const DISK_MIB: usize = 32;

/// The log lines for a full disk, and for a disk with space again.
const FULL: &str = "the disk is full";
const ROOM: &str = "the disk has free space again";

fn launch_on(disk: &Tmpfs) -> Launch {
    Broker::launch()
        .within(disk.path())
        .env("TIDELOG_LOG", "warn,broker=info,shard=info,openraft=error")
        .set("log.segment.bytes", 1 << 20)
        .set("log.segment.delete.delay.ms", 0)
}

/// Settings of a producer that reports errors at once.
const NO_RETRIES: [(&str, &str); 3] = [("retries", "0"), ("linger.ms", "0"), ("batch.num.messages", "10")];

/// Returns a broker that has filled its disk up to the reserve, and the acknowledged records.
fn full_broker(disk: &Tmpfs) -> (Broker, KeptRecords) {
    let mut broker = launch_on(disk).start().unwrap();
    create_topic(&broker.address(), "in-the-way", 1, &[]);
    create_topic(&broker.address(), "kept", 2, &[]);
    KeptRecords::of("in-the-way").produce(&broker.address(), 0, 800, 8000);
    let mut kept = KeptRecords::of("kept");
    kept.produce(&broker.address(), 1, 100, 1000);

    let producer = producer(&broker.address(), &NO_RETRIES);
    // A checkpoint between the two writes may free files of the journal, and so make space again.
    let is_full = (0..5).any(|_| {
        let mut rejected = Vec::new();
        while rejected.is_empty() {
            rejected = kept.try_produce(&producer, 0, 100, 8000);
            assert!(kept.count(0) * 8000 < DISK_MIB << 20, "nothing is refused");
        }
        let before = kept.count(1);
        rejected.extend(kept.try_produce(&producer, 1, 10, 10));
        assert!(rejected.iter().all(is_storage_error), "{rejected:?}");
        kept.count(1) == before
    });
    assert!(is_full, "produce to another partition is refused as well");
    broker.process().wait_for_lines(FULL, 1, LIMIT).unwrap();
    (broker, kept)
}

fn is_storage_error(error: &KafkaError) -> bool {
    *error == KafkaError::MessageProduction(RDKafkaErrorCode::KafkaStorageError)
}

/// Waits until the broker notices that the disk has space. Then it must accept records, and all acknowledged ones must
/// be unchanged, also after a kill.
fn assert_recovers(broker: &mut Broker, kept: &mut KeptRecords) {
    broker.process().wait_for_lines(ROOM, 1, LIMIT).unwrap();
    for partition in [0, 1] {
        kept.produce(&broker.address(), partition, 50, 1000);
        kept.check(&broker.address(), partition);
    }
    broker.kill().unwrap();
    broker.restart().unwrap();
    for partition in [0, 1] {
        kept.check(&broker.address(), partition);
    }
}

fn admin(address: &str) -> AdminClient<DefaultClientContext> {
    config(address).create().unwrap()
}

#[test]
fn on_a_full_disk_produce_is_rejected_until_a_topic_is_deleted_and_reads_continue() {
    let disk = Tmpfs::of_mib(DISK_MIB);
    let (mut broker, mut kept) = full_broker(&disk);
    kept.check(&broker.address(), 0);
    kept.check(&broker.address(), 1);

    let deleted =
        futures::executor::block_on(admin(&broker.address()).delete_topics(&["in-the-way"], &AdminOptions::new()));
    assert_eq!(deleted.unwrap(), [Ok("in-the-way".to_owned())]);
    assert_recovers(&mut broker, &mut kept);
}

#[test]
fn deleting_records_frees_space_on_a_full_disk() {
    let disk = Tmpfs::of_mib(DISK_MIB);
    let (mut broker, mut kept) = full_broker(&disk);
    let (_, end) = bounds(&broker.address(), "kept", 0);
    let mut before = TopicPartitionList::new();
    before.add_partition_offset("kept", 0, Offset::Offset(end - 10)).unwrap();
    let deleted =
        futures::executor::block_on(admin(&broker.address()).delete_records(&before, &AdminOptions::new())).unwrap();
    assert_eq!(deleted.elements()[0].offset(), Offset::Offset(end - 10));
    kept.forget_below(0, end - 10);
    assert_recovers(&mut broker, &mut kept);
}

#[test]
fn a_follower_with_a_smaller_disk_stops_at_its_reserve_and_recovers_when_a_topic_is_deleted() {
    let disk = Tmpfs::of_mib(2 * DISK_MIB);
    let mut cluster = Cluster::start_as(&[Broker::launch(), Broker::launch(), launch_on(&disk)]).unwrap();
    let addresses = cluster.addresses();
    let (mut large, mut kept) = (KeptRecords::of("large"), KeptRecords::of("kept"));
    ["large", "kept"].into_iter().for_each(|topic| create_topic_on(&addresses, topic, &[1, 2, 3]));
    (0..10).for_each(|_| large.produce(&addresses, 0, 1000, 8000));
    kept.produce(&addresses, 0, 100, 1000);
    wait_for_problem(cluster.broker(1), "broker 3: the disk is full");
    cluster.broker(3).restart().unwrap();
    assert!(!is_full(disk.path()));

    command(cluster.broker(1), "topic delete large").run();
    wait_until("a healthy cluster", || command(cluster.broker(1), "cluster status").finish().status.success());
    cluster.broker(1).kill().unwrap();
    kept.produce(&addresses, 0, 100, 1000);
    // The reader fails if it is told of a broker that it can't reach.
    wait_for_problem(cluster.broker(2), "is offline");
    kept.check(&cluster.broker(2).address(), 0);
}

#[test]
fn a_broker_starts_on_a_full_disk_and_retention_frees_space() {
    let disk = Tmpfs::of_mib(DISK_MIB);
    let (mut broker, mut kept) = full_broker(&disk);
    broker.kill().unwrap();
    broker.restart().unwrap();
    kept.check(&broker.address(), 0);
    kept.check(&broker.address(), 1);

    broker.stop().unwrap();
    let strict = launch_on(&disk).set("log.retention.bytes", 2 << 20).set("log.retention.check.interval.ms", 50);
    broker.restart_as(&strict).unwrap();
    let deadline = Instant::now() + LIMIT;
    while bounds(&broker.address(), "kept", 0).0 == 0 {
        assert!(Instant::now() < deadline, "retention deletes nothing");
    }
    kept.forget_below(0, bounds(&broker.address(), "kept", 0).0);
    for partition in [0, 1] {
        kept.produce(&broker.address(), partition, 50, 1000);
    }
    // Retention must not delete more records while the rest is checked.
    broker.stop().unwrap();
    broker.restart_as(&launch_on(&disk)).unwrap();
    for partition in [0, 1] {
        kept.forget_below(partition, bounds(&broker.address(), "kept", partition).0);
        kept.check(&broker.address(), partition);
    }
}

#[test]
fn a_disk_that_another_program_fills_to_the_last_byte_loses_nothing_and_needs_no_restart() {
    let disk = Tmpfs::of_mib(DISK_MIB);
    let mut broker = launch_on(&disk).start().unwrap();
    create_topic(&broker.address(), "kept", 2, &[]);
    let mut kept = KeptRecords::of("kept");
    kept.produce(&broker.address(), 1, 100, 1000);
    // This producer keeps retrying, and must find each of its records in the log once.
    let patient = producer(
        &broker.address(),
        &[("enable.idempotence", "true"), ("batch.num.messages", "10"), ("retry.backoff.max.ms", "100")],
    );
    let ballast = disk.fill();
    kept.send(&patient, 0, 1000, 1000);
    broker.process().wait_for_lines(FULL, 1, LIMIT).unwrap();
    kept.check(&broker.address(), 1);

    drop(ballast);
    assert_eq!(kept.settle(flush(&patient)), []);
    assert_eq!((kept.count(0), bounds(&broker.address(), "kept", 0)), (1000, (0, 1000)));
    assert_recovers(&mut broker, &mut kept);
}

#[test]
fn a_broker_starts_without_a_byte_left_and_serves_what_there_is() {
    let disk = Tmpfs::of_mib(DISK_MIB);
    let mut broker = launch_on(&disk).start().unwrap();
    create_topic(&broker.address(), "kept", 2, &[]);
    let mut kept = KeptRecords::of("kept");
    for partition in [0, 1] {
        kept.produce(&broker.address(), partition, 500, 1000);
    }
    broker.kill().unwrap();
    let ballast = disk.fill();
    assert!(is_full(disk.path()));
    for _ in 0..3 {
        broker.restart().unwrap();
        broker.process().wait_for_lines(FULL, 1, LIMIT).unwrap();
        kept.check(&broker.address(), 0);
        kept.check(&broker.address(), 1);
        broker.kill().unwrap();
    }
    broker.restart().unwrap();
    drop(ballast);
    assert_recovers(&mut broker, &mut kept);
}

#[test]
fn a_broker_that_cannot_replay_its_journal_reports_no_earlier_end() {
    let disk = Tmpfs::of_mib(DISK_MIB);
    let mut broker = launch_on(&disk).start().unwrap();
    // The replay must close a segment. Otherwise it could keep all records in memory.
    create_topic(&broker.address(), "kept", 2, &[("internal.segment.bytes", "200000")]);
    let mut kept = KeptRecords::of("kept");
    kept.produce(&broker.address(), 0, 10, 1000);
    broker.stop().unwrap();
    let segment = named(&broker.data_dir().join("topics/kept"), ".log").remove(0);
    let synced_bytes = segment.metadata().unwrap().len();
    broker.restart().unwrap();
    kept.produce(&broker.address(), 0, 500, 1000);
    broker.kill().unwrap();
    cut(&segment, synced_bytes); // as after a power cut
    let ballast = disk.fill();

    broker.restart().unwrap();
    broker.process().wait_for_lines("partition logs cannot be written", 1, LIMIT).unwrap();
    let consumer: BaseConsumer = config(&broker.address()).create().unwrap();
    let watermarks = consumer.fetch_watermarks("kept", 0, Duration::from_secs(2));
    assert!(watermarks.is_err(), "{watermarks:?}");
    drop(ballast);
    broker.process().wait_for_lines("partition logs can be written again", 1, LIMIT).unwrap();
    assert_recovers(&mut broker, &mut kept);
}

fn is_full(path: &Path) -> bool {
    rustix::fs::statvfs(path).unwrap().f_bavail == 0
}

#[tokio::test]
async fn an_amqp_publisher_is_blocked_on_a_full_disk_and_its_message_is_stored_later() {
    let disk = Tmpfs::of_mib(DISK_MIB);
    let mut broker = launch_on(&disk).set("amqp", "127.0.0.1:0").start().unwrap();
    create_topic(&broker.address(), "in-the-way", 1, &[]);
    KeptRecords::of("in-the-way").produce(&broker.address(), 0, 1200, 8000);
    let test = async {
        let (mut publisher, mut worker) = (amqp::connect(&mut broker).await, amqp::connect(&mut broker).await);
        publisher.declare("jobs", &[]).await.unwrap();
        let mut published = 1;
        while amqp::publish_confirmed(&mut publisher, "", "jobs", &[0; 100_000]).await {
            published += 1;
        }
        worker.consume("jobs", 1, false).await.unwrap();
        let first = worker.delivery().await.unwrap();
        worker.ack(first.tag).await.unwrap();
        worker.close().await.unwrap();

        admin(&broker.address()).delete_topics(&["in-the-way"], &AdminOptions::new()).await.unwrap();
        assert!(matches!(publisher.next().await.unwrap(), Event::Confirm { is_stored: true, .. }));
        assert_eq!(publisher.next().await.unwrap(), Event::Blocked(false));
        assert_eq!(publisher.count("jobs").await.unwrap(), published - 1);
    };
    tokio::time::timeout(LIMIT, test).await.unwrap();
}

#[tokio::test]
async fn the_acknowledged_messages_of_a_queue_make_room_unless_somebody_wants_them() {
    let disk = Tmpfs::of_mib(DISK_MIB);
    let launch = Broker::launch().within(disk.path()).set("disk.reserve.bytes", 14 << 20);
    let mut broker = launch.set("amqp", "127.0.0.1:0").start().unwrap();
    let mut client = amqp::connect(&mut broker).await;
    let test = async {
        for queue in ["jobs", "kept", "shared", "unfinished"] {
            client.declare(queue, &[]).await.unwrap();
            assert!(amqp::publish_confirmed(&mut client, "", queue, b"first").await);
        }
        command(&broker, "topic alter kept --set retention.ms=86400000").run();
        command(&broker, "queue create audit --topic shared").run();
        for queue in ["jobs", "kept", "shared"] {
            let first = client.get(queue).await.unwrap().unwrap();
            client.ack(first.tag).await.unwrap();
        }
        client.consume("jobs", 1, false).await.unwrap();
        for _ in 0..32 * DISK_MIB {
            client.publish("", "jobs", 0, &vec![0; 64 << 10]).await.unwrap();
            let tag = client.delivery().await.unwrap().tag;
            client.ack(tag).await.unwrap();
        }
    };
    tokio::time::timeout(LIMIT, test).await.unwrap();
    let reports = broker.process().wait_for_lines("acknowledged messages of a queue were deleted", 1, LIMIT).unwrap();
    assert!(reports[0].contains("topic=jobs"), "{reports:?}");
    for topic in ["kept", "shared", "unfinished"] {
        assert_eq!(command(&broker, &format!("consume {topic} -b --no-follow")).run(), "first\n");
    }
}

#[test]
fn a_purged_queue_makes_room_although_nobody_uses_it() {
    let disk = Tmpfs::of_mib(DISK_MIB);
    let mut broker = Broker::launch().within(disk.path()).set("disk.reserve.bytes", 14 << 20).start().unwrap();
    command(&broker, "queue create jobs").run();
    let messages = format!("{}\n", "x".repeat(100_000)).repeat(10);
    let send = |broker: &Broker| command(broker, "queue send jobs --timeout 2s").input(messages.clone()).finish();
    assert!((0..DISK_MIB).any(|_| !send(&broker).status.success()));
    command(&broker, "queue purge jobs --yes").run();
    broker.process().wait_for_lines("acknowledged messages of a queue were deleted", 1, LIMIT).unwrap();
    wait_until("free space", || send(&broker).status.success());
}
