//! Tests the metadata of a broker that was stopped.

use std::slice;
use std::time::Duration;

use model::ErrorCode;
use tokio::time::sleep;
use wire::messages::DescribeClusterRequest;

use super::operator::{cluster, create, metadata, until};
use super::takeovers::{BALANCING_TIME, write_to};
use crate::sim::client::Connection;
use crate::sim::fault::Down;
use crate::sim::run::{in_simulated_time, start_all};

#[test]
fn a_broker_that_returns_is_in_sync_only_once_it_has_caught_up() {
    for (seed, how) in (0..6).zip([Down::Kill, Down::Stop].into_iter().cycle()) {
        in_simulated_time(seed, async {
            let context = cluster(seed, 3, &["auto.leader.rebalance.enable=false"]).await;
            let topic = create(&context, "orders", 1, 3).await;
            sleep(BALANCING_TIME).await;
            let returning = &context.fleet.nodes()[seed as usize % 3]; // one of them leads
            returning.down(how).await;
            let others: Vec<String> = context
                .fleet
                .addresses()
                .iter()
                .filter(|it| context.fleet.at(it).unwrap().id() != returning.id())
                .cloned()
                .collect();
            let is_written =
                async || write_to(&context, &topic, 500_000, &others).await.iter().any(|it| it.1 == ErrorCode::None);
            for _ in 0..20 {
                until("written", is_written).await;
            }
            returning.set_sync_time(Duration::from_millis(150));
            let has_all = || {
                let shards = returning.broker().map(|it| it.shards.load_full()).unwrap_or_default();
                shards.values().any(|here| here.shard.group().reach().end >= 20)
            };
            let rejoin = until("in sync", async || {
                let topics = metadata(&context, &others[0]).await.topics;
                let partition = &topics.iter().find(|it| !it.is_internal).unwrap().partitions[0];
                let is_in_sync = partition.isr_nodes.len() == 3;
                assert!(!is_in_sync || has_all(), "seed {seed}");
                is_in_sync
            });
            assert!(tokio::join!(start_all(&context, slice::from_ref(returning), "again"), rejoin).0);
        });
    }
}

/// The second stop takes the controller's majority away, so that nobody can fence that broker.
#[test]
fn no_broker_lists_a_stopped_one_or_names_it_as_a_leader() {
    in_simulated_time(1, async {
        let context = cluster(1, 3, &[]).await;
        create(&context, "single", 3, 1).await;
        create(&context, "triple", 3, 3).await;
        sleep(BALANCING_TIME).await;
        let all = (1..=3).flat_map(|from| (1..=3).map(move |to| (from, to)));
        context.fleet.links().slow_down(all, Duration::from_millis(20));
        for running in [2, 1] {
            context.fleet.nodes()[running].down(Down::Stop).await;
            for address in &context.fleet.addresses()[..running] {
                let response = metadata(&context, address).await;
                let partitions = response.topics.iter().flat_map(|topic| &topic.partitions);
                let leaders = partitions.map(|partition| partition.leader_id).chain([response.controller_id]);
                let mut named = leaders.chain(response.brokers.iter().map(|broker| broker.node_id));
                assert!(named.all(|id| id.0 <= running as i32), "{response:?}");
                let mut connection = Connection::open(&context, address, "client").unwrap();
                let described = connection.call(1, &DescribeClusterRequest::default()).await.unwrap();
                assert_eq!(described.brokers.len(), running);
            }
        }
        assert!(start_all(&context, &context.fleet.nodes()[1..], "after a stop").await);
        until("listed", async || metadata(&context, &context.fleet.addresses()[0]).await.brokers.len() == 3).await;
    });
}
