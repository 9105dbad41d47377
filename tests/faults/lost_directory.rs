//! A data directory that disappears, wholly or in part, while the broker runs.

use std::fs;
use std::path::Path;
use std::time::Instant;

use support::LIMIT;
use support::librdkafka::{create_topic, producer, try_create_topic};
use testkit::process::{Broker, Launch};

use crate::kit::files::named;
use crate::kit::records::KeptRecords;

const LOST: &str = "was removed, replaced or unmounted while the broker ran";

/// Starts a broker with some records.
fn start(launch: Launch) -> (Broker, KeptRecords) {
    let broker = launch.start().unwrap();
    create_topic(&broker.address(), "kept", 1, &[]);
    let mut kept = KeptRecords::of("kept");
    kept.produce(&broker.address(), 0, 10, 40_000);
    (broker, kept)
}

/// Waits until the broker has noticed the loss by itself, and checks that it acknowledges nothing.
fn assert_stops_writing(broker: &mut Broker) {
    broker.process().wait_for_lines(LOST, 1, LIMIT).unwrap();
    broker.process().wait_for_lines("the journal failed", 1, LIMIT).unwrap();
    let producer = producer(&broker.address(), &[("retries", "0"), ("message.timeout.ms", "2000")]);
    assert_eq!(KeptRecords::of("kept").try_produce(&producer, 0, 5, 100).len(), 5);
    assert!(try_create_topic(&broker.address(), "new", 1, &[]).is_err());
}

fn is_empty(dir: &Path) -> bool {
    fs::read_dir(dir).unwrap().next().is_none()
}

#[test]
fn a_removed_directory_ends_acknowledgements_and_is_not_created_again() {
    for part in ["", "topics", "groups", "journal"] {
        let (mut broker, _) = start(Broker::launch().set("durability", "relaxed"));
        let removed = broker.data_dir().join(part);
        while fs::remove_dir_all(&removed).is_err() {} // the broker may create a file meanwhile
        assert_stops_writing(&mut broker);
        broker.stop().unwrap();
        assert!(!removed.exists(), "{part}");
    }
}

#[test]
fn a_replaced_directory_is_left_alone_and_the_original_starts_again() {
    let (mut broker, kept) = start(Broker::launch());
    let dir = broker.data_dir();
    let original = dir.with_extension("moved");
    fs::rename(&dir, &original).unwrap();
    fs::create_dir(&dir).unwrap();
    assert_stops_writing(&mut broker);
    broker.stop().unwrap();
    assert!(is_empty(&dir));
    fs::rename(&original, &dir).unwrap();
    broker.restart().unwrap();
    kept.check(&broker.address(), 0);
}

#[test]
fn a_removed_journal_dir_ends_acknowledgements() {
    let journal_dir = tempfile::tempdir().unwrap();
    let (mut broker, _) = start(Broker::launch().set("journal.dir", journal_dir.path().display()));
    fs::remove_file(journal_dir.path().join("LOCK")).unwrap();
    assert_stops_writing(&mut broker);
}

#[test]
fn records_are_not_written_to_deleted_files() {
    for suffix in [".journal", ".log"] {
        let (mut broker, mut kept) = start(Broker::launch());
        named(&broker.data_dir(), suffix).into_iter().for_each(|file| fs::remove_file(file).unwrap());
        let producer = producer(&broker.address(), &[("retries", "0"), ("linger.ms", "20")]);
        let deadline = Instant::now() + LIMIT;
        while kept.try_produce(&producer, 0, 1, 40_000).is_empty() {
            assert!(Instant::now() < deadline, "records are still acknowledged without {suffix} files");
        }
        broker.process().wait_for_lines("the file was deleted", 1, LIMIT).unwrap();
    }
}

#[test]
fn each_removed_partition_directory_is_reported() {
    let (mut broker, _) = start(Broker::launch());
    create_topic(&broker.address(), "other", 1, &[]);
    KeptRecords::of("other").produce(&broker.address(), 0, 10, 40_000);
    for topic in ["kept", "other"] {
        fs::remove_dir_all(broker.data_dir().join("topics").join(topic)).unwrap();
    }
    broker.process().wait_for_lines("was removed; stop the broker and put it back", 2, LIMIT).unwrap();
}

#[test]
fn a_partition_directory_that_is_missing_at_the_start_is_reported_and_may_be_restored() {
    let (mut broker, mut kept) = start(Broker::launch());
    broker.stop().unwrap();
    let (dir, aside) = (broker.data_dir().join("topics/kept"), broker.data_dir().with_extension("aside"));
    fs::rename(&dir, &aside).unwrap();
    broker.restart().unwrap();
    broker.process().wait_for_lines("corrupt batches could not be repaired", 1, LIMIT).unwrap();
    kept.produce(&broker.address(), 0, 10, 40_000);
    kept.check_between(&broker.address(), 0, 10..20);

    broker.stop().unwrap();
    for file in named(&aside, ".log") {
        fs::rename(&file, dir.join(file.strip_prefix(&aside).unwrap())).unwrap();
    }
    fs::remove_dir_all(aside).unwrap();
    broker.restart().unwrap();
    kept.check(&broker.address(), 0);
}
