//! A majority that has forgotten acknowledged records, because one broker missed them and another one was started from an
//! older snapshot of its volume.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use client::OffsetAt;
use disk::Disk;
use tokio::time::{sleep, timeout};

use super::operator::{cluster, create, set};
use super::takeovers::{BALANCING_TIME, cluster_of, make_topic, write_to_all};
use crate::sim::client::{Admin, Context};
use crate::sim::fault::Down;
use crate::sim::fleet::client_of;
use crate::sim::run::{all_down, in_simulated_time, start_all};
use crate::sim::status::{self, Faulty};
use crate::sim::{Rule, heal, replicas};

/// Leaves broker 1 with records that brokers 2 and 3 don't have, and starts it beside them. The seed chooses the moment of
/// the snapshot, and how much each side writes. Also returns the end offsets on broker 1.
async fn split_histories(seed: u64) -> (Context, BTreeMap<i32, i64>) {
    let context = cluster_of(3).await;
    let nodes = context.fleet.nodes();
    let write = async |rounds: u64| {
        for _ in 0..rounds {
            assert!(heal::is_led(&context, None).await);
        }
    };
    make_topic(&context, Admin::new(&context, "admin"), "orders").await;
    sleep(BALANCING_TIME).await;
    write(1).await;
    let early = nodes[2].disk().copy(seed);
    nodes[1].down(Down::Stop).await;
    sleep(Duration::from_secs(2)).await;
    let snapshot = if seed.is_multiple_of(2) { early } else { nodes[2].disk().copy(seed) };
    write(3).await;
    let acknowledged = ends(&context).await;
    sleep(Duration::from_secs(1)).await;
    all_down(&[nodes[0].clone(), nodes[2].clone()], if seed % 4 < 2 { Down::Stop } else { Down::Kill }).await;
    nodes[2].put_disk_back(snapshot);
    assert!(start_all(&context, &nodes[1..], "as a stale majority").await);
    write(if seed % 8 < 4 { 1 } else { 10 }).await;
    nodes[0].start(BALANCING_TIME).await;
    (context, acknowledged)
}

/// The status must name broker 1, and the others must keep serving. That holds after a restart too.
async fn expect_conflict(context: &Context) {
    let node = &context.fleet.nodes()[0];
    for _ in 0..2 {
        // The binary exits in this case.
        if let Some(broker) = node.broker()
            && timeout(BALANCING_TIME, broker.until_controller_conflicts()).await.is_ok()
        {
            node.down(Down::Stop).await;
        }
        sleep(2 * BALANCING_TIME).await;
        status::expect_truth(context, &Faulty::from([(1, &["other brokers have lost"][..])]), BALANCING_TIME).await;
        assert!(heal::is_led(context, Some(1)).await);
        node.down(Down::Kill).await;
        node.start(BALANCING_TIME).await;
    }
    expect_no_findings(context);
}

/// The majority has forgotten its votes with the records, so it may elect a second leader for an epoch.
fn expect_no_findings(context: &Context) {
    assert_eq!(context.world.findings().into_iter().find(|finding| finding.rule != Rule::TwoLeaders), None);
}

/// Returns the end offsets of all partitions.
async fn ends(context: &Context) -> BTreeMap<i32, i64> {
    let client = client_of(&context.fleet);
    let topic = client.topic("orders").await.unwrap();
    client.list_offsets(&topic, &topic.choose(&[]).unwrap(), OffsetAt::End).await.unwrap()
}

/// Checks that the cluster is healthy again, with these records on all replicas.
async fn expect_recovered(context: &Context, expected_ends: BTreeMap<i32, i64>) {
    assert!(start_all(context, context.fleet.nodes(), "after the repair").await);
    sleep(2 * BALANCING_TIME).await;
    status::expect_truth(context, &Faulty::new(), heal::RECOVERY_TIMEOUT).await;
    assert_eq!(ends(context).await, expected_ends);
    make_topic(context, Admin::new(context, "admin"), "fresh").await;
    assert!(heal::is_led(context, None).await);
    replicas::expect_equal(context).await;
    expect_no_findings(context);
}

/// Replaces the replicas of brokers 2 and 3 by those of broker 1.
async fn keep_first_broker(context: &Context, expected_ends: BTreeMap<i32, i64>) {
    let nodes = context.fleet.nodes();
    all_down(nodes, Down::Stop).await;
    nodes[0].repair(&[2, 3]).await;
    nodes[1..].iter().for_each(|node| node.wipe());
    expect_recovered(context, expected_ends).await;
}

#[test]
fn the_last_good_replica_is_kept_and_can_replace_the_others() {
    for seed in 0..8 {
        in_simulated_time(seed, async {
            let (context, acknowledged) = split_histories(seed).await;
            expect_conflict(&context).await;
            keep_first_broker(&context, acknowledged).await;
        });
    }
}

/// The majority has purged its logs, so broker 1 gets snapshots. These lack the topic, as if it had been deleted.
#[test]
fn a_topic_that_only_the_last_good_replica_has_is_kept_after_a_long_split() {
    for seed in 0..4 {
        in_simulated_time(seed, async {
            let context = cluster(seed, 3, &["journal.checkpoint.bytes=1048576"]).await;
            let nodes = context.fleet.nodes();
            let others = make_topic(&context, Admin::new(&context, "admin"), "others").await;
            sleep(BALANCING_TIME).await;
            assert!(heal::is_led(&context, None).await);
            nodes[1].down(Down::Stop).await;
            sleep(Duration::from_secs(2)).await;
            let snapshot = nodes[2].disk().copy(seed);
            let orders = Context { topics: Arc::default(), ..context.clone() };
            // With one partition, the other shards have no conflict, and follow the majority.
            create(&orders, "orders", if seed < 2 { 12 } else { 1 }, 3).await;
            assert!(heal::is_led(&orders, None).await);
            let acknowledged = ends(&context).await;
            all_down(&[nodes[0].clone(), nodes[2].clone()], Down::Stop).await;
            nodes[2].put_disk_back(snapshot);
            assert!(start_all(&context, &nodes[1..], "as a stale majority").await);
            for round in 1..60 {
                assert!(heal::is_led(&context, None).await);
                write_to_all(&context, &others, 500_000).await;
                set(&context, "log.retention.ms", &(round * 3_600_000).to_string()).await;
            }
            create(&orders, "late", 12, 3).await; // the shards remember the version of its image
            nodes[0].start(BALANCING_TIME).await;
            expect_conflict(&context).await;
            keep_first_broker(&context, acknowledged).await;
        });
    }
}

/// Just before broker 1 stops, broker 3 begins to lead a term, which it then wins again from its snapshot.
#[test]
fn a_term_that_began_just_before_a_stop_is_not_led_twice_unnoticed() {
    for seed in 0..6 {
        in_simulated_time(seed, async {
            let context = cluster(seed, 3, &[]).await;
            let nodes = context.fleet.nodes();
            sleep(BALANCING_TIME).await;
            nodes[1].down(Down::Stop).await;
            sleep(Duration::from_secs(2)).await;
            let snapshot = nodes[2].disk().copy(seed);
            nodes[0].broker().unwrap().links.transfer_leadership().await;
            set(&context, "log.retention.ms", "3600000").await;
            nodes[0].down(Down::Stop).await;
            nodes[2].down(Down::Kill).await;
            nodes[2].put_disk_back(snapshot);
            assert!(start_all(&context, &nodes[1..], "as a stale majority").await);
            set(&context, "log.retention.ms", "-1").await;
            nodes[0].start(BALANCING_TIME).await;
            sleep(BALANCING_TIME).await;
            assert!(nodes[0].disk().exists("data/groups/0/distrusted".as_ref()).unwrap(), "seed {seed}");
        });
    }
}

#[test]
fn an_operator_can_give_up_the_last_good_replica() {
    for seed in [1, 6] {
        in_simulated_time(seed, async {
            let (context, _) = split_histories(seed).await;
            expect_conflict(&context).await;
            let of_majority = ends(&context).await;
            all_down(context.fleet.nodes(), Down::Stop).await;
            assert!(!context.fleet.nodes()[0].repair(&[]).await.is_empty());
            expect_recovered(&context, of_majority).await;
        });
    }
}
