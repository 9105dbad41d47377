//! Tests with power cuts, killed processes and failed fsyncs at every point. All acknowledged requests must survive.

use std::time::Duration;

use crate::history::{Histories, Rng, in_one_thread, new_disk, open, open_with_delay, options};
use disk::SimDisk;
use journal::{JournalError, Options};

/// Runs random requests until they end or the disk fails.
fn life(disk: &SimDisk, histories: &mut Histories, seed: u64, sync: bool, steps: usize) {
    let sync_interval = Duration::from_millis(seed % 2 * 20);
    let write_ahead_bytes = [None, Some(1), Some(5_000)][(seed % 3) as usize];
    let is_delayed = sync && seed % 6 >= 3;
    in_one_thread(async {
        let options = Options { sync_interval, write_ahead_bytes, ..options(sync) };
        let opened = if is_delayed { open_with_delay(disk, options, 1) } else { open(disk, options) };
        let (journal, recovery) = match opened {
            Ok(opened) => opened,
            Err(JournalError::Io { .. }) => return, // the planned fault has struck already
            Err(error) => panic!("{error}"),
        };
        histories.check(&journal, &recovery);
        histories.run(&journal, disk, &mut Rng(seed), steps).await;
        if !journal.failed() && !disk.crashed() {
            histories.check_in_memory(&journal);
        }
    });
}

fn check_after(disk: &SimDisk, histories: &mut Histories, sync: bool) {
    in_one_thread(async {
        let (journal, recovery) = open(disk, options(sync)).unwrap();
        histories.check(&journal, &recovery);
    });
}

/// Runs one script again and again, and cuts it off at each of its disk operations.
fn every_crash_point(sync: bool) {
    for seed in 0..if sync { 6 } else { 3 } {
        let mut nth = 0;
        loop {
            nth += 1;
            let disk = new_disk(seed);
            disk.crash_at(nth);
            let mut histories = Histories::new(sync);
            life(&disk, &mut histories, seed, sync, 80);
            let ended = !disk.crashed();
            check_after(&disk.restart(nth), &mut histories, sync);
            if ended {
                break;
            }
        }
        assert!(nth > if seed < 3 { 60 } else { 20 }, "the script has only {nth} operations");
    }
}

#[test]
fn acknowledged_requests_survive_a_power_cut_at_every_operation() {
    every_crash_point(true);
}

#[test]
fn in_relaxed_mode_a_power_cut_leaves_a_first_part_with_all_votes_and_memberships() {
    every_crash_point(false);
}

#[test]
fn acknowledged_requests_survive_many_restarts() {
    for seed in 0..600 {
        let sync = seed % 3 != 0;
        let mut rng = Rng(seed);
        let mut disk = new_disk(seed);
        let mut histories = Histories::new(sync);
        for _ in 0..6 {
            // Sometimes the disk is small, so that it fills up and purges overtake waiting requests.
            let capacity = (rng.below(3) == 0).then(|| (100 + rng.below(300)) << 10);
            disk.set_capacity(capacity);
            match rng.below(4) {
                0 => {} // the process dies, but the machine stays up
                1 => disk.fail_syncs("journal", 1),
                _ => disk.crash_at(1 + rng.below(120)),
            }
            life(&disk, &mut histories, rng.next(), sync, 60);
            if rng.below(2) == 0 || disk.crashed() {
                disk = disk.restart(rng.next());
            }
            disk.heal();
            disk.set_capacity(None);
        }
        check_after(&disk.restart(seed), &mut histories, sync);
    }
}

#[test]
fn equal_seeds_give_equal_disks() {
    let run = || {
        let disk = new_disk(5);
        life(&disk, &mut Histories::new(true), 5, true, 200);
        disk.digest()
    };
    assert_eq!(run(), run());
}
