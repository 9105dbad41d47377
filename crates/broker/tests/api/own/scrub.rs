//! Tests the scrub with a broker that has no other replica. All runs in one thread, and timers are simulated.

use std::path::{Path, PathBuf};
use std::time::Duration;

use broker::Running;
use disk::{Disk, SimDisk};

use crate::client::Client;
use crate::own::in_process;

/// The error code CORRUPT_MESSAGE.
const CORRUPT_MESSAGE: i16 = 2;

const RECORDS: i64 = 30;

async fn start(disk: &SimDisk) -> (Running, Client) {
    let settings = ["shards.per.broker=1", "log.scrub.interval.ms=0"];
    let broker = in_process::start(disk, &settings).await;
    let client = Client::of(&broker);
    (broker, client)
}

/// Starts a broker with a topic of several segments. Returns the file of the first one, too.
async fn with_records(disk: &SimDisk) -> (Running, Client, PathBuf) {
    let (broker, mut client) = start(disk).await;
    client.create("events", &[("internal.segment.bytes", "2000")]).await;
    for _ in 0..RECORDS {
        assert_eq!(client.produce("events", Some("key"), Some(&"x".repeat(100))).await, 0);
    }
    let topic = disk.list(Path::new("tidelog-data/topics/events")).unwrap().remove(0).name;
    let file = Path::new("tidelog-data/topics/events").join(topic).join("00000000000000000000.log");
    (broker, client, file)
}

/// Waits until a search has begun after now, and has ended.
async fn next_search(broker: &Running) {
    let read = async || broker.broker.metrics.snapshot().await.work.scrubbed_bytes;
    let before = read().await;
    // A search reads less than 100 bytes for no record.
    while read().await < before + 2 * 100 * RECORDS as u64 {
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
}

#[tokio::test(start_paused = true)]
async fn corrupt_records_are_found_named_and_not_served_and_all_others_are() {
    let disk = SimDisk::new(0);
    let (broker, mut client, file) = with_records(&disk).await;
    next_search(&broker).await;
    assert_eq!(broker.broker.maintenance.corrupt_records(), []);
    assert_eq!(client.fetch("events", 3).await.error_code, 0);
    let head = disk::read_start(&disk, &file, 12).unwrap();
    let batch_bytes = 12 + u64::from(u32::from_be_bytes(head[8..].try_into().unwrap())); // the length is at byte 8
    disk.flip_bit(&file, 3 * batch_bytes + 100, 0).unwrap();
    next_search(&broker).await;
    let corrupt = broker.broker.maintenance.corrupt_records();
    let problems = broker.broker.health.problems().await;
    assert!(
        problems.iter().any(|problem| problem.what.ends_with("of events-0 are corrupt on this broker")),
        "{problems:?}"
    );
    assert_eq!(corrupt.len(), 1, "{corrupt:?}");
    let (topic, 0, lost) = &corrupt[0] else { panic!("{corrupt:?}") };
    assert_eq!((topic.as_str(), lost.clone()), ("events", 3..4));
    broker.stop().await;

    let (broker, mut client) = start(&disk).await;
    while broker.broker.maintenance.corrupt_records().is_empty() {
        tokio::time::sleep(Duration::from_millis(1)).await; // before a search begins
    }
    for offset in 0..RECORDS {
        let expected = if offset == 3 { CORRUPT_MESSAGE } else { 0 };
        assert_eq!(client.fetch("events", offset).await.error_code, expected, "offset {offset}");
    }
    disk.flip_bit(&file, 3 * batch_bytes + 100, 0).unwrap();
    next_search(&broker).await;
    assert_eq!((broker.broker.maintenance.corrupt_records().len(), client.fetch("events", 3).await.error_code), (0, 0));
    broker.stop().await;
}

#[tokio::test(start_paused = true)]
async fn a_wrong_leader_epoch_is_corrected_though_no_checksum_of_kafka_covers_it() {
    const LEADER_EPOCH: u64 = 12;
    let disk = SimDisk::new(0);
    let (broker, _, file) = with_records(&disk).await;
    next_search(&broker).await;
    let read = || disk::read_start(&disk, &file, 4000).unwrap();
    let good = read();
    disk.flip_bit(&file, LEADER_EPOCH, 5).unwrap();
    next_search(&broker).await;
    assert!(read() == good && broker.broker.maintenance.corrupt_records().is_empty());
    broker.stop().await;
}

#[tokio::test(start_paused = true)]
async fn a_search_waits_while_no_file_can_be_opened() {
    let disk = SimDisk::new(0);
    let (broker, ..) = with_records(&disk).await;
    next_search(&broker).await;
    broker.stop().await;
    let (broker, _) = start(&disk).await;
    disk.fail_opens("00000000000000000000.log", u32::MAX);
    let finished = async || broker.broker.metrics.snapshot().await.work.scrubbed_ms;
    let before = finished().await;
    tokio::time::sleep(Duration::from_secs(10)).await;
    assert_eq!((finished().await, broker.broker.health.problems().await.len()), (before, 0));
    disk.heal();
    next_search(&broker).await;
    broker.stop().await;
}
