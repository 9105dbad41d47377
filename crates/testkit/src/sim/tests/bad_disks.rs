//! Brokers that keep running with a bad disk.

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::slice;
use std::sync::Arc;
use std::time::Duration;

use disk::Disk;
use model::{BrokerId, ErrorCode, PartitionId};
use tokio::time::{Instant, sleep};

use super::operator::{cluster, create, metadata, set, until};
use super::takeovers::{BALANCING_TIME, cluster_of, make_topic, write_to_all};
use crate::sim::client::{Admin, Context, NewTopic};
use crate::sim::fault::Down;
use crate::sim::fleet::client_of;
use crate::sim::run::{all_down, in_simulated_time, start_all};
use crate::sim::topics::Topic;
use crate::sim::{Summary, heal, run_with_bad_disk, status};

#[test]
fn a_cluster_keeps_serving_and_tells_the_truth_while_a_disk_is_bad() {
    let mut summary = Summary::default();
    (0..16).for_each(|seed| summary.add(run_with_bad_disk(seed, 3)));
    (0..4).for_each(|seed| summary.add(run_with_bad_disk(seed, 5)));
    assert!(summary.failed.is_empty() && summary.counts["disks that stay bad"] == 20, "{summary}");
}

async fn balanced_cluster(brokers: i32) -> (Context, Arc<Topic>) {
    let context = cluster_of(brokers).await;
    let topic = make_topic(&context, Admin::new(&context, "admin"), "orders").await;
    sleep(BALANCING_TIME).await;
    (context, topic)
}

#[test]
fn elections_take_a_few_syncs_however_slow_these_are() {
    let disks = [(3, 300, 0..3), (3, 800, 1..2), (3, 5_000, 1..2), (3, 5_000, 0..3), (5, 5_000, 0..5)];
    for (brokers, sync_ms, slow) in disks {
        for how in [None, Some(Down::Kill), Some(Down::Stop)] {
            in_simulated_time(1, async {
                let (context, _) = balanced_cluster(brokers).await;
                let (nodes, sync_time) = (context.fleet.nodes(), Duration::from_millis(sync_ms));
                nodes[slow.clone()].iter().for_each(|node| node.set_sync_time(sync_time));
                let before = status::fetch(&context).await.unwrap();
                let lose = async {
                    match how {
                        Some(how) => nodes[2].down(how).await,
                        None => nodes[2].pause(),
                    }
                };
                let is_led = heal::is_led_within(&context, Some(3), Duration::from_secs(2) + 5 * sync_time);
                assert!(tokio::join!(lose, is_led).1, "{sync_ms} ms on {slow:?}, {how:?}");
                nodes[2].down(Down::Kill).await;
                let after = status::fetch(&context).await.unwrap();
                let mut shards = before.shards.iter().zip(&after.shards);
                assert!(shards.all(|(old, new)| new.term <= old.term + 2), "{:?}", after.shards);
            });
        }
    }
}

#[test]
fn status_names_a_dead_broker_although_the_controller_cannot_fence_it() {
    in_simulated_time(1, async {
        let (context, _) = balanced_cluster(3).await;
        context.fleet.nodes()[1].disk().make_read_only();
        make_topic(&context, Admin::new(&context, "admin"), "fails").await;
        context.fleet.nodes()[2].down(Down::Kill).await;
        sleep(heal::FAILOVER_TIMEOUT).await;
        let status = super::operator::status(&context).await;
        assert!(status.contains("start the offline brokers (3)"), "{status}");
    });
}

#[test]
fn a_broker_whose_disk_has_failed_names_the_current_replicas() {
    in_simulated_time(1, async {
        let (context, _) = balanced_cluster(5).await;
        context.fleet.nodes()[4].disk().make_read_only();
        make_topic(&context, Admin::new(&context, "admin"), "fails").await;
        sleep(heal::FAILOVER_TIMEOUT).await;
        let replicas_at = async |broker: usize| -> Vec<BTreeSet<i32>> {
            let response = metadata(&context, &context.fleet.addresses()[broker]).await;
            let topic = response.topics.iter().find(|it| it.name.as_ref().is_some_and(|name| *name.0 == *"orders"));
            topic.unwrap().partitions.iter().map(|it| it.replica_nodes.iter().map(|id| id.0).collect()).collect()
        };
        let before = replicas_at(0).await;
        set(&context, "drained.brokers", "3").await;
        sleep(3 * BALANCING_TIME).await;
        assert_ne!(replicas_at(0).await, before);
        assert_eq!(replicas_at(4).await, replicas_at(0).await);
    });
}

/// The image has the permissions too, so a revocation takes effect on such a broker.
#[test]
fn a_broker_with_a_bad_disk_still_learns_of_changes_and_makes_them() {
    for is_stalled in [false, true] {
        in_simulated_time(1, async {
            let (context, _) = balanced_cluster(5).await;
            let first = &context.fleet.nodes()[0];
            if is_stalled {
                first.stall_disk()
            } else {
                first.disk().make_read_only()
            }
            make_topic(&context, Admin::new(&context, "admin").without(1), "fails").await;
            sleep(heal::FAILOVER_TIMEOUT).await;
            let broker = first.broker().unwrap();
            assert!(broker.image().topic("fails").is_some());
            let is_drained = || broker.image().broker(BrokerId(1)).unwrap().drained;
            client_of(&context.fleet).drain_broker(BrokerId(1), true).await.unwrap();
            assert!(is_drained());
            broker.try_set_drained(false).await.unwrap();
            assert!(!is_drained());

            first.set_sync_time(Duration::ZERO);
            if !is_stalled {
                first.down(Down::Kill).await;
                assert!(start_all(&context, slice::from_ref(first), "with a good disk").await);
            }
            status::expect_truth(&context, &status::Faulty::new(), heal::RECOVERY_TIMEOUT).await;
            assert_eq!(context.world.findings(), []);
        });
    }
}

#[test]
fn status_names_a_frozen_broker_although_a_hung_one_keeps_the_controller_from_fencing_it() {
    for (hung, frozen) in [(0, 1), (0, 2), (1, 2), (2, 1)] {
        in_simulated_time(1, async {
            let (context, _) = balanced_cluster(3).await;
            let nodes = context.fleet.nodes();
            nodes[hung].stall_disk();
            make_topic(&context, Admin::new(&context, "admin").without(hung as i32 + 1), "fails").await;
            sleep(heal::FAILOVER_TIMEOUT).await;
            nodes[frozen].pause();
            sleep(Duration::from_secs(20)).await;
            let healthy = nodes[3 - hung - frozen].broker().unwrap();
            let is_offline = |at: usize| healthy.is_offline(&healthy.image(), BrokerId(at as i32 + 1));
            assert_eq!([frozen, hung].map(is_offline), [true, false], "{hung} hangs, {frozen} is frozen");
        });
    }
}

#[test]
fn no_broker_names_a_leader_that_has_lost_its_majority() {
    in_simulated_time(1, async {
        let (context, _) = balanced_cluster(5).await;
        let addresses = context.fleet.addresses();
        let first = metadata(&context, &addresses[0]).await.topics.remove(0).partitions.remove(0);
        let mut followers = first.replica_nodes;
        followers.retain(|id| *id != first.leader_id);
        let nodes: Vec<_> = followers.iter().map(|id| context.fleet.nodes()[id.0 as usize - 1].clone()).collect();
        assert_eq!(nodes.len(), 2);
        all_down(&nodes, Down::Kill).await;
        sleep(BALANCING_TIME).await;
        for (_, address) in (1..).zip(addresses).filter(|(id, _)| followers.iter().all(|dead| dead.0 != *id)) {
            for partition in metadata(&context, address).await.topics.iter().flat_map(|topic| &topic.partitions) {
                let has_majority = partition.replica_nodes.iter().filter(|id| !followers.contains(id)).count() >= 2;
                assert_eq!(partition.leader_id.0 > 0, has_majority, "{address}: {partition:?}");
            }
        }
    });
}

#[test]
fn a_broker_whose_disk_hangs_says_that_its_metadata_is_old() {
    in_simulated_time(1, async {
        let (context, _) = balanced_cluster(3).await;
        // The other brokers elect a new leader, and this one can't save its vote.
        let hung = context.fleet.nodes()[0].broker().unwrap().controller.leader().unwrap().0;
        context.fleet.nodes()[hung as usize - 1].stall_disk();
        make_topic(&context, Admin::new(&context, "admin"), "first").await;
        sleep(Duration::from_secs(2)).await;
        make_topic(&context, Admin::new(&context, "admin").without(hung), "missed").await;
        sleep(Duration::from_secs(2)).await;
        for (id, address) in (1..).zip(context.fleet.addresses()) {
            let response = metadata(&context, address).await;
            assert_eq!(response.unknown_tagged_fields.contains_key(&wire::messages::CUT_OFF_TAG), id == hung, "{id}");
        }
    });
}

/// Creates a topic, checks that it accepts records at once, and returns the brokers with a replica.
async fn brokers_of_new_topic(context: &Context, replicas: i16, without: i32) -> Vec<i32> {
    let (name, begun) = (format!("new-{replicas}"), Instant::now());
    let new = NewTopic { name: name.clone(), partitions: 12, replicas, configs: Vec::new(), nth: 0 };
    context.topics.add(Admin::new(context, "admin").without(without).create(&new).await);
    assert!(heal::are_written_within(context, |it| it.topic.name == name, None, heal::FAILOVER_TIMEOUT).await);
    assert!(begun.elapsed() < heal::FAILOVER_TIMEOUT, "{:?}", begun.elapsed());
    let state = status::fetch(context).await.unwrap();
    let topic = state.topics.iter().find(|topic| topic.name == name).unwrap();
    topic.partitions.iter().flat_map(|partition| &partition.replicas).map(|id| id.0).collect()
}

#[test]
fn a_broker_with_a_full_disk_gets_no_new_partitions() {
    in_simulated_time(1, async {
        let (context, _) = balanced_cluster(5).await;
        context.fleet.nodes()[1].leave_free(3 << 20);
        sleep(Duration::from_secs(1)).await;
        for replicas in [1, 3] {
            assert!(!brokers_of_new_topic(&context, replicas, 2).await.contains(&2), "{replicas} replicas");
        }
    });
}

#[test]
fn records_do_not_use_up_the_reserve_that_a_majority_needs() {
    for is_killed in [false, true] {
        in_simulated_time(1, async {
            let (context, topic) = balanced_cluster(3).await;
            let nodes = context.fleet.nodes();
            nodes[0].leave_free(3 << 20);
            sleep(Duration::from_secs(2)).await;
            if is_killed {
                nodes[1].down(Down::Kill).await
            } else {
                nodes[1].leave_free(3 << 20)
            }
            sleep(Duration::from_secs(3)).await;
            for place in topic.places() {
                assert!(!heal::are_written_within(&context, |it| *it == place, None, Duration::from_secs(1)).await);
            }
            let codes = write_to_all(&context, &topic, 6).await;
            assert_eq!(codes.last().unwrap().1, model::ErrorCode::KafkaStorageError, "{codes:?}");
            let shards = status::fetch(&context).await.unwrap().shards;
            assert!(shards.iter().all(|shard| shard.leader == Some(model::BrokerId(3))), "{shards:?}");
            nodes[0].disk().set_capacity(None);
            assert!(heal::is_led(&context, Some(2)).await);
        });
    }
}

#[test]
fn no_partition_is_placed_on_a_shard_that_was_lost_with_a_disk() {
    for (how, down_ms) in [(Down::PowerCut, 0), (Down::Kill, 0), (Down::Kill, 2_000), (Down::Stop, 2_000)] {
        in_simulated_time(1, async {
            let context = cluster_of(3).await;
            let single = NewTopic { name: "old".to_owned(), partitions: 12, replicas: 1, configs: Vec::new(), nth: 0 };
            Admin::new(&context, "admin").create(&single).await;
            sleep(BALANCING_TIME).await;
            let node = &context.fleet.nodes()[2];
            node.down(how).await;
            node.wipe();
            sleep(Duration::from_millis(down_ms)).await;
            node.start(Duration::from_secs(2)).await;
            brokers_of_new_topic(&context, 1, node.id()).await;
        });
    }
}

#[test]
fn no_partition_is_placed_on_a_shard_with_a_corrupt_majority() {
    in_simulated_time(1, async {
        let (context, _) = balanced_cluster(3).await;
        let nodes = context.fleet.nodes();
        let dir = PathBuf::from(format!("data/groups/{}", status::fetch(&context).await.unwrap().shards[0].group));
        for node in &nodes[1..] {
            node.down(Down::Stop).await;
            let disk = node.disk();
            disk.list(&dir).unwrap().iter().for_each(|file| disk.flip_bit(&dir.join(&file.name), 9, 1).unwrap());
        }
        for node in &nodes[1..] {
            assert!(start_all(&context, slice::from_ref(node), "with a corrupt shard").await);
        }
        sleep(BALANCING_TIME).await;
        assert!(!heal::is_led(&context, None).await);
        assert!(super::operator::status(&context).await.contains("broker 3: its replicas of shard"));
        brokers_of_new_topic(&context, 3, 0).await;
    });
}

/// A shard with two replicas commits nothing while one disk hangs, but keeps its leader.
#[test]
fn a_shard_that_cannot_commit_delays_no_other_topic_or_setting() {
    for hung in 1..=3 {
        in_simulated_time(1, async {
            let context = cluster(1, 3, &[]).await;
            create(&context, "pairs", 12, 2).await;
            sleep(BALANCING_TIME).await;
            context.fleet.nodes()[hung as usize - 1].stall_disk();
            create(&context, "stuck", 12, 2).await;
            sleep(Duration::from_secs(2)).await;
            set(&context, "message.max.bytes", "700000").await;
            for broker in context.fleet.nodes().iter().map(|node| node.broker().unwrap()) {
                let has_it = async || broker.config().value("message.max.bytes") == Some("700000");
                assert!(until("applied", has_it).await < Duration::from_secs(1), "{hung} hangs");
            }
            for replicas in [1, 3] {
                brokers_of_new_topic(&context, replicas, hung).await;
            }
        });
    }
}

#[test]
fn a_topic_is_created_at_any_moment_of_a_disk_failure() {
    let moments = (1..=3).flat_map(|bad| (0..4_000).step_by(500).map(move |after_ms| (bad, after_ms)));
    for ((bad, after_ms), is_stalled) in moments.flat_map(|moment| [(moment, true), (moment, false)]) {
        in_simulated_time(1, async {
            let context = cluster(1, 3, &[]).await;
            let topic = create(&context, "orders", 6, 3).await;
            sleep(BALANCING_TIME).await;
            let node = &context.fleet.nodes()[bad - 1];
            if is_stalled {
                node.stall_disk()
            } else {
                node.disk().make_read_only()
            }
            let create = async {
                sleep(Duration::from_millis(after_ms)).await;
                let (new, begun) = (client::NewTopic { name: "new".to_owned(), ..Default::default() }, Instant::now());
                (client_of(&context.fleet).create_topic(&new).await, begun.elapsed())
            };
            let (created, time) = tokio::join!(create, write_to_all(&context, &topic, 6)).0;
            let case = format!("broker {bad}, stalled: {is_stalled}, after {after_ms} ms");
            // As in Kafka, a retry finds the topic if the first attempt was written, but not answered.
            let exists = created.as_ref().err().is_none_or(|error| error.to_string().contains("already exists"));
            assert!(exists && time < heal::FAILOVER_TIMEOUT, "{case}: {created:?} after {time:?}");
        });
    }
}

#[test]
fn a_broker_that_cannot_read_its_segments_lets_the_others_lead_until_it_can() {
    in_simulated_time(1, async {
        let (context, topic) = balanced_cluster(3).await;
        write_to_all(&context, &topic, 1000).await;
        let client = client_of(&context.fleet);
        let leader = async || client.topic("orders").await.unwrap().partitions[0].leader;
        let first = leader().await.unwrap();
        let node = &context.fleet.nodes()[first.0 as usize - 1];
        sleep(BALANCING_TIME).await; // until the record is in its segment
        node.disk().fail_reads("topics/orders", 0..u64::MAX);
        let (topic, begun) = (client.topic("orders").await.unwrap(), Instant::now());
        assert_eq!(client.fetch_now(&topic, &[(0, 0)].into()).await.unwrap().len(), 1);
        assert!(begun.elapsed() < heal::FAILOVER_TIMEOUT);
        sleep(12 * BALANCING_TIME).await;
        assert_ne!(leader().await, Some(first));
        assert!(super::operator::status(&context).await.contains("orders-0 can't be read on this broker"));
        // It is needed for a majority then, and may win the election.
        for other in context.fleet.nodes().iter().filter(|other| !Arc::ptr_eq(other, node)) {
            other.down(Down::Kill).await;
            sleep(heal::FAILOVER_TIMEOUT).await;
            assert!(leader().await.is_some_and(|leader| leader != first));
            assert!(start_all(&context, slice::from_ref(other), "again").await);
            sleep(BALANCING_TIME).await;
        }
        node.disk().heal();
        let leads = |it: &client::Quorum| it.leader == Some(first);
        until("a leader again", async || client.shards().await.unwrap().iter().any(leads)).await;
    });
}

#[test]
fn a_read_fault_that_only_the_scrub_has_found_is_forgotten_when_it_ends() {
    in_simulated_time(1, async {
        let (context, topic) = balanced_cluster(3).await;
        write_to_all(&context, &topic, 1000).await;
        sleep(BALANCING_TIME).await;
        let disk = context.fleet.nodes()[0].disk();
        let is_named = async || super::operator::status(&context).await.contains("can't be read");
        disk.fail_reads("topics/orders", 0..u64::MAX);
        until("named", is_named).await;
        disk.heal();
        until("forgotten", async || !is_named().await).await;
    });
}

#[test]
fn status_says_that_bad_disks_leave_the_controller_without_a_majority() {
    let pairs = (0..3).flat_map(|first| (0..3).filter(move |second| *second != first).map(move |it| (first, it)));
    for ((first, second), is_stalled) in pairs.flat_map(|pair| [(pair, true), (pair, false)]) {
        for is_killed in [false, true] {
            in_simulated_time(1, async {
                let (context, _) = balanced_cluster(3).await;
                let nodes = context.fleet.nodes();
                let spoil =
                    |at: usize| if is_stalled { nodes[at].stall_disk() } else { nodes[at].disk().make_read_only() };
                spoil(first);
                make_topic(&context, Admin::new(&context, "admin").without(first as i32 + 1), "fails").await;
                sleep(Duration::from_secs(20)).await;
                assert!(!super::operator::status(&context).await.contains("controller"));
                if is_killed {
                    nodes[second].down(Down::Kill).await
                } else {
                    spoil(second)
                }
                let new = client::NewTopic { name: "new".to_owned(), ..Default::default() };
                client_of(&context.fleet).create_topic(&new).await.unwrap_err();
                let status = super::operator::status(&context).await;
                assert!(
                    status.contains("the cluster's metadata") && status.contains("be written"),
                    "{first}, {second}: {status}"
                );
            });
        }
    }
}

#[test]
fn status_says_that_a_full_disk_and_a_dead_broker_leave_no_majority() {
    in_simulated_time(1, async {
        let (context, _) = balanced_cluster(3).await;
        context.fleet.nodes()[0].leave_free(3 << 20);
        sleep(BALANCING_TIME).await;
        assert!(!super::operator::status(&context).await.contains("majority"));
        context.fleet.nodes()[1].down(Down::Kill).await;
        sleep(BALANCING_TIME).await;
        let status = super::operator::status(&context).await;
        assert!(status.contains("of the partitions can't be written") && !status.contains("metadata"), "{status}");
    });
}

/// Returns a cluster with three replicas of a partition, whose first segments are closed.
async fn cluster_with_segments() -> (Context, PartitionId) {
    let context = cluster(1, 3, &["log.segment.bytes=1048576", "journal.checkpoint.bytes=1048576"]).await;
    let topic = create(&context, "orders", 1, 3).await;
    let is_accepted = |(_, code): &(String, ErrorCode)| *code == ErrorCode::None;
    for _ in 0..6 {
        until("written", async || write_to_all(&context, &topic, 600 << 10).await.iter().any(is_accepted)).await;
    }
    sleep(BALANCING_TIME).await;
    (context, PartitionId { topic: topic.id, index: 0 })
}

fn segment(context: &Context, at: usize, offset: i64) -> PathBuf {
    let dirs = context.fleet.nodes()[at].disk().list("data/topics/orders".as_ref()).unwrap();
    PathBuf::from(format!("data/topics/orders/{}/{offset:020}.log", dirs[0].name))
}

#[test]
fn a_repair_continues_soon_after_the_intact_replica_has_returned() {
    for away_s in [45, 60, 75, 90] {
        in_simulated_time(1, async {
            let (context, id) = cluster_with_segments().await;
            let (nodes, broker) = (context.fleet.nodes(), context.fleet.nodes()[0].broker().unwrap());
            (0..2).for_each(|at| nodes[at].disk().flip_bit(&segment(&context, at, 0), 1000, 1).unwrap());
            nodes[2].pause();
            tokio::join!(broker.node().repair(id, 0), sleep(Duration::from_secs(away_s)));
            assert!(broker.node().repair_requests.is_retried(id));
            nodes[2].resume();
            sleep(Duration::from_secs(10)).await;
            assert!(!broker.node().repair_requests.is_retried(id), "after {away_s} s");
        });
    }
}

#[test]
fn an_unreadable_segment_and_a_corrupt_one_are_both_remembered() {
    for (corrupt_replicas, is_unreadable_first) in [(1, true), (1, false), (3, true), (3, false)] {
        in_simulated_time(1, async {
            let (context, id) = cluster_with_segments().await;
            let (nodes, segment) = (context.fleet.nodes(), |at, offset| segment(&context, at, offset));
            for is_unreadable in [is_unreadable_first, !is_unreadable_first] {
                if is_unreadable {
                    nodes[0].disk().fail_reads(segment(0, 2).to_str().unwrap(), 0..u64::MAX);
                    nodes[0].broker().unwrap().node().repair(id, 2).await;
                } else {
                    (0..corrupt_replicas).for_each(|at| nodes[at].disk().flip_bit(&segment(at, 0), 1000, 1).unwrap());
                    for node in nodes[..corrupt_replicas].iter().rev() {
                        node.broker().unwrap().node().repair(id, 0).await;
                    }
                }
            }
            let broker = nodes[0].broker().unwrap();
            let case = format!("{corrupt_replicas} {is_unreadable_first}");
            assert!(broker.partitions.failed_reads.problem(&broker).is_some(), "{case}");
            assert_eq!(broker.node().lost_batches(id).await.is_ok(), corrupt_replicas == 3, "{case}");
            assert!(super::operator::status(&context).await.contains("orders-0 can't be read"), "{case}");
        });
    }
}
