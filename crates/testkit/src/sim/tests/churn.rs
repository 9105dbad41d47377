//! Objects of all kinds are created, used and deleted while leaders change. Nothing of them may remain.

use std::collections::BTreeMap;
use std::path::Path;
use std::time::Duration;

use disk::Disk;
use tokio::time::sleep;
use wire::StrBytes;
use wire::messages::fetch_request::{FetchPartition, FetchTopic};
use wire::messages::offset_commit_request::{OffsetCommitRequestPartition, OffsetCommitRequestTopic};
use wire::messages::{
    DeleteGroupsRequest, FetchRequest, GroupId, InitProducerIdRequest, OffsetCommitRequest, Request, ShareFetchRequest,
    TopicName, TransactionalId, share_fetch_request,
};

use super::takeovers::{BALANCING_TIME, cluster_of, coordinator, leader, make_topic};
use crate::sim::client::{Admin, Connection, Context, NewTopic};
use crate::sim::run::in_simulated_time;

/// The time for sessions to end, and for files to be removed.
const CLEANUP_TIME: Duration = Duration::from_secs(90);

/// Each broker loses its leaderships twice.
const ROUNDS: usize = 6;

/// Sends a request to all brokers, so that it reaches the leader or coordinator.
async fn send_to_all<M: Request>(context: &Context, version: i16, request: &M) {
    for address in context.fleet.addresses() {
        Connection::open(context, address, "client").unwrap().call(version, request).await.unwrap();
    }
}

/// Creates and uses a topic, a queue, a consumer group, a share group and a transactional id. Returns the object counts
/// at that time. Then makes one broker lose its leaderships without a restart, and deletes the objects.
async fn churn(context: &Context, round: usize) -> BTreeMap<&'static str, usize> {
    let name = |kind: &str| StrBytes::from_string(format!("{kind}-{round}"));
    let mut admin = Admin::new(context, "admin");
    let topic = make_topic(context, Admin::new(context, "admin"), &name("topic")).await;
    let configs = vec![("queue.topic".to_owned(), topic.name.clone())];
    let queue = NewTopic { name: name("queue").to_string(), partitions: 1, replicas: 3, configs, nth: 0 };
    let queue = admin.create(&queue).await;
    coordinator(context).await;
    sleep(BALANCING_TIME).await;
    leader(context, &topic, None).await;

    let lane = FetchPartition::default().with_partition_max_bytes(1000);
    let lanes = FetchTopic::default().with_topic(TopicName(name("queue"))).with_partitions(vec![lane]);
    let fetch = FetchRequest::default().with_max_wait_ms(1000).with_min_bytes(1).with_topics(vec![lanes]);
    send_to_all(context, 11, &fetch).await;
    let shared =
        share_fetch_request::FetchTopic::default().with_topic_id(topic.id.0).with_partitions(vec![Default::default()]);
    let share_fetch = ShareFetchRequest {
        group_id: Some(name("sharers")),
        member_id: Some(name("member")),
        max_wait_ms: 1000,
        max_bytes: 1000,
        max_records: 1,
        topics: vec![shared],
        ..ShareFetchRequest::default()
    };
    send_to_all(context, 1, &share_fetch).await;
    let offsets = OffsetCommitRequestTopic::default()
        .with_name(TopicName(name("topic")))
        .with_partitions(vec![OffsetCommitRequestPartition::default()]);
    let commit = OffsetCommitRequest::default().with_group_id(GroupId(name("group"))).with_topics(vec![offsets]);
    send_to_all(context, 8, &commit).await;
    let init = InitProducerIdRequest::default().with_transactional_id(Some(TransactionalId(name("producer"))));
    send_to_all(context, 4, &init.with_transaction_timeout_ms(1000)).await;
    let busy = counts(context);

    let node = &context.fleet.nodes()[round % 3];
    node.pause();
    sleep(BALANCING_TIME).await;
    node.resume();
    sleep(BALANCING_TIME).await;
    admin.delete(&queue).await;
    admin.delete(&topic).await;
    send_to_all(context, 2, &DeleteGroupsRequest::default().with_groups_names(vec![GroupId(name("group"))])).await;
    busy
}

/// Returns the sums over all brokers.
fn counts(context: &Context) -> BTreeMap<&'static str, usize> {
    let mut sums = BTreeMap::new();
    for node in context.fleet.nodes() {
        let dirs = ("directories of topics", node.disk().list(Path::new("data/topics")).unwrap().len());
        for (kind, count) in node.object_counts().into_iter().chain([dirs]) {
            *sums.entry(kind).or_default() += count;
        }
    }
    sums
}

#[test]
fn counts_return_to_where_they_were() {
    in_simulated_time(1, async {
        let context = cluster_of(3).await;
        churn(&context, 0).await; // creates the internal topics
        sleep(CLEANUP_TIME).await;
        let tasks = || tokio::runtime::Handle::current().metrics().num_alive_tasks();
        let (before, tasks_before) = (counts(&context), tasks());
        for round in 1..=ROUNDS {
            let busy = churn(&context, round).await;
            for kind in ["partitions", "lanes", "share partitions", "topics with traffic"] {
                assert!(busy[kind] > before[kind], "no {kind} in round {round}");
            }
        }
        sleep(CLEANUP_TIME).await;
        assert_eq!(counts(&context), before);
        // A few short tasks run at any time. A leak adds at least one in each round.
        assert!(tasks() < tasks_before + ROUNDS, "{} tasks after {tasks_before}", tasks());
    });
}
