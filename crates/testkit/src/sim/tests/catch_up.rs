//! A broker that was offline for so long that it copies its leader's state, under a rate limit.

use std::path::Path;
use std::slice;
use std::sync::Arc;
use std::time::Duration;

use disk::Disk;
use futures::future::join_all;
use model::ErrorCode;
use tokio::time::{Instant, sleep};

use super::operator::{cluster, create, metadata, set, status, until};
use super::takeovers::{leader, write_to_all};
use crate::sim::client::Context;
use crate::sim::fault::Down;
use crate::sim::heal;
use crate::sim::node::Node;
use crate::sim::run::{all_down, in_simulated_time, start_all};
use crate::sim::topics::Topic;

/// The time that the copy takes at the limit of 1 MiB per second.
const AT_THE_LIMIT: Duration = Duration::from_secs(24);

/// A cluster in which a follower has just begun to copy 24 MiB.
struct Copying {
    context: Context,
    topic: Arc<Topic>,
    leader: Arc<Node>,
    copier: Arc<Node>,
    other_follower: Arc<Node>,
}

async fn copying() -> Copying {
    copying_with("durability=fsync").await
}

/// Returns a cluster with a topic of one partition, its leader, and its followers.
async fn led_topic(setting: &str) -> (Context, Arc<Topic>, Arc<Node>, [Arc<Node>; 2]) {
    let settings = [
        setting,
        "journal.checkpoint.bytes=1048576",
        "catch.up.max.bytes.per.second=1048576",
        "auto.leader.rebalance.enable=false",
    ];
    let context = cluster(1, 3, &settings).await;
    // With their random delays, some connections are hardly faster than the limit.
    context.fleet.links().slow_down((1..=3).flat_map(|from| (1..=3).map(move |to| (from, to))), Duration::ZERO);
    let topic = create(&context, "large", 1, 3).await;
    let leader = context.fleet.at(&leader(&context, &topic, None).await).unwrap().clone();
    let mut followers = context.fleet.nodes().iter().filter(|node| node.id() != leader.id()).cloned();
    let followers = [(); 2].map(|()| followers.next().unwrap());
    (context, topic, leader, followers)
}

async fn copying_with(setting: &str) -> Copying {
    let (context, topic, leader, [copier, other_follower]) = led_topic(setting).await;
    copier.down(Down::Stop).await;
    for _ in 0..4 * AT_THE_LIMIT.as_secs() {
        until("written", async || accepts(&context, &topic, 256 << 10).await).await;
    }
    assert!(start_all(&context, slice::from_ref(&copier), "after a stop").await);
    Copying { context, topic, leader, copier, other_follower }
}

async fn accepts(context: &Context, topic: &Topic, bytes: usize) -> bool {
    write_to_all(context, topic, bytes).await.iter().any(|(_, code)| *code == ErrorCode::None)
}

/// Waits until the follower has the partition's records.
async fn until_copied(context: &Context) -> Duration {
    let has_all = |node: &Arc<Node>| {
        let shards = node.broker().unwrap().shards.load_full();
        let partitions = shards.values().flat_map(|here| here.shard.view().all());
        partitions.map(|partition| partition.log.size_bytes()).sum::<u64>() >= AT_THE_LIMIT.as_secs() << 20
    };
    until("copied", async || context.fleet.nodes().iter().all(has_all)).await
}

#[test]
fn a_copy_runs_at_its_limit() {
    in_simulated_time(1, async {
        let took = until_copied(&copying().await.context).await;
        assert!(took > AT_THE_LIMIT.mul_f64(0.95) && took < AT_THE_LIMIT.mul_f64(1.2), "{took:?}");
    });
}

/// The leader retains 8 MiB for a broker that is offline, and 64 MiB during a copy. It rejects records with 16 MiB of other entries.
#[test]
fn a_leader_retains_what_is_written_during_a_copy_within_its_limits() {
    for (producers, free_mib, journal_mib) in [(1, 1000, 16..64), (5, 1000, 56..80), (1, 72, 8..32)] {
        in_simulated_time(1, async {
            let Copying { context, topic, leader, .. } = copying().await;
            let (disk, case) = (leader.disk(), format!("{producers} producers, {free_mib} MiB"));
            leader.leave_free(free_mib << 20);
            let (end, mut largest_mib) = (Instant::now() + AT_THE_LIMIT.mul_f64(1.5), 0);
            while Instant::now() < end && disk.available_bytes(Path::new("")).unwrap() > 16 << 20 {
                let writes = join_all((0..producers).map(|_| accepts(&context, &topic, 256 << 10)));
                assert!(!tokio::join!(writes, sleep(Duration::from_millis(200))).0.contains(&false), "{case}");
                let files = disk.list(Path::new("data/journal")).unwrap();
                largest_mib = largest_mib.max(files.iter().map(|file| file.len).sum::<u64>() >> 20);
            }
            assert!(journal_mib.contains(&largest_mib), "{case}: {largest_mib}");
            // The producer is faster than the copy's rate limit, so a second round would not end it either.
            assert_eq!(status(&context).await.is_empty(), (producers, free_mib) == (1, 1000), "{case}");
        });
    }
}

/// A follower delays entries above 14 MiB, and reports a full journal above 16 MiB.
#[test]
fn the_entries_after_a_copy_wait_for_slow_checkpoints() {
    in_simulated_time(1, async {
        // In relaxed mode, slow syncs don't slow the journal.
        let Copying { context, topic, copier, .. } = copying_with("durability=relaxed").await;
        until("copying", async || status(&context).await.contains("has copied 2 of")).await;
        for _ in 0..20 {
            assert!(!join_all((0..8).map(|_| accepts(&context, &topic, 256 << 10))).await.contains(&false));
        }
        let (broker, mut largest_mib) = (copier.broker().unwrap(), 0);
        let (journal, end) = (&broker.journal, Instant::now() + 2 * AT_THE_LIMIT);
        while Instant::now() < end {
            if journal.written_bytes() > 1 << 20 {
                copier.set_sync_time(Duration::from_millis(300)); // only now, since it would slow the copy too
            }
            largest_mib = largest_mib.max(journal.live_bytes() >> 20);
            sleep(Duration::from_millis(2)).await;
        }
        let written_mib = journal.written_bytes() >> 20;
        assert!((13..16).contains(&largest_mib) && written_mib > 20, "{largest_mib} of {written_mib} MiB");
    });
}

/// The limit is 16 MiB, and a follower refuses entries above 24 MiB.
#[test]
fn a_follower_without_checkpoints_bounds_its_journal_also_if_the_majority_needs_it() {
    in_simulated_time(1, async {
        let (context, topic, _, [stuck, other]) = led_topic("shards.per.broker=1").await;
        stuck.disk().fail_syncs(".log", u32::MAX);
        let broker = stuck.broker().unwrap();
        let is_bounded = || (24..27).contains(&(broker.journal.live_bytes() >> 20));
        for _ in 0..40 {
            assert!(!join_all((0..4).map(|_| accepts(&context, &topic, 256 << 10))).await.contains(&false));
        }
        until("reported", async || status(&context).await.contains("the journal is full")).await;
        assert!(is_bounded(), "{}", broker.journal.live_bytes());

        other.down(Down::Kill).await;
        for _ in 0..20 {
            assert!(!accepts(&context, &topic, 256 << 10).await);
            sleep(Duration::from_secs(1)).await;
        }
        assert!(is_bounded(), "{}", broker.journal.live_bytes());

        stuck.disk().heal();
        until("written", async || accepts(&context, &topic, 256 << 10).await).await;
    });
}

#[test]
fn a_follower_waits_only_once_for_a_checkpoint_that_hangs() {
    in_simulated_time(1, async {
        let context = cluster(1, 1, &[]).await;
        let node = &context.fleet.nodes()[0];
        node.stall_disk();
        let limit = node.broker().unwrap().journal_limit.clone();
        let _all_room = limit.wait_for_room(1 << 40).await;
        let waited_s = async || {
            let began = Instant::now();
            limit.wait_for_room(1).await;
            began.elapsed().as_secs()
        };
        assert_eq!([waited_s().await, waited_s().await], [10, 0]);
        limit.checkpointed(0);
        assert_eq!(waited_s().await, 10);
    });
}

#[test]
fn a_broker_that_copies_is_not_in_sync_after_a_restart_of_all() {
    in_simulated_time(1, async {
        let Copying { context, .. } = copying().await;
        all_down(context.fleet.nodes(), Down::Kill).await;
        assert!(start_all(&context, context.fleet.nodes(), "together").await);
        until("copying", async || status(&context).await.contains("is catching up")).await;
        let end = Instant::now() + AT_THE_LIMIT / 2;
        while Instant::now() < end {
            sleep(Duration::from_millis(200)).await;
            let topics = metadata(&context, &context.fleet.addresses()[0]).await.topics;
            let in_sync = &topics.iter().find(|it| !it.is_internal).unwrap().partitions[0].isr_nodes;
            assert!(in_sync.len() == 2, "{in_sync:?}, {:?} before the end", end - Instant::now());
        }
    });
}

#[test]
fn status_shows_the_progress_of_a_copy_and_a_higher_limit_applies_immediately() {
    in_simulated_time(1, async {
        let Copying { context, .. } = copying().await;
        for progress in ["is catching up on 1 shard, and has copied 2 of", "has copied 4 of"] {
            until(progress, async || status(&context).await.contains(progress)).await;
        }
        set(&context, "catch.up.max.bytes.per.second", "67108864").await;
        let took = until_copied(&context).await;
        assert!(took < AT_THE_LIMIT / 3, "{took:?}");
        until("healthy", async || heal::is_whole(&context).await && status(&context).await.is_empty()).await;
    });
}

#[test]
fn a_copy_that_a_majority_needs_has_no_limit_and_status_advises_no_repair() {
    for is_leader_killed in [true, false] {
        in_simulated_time(1, async {
            let Copying { context, topic, leader, other_follower, .. } = copying().await;
            if is_leader_killed { leader } else { other_follower }.down(Down::Kill).await;
            let mut advice = String::new();
            // The copy without a limit may begin and end during one attempt to write.
            let collect = async {
                loop {
                    advice += &status(&context).await;
                }
            };
            let offline = tokio::select! {
                biased;
                offline = until("writable", async || accepts(&context, &topic, 6).await) => offline,
                never = collect => never,
            };
            assert!(offline < AT_THE_LIMIT / 3, "{offline:?}");
            assert!(advice.contains("a majority needs") && !advice.contains("--lost-brokers"), "{advice}");
        });
    }
}

#[test]
fn status_advises_a_repair_only_without_a_majority_of_the_disks() {
    in_simulated_time(1, async {
        let context = cluster(1, 3, &[]).await;
        create(&context, "orders", 3, 3).await;
        let nodes = context.fleet.nodes();
        let controller = nodes[0].broker().unwrap().controller.leader().unwrap();
        let lost = &nodes[controller.0 as usize - 1];
        lost.down(Down::PowerCut).await;
        let mut advice = String::new();
        until("led", async || {
            advice += &status(&context).await;
            advice.contains("is offline")
        })
        .await;
        assert!(advice.contains("no leader") && !advice.contains("--lost-brokers"), "{advice}");

        // A broker with an empty disk is connected, but it is not the voter that the groups know.
        let wiped = &nodes[controller.0 as usize % 3];
        wiped.down(Down::Kill).await;
        wiped.wipe();
        wiped.start(Duration::from_secs(3)).await;
        assert!(status(&context).await.contains("--lost-brokers"));
    });
}

#[test]
fn a_copy_ends_although_a_file_of_the_leader_is_missing_or_unreadable() {
    for (extension, is_missing) in [(".log", true), (".log", false), (".index", true), (".index", false)] {
        in_simulated_time(1, async {
            let Copying { context, leader, .. } = copying().await;
            let disk = leader.disk();
            let dir = Path::new("data/topics/large");
            let dir = dir.join(&disk.list(dir).unwrap()[0].name);
            let files = disk.list(&dir).unwrap().into_iter().filter(|file| file.name.ends_with(extension));
            let file = dir.join(files.map(|file| file.name).max().unwrap());
            if is_missing {
                disk.remove_file(&file).unwrap();
            } else {
                disk.fail_reads(file.to_str().unwrap(), 0..u64::MAX);
            }
            assert!(until_copied(&context).await < 4 * AT_THE_LIMIT, "{extension} {is_missing}");
        });
    }
}
