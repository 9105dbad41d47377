//! The first leader of a new shard.

use std::time::Duration;

use tokio::time::Instant;
use wire::StrBytes;
use wire::messages::create_topics_request::{CreatableReplicaAssignment, CreatableTopic};
use wire::messages::{BrokerId, CreateTopicsRequest, TopicName};

use super::operator::{cluster, metadata};
use crate::sim::client::{Connection, Context};
use crate::sim::run::in_simulated_time;

/// Creates a topic with one partition on these brokers. Returns its leader when the creation is confirmed.
async fn first_leader(context: &Context, replicas: &[i32]) -> i32 {
    let name = TopicName(StrBytes::from_string(replicas.iter().map(i32::to_string).collect()));
    let replicas = replicas.iter().copied().map(BrokerId).collect();
    let topic = CreatableTopic::default()
        .with_name(name.clone())
        .with_num_partitions(-1)
        .with_replication_factor(-1)
        .with_assignments(vec![CreatableReplicaAssignment::default().with_broker_ids(replicas)]);
    let request = CreateTopicsRequest::default().with_topics(vec![topic]).with_timeout_ms(10_000);
    let address = &context.fleet.addresses()[0];
    let response = Connection::open(context, address, "admin").unwrap().call(7, &request).await.unwrap();
    assert_eq!(response.topics[0].error_code, 0, "{response:?}");
    let topics = metadata(context, address).await.topics;
    topics.iter().find(|topic| topic.name.as_ref() == Some(&name)).unwrap().partitions[0].leader_id.0
}

#[test]
fn the_first_replica_of_an_assignment_leads_from_the_start() {
    for seed in 1..=3 {
        in_simulated_time(seed, async {
            let context = cluster(seed, 3, &["auto.leader.rebalance.enable=false"]).await;
            for replicas in [&[1, 2][..], &[2, 1], &[2, 3], &[3, 1], &[1, 3, 2], &[2, 1, 3], &[3, 2, 1]] {
                assert_eq!(first_leader(&context, replicas).await, replicas[0], "seed {seed}: {replicas:?}");
            }
        });
    }
}

#[test]
fn another_replica_leads_if_the_first_one_is_frozen() {
    in_simulated_time(1, async {
        let context = cluster(1, 3, &[]).await;
        let controller = context.fleet.nodes()[0].broker().unwrap().controller.leader().unwrap().0;
        let replicas = if controller == 3 { [2, 3, 1] } else { [3, 2, 1] };
        context.fleet.nodes()[replicas[0] as usize - 1].pause();
        let begun = Instant::now();
        assert!(replicas[1..].contains(&first_leader(&context, &replicas).await));
        assert!(begun.elapsed() < Duration::from_secs(4), "{:?}", begun.elapsed());
    });
}
