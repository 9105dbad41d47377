//! Tests when a leader sends heartbeats.

use std::time::Duration;

use raft::Timings;
use tokio::time::sleep;

use crate::cluster::{Cluster, LATENCY};

/// The longest round trip between brokers with which a cluster works, as the documentation says.
const MAX_ROUND_TRIP_MS: u64 = 200;

#[tokio::test(start_paused = true)]
async fn a_leader_with_nothing_to_say_sends_each_follower_one_sign_of_life_per_interval() {
    const INTERVALS: u32 = 100;
    let cluster = Cluster::start().await;
    cluster.leader().await;
    sleep(Duration::from_secs(1)).await;
    cluster.board.sent("");
    sleep(Duration::from_millis(Timings::default().heartbeat_ms) * INTERVALS).await;
    let sent = cluster.board.sent("heartbeat");
    assert!(sent.abs_diff(2 * INTERVALS as usize) <= 2, "{sent}");
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn heartbeats_go_on_while_a_follower_answers_late() {
    let cluster = Cluster::start().await;
    let (leader, _) = cluster.leader().await;
    let follower = leader % 3 + 1;
    cluster.board.answer_late(follower, Duration::from_secs(20));
    sleep(Duration::from_secs(1)).await;
    cluster.board.sent("");
    sleep(Duration::from_secs(10)).await;
    let sent = cluster.board.sent_to(follower);
    assert!(sent as u64 >= 10_000 / (2 * Timings::default().election_min_ms), "{sent}");
    cluster.stop().await;
}

/// A leader sends the next heartbeat when the last one is answered, so a lease has to last for two round trips.
#[tokio::test(start_paused = true)]
async fn a_leader_keeps_its_lease_while_round_trips_are_long() {
    for round_trip in [Timings::default().heartbeat_ms + 20, MAX_ROUND_TRIP_MS] {
        let cluster = Cluster::start().await;
        let (leader, _) = cluster.leader().await;
        cluster.board.delay(Duration::from_millis(round_trip) - LATENCY);
        for _ in 0..1000 {
            sleep(Duration::from_millis(10)).await;
            assert!(cluster.group(leader).holds_lease(), "{round_trip} ms");
        }
        cluster.stop().await;
    }
}
