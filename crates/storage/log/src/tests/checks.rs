//! Tests of looking for corruption.

use std::path::Path;

use disk::{Disk, SimDisk};

use super::common::*;
use crate::{LogError, LogSettings, PartitionLog};

const FIRST: &str = "00000000000000000000.log";

/// Creates a log with two segments, whose offsets have gaps as after a compaction.
fn log_with_gaps(disk: &SimDisk) -> PartitionLog {
    let settings = LogSettings { segment_bytes: 800, index_interval_bytes: 300, ..LogSettings::default() };
    let log = new_log(disk, settings);
    for (offset, epoch) in [(0, 1), (5, 1), (9, 1), (20, 2), (90, 2), (91, 4)] {
        append(&log, &batch_of_epoch(offset, 1, 1000 + offset, 100, epoch));
    }
    log.begin_checkpoint().1.run().unwrap();
    assert_eq!(log.segments(), 2);
    log
}

/// Checks all segments from the offset on. Returns the number of bytes.
fn check(log: &PartitionLog, mut from: i64, idle_since_ms: i64) -> Result<u64, LogError> {
    let mut bytes = 0;
    while let Some(mut check) = log.check_segment(from, idle_since_ms)? {
        while let Some(read) = check.step(1)? {
            bytes += read;
        }
        let Some(next) = check.next_offset() else { break };
        from = next;
    }
    Ok(bytes)
}

#[test]
fn a_check_finds_each_flipped_bit() {
    let disk = new_disk(1);
    let log = log_with_gaps(&disk);
    let files: Vec<_> = contents(&disk, DIR).into_iter().filter(|(name, _)| name.ends_with(".log")).collect();
    let all: usize = files.iter().map(|(_, bytes)| bytes.len()).sum();
    assert_eq!(check(&log, 0, 0).unwrap(), all as u64);
    for (name, bytes) in &files {
        for at in 0..bytes.len() as u64 {
            let bit = (at % 8) as u8;
            disk.flip_bit(&path(name), at, bit).unwrap();
            assert!(matches!(check(&log, 0, 0), Err(LogError::Corrupt { .. })), "byte {at} of {name}");
            disk.flip_bit(&path(name), at, bit).unwrap();
        }
    }
}

#[test]
fn a_range_of_a_file_is_corrupt_if_it_overlaps_a_corrupt_batch() {
    let disk = new_disk(1);
    let _log = log_with_gaps(&disk);
    let (file, size) = (disk.open(&path(FIRST), disk::Open::Read).unwrap(), batch(0, 1, 1000, 100).len() as u64);
    let log_bytes = file.len().unwrap();
    assert!(log_bytes >= 3 * size);
    disk.flip_bit(&path(FIRST), size + 70, 0).unwrap();
    for start in (0..log_bytes).step_by(size as usize / 4).chain([size, 2 * size]) {
        for end in (start + 1..=log_bytes).step_by(7) {
            let expected = (start < 2 * size && end > size).then_some(size);
            assert_eq!(crate::first_corrupt_batch(&*file, start..end, log_bytes).unwrap(), expected, "{start}..{end}");
        }
    }
}

#[test]
fn a_wrong_offset_or_epoch_is_corrected_without_another_replica() {
    let disk = new_disk(1);
    let log = log_with_gaps(&disk);
    let good = contents(&disk, DIR);
    let second = batch(0, 1, 1000, 100).len() as u64;
    for bit in (0..64).chain(96..128) {
        disk.flip_bit(&path(FIRST), second + bit / 8, (bit % 8) as u8).unwrap();
        assert_eq!(log.correct_header(0).unwrap(), Some(5), "bit {bit}");
        assert!(contents(&disk, DIR) == good, "bit {bit}");
    }
    assert_eq!(log.correct_header(0).unwrap(), None, "nothing is left to correct");
    assert!(contents(&disk.restart(1), DIR) == good, "it is durable");
}

#[test]
fn corruption_that_can_not_be_repaired_is_kept_from_readers_until_it_is_gone() {
    let disk = new_disk(1);
    let log = new_log(&disk, LogSettings { segment_bytes: 800, ..LogSettings::default() });
    let batches = fill(&log, 8, 100);
    log.begin_checkpoint().1.run().unwrap();
    let flip = || disk.flip_bit(&path(FIRST), 2 * batches[0].len() as u64 + 100, 3).unwrap();
    flip();
    let hole = 2..3;
    log.fence_corruption(0).unwrap();
    assert_eq!(log.corrupt_ranges(), std::slice::from_ref(&hole));
    assert_eq!(log.corrupt_ranges(), [hole]);
    assert_eq!(read(&log, 0, usize::MAX), batches[..2].concat());
    assert!(matches!(log.read(2, usize::MAX, true), Err(LogError::Corrupt { from: 2, to: 3, .. })));
    assert_eq!(read(&log, 3, usize::MAX), batches[3..].concat());
    flip();
    check(&log, 0, 0).unwrap();
    assert_eq!((log.corrupt_ranges(), read(&log, 0, usize::MAX)), (Vec::new(), batches.concat()));
}

#[test]
fn an_active_segment_is_checked_once_nobody_appends_to_it() {
    let disk = new_disk(1);
    let log = new_log(&disk, LogSettings::default());
    let first = batch(0, 1, 0, 100);
    append_at(&log, &first, 5000).unwrap();
    assert!(log.check_segment(0, 4999).unwrap().is_none());
    assert_eq!(check(&log, 0, 5000).unwrap(), first.len() as u64, "the write buffer was written to the file");
}

#[test]
fn a_segment_of_an_earlier_version_gets_its_sum_at_the_first_check() {
    let disk = new_disk(1);
    let log = log_with_gaps(&disk);
    let (description, _) = log.begin_checkpoint();
    let mut earlier = description.clone();
    earlier.segments.iter_mut().for_each(|segment| segment.header_sum = None);
    let log = PartitionLog::restore(files(&disk), DIR.into(), LogSettings::default(), &earlier);
    check(&log, 0, 0).unwrap();
    assert_eq!(log.begin_checkpoint().0, description);
}

#[test]
fn a_missing_file_is_corruption() {
    let disk = new_disk(1);
    let log = log_with_gaps(&disk);
    disk.remove_file(&Path::new(DIR).join(FIRST)).unwrap();
    assert!(matches!(check(&log, 0, 0), Err(LogError::Corrupt { from: 0, .. })));
}
