//! Tests brokers of which some can't reach each other.

use std::time::Duration;

use model::BrokerId;
use peer::{LinkFault, Message, Urgency};
use tokio::time::{Instant, sleep};

use crate::peers::support::network::Network;
use crate::peers::support::service::ECHO;
use crate::peers::support::{Node, Plan, pattern, start};

/// Returns the ids of the brokers that relay a connection.
fn route(from: &Node, to: &Node) -> Vec<i32> {
    match from.peers.link_faults().into_iter().find(|(id, _)| *id == to.id) {
        Some((_, LinkFault::Relayed { route, .. })) => route.iter().map(|id| id.0).collect(),
        _ => Vec::new(),
    }
}

async fn assert_all_can_call(nodes: &[Node]) {
    for (from, to) in nodes.iter().flat_map(|from| nodes.iter().map(move |to| (from, to))).filter(|(a, b)| a.id != b.id)
    {
        let echo = from.peers.call(to.id, ECHO, Urgency::Bulk, Message::from(pattern(300_000))).await;
        assert_eq!(echo, Ok(pattern(300_000)), "from {} to {}", from.id, to.id);
    }
}

#[tokio::test(start_paused = true)]
async fn a_chain_of_five_is_fully_connected_within_two_seconds_and_directly_again_after_the_repair() {
    let network = Network::slow(Duration::from_millis(2));
    let nodes = start(&network, 1..=5);
    sleep(Duration::from_secs(1)).await;
    for (place, one) in nodes.iter().enumerate() {
        nodes.iter().skip(place + 2).for_each(|other| network.break_link(&one.address, &other.address));
    }
    sleep(Duration::from_secs(2)).await;
    assert_all_can_call(&nodes).await;
    assert_eq!((route(&nodes[0], &nodes[4]), route(&nodes[4], &nodes[0])), (vec![2, 3, 4], vec![4, 3, 2]));

    network.heal();
    sleep(Duration::from_secs(2)).await;
    assert_all_can_call(&nodes).await;
    assert!(nodes.iter().all(|node| node.peers.link_faults().is_empty()));
    assert_eq!(network.wires().len(), 10, "the relays have closed their connections");
}

#[tokio::test(start_paused = true)]
async fn the_death_of_a_relay_is_not_taken_for_that_of_the_broker_behind_it() {
    let network = Network::new();
    let nodes = start(&network, 1..=3);
    sleep(Duration::from_secs(1)).await;
    network.break_link(&nodes[0].address, &nodes[2].address);
    sleep(Duration::from_secs(2)).await;
    assert_eq!(route(&nodes[0], &nodes[2]), [2]);
    // Now a firewall rejects connections in both directions.
    [0, 2].into_iter().for_each(|node| network.close(&nodes[node].address));
    network.heal();
    nodes[1].kill(&network);
    nodes[0].says(&nodes[2], "refused").await;
    assert!(!nodes[0].down(&nodes[2]).await.1);
}

#[tokio::test(start_paused = true)]
async fn a_path_that_loses_large_packets_in_either_direction_never_counts_as_a_connection() {
    for (from, to) in [(0, 1), (1, 0)] {
        let network = Network::new();
        let nodes = [1, 2, 3].map(|id| Plan::of(id).start(&network));
        network.lose_large_packets(&nodes[from].address, &nodes[to].address);
        nodes[0].set_addresses(&[&nodes[1]]);
        nodes[0].says(&nodes[1], "check the MTU").await;
        assert_eq!(nodes[1].service.heard(), []);
        assert_eq!(nodes[0].peers.link_faults(), [(BrokerId(2), LinkFault::LargePacketsLost)]);

        nodes.iter().for_each(|node| node.set_addresses(&nodes.each_ref()));
        sleep(Duration::from_secs(10)).await;
        assert_all_can_call(&nodes).await;
        let faults = nodes[0].peers.link_faults();
        assert!(
            matches!(&faults[..], [(BrokerId(2), LinkFault::Relayed { reason, .. })] if reason.contains("MTU")),
            "{faults:?}"
        );
    }
}

#[tokio::test(start_paused = true)]
async fn a_link_that_keeps_breaking_is_reported_and_mostly_avoided() {
    let network = Network::new();
    let nodes = start(&network, 1..=3);
    let (begun, mut outages) = (Instant::now(), 0);
    while begun.elapsed() < Duration::from_secs(50) {
        network.heal();
        sleep(Duration::from_millis(1500)).await;
        network.break_link(&nodes[0].address, &nodes[1].address);
        outages +=
            usize::from(nodes[0].peers.call(nodes[1].id, ECHO, Urgency::Bulk, Message::default()).await.is_err());
        sleep(Duration::from_secs(1)).await;
    }
    assert!((3..=5).contains(&outages), "{outages} outages in about 20 rounds");
    assert_eq!(nodes[0].peers.link_faults(), [(BrokerId(2), LinkFault::Unstable(outages))]);
    network.heal();
    sleep(Duration::from_secs(60)).await;
    assert_eq!(nodes[0].peers.link_faults(), []);
}
