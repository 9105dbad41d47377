//! Tests of corruption to synced bytes. The journal must always report it. A corrupt Raft group is fenced: it rejects
//! requests, while the other groups continue.

use std::io::{ErrorKind, IoSlice};
use std::path::{Path, PathBuf};

use crate::history::{Contents, DIR, Histories, IDENTITY, Rng, and_wait, in_one_thread, new_disk, open, options};
use bytes::Bytes;
use disk::{Disk, Open, SimDisk};
use journal::{Entry, EntryId, Journal, JournalError, Options};
use model::RaftGroupId;
use tokio::sync::oneshot;

const A: RaftGroupId = RaftGroupId(1);
const B: RaftGroupId = RaftGroupId(2);

/// The position of the first write.
const FIRST_WRITE: u64 = 4096;

fn path(generation: u32) -> PathBuf {
    Path::new(DIR).join(format!("{generation:020}.journal"))
}

fn entry(index: u64) -> Entry {
    let id = EntryId { term: 1, node: 1, index };
    Entry { id, kind: Entry::NORMAL, payload: Bytes::from(format!("payload {index}")) }
}

/// Appends entries one by one, so that each has a write and its own page.
async fn append_each(journal: &Journal, group: RaftGroupId, indexes: std::ops::Range<u64>) {
    for index in indexes {
        and_wait(|done| journal.group(group).append(vec![entry(index)], done)).await.unwrap();
    }
}

/// Creates a journal with the entries 0 to 4 of group A and then 0 to 4 of group B, each in its own page.
fn ten_entries() -> SimDisk {
    let disk = new_disk(1);
    in_one_thread(async {
        let (journal, _) = open(&disk, Options::default()).unwrap();
        append_each(&journal, A, 0..5).await;
        append_each(&journal, B, 0..5).await;
    });
    disk.restart(1)
}

/// Opens the journal, uses it, and stops it cleanly.
fn run_and_stop(disk: &SimDisk, options: &Options, work: impl AsyncFnOnce(&Journal)) {
    in_one_thread(async {
        let (journal, _) = open(disk, options.clone()).unwrap();
        work(&journal).await;
        journal.shutdown().await;
    });
}

/// The position of the payload in the page of a write with one record: after the head and the record.
const PAYLOAD: u64 = 64 + 40;

#[test]
fn a_bad_payload_fences_its_group_and_no_other() {
    let disk = ten_entries();
    disk.flip_bit(&path(1), FIRST_WRITE + 2 * 4096 + PAYLOAD + 3, 5).unwrap();
    in_one_thread(async {
        let (journal, recovery) = open(&disk, Options::default()).unwrap();
        let [corruption] = &recovery.corruption[..] else { panic!("{recovery:?}") };
        assert_eq!(
            (corruption.group, corruption.position, &corruption.file),
            (Some(A), FIRST_WRITE + 2 * 4096, &path(1))
        );
        assert!(
            corruption.to_string().contains("shard-1") && corruption.to_string().contains("entry 2"),
            "{corruption}"
        );

        let fenced = journal.group(A);
        assert_eq!(fenced.corruption().as_ref(), Some(corruption));
        let (done, durable) = oneshot::channel();
        fenced.append(vec![entry(5)], Box::new(|result| done.send(result).unwrap()));
        assert_eq!(durable.await.unwrap().unwrap_err().kind(), ErrorKind::InvalidData);
        assert_eq!(fenced.read(0..2, 1000).unwrap(), [entry(0), entry(1)]);
        assert_eq!(fenced.read(2..3, 1000).unwrap_err().kind(), ErrorKind::InvalidData);
        assert_eq!(fenced.read(3..5, 1000).unwrap(), [entry(3), entry(4)]);

        append_each(&journal, B, 5..6).await;
        assert_eq!(journal.group(B).read(0..6, 1000).unwrap().len(), 6);
    });
}

#[test]
fn a_group_that_gives_up_what_is_corrupt_continues_with_the_rest() {
    let small = Options { file_bytes: 64 << 10, first_file_bytes: 64 << 10, ..Options::default() };
    let on = |journal: &Journal| journal.group(A);
    let disk = new_disk(1);
    run_and_stop(&disk, &small, async |journal| {
        on(journal).save_vote(Bytes::from("vote"), Box::new(|result| result.unwrap()));
        append_each(journal, A, 0..5).await;
        on(journal).save_committed(entry(4).id);
        append_each(journal, B, 0..1).await;
    });
    // The test's checkpoint covers entry 1, but not entry 3.
    for bad in [1, 3] {
        disk.flip_bit(&path(1), FIRST_WRITE + bad * 4096 + PAYLOAD, 0).unwrap();
    }
    run_and_stop(&disk, &small, async |journal| {
        // Other groups continue meanwhile, and fill more files.
        append_each(journal, B, 1..40).await;
        assert_eq!(on(journal).corrupt_entries(), Some(vec![1, 3]));
    });
    run_and_stop(&disk, &small, async |journal| {
        let (done, durable) = oneshot::channel();
        on(journal).discard_corrupt_from(3, Box::new(|result| result.unwrap()));
        on(journal).purge(entry(2).id, Box::new(|result| done.send(result).unwrap()));
        durable.await.unwrap().unwrap();
    });
    in_one_thread(async {
        let (journal, recovery) = open(&disk.restart(3), small.clone()).unwrap();
        assert_eq!((&recovery.corruption[..], on(&journal).corrupt_entries()), (&[][..], None));
        let state = on(&journal).state();
        assert_eq!((state.vote.as_deref(), state.committed), (Some(&b"vote"[..]), Some(entry(2).id)));
        assert_eq!((state.purged, state.last), (Some(entry(2).id), Some(entry(2).id)));
        append_each(&journal, A, 3..10).await;
        append_each(&journal, B, 40..80).await;
        assert_eq!(on(&journal).read(3..10, 1000).unwrap().len(), 7);
        assert_eq!(journal.group(B).read(0..80, 10_000).unwrap().len(), 80, "nothing of others is touched");
    });
}

#[test]
fn corrupt_groups_can_be_purged_with_their_files() {
    let small = Options { file_bytes: 64 << 10, first_file_bytes: 64 << 10, ..Options::default() };
    let disk = ten_entries();
    disk.flip_bit(&path(1), FIRST_WRITE + 2 * 4096 + PAYLOAD + 3, 5).unwrap();
    let mut next = 5;
    for round in 0..3 {
        in_one_thread(async {
            let (journal, recovery) = open(&disk, small.clone()).unwrap();
            let group = journal.group(A);
            append_each(&journal, B, next..next + 30).await;
            next += 30;
            let (done, durable) = oneshot::channel();
            match round {
                0 => assert_eq!(group.corrupt_entries(), Some(vec![2])),
                _ => assert_eq!(recovery.corruption, [], "round {round}"),
            }
            match round {
                0 => group.discard_corrupt_from(2, Box::new(|result| done.send(result).unwrap())),
                1 => group.append(vec![entry(2), entry(3)], Box::new(|result| done.send(result).unwrap())),
                _ => {
                    assert_eq!(group.read(2..4, 1000).unwrap(), [entry(2), entry(3)]);
                    return;
                }
            }
            durable.await.unwrap().unwrap();
            if round == 1 {
                // The first file is recycled, and the following entries are in a file that was begun meanwhile.
                let (done, durable) = oneshot::channel();
                group.purge(entry(1).id, Box::new(|result| done.send(result).unwrap()));
                journal.group(B).purge(entry(next - 1).id, Box::new(|_| {}));
                durable.await.unwrap().unwrap();
            }
            journal.shutdown().await;
        });
    }
}

#[test]
fn files_of_a_corrupt_group_are_kept_while_other_groups_write() {
    let vote_of = |journal: &Journal| journal.group(A).state().vote;
    let save_vote = async |journal: &Journal, vote: &'static str| {
        and_wait(|done| journal.group(A).save_vote(Bytes::from(vote), done)).await.unwrap();
    };
    let small = Options { file_bytes: 64 << 10, first_file_bytes: 64 << 10, ..Options::default() };
    let disk = new_disk(1);
    run_and_stop(&disk, &small, async |journal| {
        save_vote(journal, "the first").await;
        save_vote(journal, "the second").await;
        append_each(journal, B, 0..2).await;
    });
    let flip = || disk.flip_bit(&path(1), FIRST_WRITE + 4096 + PAYLOAD, 0).unwrap();
    flip();
    for entries in [2..100, 100..200] {
        in_one_thread(async {
            let (journal, recovery) = open(&disk, small.clone()).unwrap();
            assert_eq!(recovery.corruption[0].group, Some(A));
            let last = entry(entries.end - 1).id;
            append_each(&journal, B, entries).await;
            and_wait(|done| journal.group(B).purge(last, done)).await.unwrap();
            journal.shutdown().await;
            assert!(journal.live_bytes() > 2 * small.file_bytes, "the files of A are held");
        });
    }
    flip();
    in_one_thread(async {
        let (journal, recovery) = open(&disk, small.clone()).unwrap();
        assert_eq!((recovery.corruption.len(), vote_of(&journal)), (0, Some(Bytes::from("the second"))));
    });
}

#[test]
fn a_group_that_is_whole_again_keeps_its_state_when_the_older_files_are_recycled() {
    let small = Options { file_bytes: 64 << 10, first_file_bytes: 64 << 10, spare_files: 0, ..Options::default() };
    // The bad bytes are those of the vote in the third write, or of entry 1 in the second.
    for (is_restored, bad_write, appended) in [(true, 2, 2..2), (true, 2, 2..4), (false, 1, 1..1), (false, 1, 1..3)] {
        let disk = new_disk(1);
        let purged = entry(appended.start - 1).id;
        run_and_stop(&disk, &small, async |journal| {
            append_each(journal, A, 0..2).await;
            and_wait(|done| journal.group(A).save_vote(Bytes::from("vote"), done)).await.unwrap();
            and_wait(|done| journal.group(A).purge(purged, done)).await.unwrap();
        });
        let flip = || disk.flip_bit(&path(1), FIRST_WRITE + bad_write * 4096 + PAYLOAD, 0).unwrap();
        flip();
        run_and_stop(&disk, &small, async |journal| {
            assert!(journal.group(A).corruption().is_some());
            append_each(journal, B, 0..40).await;
            and_wait(|done| journal.group(B).purge(entry(39).id, done)).await.unwrap();
        });
        if is_restored {
            flip();
            run_and_stop(&disk, &small, async |_| {});
        }
        run_and_stop(&disk, &small, async |journal| {
            if !is_restored {
                and_wait(|done| journal.group(A).discard_corrupt_from(1, done)).await.unwrap();
            }
            append_each(journal, A, appended.clone()).await;
            append_each(journal, B, 40..41).await;
        });
        assert!(disk.open(&path(1), Open::Read).is_err(), "the first file is recycled");
        run_and_stop(&disk, &small, async |journal| {
            let (group, last) = (journal.group(A), entry(appended.end - 1).id);
            let state = group.state();
            assert_eq!((group.corruption(), state.vote), (None, Some(Bytes::from("vote"))));
            assert_eq!((state.purged, state.last), (Some(purged), Some(last)));
        });
    }
}

#[test]
fn a_missing_file_that_is_put_back_brings_its_groups_back() {
    const C: RaftGroupId = RaftGroupId(3);
    let small = Options { file_bytes: 64 << 10, first_file_bytes: 64 << 10, ..Options::default() };
    let disk = new_disk(1);
    run_and_stop(&disk, &small, async |journal| {
        append_each(journal, A, 0..5).await;
        append_each(journal, B, 0..60).await;
    });
    let aside = Path::new(DIR).join("aside");
    disk.rename(&path(2), &aside).unwrap();
    for entries in [0..60, 60..120] {
        in_one_thread(async {
            let (journal, recovery) = open(&disk, small.clone()).unwrap();
            let corrupt: Vec<_> = recovery.corruption.iter().filter_map(|corruption| corruption.group).collect();
            assert_eq!(corrupt, [A, B]);
            // The files of group C are recycled, and no others.
            let last = entry(entries.end - 1).id;
            append_each(&journal, C, entries).await;
            and_wait(|done| journal.group(C).purge(last, done)).await.unwrap();
            journal.shutdown().await;
        });
    }
    disk.rename(&aside, &path(2)).unwrap();
    in_one_thread(async {
        let (journal, recovery) = open(&disk, small.clone()).unwrap();
        assert_eq!(recovery.corruption, []);
        assert_eq!(journal.group(A).read(0..5, 10_000).unwrap().len(), 5);
        assert_eq!(journal.group(B).read(0..60, 10_000).unwrap().len(), 60);
    });
}

#[test]
fn corruption_in_a_purged_entry_is_of_no_account() {
    let disk = ten_entries();
    in_one_thread(async {
        let (journal, _) = open(&disk, Options::default()).unwrap();
        and_wait(|done| journal.group(A).purge(entry(2).id, done)).await.unwrap();
    });
    disk.flip_bit(&path(1), FIRST_WRITE + 2 * 4096 + PAYLOAD, 0).unwrap();
    in_one_thread(async {
        let (journal, recovery) = open(&disk, Options::default()).unwrap();
        assert_eq!((&recovery.corruption[..], journal.group(A).corruption()), (&[][..], None));
    });
}

#[test]
fn a_bad_control_rejects_the_journal_and_names_file_and_place() {
    let disk = ten_entries();
    disk.flip_bit(&path(1), FIRST_WRITE + 3 * 4096 + 70, 1).unwrap();
    in_one_thread(async {
        let rejected = open(&disk, Options::default()).err().unwrap();
        let JournalError::Corrupt(corruption) = &rejected else { panic!("{rejected}") };
        assert_eq!((corruption.group, corruption.position), (None, FIRST_WRITE + 3 * 4096));
        assert!(rejected.to_string().contains("00000000000000000001.journal"), "{rejected}");
    });
}

#[test]
fn a_write_that_nothing_proves_to_be_synced_is_a_torn_tail() {
    let disk = ten_entries();
    disk.flip_bit(&path(1), FIRST_WRITE + 9 * 4096 + PAYLOAD, 1).unwrap();
    in_one_thread(async {
        let (journal, recovery) = open(&disk, Options::default()).unwrap();
        assert_eq!(recovery.torn, Some((path(1), FIRST_WRITE + 9 * 4096)));
        assert_eq!((recovery.corruption.len(), recovery.entries), (0, 9));
        append_each(&journal, B, 4..5).await; // replaces the removed entry
    });
    in_one_thread(async {
        let (_, recovery) = open(&disk.restart(1), Options::default()).unwrap();
        assert_eq!((recovery.torn, recovery.entries), (None, 10));
    });
}

#[test]
fn a_write_that_was_cut_off_does_not_come_back() {
    let relaxed = Options { sync: false, ..Options::default() };
    let disk = new_disk(1);
    let append_in_new_life = |range| {
        in_one_thread(async {
            let (journal, _) = open(&disk, relaxed.clone()).unwrap();
            append_each(&journal, A, range).await;
        });
    };
    append_in_new_life(0..1);
    append_in_new_life(1..3);
    // The first of the two writes is corrupt, the second is good.
    disk.flip_bit(&path(1), FIRST_WRITE + 4096 + PAYLOAD, 0).unwrap();
    append_in_new_life(1..2);
    in_one_thread(async {
        let (journal, recovery) = open(&disk, relaxed.clone()).unwrap();
        assert_eq!((journal.group(A).state().last, recovery.corruption.len()), (Some(entry(1).id), 0));
    });
}

#[test]
fn an_unreadable_file_is_an_error_and_no_torn_tail() {
    let disk = ten_entries();
    disk.fail_reads(".journal", FIRST_WRITE + 9 * 4096..FIRST_WRITE + 9 * 4096 + 1);
    in_one_thread(async {
        let rejected = open(&disk, Options::default()).err().unwrap();
        assert!(matches!(rejected, JournalError::Io { what: "read", .. }), "{rejected}");
    });
}

/// Runs random requests and stops cleanly. The stop proves that all writes are synced.
fn stopped_cleanly(seed: u64) -> (SimDisk, Histories) {
    let disk = new_disk(seed);
    let mut histories = Histories::new(true);
    in_one_thread(async {
        let (journal, _) = open(&disk, options(true)).unwrap();
        histories.run(&journal, &disk, &mut Rng(seed), 60).await;
        journal.shutdown().await;
    });
    (disk, histories)
}

/// Checks that the journal is rejected, or names its corrupt groups, or holds all entries. Returns true if corruption
/// was reported.
fn check_nothing_is_lost_in_silence(disk: &SimDisk, histories: &Histories, what: &str) -> bool {
    in_one_thread(async {
        let Ok((journal, recovery)) = open(disk, options(true)) else { return true };
        for (id, history) in &histories.groups {
            if journal.group(*id).corruption().is_none() {
                assert_eq!(Contents::read(&journal.group(*id)), *history.all(), "{what}, of {id}");
            }
        }
        !recovery.corruption.is_empty()
    })
}

#[test]
fn no_flipped_bit_loses_anything_in_silence() {
    let mut noticed = 0;
    for seed in 0..400 {
        let (disk, histories) = stopped_cleanly(seed % 20);
        let mut rng = Rng(seed);
        let files = disk.list(Path::new(DIR)).unwrap();
        let file = &files[rng.below(files.len() as u64) as usize];
        // The last write is the mark of the clean stop. Losing it loses no data.
        let (offset, bit) = (rng.below(file.len), rng.below(8) as u8);
        disk.flip_bit(&Path::new(DIR).join(&file.name), offset, bit).unwrap();
        let what = format!("seed {seed}: bit {bit} of byte {offset} of {}", file.name);
        noticed += u32::from(check_nothing_is_lost_in_silence(&disk, &histories, &what));
    }
    assert!(noticed > 20, "only {noticed} flips met anything that matters");
}

#[test]
fn no_cut_or_missing_file_loses_anything_in_silence() {
    let mut noticed = 0;
    for seed in 0..100 {
        let (disk, histories) = stopped_cleanly(seed % 20);
        let mut rng = Rng(seed);
        // The last file may be unused.
        let files = disk.list(Path::new(DIR)).unwrap();
        let file = &files[rng.below(files.len() as u64 - 1) as usize];
        let path = Path::new(DIR).join(&file.name);
        if rng.below(2) == 0 {
            disk.remove_file(&path).unwrap();
        } else {
            disk.open(&path, Open::Write).unwrap().set_len(rng.below(file.len)).unwrap();
        }
        let what = format!("seed {seed}: {} is cut or gone", file.name);
        noticed += u32::from(check_nothing_is_lost_in_silence(&disk, &histories, &what));
    }
    assert!(noticed > 20, "only {noticed} mattered");
}

#[test]
fn files_of_another_directory_are_rejected() {
    let disk = ten_entries();
    in_one_thread(async {
        let open = |identity| {
            let disk = std::sync::Arc::new(disk.clone());
            Journal::open(disk, Path::new(DIR), identity, Options::default(), std::sync::Arc::new(model::Inline))
        };
        let rejected = open([9; 16]).err().unwrap();
        assert!(matches!(rejected, JournalError::ForeignFile { .. }), "{rejected}");
        open(IDENTITY).unwrap();
    });
}

#[test]
fn a_newer_format_is_rejected_with_both_versions() {
    let disk = ten_entries();
    let file = disk.open(&path(1), Open::Write).unwrap();
    let mut header = [0; 64];
    file.read_exact_at(&mut header, 0).unwrap();
    header[8] = 7;
    let mut crc = crc32fast::Hasher::new();
    crc.update(&header[..12]);
    crc.update(&header[16..]);
    header[12..16].copy_from_slice(&crc.finalize().to_le_bytes());
    file.write_all_at(&[IoSlice::new(&header)], 0).unwrap();
    in_one_thread(async {
        let rejected = open(&disk, Options::default()).err().unwrap().to_string();
        assert!(rejected.contains("format version 7, this build reads up to 1"), "{rejected}");
    });
}
