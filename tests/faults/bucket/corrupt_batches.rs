//! Backups of record batches that are corrupt on the broker's disk.

use testkit::process::Cluster;

use super::*;
use crate::kit::files::{flip, named};

const FIRST_SEGMENT: &str = "00000000000000000000.log";

/// Flips a bit in the first record of a stopped broker. A second call undoes that.
fn flip_first_record(broker: &Broker) {
    flip(&named(&broker.data_dir().join("topics/local"), FIRST_SEGMENT)[0], 70);
}

fn filled(launch: Launch) -> Broker {
    let mut broker = launch.start().unwrap();
    command(&broker, "topic create local").run();
    produce(&broker, "local", 0..40);
    broker.stop().unwrap();
    broker
}

#[test]
fn a_batch_that_was_corrupt_before_its_upload_is_reported_and_is_uploaded_again_after_a_repair() {
    let nas = Nas::new();
    let mut broker = filled(Broker::launch());
    flip_first_record(&broker);
    broker.restart_as(&nas.launch()).unwrap();
    wait_for_problem(&broker, "already corrupt on the disk");
    produce(&broker, "local", 40..200);
    broker.stop().unwrap();
    assert!(matches!(nas.remote("verify", &[]), (false, printed) if printed.contains(FIRST_SEGMENT)));
    let drill = nas.restoring().argument("--drill").start().unwrap();
    assert!(drill.printed().contains(FIRST_SEGMENT), "{}", drill.printed());
    assert_eq!(command(&drill, "consume local --offset 40 --no-follow").run(), lines(40..200));

    flip_first_record(&broker);
    broker.restart_as(&nas.launch()).unwrap();
    broker.stop().unwrap();
    assert!(nas.remote("verify", &[]).0);
    assert_eq!(consume(&nas.restoring().start().unwrap(), "local"), lines(0..200));
}

#[test]
fn a_corrupt_batch_does_not_replace_its_good_copy() {
    let nas = Nas::new();
    let mut broker = filled(nas.launch());
    flip_first_record(&broker);
    broker.restart().unwrap();
    produce(&broker, "local", 40..200); // so much that the backup would copy the small start of the file again
    broker.stop().unwrap();
    assert!(nas.remote("verify", &[]).0);
    assert_eq!(consume(&nas.restoring().start().unwrap(), "local"), lines(0..200));
}

#[test]
fn a_corrupt_batch_that_the_backup_finds_is_repaired_from_another_replica_and_uploaded_again() {
    let nas = Nas::new();
    let launch = nas.launch().set("log.scrub.interval.ms", -1);
    let mut cluster = Cluster::start_as(&[launch.clone(), launch.clone(), launch]).unwrap();
    command(cluster.broker(1), "topic create local --replication-factor 3").run();
    produce(cluster.broker(1), "local", 0..40);
    let broker = cluster.broker(3);
    wait_until("the third replica", || !holding(&broker.data_dir(), "local").is_empty() && status(broker).0);
    broker.stop().unwrap();
    flip_first_record(broker);
    fs::remove_dir_all(nas.path().join("brokers/3")).unwrap();
    broker.restart().unwrap();
    for line in ["the backup has no good copy", "replaced by another replica's"] {
        broker.process().wait_for_lines(line, 1, LIMIT).unwrap();
    }
    wait_until("a good backup", || nas.remote("verify", &[]).1.contains("broker 3 can be restored"));
}
