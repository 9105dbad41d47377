//! Corrupt segments. The broker names the file, and only the records in the corrupt part are lost.

use std::fs;
use std::mem::ManuallyDrop;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use rdkafka::Offset;
use rdkafka::error::KafkaError;
use rdkafka::types::RDKafkaErrorCode;
use support::LIMIT;
use support::librdkafka::reader;
use testkit::process::Broker;

use super::{names, partition_dir, stopped_broker};
use crate::kit::files::{Batch, batches, cut, flip, named};
use crate::kit::records::KeptRecords;

/// The length of a record batch's header.
const HEADER_BYTES: u64 = 61;

/// Returns the error of a consumer that reads from an offset on, and that checks checksums.
///
/// The consumer is never dropped: librdkafka 2.12 continues at a senseless offset after a wrong checksum, and locks
/// itself up forever if it is closed while it resets that offset.
#[track_caller]
fn error_at(broker: &Broker, offset: i64) -> KafkaError {
    let settings = [("check.crcs", "true")];
    let consumer = ManuallyDrop::new(reader(&broker.address(), "kept", 0, Offset::Offset(offset), &settings));
    let deadline = Instant::now() + LIMIT;
    loop {
        assert!(Instant::now() < deadline, "no error at {offset}");
        match consumer.poll(Duration::from_millis(100)) {
            Some(Ok(message)) => panic!("offset {} was read", rdkafka::Message::offset(&message)),
            Some(Err(error)) => return error,
            None => {}
        }
    }
}

/// Returns a segment in the middle, its first offset, and the next segment's first offset.
fn middle_segment(broker: &Broker) -> (PathBuf, i64, i64) {
    let segments = named(&partition_dir(broker, 0), ".log");
    assert!(segments.len() >= 3, "{segments:?}");
    (segments[1].clone(), base_offset(&segments[1]), base_offset(&segments[2]))
}

fn base_offset(segment: impl AsRef<Path>) -> i64 {
    segment.as_ref().file_stem().unwrap().to_str().unwrap().parse().unwrap()
}

fn is_readable(broker: &Broker, offset: i64) -> bool {
    let consumer = reader(&broker.address(), "kept", 0, Offset::Offset(offset), &[]);
    let deadline = Instant::now() + LIMIT;
    loop {
        assert!(Instant::now() < deadline, "no answer at {offset}");
        if let Some(answer) = consumer.poll(Duration::from_millis(100)) {
            return answer.is_ok();
        }
    }
}

/// Checks that all records outside of these offsets are there, and that the partition accepts new records.
#[track_caller]
fn all_but(broker: &Broker, kept: &mut KeptRecords, lost: Range<i64>) {
    kept.check_between(&broker.address(), 0, 0..lost.start);
    kept.produce(&broker.address(), 0, 10, 100);
    kept.check_between(&broker.address(), 0, lost.end..i64::MAX);
    kept.check(&broker.address(), 1);
}

/// Returns a batch in the middle of a segment.
fn middle_batch(segment: &Path) -> Batch {
    let batches = batches(segment);
    assert!(batches.len() >= 5, "{batches:?}");
    batches[batches.len() / 2].clone()
}

#[test]
fn a_flipped_bit_in_a_record_costs_its_batch_alone() {
    let (mut broker, mut kept) = stopped_broker();
    let (segment, ..) = middle_segment(&broker);
    let batch = middle_batch(&segment);
    flip(&segment, batch.at + HEADER_BYTES + 100);
    broker.restart().unwrap();
    let error = error_at(&broker, batch.offsets.start);
    assert_eq!(error, KafkaError::MessageConsumption(RDKafkaErrorCode::InvalidMessage));
    all_but(&broker, &mut kept, batch.offsets);
}

#[test]
fn a_flipped_bit_in_a_batchs_header_is_named_and_costs_no_more_than_the_way_to_the_next_index_entry() {
    let (mut broker, mut kept) = stopped_broker();
    let (segment, _, next_base) = middle_segment(&broker);
    let batch = middle_batch(&segment);
    // These fields are not covered by the checksum: the magic number and the length.
    for at in [16, 8] {
        flip(&segment, batch.at + at);
        broker.restart().unwrap();
        error_at(&broker, batch.offsets.start);
        let (path, byte) = (segment.display().to_string(), format!("at byte {}", batch.at));
        let line = format!("name {path} {byte}");
        broker.process().wait_for_line(&line, LIMIT, |line| names(line, &[&path, &byte])).unwrap();
        let readable_from = (batch.offsets.end..=next_base).find(|offset| is_readable(&broker, *offset)).unwrap();
        all_but(&broker, &mut kept, batch.offsets.start..readable_from);
        assert!(readable_from < next_base, "the rest of the segment can be read");
        broker.stop().unwrap();
        flip(&segment, batch.at + at);
    }
    broker.restart().unwrap();
    kept.check(&broker.address(), 0);
}

#[test]
fn a_wrong_base_offset_is_corrected_and_costs_nothing() {
    let (mut broker, kept) = stopped_broker();
    let (segment, ..) = middle_segment(&broker);
    let batch = middle_batch(&segment);
    let good = fs::read(&segment).unwrap();
    flip(&segment, batch.at + 4);
    broker.restart().unwrap();
    error_at(&broker, batch.offsets.start);
    let words = ["the corrupt header of a batch was corrected"];
    broker.process().wait_for_line(words[0], LIMIT, |line| names(line, &words)).unwrap();
    kept.check(&broker.address(), 0);
    assert!(fs::read(&segment).unwrap() == good);
}

#[test]
fn a_segment_that_was_cut_is_named_and_costs_what_was_cut_off() {
    for which in [1, 2] {
        let (mut broker, mut kept) = stopped_broker();
        let segments = named(&partition_dir(&broker, 0), ".log");
        let (segment, next_base) = (&segments[which], segments.get(which + 1).map_or(600, base_offset));
        let batch = middle_batch(segment);
        cut(segment, batch.at + 100);
        is_lost(&mut broker, &mut kept, segment, batch.offsets.start..next_base);
    }
}

#[test]
fn a_segment_that_is_gone_is_named_and_costs_no_other() {
    for which in [0, 1, 2] {
        let (mut broker, mut kept) = stopped_broker();
        let segments = named(&partition_dir(&broker, 0), ".log");
        let segment = &segments[which];
        fs::remove_file(segment).unwrap();
        // The log ends at 600, where `stopped_broker` has stopped writing.
        let lost = base_offset(segment)..segments.get(which + 1).map_or(600, base_offset);
        is_lost(&mut broker, &mut kept, segment, lost);
    }
}

#[track_caller]
fn is_lost(broker: &mut Broker, kept: &mut KeptRecords, segment: &Path, lost: Range<i64>) {
    broker.restart().unwrap();
    error_at(broker, lost.start);
    let path = segment.display().to_string();
    broker.process().wait_for_line(&format!("name {path}"), LIMIT, |line| names(line, &[&path])).unwrap();
    all_but(broker, kept, lost.clone());
    // The lost offsets stay empty: no other record takes their place.
    broker.kill().unwrap();
    broker.restart().unwrap();
    error_at(broker, lost.start);
    all_but(broker, kept, lost);
}
