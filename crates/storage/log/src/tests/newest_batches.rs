//! Tests of the newest batches, which are in memory and not in files yet.

use disk::{Disk, SimDisk};

use super::common::*;
use crate::{LogSettings, PartitionLog};

fn writes(disk: &SimDisk) -> usize {
    disk.operations().iter().filter(|operation| operation.kind == "write").count()
}

#[test]
fn small_batches_are_written_together_and_read_before() {
    let disk = new_disk(1);
    let log = new_log(&disk, LogSettings::default());
    let batches = fill(&log, 1000, 100);
    assert_eq!(writes(&disk), 0);
    assert_eq!(read(&log, 0, usize::MAX), batches.concat());
    assert_eq!(read(&log, 990, 1), batches[990]);
    assert_eq!(log.offset_for_timestamp(1500).unwrap().unwrap().offset, 500);
    log.begin_checkpoint().1.run().unwrap();
    assert_eq!(writes(&disk), 3, "one for each file of the segment");
}

#[test]
fn a_read_continues_from_the_files_to_memory() {
    let disk = new_disk(1);
    let log = new_log(&disk, LogSettings::default());
    let mut batches = fill(&log, 10, 100);
    log.begin_checkpoint().1.run().unwrap();
    batches.extend(fill(&log, 10, 100));
    for from in 0..20 {
        for count in 1..=20 - from {
            let expected = batches[from..from + count].concat();
            assert_eq!(read(&log, from as i64, expected.len()), expected);
        }
        assert_eq!(log.read_checked(from as i64, usize::MAX).unwrap(), batches[from..]);
    }
}

#[test]
fn full_buffers_are_written_behind_the_appends_and_their_index_entries_together() {
    let disk = new_disk(1);
    let log = new_log(&disk, LogSettings::default());
    let behind = log.files.write_behind();
    behind.enable(|| {});
    let mut batches = Vec::new();
    for round in 0..4 {
        batches.extend(fill(&log, 10, 40_000));
        assert_eq!(writes(&disk), round, "the appends have written nothing");
        assert_eq!(read(&log, 0, usize::MAX), batches.concat());
        assert!(behind.write_next() && !behind.write_next());
        assert_eq!(file(&disk, &path("00000000000000000000.log")), batches.concat());
    }
    assert_eq!(writes(&disk), 4 + 2, "each of the two indexes is written after 32 entries");
    for from in [0, 9, 10, 31, 39] {
        assert_eq!(read(&log, from as i64, 1), batches[from]);
    }
}

#[test]
fn an_append_writes_the_buffer_itself_if_nobody_else_does() {
    let disk = new_disk(1);
    let log = new_log(&disk, LogSettings::default());
    log.files.write_behind().enable(|| {});
    let batches = fill(&log, 60, 40_000);
    assert_eq!(file(&disk, &path("00000000000000000000.log")), batches[..53].concat(), "2 MiB, and the next batch");
    assert_eq!(read(&log, 0, usize::MAX), batches.concat());
}

#[test]
fn a_log_that_has_become_idle_gives_the_memory_of_its_full_buffer_back() {
    let disk = new_disk(1);
    let files = crate::FileCache::with_buffer_memory(std::sync::Arc::new(disk.clone()), 8, 512 << 10);
    files.write_behind().enable(|| {});
    let log = |name: &str| PartitionLog::create(files.clone(), name.into(), LogSettings::default(), 0);
    let (idle, busy) = (log("topics/t/1"), log("topics/t/2"));
    fill(&idle, 1, 300_000);
    assert!(files.write_behind().write_next());
    files.write_buffers();
    let before = writes(&disk);
    fill(&busy, 1, 300_000);
    assert_eq!(writes(&disk), before);
}

#[test]
fn the_tails_of_all_logs_are_written_when_the_broker_asks() {
    let disk = new_disk(1);
    let log = new_log(&disk, LogSettings::default());
    let files = log.files.clone();
    for _ in 0..3 {
        assert!(!files.has_buffered());
        fill(&log, 10, 100);
        assert!(files.has_buffered());
        files.write_buffers();
        assert_eq!(file(&disk, &path("00000000000000000000.log")), read(&log, 0, usize::MAX));
        files.write_buffers();
    }
    fill(&log, 10, 100);
    log.delete_all_files().unwrap();
    files.write_buffers();
    assert!(!disk.exists(DIR.as_ref()).unwrap());
}

#[test]
fn logs_that_share_too_little_memory_write_earlier() {
    let disk = new_disk(1);
    let files = crate::FileCache::with_buffer_memory(std::sync::Arc::new(disk.clone()), 8, 4 << 10);
    let log = |number: u32| {
        PartitionLog::create(files.clone(), format!("topics/t/{number}").into(), LogSettings::default(), 0)
    };
    let logs = [1, 2, 3].map(log);
    for _ in 0..10 {
        for log in &logs {
            fill(log, 5, 100);
        }
    }
    assert!((10..60).contains(&writes(&disk)), "{}", writes(&disk));
    drop(logs);
    let alone = log(4);
    let before = writes(&disk);
    fill(&alone, 20, 100);
    assert_eq!(writes(&disk), before, "logs that are gone have given their memory back");
}
