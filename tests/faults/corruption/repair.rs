//! `tidelog repair`, which makes a corrupt shard usable again. Only with `--accept-loss` it gives up the records that
//! the journal can't return.

use std::process::{Command, Stdio};

use support::LIMIT;
use support::librdkafka::create_topic;
use testkit::process::{Broker, Child, Finished, binary};

use super::journal::place_of;
use super::{killed_broker, launch, stopped_broker};
use crate::kit::files::{Snapshot, flip, the_one};
use crate::kit::records::{KeptRecords, bounds};

/// Runs `tidelog repair` on a broker's directory.
pub(super) fn repair(broker: &Broker, more: &[&str]) -> Finished {
    let mut command = Command::new(binary());
    command.args(["repair", "--data-dir"]).arg(broker.data_dir()).args(more).stdin(Stdio::null());
    Child::spawn(&mut command).unwrap().finish(LIMIT).unwrap()
}

/// Parses the command's output: the new end of a partition, and the number of records known to be lost.
fn reported(repaired: &Finished, partition: i32) -> Option<(i64, usize)> {
    let rows = repaired.stdout.lines().map(|line| line.split('\t').collect::<Vec<_>>());
    let row = rows.into_iter().find(|row| row[1] == "kept" && row[2] == partition.to_string())?;
    Some((row[3].parse().unwrap(), row[4].parse().unwrap()))
}

/// The 51st record of the second series to partition 0, after 150 others.
const VALUE: &str = "kept-250.......";

fn check(broker: &Broker, kept: &KeptRecords) {
    kept.check(&broker.address(), 0);
    kept.check(&broker.address(), 1);
}

#[test]
fn repair_finds_a_corrupt_manifest_of_the_controller() {
    let (broker, _) = stopped_broker();
    let manifest = the_one(&broker.data_dir().join("groups/0"), "manifest");
    let bytes = std::fs::metadata(&manifest).unwrap().len();
    for at in [0, bytes / 2, bytes - 1] {
        flip(&manifest, at);
        let found = repair(&broker, &[]);
        assert!(!found.status.success() && found.stderr.contains("the controller's replica"), "{at}: {found:?}");
        assert_eq!(found.stderr.matches("restore").count(), 1, "{at}: {found:?}");
        flip(&manifest, at);
    }
}

#[test]
fn repair_reports_lost_records_before_it_gives_them_up() {
    let (mut broker, mut kept) = killed_broker();
    let sound = repair(&broker, &["--accept-loss"]);
    assert!(sound.status.success() && sound.stderr.contains("no shard is corrupt"), "{sound:?}");
    assert_eq!(sound.stdout, "");

    let (file, at, _) = place_of(&broker, VALUE);
    flip(&file, at);
    let found = repair(&broker, &[]);
    assert_eq!(found.status.code(), Some(1), "{found:?}");
    assert!(found.stderr.contains(&format!("{} is corrupt at byte", file.display())), "{found:?}");
    assert!(found.stderr.contains("1 entries can't be read") && found.stderr.contains("--accept-loss"), "{found:?}");
    let (end, known) = reported(&found, 0).unwrap();
    assert!((101..=150).contains(&end), "{end}");
    assert!((1..=10).contains(&(200 - known as i64 - end)), "all but the batch that can't be read: {found:?}");
    assert_eq!(reported(&found, 1), None, "another shard's");

    // The command has deleted nothing: after the bytes are restored, all records are there.
    flip(&file, at);
    broker.restart().unwrap();
    check(&broker, &kept);
    let rejected = repair(&broker, &["--accept-loss"]);
    assert!(rejected.status.code() == Some(1) && rejected.stderr.contains("in use"), "{rejected:?}");
    broker.kill().unwrap();

    flip(&file, at);
    // The other shard continues meanwhile, in other files of the journal.
    broker.restart_as(&launch().set("journal.file.bytes", 1 << 20)).unwrap();
    kept.produce(&broker.address(), 1, 500, 8000);
    broker.stop().unwrap();
    let accepted = repair(&broker, &["--accept-loss"]);
    assert!(accepted.status.success() && accepted.stderr.contains("can be started"), "{accepted:?}");
    assert_eq!(reported(&accepted, 0), Some((end, known)), "as was said");
    assert!(repair(&broker, &[]).status.success());

    kept.forget_from(0, end);
    for _ in 0..2 {
        broker.restart().unwrap();
        check(&broker, &kept);
        kept.produce(&broker.address(), 0, 20, 100);
        kept.produce(&broker.address(), 1, 20, 100);
        check(&broker, &kept);
        broker.stop().unwrap();
    }
    broker.restart().unwrap();
    check(&broker, &kept);
    assert_eq!(bounds(&broker.address(), "kept", 0), (0, end + 40));
}

#[test]
fn repair_reports_the_records_of_a_topic_that_was_created_after_the_corrupt_entry() {
    let (mut broker, _) = killed_broker();
    broker.restart().unwrap();
    KeptRecords::of("kept").produce(&broker.address(), 0, 1000, 100);
    create_topic(&broker.address(), "later", 2, &[]);
    for partition in [0, 1] {
        KeptRecords::of("later").produce(&broker.address(), partition, 30, 100);
    }
    broker.kill().unwrap();
    let (file, at, _) = place_of(&broker, "kept-900.......");
    flip(&file, at);
    let found = repair(&broker, &[]);
    assert!(found.stdout.lines().any(|row| row.contains("\tlater\t") && row.ends_with("\t0\t30")), "{found:?}");
}

#[test]
fn a_corrupt_entry_that_a_checkpoint_has_made_needless_costs_nothing() {
    let (mut broker, kept) = killed_broker();
    let (file, at, _) = place_of(&broker, VALUE);
    broker.restart().unwrap();
    broker.stop().unwrap();
    flip(&file, at);
    // A clean stop has purged the corrupt entry. No shard needs it any more, so nothing is corrupt.
    assert!(repair(&broker, &[]).stderr.contains("no shard is corrupt"));
    broker.restart().unwrap();
    check(&broker, &kept);
}

#[test]
fn repair_reports_a_corrupt_manifest_and_changes_nothing() {
    let (mut broker, kept) = stopped_broker();
    for (group, at, words) in [("groups/1", 8, "restore the file"), ("groups/1", 30, "restore")] {
        let manifest = the_one(&broker.data_dir().join(group), "manifest-");
        flip(&manifest, at);
        let topics = Snapshot::of(&broker.data_dir().join("topics"));
        let found = repair(&broker, &["--accept-loss"]);
        assert!(found.status.code() == Some(1) && found.stderr.contains(words), "{found:?}");
        topics.assert_same(&Snapshot::of(&broker.data_dir().join("topics")));
        flip(&manifest, at);
    }
    broker.restart().unwrap();
    check(&broker, &kept);
}
