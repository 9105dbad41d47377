//! Tests the metadata of a broker that was stopped.

use std::time::Duration;

use tokio::time::sleep;
use wire::messages::DescribeClusterRequest;

use super::operator::{cluster, create, metadata, until};
use super::takeovers::BALANCING_TIME;
use crate::sim::client::Connection;
use crate::sim::fault::Down;
use crate::sim::run::{in_simulated_time, start_all};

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
