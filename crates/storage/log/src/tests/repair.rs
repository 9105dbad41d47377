//! Tests of repairing corruption with another replica's batches.

use std::path::Path;

use disk::{Disk, Open, SimDisk};

use super::common::*;
use crate::{CorruptRange, LogSettings, PartitionLog, Repaired};

/// The file of the first of two segments.
const FIRST: &str = "00000000000000000000.log";

const BATCHES: i64 = 8;

fn settings() -> LogSettings {
    LogSettings { segment_bytes: 1000, index_interval_bytes: 300, ..LogSettings::default() }
}

/// Creates two equal replicas with some segments. Also returns the position of the second batch in the first segment,
/// which has several batches.
fn replicas() -> ([SimDisk; 2], [PartitionLog; 2], u64) {
    let disks = [1, 2].map(new_disk);
    let mut second = 0;
    let logs = [0, 1].map(|replica: usize| {
        let log = new_log(&disks[replica], settings());
        second = fill(&log, BATCHES as usize, 150)[0].len() as u64;
        stop(&log);
        log
    });
    assert!(logs[0].segments() > 1);
    (disks, logs, second)
}

/// Repairs all holes in the segment that holds `offset`, with batches of another replica, `max_bytes` at a time.
fn repair(log: &PartitionLog, offset: i64, from: &PartitionLog, max_bytes: usize) -> Result<usize, Repaired> {
    let mut closed = 0;
    while let Some(mut hole) = log.first_hole(offset).unwrap() {
        let mut most = max_bytes;
        loop {
            match log.repair(&hole, &from.read_checked(hole.from, most).unwrap().concat()).unwrap() {
                Repaired::Closed => break,
                Repaired::GoesOn(rest) => hole = rest,
                Repaired::NeedsMore if most < 10_000 => most += max_bytes,
                err => return Err(err),
            }
        }
        closed += 1;
    }
    Ok(closed)
}

fn first() -> std::path::PathBuf {
    Path::new(DIR).join(FIRST)
}

#[test]
fn each_flipped_bit_of_a_batch_is_found_and_repaired() {
    let (disks, [log, other], second) = replicas();
    let good = contents(&disks[0], DIR);
    for at in 0..CORRUPT_BYTES {
        for bit in [0, 7] {
            disks[0].flip_bit(&first(), second + at, bit).unwrap();
            if LEADER_EPOCH.contains(&at) {
                // The sum of the headers shows that one is wrong, and which correction is right.
                assert_eq!(repair(&log, 0, &other, 1), Err(Repaired::DoesNotFit));
                assert_eq!(log.correct_header(0).unwrap(), Some(1));
            }
            let closed = repair(&log, 0, &other, 1);
            assert!(contents(&disks[0], DIR) == good, "byte {at}, bit {bit}: {closed:?}");
        }
    }
    assert!(contents(&disks[0].restart(1), DIR) == good, "it is durable");
}

/// Bytes of a batch that are corrupt: its header and the first bytes of its record.
const CORRUPT_BYTES: u64 = 70;

const LEADER_EPOCH: std::ops::Range<u64> = 12..16;

#[test]
fn a_file_that_was_cut_or_is_gone_gets_back_what_it_lacks() {
    for cut in [None, Some(0), Some(1), Some(100), Some(300), Some(500)] {
        for max_bytes in [1, 400, 10_000] {
            let (disks, [log, other], _) = replicas();
            let good = contents(&disks[0], DIR);
            match cut {
                Some(len) => disks[0].open(&first(), Open::Write).unwrap().set_len(len).unwrap(),
                None => disks[0].remove_file(&first()).unwrap(),
            }
            // Reopen the log as after a start, without open files.
            let (description, _) = log.begin_checkpoint();
            let log = PartitionLog::restore(files(&disks[0]), DIR.into(), settings(), &description);
            assert_eq!(repair(&log, 0, &other, max_bytes), Ok(1), "cut to {cut:?}, {max_bytes} at a time");
            assert_eq!(read(&log, 0, usize::MAX), read(&other, 0, usize::MAX));
            assert!(contents(&disks[0].restart(1), DIR) == good, "cut to {cut:?}, {max_bytes} at a time");
        }
    }
}

#[test]
fn a_hole_that_can_not_be_read_back_is_not_closed() {
    let (disks, [log, other], _) = replicas();
    disks[0].fail_reads(FIRST, 0..1);
    let hole = log.first_hole(0).unwrap().unwrap();
    let batches = other.read_checked(hole.from, 1).unwrap().concat();
    assert!(log.repair(&hole, &batches).is_err());
    disks[0].heal();
    assert_eq!(log.repair(&hole, &batches).unwrap(), Repaired::Closed);
}

#[test]
fn several_holes_are_closed_one_after_another_and_the_other_segments_are_left_alone() {
    let (disks, [log, other], second) = replicas();
    let good = contents(&disks[0], DIR);
    for at in [70, 2 * second + 70] {
        disks[0].flip_bit(&first(), at, 3).unwrap();
    }
    assert_eq!(log.first_hole(BATCHES - 1).unwrap(), None, "another segment");
    assert_eq!(log.first_hole(1).unwrap().map(|CorruptRange { position, from, .. }| (position, from)), Some((0, 0)));
    assert_eq!(repair(&log, 1, &other, 1), Ok(2));
    assert!(contents(&disks[0], DIR) == good);
}

#[test]
fn batches_that_stand_elsewhere_are_not_written_over_good_ones() {
    let (disks, [log, _], second) = replicas();
    disks[0].flip_bit(&first(), second + 70, 3).unwrap();
    let before = contents(&disks[0], DIR);
    // Simulate a compaction, which has made the batch smaller.
    let elsewhere = new_log(&new_disk(3), settings());
    fill(&elsewhere, BATCHES as usize, 149);
    assert_eq!(repair(&log, 0, &elsewhere, 1), Err(Repaired::DoesNotFit));
    let hole = log.first_hole(0).unwrap().unwrap();
    assert_eq!(
        log.repair(&hole, b"no batch at all, but as many bytes as the header of one would have").unwrap(),
        Repaired::DoesNotFit
    );
    assert!(contents(&disks[0], DIR) == before);
}
