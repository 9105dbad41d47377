//! A journal on its own disk (`journal.dir`), and what users do wrong with it.

use std::fs;
use std::path::Path;

use support::LIMIT;
use support::librdkafka::{create_topic, flush, producer};
use testkit::process::{Broker, Launch};

use crate::kit::mount::Tmpfs;
use crate::kit::records::KeptRecords;
use crate::kit::rejection::{rejection, run_to_end};

fn launch_with(journal_dir: &Path) -> Launch {
    Broker::launch().set("journal.dir", journal_dir.display())
}

fn setting(journal_dir: &Path) -> String {
    format!("--set=journal.dir={}", journal_dir.display())
}

/// Returns a killed broker. Only its journal has its records.
fn killed_broker(launch: Launch) -> (Broker, KeptRecords) {
    let mut broker = launch.start().unwrap();
    create_topic(&broker.address(), "kept", 1, &[]);
    let mut kept = KeptRecords::of("kept");
    kept.produce(&broker.address(), 0, 10, 100);
    broker.kill().unwrap();
    (broker, kept)
}

#[test]
fn the_journal_moves_to_its_own_disk_with_all_records() {
    let disk = Tmpfs::of_mib(64);
    let (mut broker, mut kept) = killed_broker(Broker::launch());
    broker.restart_as(&launch_with(disk.path())).unwrap();
    assert!(!broker.data_dir().join("journal").exists());
    // These are more bytes than the journal's disk has.
    kept.produce(&broker.address(), 0, 1_400, 60_000);
    broker.kill().unwrap();
    broker.restart_as(&launch_with(disk.path())).unwrap();
    kept.check(&broker.address(), 0);
}

#[test]
fn a_move_to_a_full_disk_changes_nothing() {
    let disk = Tmpfs::of_mib(8);
    let _ballast = disk.fill();
    let (mut broker, kept) = killed_broker(Broker::launch());
    let words = rejection(&broker.data_dir(), &[&setting(disk.path())]);
    assert!(words.contains("No space left") && words.contains("another journal.dir"), "{words}");
    broker.restart().unwrap();
    kept.check(&broker.address(), 0);
}

#[test]
fn a_start_without_the_journals_disk_or_its_setting_is_rejected() {
    let (disk, not_mounted) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    let (mut broker, kept) = killed_broker(launch_with(disk.path()));
    for more in [&[setting(not_mounted.path()).as_str()][..], &[]] {
        let words = rejection(&broker.data_dir(), more);
        assert!(words.contains("journal is missing") && words.contains("mount it and set journal.dir"), "{words}");
    }
    // The way back, as the manual has it.
    fs::rename(disk.path().join("journal"), broker.data_dir().join("journal")).unwrap();
    broker.restart_as(&Broker::launch()).unwrap();
    kept.check(&broker.address(), 0);
}

#[test]
fn a_new_data_directory_does_not_take_the_journal_of_another() {
    let (disk, not_mounted) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    let (mut broker, kept) = killed_broker(launch_with(disk.path()));
    let words = run_to_end(not_mounted.path(), &[&setting(disk.path())]).stderr;
    assert!(words.contains("mount the disk with the data"), "{words}");
    broker.restart().unwrap();
    let words = run_to_end(not_mounted.path(), &[&setting(disk.path())]).stderr;
    assert!(words.contains("give each broker its own"), "{words}");
    kept.check(&broker.address(), 0);
}

#[test]
fn a_link_to_the_journal_is_not_taken_for_a_copy_that_can_be_deleted() {
    let disk = tempfile::tempdir().unwrap();
    let (mut broker, kept) = killed_broker(launch_with(disk.path()));
    let link = broker.data_dir().join("journal");
    std::os::unix::fs::symlink(disk.path().join("journal"), &link).unwrap();
    let words = run_to_end(&broker.data_dir(), &[&setting(disk.path())]).stderr;
    assert!(words.contains("move the older one aside"), "{words}");
    fs::remove_file(link).unwrap();
    broker.restart().unwrap();
    kept.check(&broker.address(), 0);
}

#[test]
fn a_journal_that_was_linked_to_the_disk_moves_there_and_other_files_stay() {
    let disk = tempfile::tempdir().unwrap();
    let (mut broker, kept) = killed_broker(Broker::launch());
    let (linked, link) = (disk.path().join("fast"), broker.data_dir().join("journal"));
    fs::rename(&link, &linked).unwrap();
    std::os::unix::fs::symlink(&linked, &link).unwrap();
    fs::write(linked.join("notes"), "precious").unwrap();
    broker.restart_as(&launch_with(&linked)).unwrap();
    kept.check(&broker.address(), 0);
    assert_eq!(fs::read_to_string(linked.join("notes")).unwrap(), "precious");
}

#[test]
fn a_full_disk_of_the_journal_loses_nothing_and_takes_records_again_with_free_space() {
    let disk = Tmpfs::of_mib(64);
    let (mut broker, mut kept) = killed_broker(launch_with(disk.path()));
    broker.restart().unwrap();
    let ballast = disk.fill();
    let producer = producer(&broker.address(), &[("enable.idempotence", "true")]);
    kept.send(&producer, 0, 500, 60_000);
    broker.process().wait_for_lines("the disk is full", 1, LIMIT).unwrap();
    drop(ballast);
    assert_eq!(kept.settle(flush(&producer)), []);
    kept.check(&broker.address(), 0);
}
