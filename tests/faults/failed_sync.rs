//! An fsync that fails once. The written data may or may not be on the disk, so the broker acknowledges no more records
//! there. Reads still work, and after a restart all acknowledged records are there.

use std::path::PathBuf;

use rdkafka::error::KafkaError;
use support::LIMIT;
use support::librdkafka::{create_topic, producer};
use testkit::process::Broker;

use crate::kit::files::{named, the_one};
use crate::kit::records::KeptRecords;
use crate::kit::strace::Fault;

/// Returns a stopped broker with some records.
fn stopped_broker() -> (Broker, KeptRecords) {
    let mut broker = Broker::launch().set("shards.per.broker", 1).start().unwrap();
    create_topic(&broker.address(), "kept", 1, &[]);
    let mut kept = KeptRecords::of("kept");
    kept.produce(&broker.address(), 0, 100, 100);
    broker.stop().unwrap();
    (broker, kept)
}

/// Starts the broker, and produces records until the fault occurs. Then checks the consequences. `words` are in the
/// broker's log line about the fault.
fn after(fault: &Fault, broker: &mut Broker, mut kept: KeptRecords, words: &str) {
    let launch = Broker::launch().set("journal.checkpoint.bytes", 1 << 20);
    broker.restart_as(&fault.fails(&launch)).unwrap();
    let producer = producer(&broker.address(), &[("retries", "0"), ("linger.ms", "0")]);
    let mut rejected = Vec::new();
    while rejected.is_empty() {
        rejected = kept.try_produce(&producer, 0, 1, 40_000);
        assert!(kept.count(0) < 1000, "nothing fails");
    }
    broker.process().wait_for_lines(words, 1, LIMIT).unwrap();
    let errors = kept.try_produce(&producer, 0, 20, 100);
    assert_eq!(errors.len(), 20, "nothing is acknowledged after a failed fsync");
    rejected.extend(errors);
    assert!(rejected.iter().all(is_retriable), "{rejected:?}");
    kept.check(&broker.address(), 0);

    broker.restart().unwrap();
    kept.check(&broker.address(), 0);
    kept.produce(&broker.address(), 0, 10, 100);
    kept.check(&broker.address(), 0);
}

fn is_retriable(error: &KafkaError) -> bool {
    use rdkafka::types::RDKafkaErrorCode::{KafkaStorageError, NotLeaderForPartition};
    matches!(error, KafkaError::MessageProduction(KafkaStorageError | NotLeaderForPartition))
}

#[test]
fn after_a_failed_fsync_of_the_journal_nothing_is_acknowledged_until_a_restart() {
    let (mut broker, kept) = stopped_broker();
    // Only the journal's thread makes this many calls.
    let fault = Fault::at("fdatasync", 25);
    after(&fault, &mut broker, kept, "the journal failed");
}

#[test]
fn after_a_failed_fsync_of_a_segment_nothing_is_acknowledged_until_a_restart() {
    let (mut broker, kept) = stopped_broker();
    let fault = Fault::at("fdatasync", 1).on(named(&broker.data_dir(), ".log"));
    after(&fault, &mut broker, kept, "a checkpoint could not be synced");
}

#[test]
fn after_a_failed_fsync_of_a_manifest_nothing_is_acknowledged_until_a_restart() {
    let (mut broker, kept) = stopped_broker();
    let fault = Fault::at("fdatasync", 1).on([next_manifest(&broker)]);
    after(&fault, &mut broker, kept, "a checkpoint could not be synced");
}

#[test]
fn a_manifest_that_could_not_be_synced_while_it_was_a_draft_is_written_again() {
    let (mut broker, mut kept) = stopped_broker();
    let draft = next_manifest(&broker).with_extension("new");
    let launch = Broker::launch().set("journal.checkpoint.bytes", 1 << 20);
    broker.restart_as(&Fault::at("fdatasync", 1).on([draft]).fails(&launch)).unwrap();
    kept.produce(&broker.address(), 0, 100, 40_000);
    broker.process().wait_for_lines("Input/output error", 1, LIMIT).unwrap();
    kept.produce(&broker.address(), 0, 100, 40_000);
    broker.kill().unwrap();
    broker.restart().unwrap();
    kept.check(&broker.address(), 0);
}

/// Returns the path of the manifest that the shard's next checkpoint creates.
fn next_manifest(broker: &Broker) -> PathBuf {
    let present = the_one(&broker.data_dir().join("groups/1"), "manifest-");
    let (stem, number) = present.to_str().unwrap().rsplit_once('-').unwrap();
    let number: u64 = number.parse().unwrap();
    PathBuf::from(format!("{stem}-{:020}", number + 1))
}
