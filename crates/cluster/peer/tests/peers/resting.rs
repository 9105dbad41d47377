//! Tests connections that have no heartbeats, because neither end watches the other.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use model::BrokerId;
use peer::{CallError, Message, PeerState, Urgency};
use tokio::time::{Instant, sleep};

use crate::peers::support::network::Network;
use crate::peers::support::service::{ECHO, SLEEP};
use crate::peers::support::{Node, Plan, start};

/// The time in which a broken connection is noticed, once it is needed.
const DETECTION: Duration = Duration::from_millis(700);

/// Starts brokers that watch only broker 1. Returns when brokers 2 and 3 will not probe each other for several seconds.
async fn resting(network: &Arc<Network>, brokers: i32) -> Vec<Node> {
    let nodes = start(network, 1..=brokers);
    nodes.iter().for_each(|node| node.peers.set_watched(BTreeSet::from([BrokerId(1)])));
    sleep(Duration::from_secs(2)).await;
    nodes
}

fn heartbeats(from: &Node, to: &Node) -> usize {
    to.service.heard().iter().filter(|(sender, _)| *sender == from.id).count()
}

#[tokio::test(start_paused = true)]
async fn the_heartbeats_that_a_broker_gets_do_not_grow_with_the_cluster() {
    for brokers in [10, 40] {
        let nodes = resting(&Network::new(), brokers).await;
        let states = nodes[1].peers.states();
        nodes[1].service.heard.lock().clear();
        sleep(Duration::from_secs(60)).await;
        assert!(!states.has_changed().unwrap() && states.borrow().values().all(PeerState::is_up));
        let (watched, all) = (heartbeats(&nodes[0], &nodes[1]), nodes[1].service.heard().len());
        assert!((400..=420).contains(&watched), "{watched} from the broker that is watched");
        assert!(all - watched < 700, "{all} from {brokers} brokers");
        assert!(nodes[2..].iter().all(|other| heartbeats(other, &nodes[1]) > 0), "each connection is probed");
    }
}

#[tokio::test(start_paused = true)]
async fn a_call_on_a_connection_that_broke_while_it_rested_fails_quickly_and_the_next_one_is_relayed() {
    for (from, to) in [(1, 2), (2, 1)] {
        let network = Network::new();
        let nodes = resting(&network, 20).await;
        let (from, to) = (&nodes[from], &nodes[to]);
        network.break_link(&from.address, &to.address);
        sleep(Duration::from_secs(2)).await;
        assert!(from.peers.states().borrow()[&to.id].is_up(), "nobody has noticed");
        let (call, begun) = (|| from.peers.call(to.id, ECHO, Urgency::Bulk, Message::default()), Instant::now());
        assert!(matches!(call().await, Err(CallError::Lost { .. })) && begun.elapsed() < DETECTION);
        from.up(to).await; // the other end must first find out that its connection is broken
        assert!(begun.elapsed() < 3 * DETECTION, "{:?}", begun.elapsed());
        assert_eq!(call().await, Ok(Bytes::new()));

        let before = heartbeats(from, to);
        sleep(Duration::from_secs(15)).await;
        assert!(heartbeats(from, to) - before >= 100, "a relayed connection never rests, or its relay would close it");
    }
}

#[tokio::test(start_paused = true)]
async fn a_slow_call_keeps_a_connection_awake() {
    let nodes = resting(&Network::new(), 20).await;
    let slow = nodes[1].peers.call(nodes[2].id, SLEEP, Urgency::Bulk, Bytes::from_static(b"3000").into());
    assert_eq!(slow.await.unwrap(), "3000");
}

#[tokio::test(start_paused = true)]
async fn gossip_arrives_even_if_the_connection_broke_while_it_rested() {
    let network = Network::new();
    let nodes = resting(&network, 20).await;
    network.break_link(&nodes[1].address, &nodes[2].address);
    *nodes[1].service.gossip.lock() = Bytes::from_static(b"news");
    nodes[1].peers.spread_gossip();
    sleep(3 * DETECTION).await;
    assert!(nodes[2].service.heard().contains(&(nodes[1].id, Bytes::from_static(b"news"))));
}

#[tokio::test(start_paused = true)]
async fn both_ends_notice_a_silence_quickly_if_one_watches() {
    let network = Network::new();
    let nodes = resting(&network, 20).await;
    nodes[1].peers.set_watched(BTreeSet::from([nodes[2].id]));
    sleep(Duration::from_secs(1)).await;
    let begun = Instant::now();
    network.break_link(&nodes[1].address, &nodes[2].address);
    tokio::join!(nodes[1].down(&nodes[2]), nodes[2].down(&nodes[1]));
    assert!(begun.elapsed() < DETECTION, "{:?}", begun.elapsed());
}

#[tokio::test(start_paused = true)]
async fn a_broker_that_is_watched_for_good_stays_watched_after_a_new_list_and_a_new_connection() {
    let network = Network::new();
    let nodes = resting(&network, 20).await;
    nodes[1].peers.keep_watching(nodes[2].id);
    nodes[1].peers.set_watched(BTreeSet::new());
    for _ in 0..3 {
        sleep(Duration::from_secs(40)).await;
        let begun = Instant::now();
        network.break_link(&nodes[1].address, &nodes[2].address);
        tokio::join!(nodes[1].down(&nodes[2]), nodes[2].down(&nodes[1]));
        assert!(begun.elapsed() < DETECTION, "{:?}", begun.elapsed());
        network.heal();
    }
}

#[tokio::test(start_paused = true)]
async fn a_broker_with_a_new_disk_replaces_one_that_vanished_while_its_connection_rested() {
    let network = Network::new();
    let nodes = resting(&network, 20).await;
    network.break_link(&nodes[1].address, &nodes[2].address);
    let new = Plan { directory: 77, host: "elsewhere".to_owned(), seed: 77, ..Plan::of(3) }.start(&network);
    nodes[2].kill(&network);
    let begun = Instant::now();
    new.set_addresses(&[&nodes[1]]);
    new.up(&nodes[1]).await;
    assert!(begun.elapsed() < 2 * DETECTION, "{:?}", begun.elapsed());
}
