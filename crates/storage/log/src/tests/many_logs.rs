//! Tests of the disk operations that a busy log costs, which decide the throughput with thousands of partitions.

use std::sync::Arc;

use disk::{Disk, Open, SimDisk};

use super::common::*;
use crate::{FileCache, LogSettings, PartitionLog};

/// A batch of this size gets an entry in both indexes.
const INDEXED_BYTES: usize = 5000;

/// Returns the operations of a kind that `work` has caused.
fn count(disk: &SimDisk, kind: &str, work: impl FnOnce()) -> usize {
    let before = disk.operations().len();
    work();
    disk.operations()[before..].iter().filter(|operation| operation.kind == kind).count()
}

fn logs(files: &Arc<FileCache>, count: usize) -> Vec<PartitionLog> {
    let log =
        |index| PartitionLog::create(files.clone(), format!("topics/t/{index}").into(), LogSettings::default(), 0);
    (0..count).map(log).collect()
}

fn append_next(log: &PartitionLog) {
    append(log, &batch(log.log_end(), 1, 1000 + log.log_end(), INDEXED_BYTES));
}

#[test]
fn a_checkpoint_syncs_an_index_only_after_32_new_entries() {
    let disk = new_disk(1);
    let log = new_log(&disk, LogSettings::default());
    let syncs = count(&disk, "sync", || {
        for _ in 0..20 {
            (0..4).for_each(|_| append_next(&log));
            log.files.write_buffers();
            log.begin_checkpoint().1.run().unwrap();
        }
    });
    assert_eq!(syncs, 20 + 2 * 2, "each index is synced after 32 entries");
}

#[test]
fn a_power_cut_at_any_checkpoint_keeps_the_described_files_and_all_index_entries() {
    for seed in 0..100 {
        let mut random = seed;
        let mut below = |limit: u64| {
            random = random * 1_103_515_245 % 2_147_483_647 + 12_345;
            (random >> 8) % limit
        };
        let (mut disk, intact_disk) = (new_disk(seed), new_disk(seed));
        let settings = LogSettings { segment_bytes: 300_000, ..LogSettings::default() };
        let (mut log, intact) = (new_log(&disk, settings.clone()), new_log(&intact_disk, settings.clone()));
        for _ in 0..12 {
            for _ in 0..below(25) {
                append_next(&log);
                append_next(&intact);
            }
            (0..below(3)).for_each(|_| log.files.write_buffers());
            let (description, job) = log.begin_checkpoint();
            (0..below(3)).for_each(|_| log.files.write_buffers());
            job.run().unwrap();
            if below(2) == 0 {
                (0..below(40)).for_each(|_| append_next(&log)); // not replayed
                disk = disk.restart(seed);
                for file in description.files(DIR.as_ref()) {
                    assert!(disk.open(&file.path, Open::Read).unwrap().len().unwrap() >= file.bytes, "seed {seed}");
                }
                log = PartitionLog::restore(files(&disk), DIR.into(), settings.clone(), &description);
                let rebuilds = count(&disk, "set_len", || drop(read(&log, log.log_end() / 2, 1)));
                assert_eq!(rebuilds, 0, "seed {seed}");
            }
        }
        assert_eq!(stop(&log), stop(&intact), "seed {seed}");
        assert!(contents(&disk, DIR) == contents(&intact_disk, DIR), "seed {seed}");
    }
}

#[test]
fn only_the_logs_without_a_descriptor_make_appends_wait_for_a_sync() {
    let disk = new_disk(1);
    let logs = logs(&FileCache::with_buffer_memory(Arc::new(disk.clone()), 95, 0), 100);
    let syncs = count(&disk, "sync", || (0..10).for_each(|_| logs.iter().for_each(append_next)));
    assert!((50..=110).contains(&syncs), "{syncs} of 1,000 appends");
}

#[test]
fn buffers_are_written_behind_before_their_memory_runs_out() {
    let disk = new_disk(1);
    let files = FileCache::with_buffer_memory(Arc::new(disk.clone()), 100, 1 << 20);
    files.write_behind().enable(|| {});
    let logs = logs(&files, 100);
    for log in logs.iter().cycle().take(2000) {
        assert_eq!(count(&disk, "write", || append_next(log)), 0);
        while files.write_behind().write_next() {}
    }
}

#[test]
fn readers_keep_a_bounded_number_of_indexes_open() {
    let disk = new_disk(1);
    let files = FileCache::with_buffer_memory(Arc::new(disk.clone()), 16, 0);
    let logs = logs(&files, 10);
    for log in &logs {
        (0..5).for_each(|_| append_next(log));
        stop(log);
        assert_eq!(read(log, 2, 1), batch(2, 1, 1002, INDEXED_BYTES));
    }
    assert!(files.open.index_slot().is_none());
    logs[1].delete_all_files().unwrap();
    assert!(files.open.index_slot().is_some(), "the first two logs had the slots");
}

#[test]
fn an_index_that_is_removed_under_a_reader_is_rebuilt_once() {
    let disk = new_disk(1);
    let log = new_log(&disk, LogSettings::default());
    (0..5).for_each(|_| append_next(&log));
    stop(&log);
    read(&log, 2, 1);
    disk.remove_file(&path("00000000000000000000.index")).unwrap();
    (0..35).for_each(|_| append_next(&log));
    stop(&log);
    let check = |offset| assert_eq!(read(&log, offset, 1), batch(offset, 1, 1000 + offset, INDEXED_BYTES));
    assert_eq!(count(&disk, "set_len", || (3..40).rev().for_each(check)), 2, "once for each index");
}

#[test]
fn index_entries_without_their_directory_do_not_keep_a_log_from_being_copied() {
    let disk = new_disk(1);
    let log = new_log(&disk, LogSettings::default());
    (0..5).for_each(|_| append_next(&log));
    let (description, job) = log.begin_checkpoint();
    job.run().unwrap();
    log.delete_all_files().unwrap();
    let log = PartitionLog::restore(files(&disk), DIR.into(), LogSettings::default(), &description);
    assert_eq!(log.describe().unwrap().next_offset, 5);
}
