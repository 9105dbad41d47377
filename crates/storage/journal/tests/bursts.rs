//! Tests of `durability=relaxed` with entries that are purged before they are synced.

use std::io;
use std::time::Duration;

use crate::history::{Contents, and_wait, in_one_thread, new_disk, open, open_with_delay, options};
use bytes::Bytes;
use disk::SimDisk;
use journal::{Done, Entry, EntryId, Journal, JournalError, Options};
use model::RaftGroupId;

const VOTER: RaftGroupId = RaftGroupId(1);
const BUSY: RaftGroupId = RaftGroupId(2);

/// The entries between two purges. Three fill a file.
const CYCLE: u64 = 15;

const INTERVAL: Duration = Duration::from_secs(5);

fn bursts() -> Options {
    Options { sync_interval: INTERVAL, spare_files: 8, ..options(false) }
}

fn entry(index: u64) -> Entry {
    Entry { id: EntryId { term: 1, node: 1, index }, kind: Entry::NORMAL, payload: vec![index as u8; 15_000].into() }
}

/// Makes a request, and waits for it and for the background work that it causes.
async fn request(make: impl FnOnce(Done)) -> io::Result<()> {
    let result = tokio::time::timeout(Duration::from_secs(3), and_wait(make)).await?;
    tokio::time::sleep(Duration::from_millis(1)).await;
    result
}

async fn vote(journal: &Journal) -> io::Result<()> {
    request(|done| journal.group(VOTER).save_vote(Bytes::from_static(b"vote"), done)).await
}

/// Appends entries. After each cycle, purges all but the last four, as a checkpoint does while more arrive.
async fn append(journal: &Journal, count: u64) -> io::Result<()> {
    let log = journal.group(BUSY);
    let first = log.state().last.map_or(0, |id| id.index + 1);
    for index in first..first + count {
        request(|done| log.append(vec![entry(index)], done)).await?;
        if index % CYCLE == CYCLE - 1 {
            request(|done| log.purge(entry(index - 4).id, done)).await?;
        }
    }
    Ok(())
}

/// Checks that the journal has the vote and correct entries. Returns the number of entries that were ever appended, or
/// `None` if the planned power cut has struck during the recovery.
fn recover(disk: &SimDisk) -> Option<u64> {
    in_one_thread(async {
        let (journal, recovery) = match open(disk, bursts()) {
            Err(JournalError::Io { .. }) if disk.crashed() => return None,
            opened => opened.unwrap(),
        };
        assert_eq!(recovery.corruption, [], "a power cut is no corruption");
        assert!(journal.group(VOTER).state().vote.is_some(), "the vote is lost");
        if disk.crashed() {
            return None;
        }
        let contents = Contents::read(&journal.group(BUSY));
        assert!(contents.entries.iter().all(|(index, found)| *found == entry(*index)));
        Some(contents.last.map_or(0, |id| id.index + 1))
    })
}

/// Votes, and appends entries until the power is cut at this operation.
fn burst_until(operation: u64, delay_ms: u64) -> SimDisk {
    let disk = new_disk(operation);
    in_one_thread(async {
        let (journal, _) = open_with_delay(&disk, bursts(), delay_ms).unwrap();
        vote(&journal).await.unwrap();
        disk.crash_at(operation);
        assert!(append(&journal, 4 * CYCLE).await.is_ok() || disk.crashed());
    });
    disk
}

#[test]
fn a_power_cut_at_every_operation_keeps_the_vote_and_is_no_corruption() {
    for delay_ms in [0, 5] {
        let disks = (1..).map(|operation| burst_until(operation, delay_ms)).take_while(SimDisk::crashed);
        let recovered = disks.map(|disk| (0..6).for_each(|seed| assert!(recover(&disk.restart(seed)).is_some())));
        assert!(recovered.count() > 100, "the script has too few operations");
    }
}

#[test]
fn a_second_power_cut_during_the_recovery_keeps_the_vote() {
    for (operation, seed) in (20..120).step_by(7).flat_map(|operation| (0..4).map(move |seed| (operation, seed))) {
        let first = burst_until(operation, 0);
        for second in 1.. {
            let disk = first.restart(seed);
            disk.crash_at(second);
            let has_recovered = recover(&disk).is_some();
            recover(&disk.restart(second)).unwrap();
            if has_recovered {
                break;
            }
        }
    }
}

#[test]
fn a_killed_process_loses_nothing() {
    for count in 1..3 * CYCLE {
        let disk = new_disk(count);
        in_one_thread(async {
            let (journal, _) = open(&disk, bursts()).unwrap();
            vote(&journal).await.unwrap();
            append(&journal, count).await.unwrap();
        });
        assert_eq!(recover(&disk), Some(count));
        assert_eq!(recover(&disk.restart(count)), Some(count), "the start has synced the entries");
    }
}

#[test]
fn purged_files_are_recycled_without_a_sync() {
    let disk = new_disk(1);
    in_one_thread(async {
        let (journal, _) = open(&disk, bursts()).unwrap();
        append(&journal, 3 * CYCLE).await.unwrap();
        let (before, zeroed) = (disk.mutations(), journal.stats().files_zeroed);
        append(&journal, 4 * CYCLE).await.unwrap();
        let syncs = disk.operations().into_iter().filter(|it| it.number > before && it.kind == "sync").count();
        assert_eq!(syncs, 4 * 2, "of the five files of a cycle, two have entries that are not purged");
        assert_eq!(journal.stats().files_zeroed, zeroed);
    });
}

#[test]
fn entries_that_are_not_purged_are_synced_after_the_interval() {
    let disk = new_disk(1);
    in_one_thread(async {
        let (journal, _) = open(&disk, bursts()).unwrap();
        vote(&journal).await.unwrap();
        let syncs = journal.stats().syncs;
        append(&journal, CYCLE - 1).await.unwrap();
        assert_eq!(journal.stats().syncs, syncs);
        tokio::time::sleep(INTERVAL).await;
        assert_eq!(journal.stats().syncs, syncs + 1);
    });
    assert_eq!(recover(&disk.restart(1)), Some(CYCLE - 1));
}

#[test]
fn a_failed_rename_or_sync_of_the_directory_stops_nothing() {
    let purge_failing_at = |operation| {
        let disk = new_disk(operation);
        in_one_thread(async {
            let (journal, _) = open(&disk, bursts()).unwrap();
            vote(&journal).await.unwrap();
            append(&journal, 2 * CYCLE - 1).await.unwrap();
            let before = disk.mutations();
            disk.fail_at(operation);
            request(|done| journal.group(BUSY).purge(entry(2 * CYCLE - 5).id, done)).await.unwrap();
            let failed = disk.operations().into_iter().find(|it| it.number == before + operation).unwrap().kind;
            assert!(!journal.failed());
            (disk.clone(), failed)
        })
    };
    // The purge is written, and two files are synced.
    for (operation, kind) in [(4, "rename"), (5, "sync_dir")] {
        let (disk, failed) = purge_failing_at(operation);
        assert_eq!(failed, kind);
        (0..20).for_each(|seed| assert_eq!(recover(&disk.restart(seed)), Some(2 * CYCLE - 1)));
    }
}

#[test]
fn a_full_disk_keeps_its_files_for_recycling() {
    let disk = new_disk(1);
    in_one_thread(async {
        let (journal, _) = open(&disk, Options { first_file_bytes: 64 << 10, ..bursts() }).unwrap();
        let log = journal.group(BUSY);
        request(|done| log.append(vec![entry(0)], done)).await.unwrap();
        disk.set_capacity(Some(150 << 10));
        for index in 1..3 * CYCLE {
            request(|done| log.append(vec![entry(index)], done)).await.unwrap();
            request(|done| log.purge(entry(index).id, done)).await.unwrap();
        }
    });
}

#[test]
fn a_shutdown_ends_if_its_last_sync_fails() {
    let disk = new_disk(1);
    in_one_thread(async {
        let (journal, _) = open(&disk, bursts()).unwrap();
        append(&journal, 2).await.unwrap();
        disk.fail_syncs("journal", 1);
        tokio::time::timeout(INTERVAL, journal.shutdown()).await.expect("the shutdown hangs");
        assert!(journal.failed());
    });
}
