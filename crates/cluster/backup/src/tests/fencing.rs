//! Two brokers and one backup. The clock stands still in most of these tests: no timeout protects anything.

use std::path::Path;
use std::sync::Arc;

use disk::Disk;
use model::Clock;
use uuid::Uuid;

use super::{Data, HOUR_MS};
use crate::{Backup, StepError};

fn is_fenced(backup: &mut Backup) -> bool {
    matches!(backup.step(0), Err(StepError::Fenced))
}

#[tokio::test]
async fn after_a_takeover_the_previous_broker_confirms_nothing() {
    // A small object, one that is uploaded in parts, and a new state.
    for (entries, has_checkpoint) in [(1, false), (9000, false), (1, true)] {
        for has_conditional_writes in [true, false] {
            let mut data = Data::new();
            if !has_conditional_writes {
                data.store.ignore_conditions();
            }
            let mut backup = data.backup();
            data.run(&mut backup, 3, 0).await;
            let mut restored = data.restore();
            assert_eq!(restored.next, data.next);
            for _ in 0..entries / 30 + 1 {
                data.append(30).await;
            }
            if has_checkpoint {
                data.checkpoint().await;
            }
            assert!(is_fenced(&mut backup), "{entries} {has_checkpoint} {has_conditional_writes}");
            assert!(is_fenced(&mut backup) && is_fenced(&mut data.backup()), "neither later nor after a restart");
            restored.run(&mut restored.backup(), 2, 0).await;
            assert_eq!(data.restorable(None).unwrap(), restored.next);
        }
    }
}

#[tokio::test]
async fn a_takeover_fails_if_the_broker_has_come_back_and_includes_its_last_writes() {
    let mut data = Data::new();
    let (mut backup, location) = (data.backup(), data.location());
    data.run(&mut backup, 1, 0).await;
    let before_heartbeat = location.current().unwrap();
    data.pass(HOUR_MS);
    backup.step(0).unwrap();
    let error = location.take_over(&before_heartbeat, Uuid::new_v4(), 0).unwrap_err();
    assert_eq!(error.kind(), std::io::ErrorKind::AlreadyExists);

    let (disk, current) = (Arc::new(disk::SimDisk::new(3)), location.current().unwrap());
    let id = data.download(&disk, None).unwrap().id();
    data.append(3).await;
    backup.step(0).unwrap();
    location.take_over(&current, id, 0).unwrap();
    data.download(&disk, None).unwrap();
    assert_eq!(Data::open(disk, Arc::default(), Arc::default()).next, data.next);
}

#[tokio::test]
async fn a_late_write_of_the_previous_broker_does_not_undo_a_takeover() {
    let mut data = Data::new();
    let mut backup = data.backup();
    data.run(&mut backup, 2, 0).await;
    data.pass(HOUR_MS);
    data.store.delay_writes(1);
    backup.step(0).err().unwrap(); // its heartbeat is still on the way
    let mut restored = data.restore();
    let mut continued = restored.backup();
    restored.run(&mut continued, 1, 0).await;
    data.store.deliver();
    restored.run(&mut continued, 8, 0).await;
    assert!(is_fenced(&mut backup));
    assert_eq!(data.restorable(None).unwrap(), restored.next);
}

#[tokio::test]
async fn of_two_brokers_on_copies_of_a_directory_the_earlier_one_is_fenced() {
    let mut data = Data::new();
    let mut earlier = data.backup();
    data.run(&mut earlier, 2, 0).await;
    let copy = Data::open(Arc::new(data.disk.copy(5)), data.store.clone(), data.clock.clone());
    copy.backup().step(0).unwrap();
    data.append(1).await;
    assert!(is_fenced(&mut earlier));
}

#[tokio::test]
async fn the_operator_can_go_back_to_the_previous_directory_once_the_restored_broker_has_stopped() {
    let mut data = Data::new();
    data.run(&mut data.backup(), 2, 0).await;
    let mut restored = data.restore();
    let mut continued = restored.backup();
    restored.run(&mut continued, 5, 0).await;
    data.disk.remove_file(Path::new("data/tidelog.backup")).unwrap();
    assert!(is_fenced(&mut data.backup()));
    continued.finish(0).unwrap();
    data.backup().step(0).unwrap();
    assert_eq!(data.restorable(None).unwrap(), data.next);
    assert!(is_fenced(&mut restored.backup()));
}

#[tokio::test]
async fn a_running_broker_is_never_silent_for_long_enough_whatever_the_clocks_say() {
    let mut data = Data::new();
    let (mut backup, location) = (data.backup(), data.location());
    backup.step(0).unwrap();
    let (mut seen, mut since_ms) = (location.current().unwrap(), 0);
    for _ in 0..60 {
        data.pass(5000);
        let now_ms = data.clock.now_ms();
        for error_ms in [-HOUR_MS, 0, HOUR_MS] {
            assert!((now_ms - since_ms + 1..=75_000).contains(&seen.silence_required_ms(since_ms + error_ms)));
        }
        data.append(1).await;
        backup.step(0).unwrap();
        if !location.current().unwrap().is_same_as(&seen) {
            (seen, since_ms) = (location.current().unwrap(), now_ms);
        }
    }
    backup.finish(0).unwrap();
    assert_eq!(location.current().unwrap().silence_required_ms(0), 0);
}

#[tokio::test]
async fn another_clusters_backup_is_left_alone() {
    let mut data = Data::new();
    data.run(&mut data.backup(), 1, 0).await;
    let (names, other) = (data.store.names(""), Data { store: data.store.clone(), ..Data::new() });
    assert!(matches!(other.backup_of("another").step(0), Err(StepError::OtherCluster)));
    assert_eq!(data.store.names(""), names);
}

#[tokio::test]
async fn an_old_copy_of_the_directory_does_not_replace_the_newer_backup() {
    let mut data = Data::new();
    let mut backup = data.backup();
    data.run(&mut backup, 4, 0).await;
    let copy = Data::open(Arc::new(data.disk.copy(1)), data.store.clone(), data.clock.clone());
    data.run(&mut backup, 4, 0).await;
    backup.finish(0).unwrap();
    assert!(is_fenced(&mut copy.backup()));
    assert_eq!(data.restorable(None).unwrap(), data.next);
    assert!(data.backup().step(0).is_ok());
}

#[tokio::test]
async fn a_late_write_of_an_earlier_process_in_place_of_a_deleted_current_is_no_takeover() {
    let mut data = Data::new();
    let mut first = data.backup();
    first.step(0).unwrap();
    let name = data.location().current_name();
    let (late, _) = data.store.bucket().get(&name).unwrap().unwrap();
    first.finish(0).unwrap();
    let mut second = data.backup();
    data.run(&mut second, 2, 0).await;
    data.store.remove(&name);
    data.store.bucket().swap(&name, late, None).unwrap();
    data.pass(60_000);
    data.run(&mut second, 2, 0).await;
    assert_eq!(data.restorable(None).unwrap(), data.next);
}

#[tokio::test]
async fn only_one_of_two_first_starts_claims_an_empty_location() {
    let mut data = Data::new();
    let (location, empty) = (data.location(), data.location().current().unwrap());
    location.claim(&empty, Uuid::from_u128(1), 0).unwrap();
    assert_eq!(location.claim(&empty, Uuid::from_u128(2), 0).unwrap_err().kind(), std::io::ErrorKind::AlreadyExists);
    assert!(location.current().unwrap().silence_required_ms(0) > 0 && !location.exists().unwrap());
    assert!(matches!(data.restorable(None), Err(crate::RestoreError::Nothing)));
    data.run(&mut data.backup(), 1, 0).await;
    assert_eq!(data.restorable(None).unwrap(), data.next);
}

#[tokio::test]
async fn a_heartbeat_beside_the_steps_delays_a_standby_and_costs_no_upload_and_undoes_no_takeover() {
    let mut data = Data::new();
    let (mut backup, location) = (data.backup(), data.location());
    data.run(&mut backup, 1, 0).await;
    let before = location.current().unwrap();
    data.pass(60_000);
    backup.heartbeat().send_if_due().unwrap();
    let after = location.current().unwrap();
    let required_ms = [&before, &after].map(|current| current.silence_required_ms(data.clock.now_ms()));
    assert!(required_ms[0] < required_ms[1] && required_ms[1] == 75_000, "{required_ms:?}");
    assert_eq!(backup.step(0).unwrap().bytes, 0);
    assert!(location.current().unwrap().state() == before.state());

    data.restore();
    let taken_over = location.current().unwrap();
    data.pass(60_000);
    backup.heartbeat().send_if_due().unwrap();
    assert!(location.current().unwrap().is_same_as(&taken_over) && is_fenced(&mut backup));
}
