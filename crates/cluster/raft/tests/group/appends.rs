//! Tests how entries reach followers: with several appends at once, and without useless ones.

use std::time::Duration;

use bytes::Bytes;
use raft::transport::{Append, Request, TermVote};
use raft::{EntryId, MemberId};
use tokio::time::{Instant, sleep};

use crate::cluster::Cluster;
use crate::support::Broker;

const MIB: usize = 1 << 20;

/// Proposes `count` entries of this size, and waits for the responses.
async fn write(broker: &Broker, count: usize, bytes: usize) {
    let mut proposals = Vec::new();
    for number in 0..count {
        proposals.push(broker.group.propose(Bytes::from(vec![number as u8; bytes])).await.unwrap());
    }
    for proposal in proposals {
        proposal.await.unwrap();
    }
}

#[tokio::test(start_paused = true)]
async fn several_appends_are_in_flight_together() {
    let cluster = Cluster::start().await;
    let (leader, _) = cluster.leader().await;
    cluster.board.delay(Duration::from_millis(20));
    cluster.board.load();
    let start = Instant::now();
    for _ in 0..100 {
        drop(cluster.brokers[&leader].group.propose(Bytes::from(vec![1; 100])).await.unwrap());
        sleep(Duration::from_millis(2)).await;
    }
    cluster.applied_everywhere(100).await;
    // Two followers get the appends. With one append at a time, each would have waited for the round trip before it.
    assert!(cluster.board.load().max_appends >= 4);
    assert!(start.elapsed() < Duration::from_millis(400), "{:?}", start.elapsed());
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn a_new_leader_sends_only_the_entries_that_a_member_lacks() {
    for missed in [0, 3] {
        let cluster = Cluster::start().await;
        let (old, _) = cluster.leader().await;
        let (new, other) = (old % 3 + 1, (old + 1) % 3 + 1);
        write(&cluster.brokers[&old], 100, 200_000).await;
        cluster.applied_everywhere(100).await;
        cluster.board.cut_off(other);
        write(&cluster.brokers[&old], missed, 200_000).await;
        cluster.board.heal();
        cluster.board.cut_off(old);
        cluster.board.load();
        let has_all = || [new, other].iter().all(|broker| cluster.brokers[broker].entries().len() == 100 + missed);
        let is_led = || {
            [new, other].iter().any(|id| {
                let status = *cluster.group(*id).status().borrow();
                status.ready && status.leader == Some(model::BrokerId(*id))
            })
        };
        while !(is_led() && has_all()) {
            sleep(Duration::from_millis(50)).await;
        }
        assert_eq!(cluster.brokers[&other].entries(), cluster.brokers[&new].entries());
        // The first append that the member needs is sent whole, and so are those after it.
        let (sent, limit) = (cluster.board.load().total_bytes, if missed == 0 { 0 } else { 2 * MIB });
        assert!(sent <= limit, "{sent} bytes for {missed} missed entries");
        cluster.stop().await;
    }
}

/// The leader's cache is small, so most entries are only in its files.
#[tokio::test(start_paused = true)]
async fn a_follower_that_was_offline_is_fed_from_the_files_piece_by_piece() {
    let cluster = Cluster::start().await;
    let (leader, _) = cluster.leader().await;
    let away = leader % 3 + 1;
    cluster.board.cut_off(away);
    write(&cluster.brokers[&leader], 20 * 16, 64 << 10).await;
    write(&cluster.brokers[&leader], 1, 3 * MIB).await;
    write(&cluster.brokers[&leader], 16, 64 << 10).await;
    cluster.board.load();
    cluster.board.delay(Duration::from_millis(10));
    cluster.board.heal();
    cluster.applied_everywhere(20 * 16 + 1 + 16).await;
    assert_eq!(cluster.brokers[&away].entries(), cluster.brokers[&leader].entries());
    let load = cluster.board.load();
    assert!(load.largest <= MIB, "an append of {} bytes", load.largest);
    assert!(load.max_bytes <= 6 * MIB, "{} bytes at once", load.max_bytes);
    assert!(load.max_bytes > MIB, "one append at a time");
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn a_follower_that_rejects_connections_is_not_called_without_pause() {
    let mut cluster = Cluster::start().await;
    let (leader, _) = cluster.leader().await;
    let away = leader % 3 + 1;
    cluster.cut_power(away, 1).await;
    write(&cluster.brokers[&leader], 10, 100).await;
    cluster.board.sent_to(away);
    for _ in 0..100 {
        sleep(Duration::from_millis(100)).await;
        write(&cluster.brokers[&leader], 10, 100).await;
    }
    // About seven heartbeats a second, and three attempts to send entries.
    let calls = cluster.board.sent_to(away);
    assert!((100..200).contains(&calls), "{calls} calls in 10 s");
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn one_entry_at_a_time_costs_one_append_to_each_follower() {
    let cluster = Cluster::start().await;
    let (leader, _) = cluster.leader().await;
    cluster.board.sent("");
    for _ in 0..100 {
        write(&cluster.brokers[&leader], 1, 100).await;
    }
    let sent = cluster.board.sent("heartbeat");
    assert!(sent < 50, "{sent} appends carried nothing but a commit");
    cluster.stop().await;
}

/// This happens after a power cut of a majority that had not synced the entries it confirmed.
#[tokio::test(start_paused = true)]
async fn a_follower_stops_when_a_later_leader_has_other_entries_than_the_committed_ones() {
    let cluster = Cluster::start().await;
    let (leader, status) = cluster.leader().await;
    write(&cluster.brokers[&leader], 10, 100).await;
    cluster.applied_everywhere(10).await;
    let voters: Vec<MemberId> = cluster.voters(&[leader % 3 + 1, (leader + 1) % 3 + 1]).into_iter().collect();
    let [me, other] = voters[..] else { panic!("two followers") };
    let follower = &cluster.brokers[&me.broker].group;
    let append = |term: u64| {
        let previous = Some(EntryId { term, node: other.broker, index: 5 });
        let term_vote = TermVote { term, candidate: other, elected: true };
        Request::Append(Append {
            term_vote,
            incarnation: 0,
            needed_from: 0,
            previous,
            entries: vec![],
            committed: None,
        })
    };
    // Entries of an old leader may never have been committed, so they contradict nothing.
    follower.receive(me, append(0)).await.unwrap();
    assert!(!follower.is_contradicted());
    follower.receive(me, append(status.term + 1)).await.unwrap_err();
    assert!(follower.is_contradicted());
    follower.status().wait_for(|status| status.stopped).await.unwrap();
    cluster.stop().await;
}
