//! A journal and a manifest on a simulated disk, backed up to a simulated store. The simulation in `testkit` and the
//! tests in `tests/` restore whole brokers.

mod corruption;
mod fencing;
mod restores;

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};

use bucket::SimStore;
use bytes::Bytes;
use disk::{Disk, SimDisk};
use journal::{Entry, EntryId, GroupLog, Journal, Options};
use manifest::Manifest;
use model::{Clock, Inline, RaftGroupId, SystemRandom};
use tokio::sync::oneshot;
use uuid::Uuid;

use crate::{Backup, BackupLocation, Download, Origin, Plan, RestoreError};

const IDENTITY: Uuid = Uuid::from_u128(7);
const GROUP: RaftGroupId = RaftGroupId::CONTROLLER;
const HOUR_MS: i64 = 3_600_000;

#[derive(Debug, Default)]
struct TestClock(AtomicI64);

impl Clock for TestClock {
    fn now_ms(&self) -> i64 {
        self.0.load(Ordering::Relaxed)
    }
}

/// A data directory with a journal and the controller's manifest, and the store for its backup.
struct Data {
    disk: Arc<SimDisk>,
    store: Arc<SimStore>,
    clock: Arc<TestClock>,
    journal: Journal,
    log: GroupLog,
    manifest: Manifest,
    /// The index of the next entry.
    next: u64,
}

impl Data {
    fn new() -> Self {
        let disk = Arc::new(SimDisk::new(1));
        disk.create_dir_all(Path::new("data")).unwrap();
        disk::replace(&*disk, Path::new("data/tidelog.meta"), b"whose it is").unwrap();
        Data::open(disk, Arc::default(), Arc::default())
    }

    fn open(disk: Arc<SimDisk>, store: Arc<SimStore>, clock: Arc<TestClock>) -> Self {
        let dir = Path::new("data");
        disk.create_dir_all(&dir.join("groups")).unwrap();
        let (manifest, content) = Manifest::open(disk.clone(), &dir.join("groups/0")).unwrap();
        let options = Options { file_bytes: 64 << 10, first_file_bytes: 64 << 10, ..Options::default() };
        let (journal, recovery) =
            Journal::open(disk.clone(), &dir.join("journal"), *IDENTITY.as_bytes(), options, Arc::new(Inline)).unwrap();
        assert!(recovery.corruption.is_empty(), "{recovery:?}");
        let log = journal.group(GROUP);
        let applied = content.get(&b"applied"[..]).map_or(0, |text| str::from_utf8(text).unwrap().parse().unwrap());
        let next = log.state().last.map_or(applied, |last| last.index + 1);
        assert!(next >= applied, "the journal ends at {next}, before the manifest's {applied}");
        Data { disk, store, clock, journal, log, manifest, next }
    }

    fn location(&self) -> BackupLocation {
        BackupLocation::new(self.store.bucket(), 1)
    }

    /// Returns the backup of a new process.
    fn backup(&self) -> Backup {
        self.backup_of("cluster")
    }

    fn backup_of(&self, cluster: &str) -> Backup {
        let origin = Origin {
            disk: self.disk.clone(),
            dir: "data".into(),
            directory: IDENTITY,
            cluster: cluster.to_owned(),
            brokers: [1].into(),
            journal: self.journal.clone(),
            period_ms: 5000,
            clock: self.clock.clone(),
            stable_clock: self.clock.clone(),
            random: Arc::new(SystemRandom),
        };
        Backup::new(self.location(), origin)
    }

    fn pass(&self, ms: i64) {
        self.clock.0.fetch_add(ms, Ordering::Relaxed);
    }

    /// Appends entries of 1 KiB that hold their indexes.
    async fn append(&mut self, count: u64) {
        let entry = |index| Entry {
            id: EntryId { term: 1, node: 1, index },
            kind: Entry::NORMAL,
            payload: Bytes::from(vec![index as u8; 1024]),
        };
        let entries = (self.next..self.next + count).map(entry).collect();
        self.next += count;
        let (done, written) = oneshot::channel();
        self.log.append(entries, Box::new(|result| done.send(result).unwrap()));
        written.await.unwrap().unwrap();
    }

    /// Stores in the manifest how many entries it includes, and removes them from the journal.
    async fn checkpoint(&self) {
        self.manifest.commit(vec![("applied".into(), Some(self.next.to_string().into()))]).unwrap();
        let (done, written) = oneshot::channel();
        let last = EntryId { term: 1, node: 1, index: self.next - 1 };
        self.log.purge(last, Box::new(|result| done.send(result).unwrap()));
        written.await.unwrap().unwrap();
    }

    /// Makes the manifest so large that each state copies only its new end.
    fn enlarge_manifest(&self, byte: u8) {
        self.manifest.commit(vec![("large".into(), Some(vec![byte; 300 << 10].into()))]).unwrap();
    }

    /// Takes steps 5 s apart, each after five entries. A checkpoint comes before every fourth.
    async fn run(&mut self, backup: &mut Backup, steps: u32, history_ms: i64) {
        for step in 1..=steps {
            self.append(5).await;
            if step % 4 == 0 {
                self.checkpoint().await;
            }
            self.pass(5000);
            backup.step(history_ms).unwrap();
        }
    }

    /// Downloads the backup to a disk, without a takeover. Fails at any gap.
    fn download(&self, disk: &Arc<SimDisk>, until_ms: Option<i64>) -> Result<Download, RestoreError> {
        let location = self.location();
        let plan = location.plan(&location.current()?, until_ms)?;
        if !plan.gaps.is_empty() {
            return Err(RestoreError::Corrupt(Vec::from_iter(plan.gaps)));
        }
        assert_eq!(plan.meta(), "whose it is");
        disk.create_dir_all(Path::new("data"))?;
        let mut download = Download::open(disk.clone(), Path::new("data"), Uuid::new_v4())?;
        download.run(&location, &plan, false, &mut |_, _| {})?;
        Ok(download)
    }

    /// Returns the number of entries that a restore would bring back.
    fn restorable(&self, until_ms: Option<i64>) -> Result<u64, RestoreError> {
        let disk = Arc::new(SimDisk::new(2));
        self.download(&disk, until_ms)?;
        Ok(Data::open(disk, Arc::default(), Arc::default()).next)
    }

    fn restorable_with_losses(&self, plan: &Plan) -> u64 {
        let disk = Arc::new(SimDisk::new(2));
        disk.create_dir_all(Path::new("data")).unwrap();
        let mut download = Download::open(disk.clone(), Path::new("data"), Uuid::new_v4()).unwrap();
        download.run(&self.location(), plan, true, &mut |_, _| {}).unwrap();
        Data::open(disk, Arc::default(), Arc::default()).next
    }

    /// Takes the backup over, and returns the restored directory.
    fn restore(&self) -> Data {
        let (disk, location) = (Arc::new(SimDisk::new(2)), self.location());
        let id = self.download(&disk, None).unwrap().id();
        location.take_over(&location.current().unwrap(), id, self.clock.now_ms()).unwrap();
        let plan = location.plan(&location.current().unwrap(), None).unwrap();
        self.download(&disk, None).unwrap().complete(&plan, true).unwrap();
        Data::open(disk, self.store.clone(), self.clock.clone())
    }
}

#[tokio::test]
async fn what_a_step_has_confirmed_comes_back_whatever_the_store_does() {
    for (failure, when) in (0..3).flat_map(|failure| (0..27).map(move |when| (failure, when))) {
        let mut data = Data::new();
        let (mut backup, mut confirmed) = (data.backup(), 0);
        for round in 0..14 {
            data.append(7 + round * 3).await;
            if round % 3 == 2 {
                data.checkpoint().await;
            }
            if round == when / 3 {
                [SimStore::lose_responses, SimStore::delay_writes, SimStore::duplicate_writes][failure](
                    &data.store,
                    1 + when as u32 % 3,
                );
            }
            data.pass(5000);
            if backup.step(0).is_ok() {
                confirmed = data.next;
            }
            if round % 2 == 1 {
                data.store.deliver();
            }
            if confirmed > 0 {
                let found = data.restorable(None).unwrap();
                assert!(
                    (confirmed..=data.next).contains(&found),
                    "{found} instead of {confirmed}, {failure} at {when}"
                );
            }
        }
        assert_eq!(confirmed, data.next, "{failure} at {when}");
    }
}

#[tokio::test]
async fn a_journal_file_that_is_filled_and_dropped_between_two_steps_leaves_no_gap() {
    for votes in 0..40 {
        let mut data = Data::new();
        let mut backup = data.backup();
        data.append(5).await;
        data.manifest.commit(vec![("applied".into(), Some("5".into()))]).unwrap();
        backup.step(0).unwrap();
        data.log.purge(EntryId { term: 1, node: 1, index: 4 }, Box::new(Result::unwrap));
        for _ in 0..votes {
            let (done, written) = oneshot::channel();
            data.log.save_vote(vec![0; 2048].into(), Box::new(|result| done.send(result).unwrap()));
            written.await.unwrap().unwrap();
        }
        data.append(1).await;
        backup.step(0).unwrap();
        assert_eq!(data.restorable(None).unwrap(), 6, "{votes} votes");
    }
}

#[tokio::test]
async fn a_failed_upload_costs_only_its_own_bytes() {
    let mut data = Data::new();
    let mut backup = data.backup();
    data.append(2000).await;
    let first = backup.step(0).unwrap().bytes;
    let written = data.store.written_bytes();
    for _ in 0..5 {
        data.append(1).await;
        data.store.lose_responses(1);
        backup.step(0).err().unwrap();
        backup.step(0).unwrap();
    }
    assert!(
        data.store.written_bytes() - written < first / 10,
        "{} after {first}",
        data.store.written_bytes() - written
    );
    assert_eq!(data.restorable(None).unwrap(), data.next);
}

#[tokio::test]
async fn an_idle_broker_sends_only_heartbeats_and_what_is_replaced_is_deleted() {
    let mut data = Data::new();
    let mut backup = data.backup();
    data.run(&mut backup, 200, 0).await;
    assert!(data.store.names("brokers").len() < 12, "{:?}", data.store.names("brokers"));
    let reads = data.store.reads();
    for _ in 0..60 {
        data.pass(1000);
        assert_eq!(backup.step(0).unwrap().bytes, 0);
    }
    assert_eq!(data.store.reads(), reads);
}

#[tokio::test]
async fn an_object_that_cannot_be_deleted_is_reported_and_blocks_no_other() {
    let mut data = Data::new();
    let mut backup = data.backup();
    data.run(&mut backup, 1, 0).await;
    let protected = data.store.names("brokers").into_iter().find(|name| !name.ends_with("current")).unwrap();
    data.store.protect(Some(&protected));
    data.run(&mut backup, 100, 0).await;
    assert!(backup.step(0).unwrap().undeletable.unwrap().contains(&protected));
    assert!(data.store.names("brokers").len() < 12, "{:?}", data.store.names("brokers"));
    data.store.protect(None);
    data.pass(HOUR_MS);
    assert_eq!(backup.step(0).unwrap().undeletable, None);
    assert!(!data.store.names("brokers").contains(&protected));
}

#[tokio::test]
async fn a_manifest_that_begins_again_under_its_old_name_is_uploaded_again() {
    let mut data = Data::new();
    let mut backup = data.backup();
    data.enlarge_manifest(1);
    data.run(&mut backup, 4, 0).await;
    let dir = Path::new("data/groups/0");
    data.disk.list(dir).unwrap().iter().for_each(|file| data.disk.remove_file(&dir.join(&file.name)).unwrap());
    data.manifest = Manifest::open(data.disk.clone(), dir).unwrap().0;
    data.enlarge_manifest(2);
    data.enlarge_manifest(3);
    data.append(80).await;
    data.checkpoint().await;
    backup.step(0).unwrap();
    assert_eq!(data.restorable(None).unwrap(), 100);
}
