//! Restores to an earlier time, and those that are interrupted.

use std::path::Path;
use std::sync::Arc;

use disk::{Disk, SimDisk};
use model::Clock;
use uuid::Uuid;

use super::{Data, HOUR_MS};
use crate::{BrokerState, Download, RestoreError, survey};

#[tokio::test]
async fn a_restore_goes_back_to_the_time_before_a_mistake_also_on_the_files_of_another_attempt() {
    let mut data = Data::new();
    data.run(&mut data.backup(), 19, HOUR_MS).await;
    let disk = Arc::new(SimDisk::new(3));
    for step in (1..=19).rev().chain([7, 19]) {
        assert_eq!(data.restorable(Some(step * 5000 + 2000)).unwrap(), step as u64 * 5);
        data.download(&disk, Some(step * 5000)).unwrap();
        assert_eq!(Data::open(Arc::new(disk.copy(1)), Arc::default(), Arc::default()).next, step as u64 * 5);
    }
    assert!(matches!(data.restorable(Some(4999)), Err(RestoreError::TooEarly(5000))));
}

#[tokio::test]
async fn the_status_promises_only_times_that_can_be_restored_and_tells_a_dead_broker() {
    let mut data = Data::new();
    let mut backup = data.backup();
    data.run(&mut backup, 20, 60_000).await;
    let status = |data: &Data| survey(&data.store.bucket(), data.clock.now_ms()).unwrap().brokers.remove(0);
    assert!(status(&data).restorable_ms.is_some_and(|(oldest_ms, _)| oldest_ms <= 40_000));
    // An idle broker stores no new state, but deletes the earlier ones.
    for _ in 0..30 {
        data.pass(5000);
        backup.step(60_000).unwrap();
        let (oldest_ms, newest_ms) = status(&data).restorable_ms.unwrap();
        assert_eq!(data.restorable(Some(oldest_ms)).unwrap(), oldest_ms as u64 / 5000 * 5);
        assert_eq!((newest_ms, status(&data).state), (100_000, BrokerState::Running));
    }
    data.pass(45_000);
    assert_eq!(status(&data).state, BrokerState::Unresponsive);
}

#[tokio::test]
async fn a_download_resumes_after_a_power_cut_at_any_point() {
    let mut data = Data::new();
    data.run(&mut data.backup(), 11, 0).await;
    for operation in 1.. {
        let disk = Arc::new(SimDisk::new(operation));
        disk.create_dir_all(Path::new("data")).and_then(|()| disk.sync_dir(Path::new(""))).unwrap();
        disk.crash_at(operation);
        let is_done = data.download(&disk, None).is_ok();
        let (disk, reads) = (Arc::new(disk.restart(operation)), data.store.reads());
        data.download(&disk, None).unwrap();
        let resumed = data.store.reads() - reads;
        assert_eq!(Data::open(disk, Arc::default(), Arc::default()).next, data.next, "operation {operation}");
        if is_done {
            data.restorable(None).unwrap();
            return assert!(resumed < data.store.reads() - reads - resumed, "everything was read again");
        }
    }
}

#[tokio::test]
async fn a_restore_leaves_other_files_alone_and_rejects_a_directory_with_data() {
    let mut data = Data::new();
    data.run(&mut data.backup(), 2, 0).await;
    let (disk, key) = (Arc::new(SimDisk::new(3)), Path::new("data/.config/tidelog/key"));
    disk.create_dir_all(key.parent().unwrap()).and_then(|()| disk::replace(&*disk, key, b"secret")).unwrap();
    data.download(&disk, None).and_then(|_| data.download(&disk, None)).unwrap();
    assert!(disk.exists(key).unwrap());
    assert!(matches!(Download::open(data.disk.clone(), Path::new("data"), Uuid::nil()), Err(RestoreError::NotEmpty)));
}
