//! Tests a group whose disk fails.

use disk::SimDisk;
use model::ErrorCode;
use raft::{ProposeError, RaftError};

use crate::support::{Broker, GROUP, entries, entry};

#[tokio::test(start_paused = true)]
async fn a_failed_fsync_fails_proposals_and_ends_the_group() {
    let broker = Broker::start(&SimDisk::new(1)).await;
    broker.write(0..10).await;
    broker.disk.fail_syncs("journal", 1);
    for proposal in broker.propose(10..20).await {
        assert_eq!(proposal.await, Err(ProposeError::Storage { group: GROUP }));
    }
    let mut status = broker.group.status();
    let status = *status.wait_for(|status| status.failed).await.unwrap();
    assert!(status.stopped && !status.ready);
    assert!(broker.journal.failed());
    // Only durable entries were applied.
    assert_eq!(broker.entries(), entries(0..10));
    let rejected = broker.group.propose(entry(20)).await.err().unwrap();
    assert_eq!(rejected, ProposeError::Storage { group: GROUP });
    assert_eq!(rejected.code(), ErrorCode::KafkaStorageError);
    assert!(matches!(broker.group.checkpoint().await, Err(RaftError::Stopped { .. })));
    broker.group.shutdown().await;
}

#[tokio::test(start_paused = true)]
async fn proposers_that_wait_for_space_are_told_of_a_failed_fsync() {
    let broker = Broker::start(&SimDisk::new(1)).await;
    broker.disk.fail_syncs("journal", 1);
    // More bytes than the group's budget.
    let writers = (0..100).map(async |_| broker.group.propose(vec![0; 1 << 20].into()).await?.await);
    for outcome in futures::future::join_all(writers).await {
        assert_eq!(outcome.map(drop), Err(ProposeError::Storage { group: GROUP }));
    }
}

#[tokio::test(start_paused = true)]
async fn a_group_does_not_start_on_a_disk_that_fails() {
    for operation in 1..8 {
        let disk = SimDisk::new(operation);
        disk.fail_at(operation);
        let Ok(broker) = Broker::try_start(&disk).await else { continue };
        // The group may also start, and stop before it is ready.
        let status = *broker.group.status().wait_for(|status| status.ready || status.stopped).await.unwrap();
        assert!(status.ready || status.failed, "operation {operation}: {status:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn postponed_entries_are_applied_in_order_before_the_next_checkpoint() {
    let broker = Broker::start(&SimDisk::new(1)).await;
    broker.write(0..10).await;
    let reject = |rejects| broker.history.lock().rejects = rejects;
    reject(true);
    for proposal in broker.propose(10..200).await {
        assert_eq!(proposal.await, Err(ProposeError::Waits { group: GROUP }));
    }
    reject(false);
    // A new entry is not applied before the entries that wait.
    assert_eq!(broker.propose(200..201).await.remove(0).await, Err(ProposeError::Waits { group: GROUP }));
    assert_eq!(broker.entries(), entries(0..10));
    broker.group.checkpoint().await.unwrap();
    assert_eq!(broker.entries(), entries(0..201));
    assert_eq!(broker.write(201..202).await[0].1, 202);
    let broker = broker.restart().await;
    assert_eq!(broker.entries(), entries(0..202));
    assert_eq!(broker.history.lock().restored, 201, "the checkpoint held all that was applied for it");
}

#[tokio::test(start_paused = true)]
async fn a_restart_continues_with_what_waits() {
    let broker = Broker::start(&SimDisk::new(1)).await;
    broker.write(0..10).await;
    broker.history.lock().rejects = true;
    for proposal in broker.propose(10..20).await {
        proposal.await.unwrap_err();
    }
    // The checkpoint holds the applied entries, and the journal keeps the rest.
    broker.group.checkpoint().await.unwrap();
    let broker = broker.restart().await;
    assert_eq!(broker.entries(), entries(0..20));
    let ids = broker.history.lock().ids.clone();
    assert!(ids.is_sorted_by(|a, b| a.index < b.index), "{ids:?}");
}
