//! Tests the connections that two brokers have besides their main one.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use peer::{Message, Urgency};
use tokio::runtime::Handle;
use tokio::time::sleep;

use crate::peers::support::network::Network;
use crate::peers::support::service::ECHO;
use crate::peers::support::{Node, Plan};

const SECOND: Duration = Duration::from_secs(1);

fn with_threads(id: i32, threads: usize) -> Plan {
    let mut plan = Plan::of(id);
    plan.options.channel_threads = vec![Handle::current(); threads - 1];
    plan
}

async fn pair(network: &Arc<Network>, threads: [usize; 2]) -> [Node; 2] {
    let nodes = [1, 2].map(|id| with_threads(id, threads[id as usize - 1]).start(network));
    nodes.iter().for_each(|node| node.set_addresses(&[&nodes[0], &nodes[1]]));
    sleep(SECOND).await;
    nodes
}

/// Makes a call with each of 16 keys, and lets the channels open.
async fn call_with_all_keys(from: &Node, to: &Node) {
    for key in 0..16 {
        let body = Bytes::from(vec![key as u8]);
        assert_eq!(
            from.peers.call_on(key, to.id, ECHO, Urgency::Bulk, Message::from(body.clone())).await.unwrap(),
            body
        );
    }
    sleep(SECOND).await;
}

#[tokio::test(start_paused = true)]
async fn a_caller_opens_as_many_connections_as_both_brokers_have_threads() {
    for (threads, connections) in [([1, 8], 1), ([8, 1], 1), ([8, 2], 2), ([4, 8], 4)] {
        let network = Network::new();
        let [first, second] = pair(&network, threads).await;
        assert_eq!(network.wires().len(), 1);
        for _ in 0..6 {
            call_with_all_keys(&first, &second).await;
            assert_eq!(network.wires().len(), connections, "{threads:?}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn the_main_connection_carries_the_calls_until_a_channel_can_be_opened() {
    let network = Network::new();
    let [first, second] = pair(&network, [4, 4]).await;
    network.close(&second.address);
    let (states, dials) = (first.peers.states(), network.dials());
    for _ in 0..3 {
        call_with_all_keys(&first, &second).await;
    }
    assert!(!states.has_changed().unwrap(), "a refused channel does not mean that the process is dead");
    assert!(network.dials() - dials <= 3);
    network.open(&second.address, second.peers.clone());
    sleep(5 * SECOND).await;
    call_with_all_keys(&first, &second).await;
    assert_eq!(network.wires().len(), 4);
}

#[tokio::test(start_paused = true)]
async fn channels_that_rest_end_with_their_main_connection() {
    let network = Network::new();
    let [first, second] = pair(&network, [4, 4]).await;
    call_with_all_keys(&first, &second).await;
    call_with_all_keys(&second, &first).await;
    network.part(&first.address, &second.address);
    first.down(&second).await;
    second.down(&first).await;
    network.heal();
    sleep(2 * SECOND).await;
    assert_eq!(network.wires().len(), 1);
    call_with_all_keys(&first, &second).await;
    assert_eq!(network.wires().len(), 4);
}
