//! Tests of catch-up: a member fetches only missing data, survives a crash, and has the leader's state in the end.

use std::sync::atomic::{AtomicU64, Ordering};

use super::compaction::{compact, keyed};
use super::*;
use crate::catch_up::{CorruptAtSource, Fetched, LocalShard, Part, Reading, Request, Source, fetch, serve};

/// The leader, as another member reaches it over the network.
struct Leader<'a> {
    bench: &'a Bench,
    /// Bytes of files that the leader has sent.
    sent: AtomicU64,
    /// The leader stops answering after it has sent this many bytes.
    dies_after: u64,
    /// Most bytes in one reply.
    max_bytes: usize,
    replies: AtomicU64,
    /// The reply, counted from 0, in which a byte is changed.
    corruptions: u64,
    /// The partition of each request for a file.
    asked: model::Mutex<Vec<String>>,
}

impl<'a> Leader<'a> {
    fn of(bench: &'a Bench) -> Self {
        let counter = AtomicU64::default;
        let (dies_after, max_bytes, corruptions) = (u64::MAX, 100, u64::MAX);
        Leader {
            bench,
            sent: counter(),
            dies_after,
            max_bytes,
            replies: counter(),
            corruptions,
            asked: Default::default(),
        }
    }
}

impl Source for Leader<'_> {
    fn read(&self, request: Bytes) -> Reading {
        let (disk, unsaved) = (&self.bench.disk, &self.bench.machine.unsaved);
        let mut read = if self.sent.load(Ordering::Relaxed) >= self.dies_after {
            Err(std::io::Error::other("the leader is gone"))
        } else {
            serve(disk, Path::new("topics"), unsaved, &request, self.max_bytes)
        };
        let number = self.replies.fetch_add(1, Ordering::Relaxed);
        if let Ok(bytes) = &mut read {
            if let Part::File { replica, .. } = rmp_serde::from_slice::<Request>(&request).unwrap().what {
                self.asked.lock().push(replica.to_string());
                self.sent.fetch_add(bytes.len() as u64 - 4, Ordering::Relaxed);
            }
            if number == self.corruptions {
                let mut corrupt = bytes.to_vec();
                corrupt[number as usize % bytes.len()] ^= 4;
                *bytes = corrupt.into();
            }
        }
        Box::pin(std::future::ready(read))
    }
}

fn fetch_from(leader: &Leader, follower: &Bench, offer: &Bytes) -> std::io::Result<Fetched> {
    let here = LocalShard {
        disk: Arc::new(follower.disk.clone()),
        view: follower.machine.view.clone(),
        stage: follower.machine.stage.clone(),
        unsaved: follower.machine.unsaved.clone(),
        disk_space: Arc::new(crate::DiskSpace::new(Arc::new(follower.disk.clone()), "".into(), 100)),
        is_needed: false,
    };
    let runtime = tokio::runtime::Builder::new_current_thread().build().unwrap();
    runtime.block_on(fetch(here, leader.bench.applied as u64, offer.clone(), leader, &model::Inline))
}

fn fetch_until(leader: &Bench, follower: &Bench, offer: &Bytes, dies_after: u64) -> std::io::Result<Fetched> {
    fetch_from(&Leader { dies_after, ..Leader::of(leader) }, follower, offer)
}

/// Fetches the whole state, and returns the number of bytes that came from files.
fn fetch_all(leader: &Bench, follower: &Bench, offer: &Bytes) -> (Fetched, u64) {
    let leader = Leader::of(leader);
    let fetched = fetch_from(&leader, follower, offer).unwrap();
    (fetched, leader.sent.load(Ordering::Relaxed))
}

fn install(leader: &Bench, follower: &mut Bench, offer: &Bytes) -> std::io::Result<()> {
    (follower.entries, follower.applied) = (leader.entries.clone(), leader.applied);
    let applied = Applied { id: id(leader.applied), membership: Bytes::new() };
    follower.machine.install(applied, offer.clone())
}

fn take_state(leader: &mut Bench, follower: &mut Bench) -> u64 {
    let offer = leader.machine.offer().unwrap();
    let (_kept, sent) = fetch_all(leader, follower, &offer);
    install(leader, follower, &offer).unwrap();
    sent
}

/// Returns names and bytes of a partition's files, as a checkpoint counts them. Any other file is garbage.
fn files(bench: &Bench, index: i32) -> Vec<(String, Vec<u8>)> {
    let dir = bench.partition(index).log.dir().to_owned();
    let read = |entry: disk::Entry| {
        let file = bench.disk.open(&dir.join(&entry.name), disk::Open::Read).unwrap();
        let mut bytes = vec![0; entry.len as usize];
        file.read_exact_at(&mut bytes, 0).unwrap();
        (entry.name, bytes)
    };
    bench.disk.list(&dir).unwrap().into_iter().map(read).collect()
}

fn assert_alike(leader: &Bench, follower: &Bench) {
    assert_eq!(leader.machine.view.all().len(), follower.machine.view.all().len());
    for state in leader.machine.partitions.values() {
        let same = &follower.machine.partitions[&state.partition.id];
        assert_eq!(state.partition.log.log_start(), same.partition.log.log_start());
        assert_eq!(state.partition.log.log_end(), same.partition.log.log_end());
        assert_eq!(state.producers, same.producers);
        assert_eq!(state.settings, same.settings);
        assert_eq!(leader.bytes(state.partition.id.index), follower.bytes(state.partition.id.index));
    }
    assert_eq!(leader.machine.clock_ms, follower.machine.clock_ms);
}

fn close_of(index: i32) -> Bytes {
    entry::close(0, &ClosePartitions { as_of: 0, ids: vec![partition(index)] })
}

fn grow(bench: &mut Bench, from: i32, to: i32) {
    for n in from..to {
        bench.append(n % 2, &keyed(9 + i64::from(n % 2), n / 2, "k")).unwrap();
    }
}

/// Creates a leader and a follower that is behind. The follower's checkpoint does not cover all of its entries.
fn behind() -> (Bench, Bench) {
    let (mut leader, mut follower) = (Bench::new(), Bench::new());
    for bench in [&mut leader, &mut follower] {
        grow(bench, 0, 14);
        bench.checkpoint().unwrap();
        grow(bench, 14, 18);
    }
    grow(&mut leader, 18, 40);
    leader.checkpoint().unwrap();
    (leader, follower)
}

#[test]
fn a_follower_behind_the_journal_copies_only_what_it_lacks() {
    let (mut leader, mut follower) = behind();
    let size = |bench: &Bench| (0..2).map(|index| bench.partition(index).log.size_bytes()).sum::<u64>();
    let lacking = size(&leader) - size(&follower);
    let fetched = take_state(&mut leader, &mut follower);
    assert!(fetched >= lacking && fetched < lacking + 300, "{fetched} bytes where {lacking} were lacking");
    assert_alike(&leader, &follower);
    for index in 0..2 {
        assert_eq!(files(&leader, index), files(&follower, index), "byte for byte");
    }
    assert!(!follower.disk.exists(Path::new("groups/1/catch-up")).unwrap(), "nothing is left beside it");
    for bench in [&mut leader, &mut follower] {
        assert_eq!(bench.append(0, &keyed(9, 19, "k")), known_at(19), "its producers are known");
        grow(bench, 40, 60);
    }
    assert_alike(&leader, &follower);
    follower.restart(3);
    assert_alike(&leader, &follower);
}

#[test]
fn partitions_are_fetched_concurrently() {
    let (mut leader, follower) = behind();
    let offer = leader.machine.offer().unwrap();
    let source = Leader::of(&leader);
    fetch_from(&source, &follower, &offer).unwrap();
    let asked = source.asked.lock();
    assert_ne!(asked[0], asked[1]);
}

/// With thousands of partitions, more syncs would let the leader's journal outrun each copy.
#[test]
fn a_copy_syncs_only_batches_in_the_stage_and_leaves_the_rest_to_its_checkpoint() {
    let (mut leader, mut follower) = behind();
    let before = follower.disk.mutations();
    take_state(&mut leader, &mut follower);
    let syncs = follower.disk.operations().into_iter().filter(|it| it.number > before && it.kind == "sync");
    let mut paths: Vec<String> = syncs.map(|it| it.path).filter(|path| !path.contains("manifest")).collect();
    assert!(!paths.iter().any(|path| path.contains("index@")), "{paths:?}");
    paths.sort();
    assert!(paths.len() > 6 && paths.windows(2).all(|pair| pair[0] != pair[1]), "{paths:?}");
}

#[test]
fn a_state_that_lacks_records_of_the_follower_is_not_fetched() {
    for records_of_next_term in [0, 40] {
        let (mut leader, mut follower) = (Bench::new(), Bench::new());
        grow(&mut leader, 0, 14);
        grow(&mut follower, 0, 18);
        for n in 1..=records_of_next_term {
            let id = EntryId { term: TERM + 1, ..id(leader.applied + n) };
            leader.machine.apply(id, &append(0, &batch(1, b"v"))).unwrap();
        }
        let offer = leader.machine.offer().unwrap();
        let error = fetch_from(&Leader::of(&leader), &follower, &offer).err().unwrap();
        assert!(error.get_ref().unwrap().is::<raft::Conflict>(), "{error}");
    }
}

#[test]
fn a_wiped_disk_gets_everything() {
    let (mut leader, _) = behind();
    let mut follower = empty();
    take_state(&mut leader, &mut follower);
    assert_alike(&leader, &follower);
    follower.restart(1);
    assert_alike(&leader, &follower);
    for index in 0..2 {
        assert_eq!(files(&leader, index), files(&follower, index), "byte for byte");
    }
}

#[test]
fn a_fetch_that_was_cut_short_resumes_where_it_was() {
    let (mut leader, _) = behind();
    let mut follower = empty();
    let offer = leader.machine.offer().unwrap();
    let half = leader.partition(0).log.size_bytes();
    fetch_until(&leader, &follower, &offer, half).err().unwrap();
    let total = half + leader.partition(1).log.size_bytes();
    // The power fails, and the next leader makes another offer.
    follower.disk.crash();
    follower.restart(1);
    let (kept, again) = fetch_all(&leader, &follower, &offer);
    assert!(again <= total + 300, "{again} of {total} bytes");
    drop(kept);
    let offer = leader.machine.offer().unwrap();
    let (_kept, sent) = fetch_all(&leader, &follower, &offer);
    assert!(sent < 300, "only indexes are fetched once more");
    install(&leader, &mut follower, &offer).unwrap();
    assert_alike(&leader, &follower);
}

#[test]
fn corrupt_batches_of_the_leader_are_rejected_and_named_by_offset() {
    let (mut leader, follower) = behind();
    let offer = leader.machine.offer().unwrap();
    let dir = leader.partition(0).log.dir().to_owned();
    let last = leader.disk.list(&dir).unwrap().into_iter().rfind(|entry| entry.name.ends_with(".log")).unwrap();
    leader.disk.flip_bit(&dir.join(last.name), last.len - 1, 3).unwrap();
    let reason = fetch_until(&leader, &follower, &offer, u64::MAX).err().unwrap();
    assert!(
        reason.to_string().contains("partition orders-0") && reason.to_string().contains("of the received data"),
        "{reason}"
    );
    let CorruptAtSource { partition: of, offset, .. } = reason.downcast().unwrap();
    let hole = leader.partition(0).log.first_hole(offset).unwrap().unwrap();
    assert_eq!((of, offset), (partition(0), hole.from));
}

#[test]
fn pieces_corrupt_on_the_way_are_rejected_and_fetched_again() {
    let (mut leader, follower) = behind();
    let offer = leader.machine.offer().unwrap();
    let whole = Leader::of(&leader);
    drop(fetch_from(&whole, &follower, &offer).unwrap());
    let replies = whole.replies.load(Ordering::Relaxed);
    assert!(replies > 10, "{replies}");
    for corruptions in 0..replies {
        let (_, mut follower) = behind();
        let reason = fetch_from(&Leader { corruptions, ..Leader::of(&leader) }, &follower, &offer).err().unwrap();
        assert!(reason.to_string().contains("corrupted in transit"), "{reason}");
        let (_kept, _) = fetch_all(&leader, &follower, &offer);
        install(&leader, &mut follower, &offer).unwrap();
        assert_alike(&leader, &follower);
    }
}

#[test]
fn a_state_larger_than_the_free_disk_space_is_not_fetched() {
    let (mut leader, _) = behind();
    let mut follower = empty();
    let offer = leader.machine.offer().unwrap();
    follower.disk.set_capacity(Some(1));
    let before = follower.disk.mutations();
    let reason = fetch_until(&leader, &follower, &offer, u64::MAX).err().unwrap();
    assert_eq!(reason.kind(), std::io::ErrorKind::StorageFull);
    assert!(reason.to_string().contains("1 MiB are needed on the disk, with a reserve, but only 0 MiB"), "{reason}");
    assert_eq!(follower.disk.mutations(), before);
    follower.disk.set_capacity(None);
    take_state(&mut leader, &mut follower);
    assert_alike(&leader, &follower);
}

#[test]
fn nothing_is_compacted_from_the_fetch_to_the_install() {
    let (mut leader, mut follower) = behind();
    let offer = leader.machine.offer().unwrap();
    let (kept, _) = fetch_all(&leader, &follower, &offer);
    let before = files(&follower, 0);
    compact(&follower, 0).unwrap();
    assert_eq!(files(&follower, 0), before);
    install(&leader, &mut follower, &offer).unwrap();
    assert_alike(&leader, &follower);
    drop(kept);
    compact(&follower, 0).unwrap();
    assert_ne!(files(&follower, 0), before);
}

#[test]
fn a_crash_at_any_step_leaves_the_old_state_or_the_new() {
    crash_at_any_step(|| behind().1);
}

#[test]
fn files_that_could_not_be_synced_are_fetched_again() {
    for seed in 0..10 {
        let (mut leader, mut follower) = (behind().0, empty());
        let offer = leader.machine.offer().unwrap();
        follower.disk.fail_syncs("catch-up", 1);
        assert!(fetch_until(&leader, &follower, &offer, u64::MAX).is_err());
        take_state(&mut leader, &mut follower);
        follower.restart(seed);
        assert_alike(&leader, &follower);
    }
}

#[test]
fn a_crash_at_any_step_on_an_empty_disk_leaves_nothing_or_all() {
    crash_at_any_step(empty);
}

/// Creates a member with an empty disk.
fn empty() -> Bench {
    let disk = SimDisk::new(2);
    let bucket = Arc::default();
    Bench { machine: restore(&disk, &bucket), disk, bucket, entries: Vec::new(), applied: 0 }
}

fn crash_at_any_step(member: impl Fn() -> Bench) {
    let run = |step: Option<u64>| {
        let (mut leader, mut follower) = (behind().0, member());
        // Partition 1 is closed, and partition 2 is new.
        leader.apply(close_of(1));
        leader.apply(open(0, 0, &[2]));
        leader.append(2, &batch(2, b"new")).unwrap();
        let offer = leader.machine.offer().unwrap();
        let (before, old) = (follower.disk.mutations(), follower.entries.clone());
        if let Some(step) = step {
            follower.disk.crash_at(step);
        }
        let taken =
            fetch_until(&leader, &follower, &offer, u64::MAX).and_then(|_kept| install(&leader, &mut follower, &offer));
        (leader, before, old, follower, taken)
    };
    let (leader, before, _, follower, installed) = run(None);
    installed.unwrap();
    assert_alike(&leader, &follower);
    let steps = follower.disk.mutations() - before;
    assert!(steps > 8, "{steps} steps");
    let mut outcomes = [0, 0];
    for step in 1..=steps {
        for seed in 0..4 {
            let (mut leader, _, old, mut follower, _) = run(Some(step));
            follower.disk = follower.disk.restart(seed);
            follower.machine = restore(&follower.disk, &follower.bucket);
            let index = follower.machine.applied().map_or(0, |applied| applied.id.index as usize);
            let is_new = index == leader.entries.len();
            outcomes[usize::from(is_new)] += 1;
            if !is_new {
                follower.entries = old;
                follower.restart(seed);
                assert_alike(&member(), &follower);
                take_state(&mut leader, &mut follower);
            }
            assert_alike(&leader, &follower);
            follower.restart(seed);
            assert_alike(&leader, &follower);
        }
    }
    assert!(outcomes.iter().all(|times| *times > 0), "{outcomes:?}");
}

#[test]
fn a_partition_deleted_meanwhile_is_fetched_while_it_is_pinned_and_closed_by_the_next_offer() {
    let (mut leader, mut follower) = behind();
    let offer = leader.machine.offer().unwrap();
    leader.apply(close_of(1));
    leader.checkpoint().unwrap();
    let collect = |leader: &Bench, now_ms| {
        let due = leader.machine.unsaved().garbage.take_due(now_ms);
        due.remove(&leader.disk);
    };
    collect(&leader, 1_000_000);
    drop(fetch_all(&leader, &follower, &offer));
    collect(&leader, 1_050_000);
    // Nobody has used the offer for a minute, so it expires.
    collect(&leader, 1_120_000);
    let reason = fetch_until(&leader, &Bench::new(), &offer, u64::MAX).err().unwrap();
    assert_eq!(reason.kind(), std::io::ErrorKind::NotFound, "{reason}");
    assert!(take_state(&mut leader, &mut follower) < 300, "batches of the earlier offer are still here");
    assert!(follower.machine.view.get(partition(1)).is_none());
    assert_alike(&leader, &follower);
}

#[test]
fn compaction_reuses_the_names_of_files_that_are_not_offered_and_not_in_the_manifest() {
    let (mut leader, mut follower) = behind();
    let (offer, offered) = (leader.machine.offer().unwrap(), files(&leader, 0));
    let collect = |leader: &Bench| {
        let due = leader.machine.unsaved().garbage.take_of(&leader.partition(0));
        due.remove(&leader.disk);
        files(leader, 0).len()
    };
    for round in 2..50 {
        grow(&mut leader, 20 * round, 20 * round + 20);
        leader.checkpoint().unwrap();
        let before = collect(&leader);
        compact(&leader, 0).unwrap();
        assert!(collect(&leader) > before, "the manifest still names the replaced segments");
    }
    let _fetched = fetch_all(&leader, &follower, &offer);
    install(&leader, &mut follower, &offer).unwrap();
    assert_eq!(files(&follower, 0), offered);
}

#[test]
fn installed_segments_are_the_leaders_after_compaction_on_either_side() {
    for (leader_compacts, follower_compacts) in [(true, false), (false, true), (true, true)] {
        let (mut leader, mut follower) = behind();
        if follower_compacts {
            compact(&follower, 0).unwrap();
            follower.checkpoint().unwrap();
        }
        if leader_compacts {
            compact(&leader, 0).unwrap();
        }
        take_state(&mut leader, &mut follower);
        assert_alike(&leader, &follower);
        follower.machine.unsaved().garbage.take_due(i64::MAX).remove(&follower.disk);
        follower.restart(1);
        assert_alike(&leader, &follower);
        for bench in [&mut leader, &mut follower] {
            grow(bench, 40, 50);
        }
        assert_alike(&leader, &follower);
    }
}

#[test]
fn a_checkpoint_that_began_before_does_not_bring_the_old_state_back() {
    let (mut leader, mut follower) = behind();
    let applied = Applied { id: id(follower.entries.len()), membership: Bytes::new() };
    let late = follower.machine.checkpoint(applied);
    take_state(&mut leader, &mut follower);
    assert!(late().is_err());
    follower.restart(1);
    assert_alike(&leader, &follower);
}

/// Fails to fetch an offer for lack of space, and then takes a checkpoint.
pub(super) fn fetch_on_full_disk(leader: &Bench, follower: &mut Bench, offer: &Bytes) {
    follower.disk.set_capacity(Some(1));
    assert!(fetch_until(leader, follower, offer, u64::MAX).is_err());
    follower.disk.set_capacity(None);
    follower.checkpoint().unwrap();
}

#[test]
fn a_full_follower_first_deletes_what_its_leader_has_deleted_and_then_catches_up_either_way() {
    for (start, replays) in [6, 9, 15, 20].into_iter().flat_map(|start| [(start, false), (start, true)]) {
        let (mut leader, mut follower) = behind();
        let starts = AdvanceStart { partitions: vec![LogStart { id: partition(0), offset: start }] };
        leader.apply(entry::advance_start(0, &starts));
        leader.apply(close_of(1));
        let (offer, before) = (leader.machine.offer().unwrap(), follower.partition(0).log.size_bytes());
        fetch_on_full_disk(&leader, &mut follower, &offer);
        follower.restart(1);
        assert!(follower.machine.view.get(partition(1)).is_none() && follower.partition(0).log.size_bytes() < before);
        if replays {
            follower.entries = leader.entries.clone();
            follower.checkpoint().unwrap();
        } else {
            take_state(&mut leader, &mut follower);
        }
        assert_alike(&leader, &follower);
    }
}

#[test]
fn a_follower_that_has_passed_an_offer_deletes_nothing_because_of_it() {
    let (mut leader, mut follower) = behind();
    let offer = leader.machine.offer().unwrap();
    follower.entries = leader.entries.clone();
    follower.checkpoint().unwrap();
    follower.apply(open(0, 0, &[2]));
    fetch_on_full_disk(&leader, &mut follower, &offer);
    assert!(follower.machine.view.get(partition(2)).is_some());
}
