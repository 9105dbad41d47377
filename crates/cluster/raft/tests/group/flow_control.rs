//! Tests that a member whose disk stalls takes on a bounded amount of entries, and keeps sending and answering heartbeats.

use std::time::Duration;

use bytes::Bytes;
use futures::future::join_all;
use raft::{MAX_PROPOSED_BYTES, MAX_RETAINED_BYTES};
use tokio::time::{sleep, timeout};

use crate::cluster::Cluster;
use crate::support::Broker;

/// Shorter than the time after which a state machine counts as hung.
const STALL: Duration = Duration::from_millis(1800);

const BUDGET_BYTES: usize = 256 << 10;

/// Proposes a burst of entries every 2 ms, for the time of a stall, and returns their number. The leader must keep its lease.
async fn load(leader: &Broker, entry_bytes: usize, burst: usize) -> usize {
    let mut proposals = Vec::new();
    let propose = async {
        loop {
            for _ in 0..burst {
                proposals.push(leader.group.propose(Bytes::from(vec![7; entry_bytes])).await.unwrap());
            }
            sleep(Duration::from_millis(2)).await;
        }
    };
    let watch = async {
        while leader.group.holds_lease() {
            sleep(Duration::from_millis(10)).await;
        }
    };
    let run = async {
        tokio::select! {
            () = propose => {}
            () = watch => {}
        }
    };
    assert!(timeout(STALL, run).await.is_err(), "the leader has lost its lease");
    let count = proposals.len();
    tokio::spawn(join_all(proposals));
    count
}

/// Returns a cluster in which only the leader and one follower are connected, and these two.
async fn bare_majority(budget_bytes: usize) -> (Cluster, i32, i32) {
    let cluster = Cluster::with_limits(1, 3, MAX_RETAINED_BYTES, budget_bytes).await;
    let (leader, _) = cluster.leader().await;
    cluster.board.cut_off((leader + 1) % 3 + 1);
    (cluster, leader, leader % 3 + 1)
}

async fn finish(cluster: Cluster, count: usize) {
    cluster.board.heal();
    cluster.applied_everywhere(count).await;
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn a_lease_holds_while_thousands_of_commits_wait_for_a_state_machine() {
    for is_leader in [true, false] {
        let (cluster, leader, follower) = bare_majority(MAX_PROPOSED_BYTES).await;
        let stalled = &cluster.brokers[&if is_leader { leader } else { follower }].worker.0;
        stalled.send_replace(true);
        let count = load(&cluster.brokers[&leader], 10, 20).await;
        assert!(count > 5000, "{count}");
        stalled.send_replace(false);
        finish(cluster, count).await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_follower_stops_confirming_while_its_state_machine_is_far_behind() {
    for entry_bytes in [10, 4 << 10] {
        let (cluster, leader, follower) = bare_majority(BUDGET_BYTES).await;
        cluster.brokers[&follower].worker.0.send_replace(true);
        let count = load(&cluster.brokers[&leader], entry_bytes, 2).await;
        let committed = cluster.brokers[&leader].entries().len();
        assert!(committed > 0 && committed * (entry_bytes + 256) <= BUDGET_BYTES / 2, "{committed} of {entry_bytes}");
        cluster.brokers[&follower].worker.0.send_replace(false);
        finish(cluster, count).await;
    }
}

#[tokio::test(start_paused = true)]
async fn proposers_wait_for_the_journal_of_a_leader_although_its_followers_commit() {
    let cluster = Cluster::with_limits(1, 3, MAX_RETAINED_BYTES, BUDGET_BYTES).await;
    let leader = &cluster.brokers[&cluster.leader().await.0];
    leader.journal_worker.0.send_replace(true);
    let count = load(leader, 4 << 10, 1).await;
    assert!(!leader.entries().is_empty(), "the followers have committed");
    let queued_bytes = leader.journal.stats().queued_bytes;
    assert!(queued_bytes <= 2 * BUDGET_BYTES as u64, "{queued_bytes}");
    leader.journal_worker.0.send_replace(false);
    leader.write(0..1).await;
    finish(cluster, count + 1).await;
}

#[tokio::test(start_paused = true)]
async fn a_follower_answers_heartbeats_while_its_journal_stalls() {
    let (cluster, leader, follower) = bare_majority(BUDGET_BYTES).await;
    sleep(Duration::from_secs(1)).await; // the vote is on the disk
    cluster.brokers[&follower].journal_worker.0.send_replace(true);
    let count = load(&cluster.brokers[&leader], 100, 1).await;
    assert!(cluster.brokers[&leader].entries().is_empty());
    cluster.brokers[&follower].journal_worker.0.send_replace(false);
    finish(cluster, count).await;
}
