//! Objects that are deleted or changed behind the broker's back.

use bucket::{Condition, Store};
use model::Clock;

use super::{Data, HOUR_MS};
use crate::{Backup, RestoreError, verify};

/// Returns a backup with several states, and with objects after the last one that a heartbeat has confirmed.
async fn backed_up() -> (Data, Backup) {
    let mut data = Data::new();
    let mut backup = data.backup();
    data.run(&mut backup, 11, HOUR_MS).await;
    data.pass(60_000);
    backup.step(HOUR_MS).unwrap();
    (data, backup)
}

/// The ways to damage an object: deleted, truncated, and with a flipped bit in its header or in its content.
const CORRUPTIONS: [fn(&mut Vec<u8>) -> bool; 4] = [
    |_| false,
    |bytes| bytes.pop().is_some(),
    |bytes| bytes.get_mut(50).map(|byte| *byte ^= 1).is_some(),
    |bytes| bytes.iter_mut().nth_back(10).map(|byte| *byte ^= 1).is_some(),
];

/// Damages the object at a position in the order of their numbers. Returns false if there is none.
fn corruption(data: &Data, position: usize, change: fn(&mut Vec<u8>) -> bool) -> bool {
    let mut names = data.store.names("brokers");
    names.sort_by_key(|name| name.rsplit('/').next().map(str::to_owned));
    let Some(name) = names.get(position) else { return false };
    let mut bytes = data.store.get(name).unwrap().0.to_vec();
    if change(&mut bytes) {
        drop(data.store.put_if(name, bytes.into(), Condition::None).unwrap())
    } else {
        data.store.remove(name)
    }
    true
}

fn is_verified(data: &Data) -> bool {
    verify(&data.store.bucket(), &mut |_| {}).unwrap().problems.is_empty()
}

#[tokio::test]
async fn verify_and_restore_agree_on_every_corrupt_object_and_the_broker_repairs_it() {
    let mut noticed = 0;
    for (kind, change) in CORRUPTIONS.into_iter().enumerate() {
        for position in 0.. {
            let (data, mut backup) = backed_up().await;
            if !corruption(&data, position, change) {
                break;
            }
            // Objects that only earlier states need may go unnoticed, but a restore is never silently incomplete.
            let restored = data.restorable(None).ok();
            assert!(restored.is_none_or(|entries| entries == data.next), "damage {kind} of object {position}");
            assert_eq!(is_verified(&data), restored.is_some(), "damage {kind} of object {position}");
            noticed += usize::from(restored.is_none());

            let findings = backup.inventory().unwrap().check().unwrap();
            assert!(!backup.repair(findings).is_empty() || restored.is_some(), "damage {kind} of object {position}");
            backup.step(HOUR_MS).unwrap();
            assert!(is_verified(&data), "damage {kind} of object {position}");
            assert_eq!(data.restorable(None).unwrap(), data.next);
            let findings = backup.inventory().unwrap().check().unwrap();
            assert_eq!(backup.repair(findings), [""; 0]);
        }
    }
    assert!(noticed >= 20, "{noticed}");
}

#[tokio::test]
async fn a_gap_is_found_before_a_heartbeat_has_confirmed_the_later_objects() {
    let mut data = Data::new();
    data.run(&mut data.backup(), 3, 0).await;
    assert!(corruption(&data, 1, CORRUPTIONS[0]));
    assert!(data.restorable(None).unwrap_err().to_string().contains("is missing"));
}

#[tokio::test]
async fn with_losses_a_restore_goes_back_to_the_last_state_that_has_its_manifests() {
    for (is_large, history_ms) in [(false, 0), (true, HOUR_MS), (true, 0)] {
        let mut data = Data::new();
        let (mut backup, location) = (data.backup(), data.location());
        data.run(&mut backup, 4, history_ms).await;
        let (before_ms, before) = (data.clock.now_ms(), data.store.names("brokers"));
        data.pass(5000);
        if is_large {
            data.enlarge_manifest(1);
        }
        data.checkpoint().await;
        backup.step(history_ms).unwrap();
        let lost = data.store.names("brokers").into_iter().find(|name| !before.contains(name)).unwrap();
        data.run(&mut backup, 8, history_ms).await;
        data.store.remove(&lost);
        match (location.plan_with_losses(&location.current().unwrap(), None, false), is_large) {
            (Ok(plan), false) => assert_eq!(plan.time_ms(), data.clock.now_ms()),
            (Ok(plan), true) => {
                assert!(history_ms > 0 && plan.time_ms() == before_ms && plan.gaps.first().unwrap().contains(&lost))
            }
            (Err(RestoreError::NoUsableState(problems)), true) => {
                assert!(history_ms == 0 && problems[0].contains(&lost))
            }
            (Err(error), _) => panic!("{error}"),
        }
    }
}

#[tokio::test]
async fn with_losses_a_restore_has_exactly_the_entries_of_the_time_that_it_reports() {
    let mut earlier = 0;
    for (kind, change) in CORRUPTIONS.into_iter().enumerate() {
        for position in 1.. {
            let (data, _) = backed_up().await;
            if !corruption(&data, position, change) {
                break;
            }
            let location = data.location();
            let plan = location.plan_with_losses(&location.current().unwrap(), None, true).unwrap();
            let entries = data.restorable_with_losses(&plan);
            assert_eq!(entries as i64, plan.time_ms() / 1000, "damage {kind} of object {position}");
            assert!(entries == data.next || !plan.gaps.is_empty(), "damage {kind} of object {position}");
            earlier += usize::from(entries < data.next);
        }
    }
    assert!(earlier >= 4 * CORRUPTIONS.len(), "{earlier}");
}

#[tokio::test]
async fn an_outage_is_no_corruption() {
    let (data, mut backup) = backed_up().await;
    let inventory = backup.inventory().unwrap();
    data.store.set_unreachable(true);
    assert!(inventory.check().is_err());
}

#[tokio::test]
async fn the_objects_of_a_lost_state_are_deleted_after_the_history() {
    let (mut data, _) = backed_up().await;
    let old = data.store.names("brokers");
    data.store.remove("brokers/1/current");
    let mut backup = data.backup();
    data.run(&mut backup, 1, HOUR_MS).await;
    let findings = backup.inventory().unwrap().check().unwrap();
    backup.repair(findings);
    let remaining = |data: &Data| data.store.names("brokers").iter().filter(|name| old.contains(name)).count();
    data.run(&mut backup, 8, HOUR_MS).await;
    assert_eq!(remaining(&data), old.len());
    data.pass(HOUR_MS);
    data.run(&mut backup, 2, HOUR_MS).await;
    assert_eq!(remaining(&data), 1, "only `current`");
    assert_eq!(data.restorable(None).unwrap(), data.next);
}

#[tokio::test]
async fn verify_names_a_broker_of_the_cluster_without_a_backup() {
    let mut data = Data::new();
    let mut backup = data.backup();
    backup.set_brokers([1, 3].into());
    data.run(&mut backup, 1, 0).await;
    let problems = crate::verify(&data.store.bucket(), &mut |_| {}).unwrap().problems;
    assert!(problems.len() == 1 && problems.iter().all(|it| it.starts_with("broker 3 of")), "{problems:?}");
}
