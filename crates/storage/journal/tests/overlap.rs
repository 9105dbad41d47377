//! Tests of writes during a sync.

use std::io;
use std::path::Path;
use std::time::Duration;

use crate::history::{DIR, and_wait, in_one_thread, new_disk, open, open_with_delay};
use bytes::Bytes;
use disk::SimDisk;
use journal::{Entry, EntryId, Journal, Options};
use model::RaftGroupId;
use tokio::sync::oneshot;
use tokio::time::{Instant, sleep};

const GROUP: RaftGroupId = RaftGroupId(1);
const LARGE: usize = 10_000;
const SYNC_MS: u64 = 100;
const MOMENT: Duration = Duration::from_millis(1);

type Answer = oneshot::Receiver<io::Result<()>>;

fn options() -> Options {
    let file_bytes = 256 << 10;
    Options { write_ahead_bytes: Some(LARGE as u64), file_bytes, first_file_bytes: file_bytes, ..Options::default() }
}

/// Opens a journal whose next file is ready.
async fn journal(disk: &SimDisk) -> Journal {
    let (journal, _) = open_with_delay(disk, options(), SYNC_MS).unwrap();
    sleep(Duration::from_millis(2 * SYNC_MS)).await;
    journal
}

/// Appends an entry, and lets the writer run.
async fn append(journal: &Journal, index: u64, bytes: usize) -> Answer {
    let entry = Entry { id: EntryId { term: 1, node: 1, index }, kind: Entry::NORMAL, payload: vec![7; bytes].into() };
    let (done, answer) = oneshot::channel();
    journal.group(GROUP).append(vec![entry], Box::new(|result| drop(done.send(result))));
    sleep(MOMENT).await;
    answer
}

#[test]
fn only_large_writes_are_made_during_a_sync_and_they_wait_for_the_next_one() {
    in_one_thread(async {
        let disk = new_disk(1);
        let (journal, begun) = (journal(&disk).await, Instant::now());
        let first = append(&journal, 0, LARGE).await;
        let before = disk.mutations();
        let small = append(&journal, 1, 10).await;
        assert_eq!(disk.mutations(), before);
        let large = append(&journal, 2, LARGE).await;
        assert_eq!(disk.mutations(), before + 1);
        for (answer, syncs) in [(first, 1), (small, 2), (large, 2)] {
            answer.await.unwrap().unwrap();
            assert_eq!(begun.elapsed().as_millis() as u64 / SYNC_MS, syncs);
        }
        let mut alone = append(&journal, 3, 10).await;
        assert!(alone.try_recv().is_ok(), "the writer syncs it itself");
    });
}

#[test]
fn a_failed_sync_fails_the_writes_after_it_too() {
    in_one_thread(async {
        let disk = new_disk(1);
        let journal = journal(&disk).await;
        disk.fail_syncs("journal", 1);
        for answer in [append(&journal, 0, LARGE).await, append(&journal, 1, LARGE).await] {
            assert!(answer.await.unwrap().is_err());
        }
    });
}

#[test]
fn a_stop_waits_for_the_writes_of_both_syncs() {
    in_one_thread(async {
        let disk = new_disk(1);
        let journal = journal(&disk).await;
        let answers = [append(&journal, 0, LARGE).await, append(&journal, 1, LARGE).await];
        journal.shutdown().await;
        answers.into_iter().for_each(|mut answer| answer.try_recv().unwrap().unwrap());
    });
}

#[test]
fn a_new_file_repeats_a_vote_whose_sync_was_still_running() {
    let disk = new_disk(1);
    in_one_thread(async {
        let journal = journal(&disk).await;
        let log = journal.group(GROUP);
        and_wait(|done| log.save_vote(Bytes::from("old"), done)).await.unwrap();
        log.save_vote(Bytes::from("new"), Box::new(drop));
        drop(append(&journal, 0, 200 << 10).await);
        append(&journal, 1, 200 << 10).await.await.unwrap().unwrap();
    });
    in_one_thread(async {
        let (journal, _) = open(&disk.restart(1), options()).unwrap();
        assert_eq!(journal.group(GROUP).state().vote, Some(Bytes::from("new")));
    });
}

#[test]
fn a_flipped_bit_before_the_last_sync_is_detected() {
    let disk = new_disk(1);
    in_one_thread(async {
        let journal = journal(&disk).await;
        drop(append(&journal, 0, LARGE).await);
        append(&journal, 1, LARGE).await.await.unwrap().unwrap();
    });
    let disk = disk.restart(1);
    disk.flip_bit(&Path::new(DIR).join(format!("{:020}.journal", 1)), 4096 + 1000, 0).unwrap();
    in_one_thread(async { assert_eq!(open(&disk, options()).unwrap().1.corruption.len(), 1) });
}
