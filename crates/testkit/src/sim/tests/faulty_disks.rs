//! Disks that break a promise to the broker. So the broker breaks a promise to its clients, and the checks must find
//! it.

use std::io::{self, IoSlice};
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use disk::{Disk, Entry, File, Map, Open, SimDisk};

use super::{LOSS, POWER_CUT, assert_found, with_disks};
use crate::history::Check;
use crate::sim::fault::Fault;
use crate::sim::promises::Rule;

/// The broken promise of a disk. Some variants have a text: they concern only files whose path contains it.
#[derive(Debug, Clone, Copy)]
pub(super) enum Defect {
    /// It reports a sync that it did not make.
    NotSynced(&'static str),
    /// It reports a sync, and makes it a little later.
    SyncedLater(&'static str),
    /// It reports success for a sync that failed.
    NoSyncFails,
    /// It reports durable file names, but does not sync them.
    NamesNotSynced,
    /// After it was full once, it never has free space again.
    FullForEver,
    /// It writes other bytes than it was given.
    Garbles(&'static str),
    /// It writes other bytes to the logs of partitions that came from another shard.
    GarblesArrivals,
}

struct FaultyDisk {
    disk: SimDisk,
    defect: Defect,
    was_full: AtomicBool,
}

struct FaultyFile {
    file: Arc<dyn File>,
    /// `None` if the defect does not concern this file.
    defect: Option<Defect>,
}

/// Returns disks that break a promise, for all brokers.
pub(super) fn faulty_disks(defect: Defect) -> impl Fn(i32, SimDisk) -> Arc<dyn Disk> + Send + Sync + 'static {
    faulty_disks_of(|_| true, defect)
}

/// Returns disks that break a promise, for some brokers.
pub(super) fn faulty_disks_of(
    is_faulty: impl Fn(i32) -> bool + Send + Sync + 'static,
    defect: Defect,
) -> impl Fn(i32, SimDisk) -> Arc<dyn Disk> + Send + Sync + 'static {
    move |broker, disk| {
        if is_faulty(broker) {
            Arc::new(FaultyDisk { disk, defect, was_full: AtomicBool::new(false) })
        } else {
            Arc::new(disk)
        }
    }
}

impl Disk for FaultyDisk {
    fn open(&self, path: &Path, how: Open) -> io::Result<Arc<dyn File>> {
        let file = self.disk.open(path, how)?;
        let here = |part: &str| path.to_string_lossy().contains(part);
        let defect = match self.defect {
            Defect::NotSynced(part) | Defect::SyncedLater(part) | Defect::Garbles(part) => {
                here(part).then_some(self.defect)
            }
            Defect::GarblesArrivals => (here(".log") && has_arrived(path)).then_some(Defect::Garbles("")),
            defect => Some(defect),
        };
        Ok(Arc::new(FaultyFile { file, defect }))
    }

    fn create_dir_all(&self, path: &Path) -> io::Result<()> {
        self.disk.create_dir_all(path)
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        self.disk.rename(from, to)
    }

    fn link(&self, from: &Path, to: &Path) -> io::Result<()> {
        self.disk.link(from, to)
    }

    fn remove_file(&self, path: &Path) -> io::Result<()> {
        self.disk.remove_file(path)
    }

    fn remove_dir(&self, path: &Path) -> io::Result<()> {
        self.disk.remove_dir(path)
    }

    fn list(&self, dir: &Path) -> io::Result<Vec<Entry>> {
        self.disk.list(dir)
    }

    fn exists(&self, path: &Path) -> io::Result<bool> {
        self.disk.exists(path)
    }

    fn sync_dir(&self, dir: &Path) -> io::Result<()> {
        match self.defect {
            Defect::NamesNotSynced => Ok(()),
            _ => self.disk.sync_dir(dir),
        }
    }

    fn available_bytes(&self, dir: &Path) -> io::Result<u64> {
        const A_LOT: u64 = 1 << 30; // without a capacity limit, the simulated disk reports more
        let bytes = self.disk.available_bytes(dir)?;
        if matches!(self.defect, Defect::FullForEver) && bytes < A_LOT {
            self.was_full.store(true, Ordering::Relaxed);
        }
        Ok(if self.was_full.load(Ordering::Relaxed) { 0 } else { bytes })
    }

    fn lock(&self, path: &Path) -> io::Result<Box<dyn Send + Sync>> {
        self.disk.lock(path)
    }
}

/// Returns true if a file belongs to a partition that came from another shard. Its directory's name then continues
/// after `<partition>-<topic id>`.
fn has_arrived(path: &Path) -> bool {
    const TOPIC_ID_CHARS: usize = 22;
    let dir = path.parent().and_then(Path::file_name).map(|name| name.to_string_lossy().into_owned());
    dir.is_some_and(|dir| dir.split_once('-').is_some_and(|(_, rest)| rest.len() > TOPIC_ID_CHARS))
}

impl File for FaultyFile {
    fn read_at(&self, buf: &mut [u8], offset: u64) -> io::Result<usize> {
        self.file.read_at(buf, offset)
    }

    fn write_all_at(&self, parts: &[IoSlice<'_>], offset: u64) -> io::Result<()> {
        self.file.write_all_at(parts, offset)?;
        let len: usize = parts.iter().map(|part| part.len()).sum();
        if matches!(self.defect, Some(Defect::Garbles(_))) && len > 0 {
            let last = parts.iter().flat_map(|part| part.last()).next_back().copied().unwrap_or_default();
            self.file.write_all_at(&[IoSlice::new(&[!last])], offset + len as u64 - 1)?;
        }
        Ok(())
    }

    fn sync_data(&self) -> io::Result<()> {
        match self.defect {
            Some(Defect::NotSynced(_)) => Ok(()),
            Some(Defect::SyncedLater(_)) => {
                let file = self.file.clone();
                tokio::spawn(async move {
                    tokio::time::sleep(Duration::from_millis(100)).await;
                    file.sync_data().ok();
                });
                Ok(())
            }
            Some(Defect::NoSyncFails) => self.file.sync_data().or(Ok(())),
            _ => self.file.sync_data(),
        }
    }

    fn set_len(&self, len: u64) -> io::Result<()> {
        self.file.set_len(len)
    }

    fn len(&self) -> io::Result<u64> {
        self.file.len()
    }

    fn map(&self, len: u64) -> io::Result<Arc<dyn Map>> {
        self.file.map(len)
    }

    fn start_read_ahead(&self, offset: u64, len: u64) {
        self.file.start_read_ahead(offset, len);
    }

    fn is_cached(&self, offset: u64) -> bool {
        self.file.is_cached(offset)
    }

    fn start_write_back(&self, offset: u64, len: u64) {
        self.file.start_write_back(offset, len);
    }
}

#[test]
fn a_journal_that_is_never_synced_cannot_be_started_from_and_nothing_is_left_to_read() {
    let rules = [Rule::Unavailable, Rule::History(Check::Unseen)];
    assert_found(&with_disks(faulty_disks(Defect::NotSynced("journal/")), &[POWER_CUT]), &rules);
}

#[test]
fn a_response_before_the_sync_loses_what_was_acknowledged() {
    assert_found(&with_disks(faulty_disks(Defect::SyncedLater("journal/")), &[POWER_CUT]), &LOSS);
}

#[test]
fn segments_that_a_checkpoint_does_not_sync_lose_what_was_acknowledged() {
    // The journal has already deleted the entries that these files should hold.
    let unsynced = with_disks(faulty_disks(Defect::NotSynced("topics/")), &[POWER_CUT]);
    assert_found(&unsynced, &[Rule::NotHealed]);
}

#[test]
fn a_manifest_that_is_not_synced_is_missed_at_the_start() {
    assert_found(&with_disks(faulty_disks(Defect::NotSynced("groups/")), &[POWER_CUT]), &[Rule::Unavailable]);
}

#[test]
fn names_that_are_not_synced_lose_files() {
    assert_found(&with_disks(faulty_disks(Defect::NamesNotSynced), &[POWER_CUT]), &[Rule::EndWentBack]);
}

#[test]
fn going_on_after_a_failed_sync_loses_what_was_acknowledged() {
    let failing = [Fault::FailedSync("journal/"), POWER_CUT];
    assert_found(&with_disks(faulty_disks(Defect::NoSyncFails), &failing), &LOSS);
}

#[test]
fn a_broker_that_stays_read_only_after_a_full_disk_has_not_healed() {
    assert_found(&with_disks(faulty_disks(Defect::FullForEver), &[Fault::FullDisk]), &[Rule::NotHealed]);
}
