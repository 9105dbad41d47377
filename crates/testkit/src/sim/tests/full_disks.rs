//! Disks of different sizes that the brokers fill themselves. Deleting a topic or its records must free all of them.

use std::path::Path;
use std::slice;
use std::time::Duration;

use disk::Disk;
use futures::future::join_all;
use model::ErrorCode;
use tokio::time::sleep;

use super::operator::{cluster, create, status, until};
use super::takeovers::{commit, coordinator, write_to_all};
use crate::sim::client::{Admin, Connection, Context};
use crate::sim::fault::Down;
use crate::sim::run::{in_simulated_time, start_all};
use crate::sim::{heal, replicas};

/// Writes of 200 KB, enough to fill all but the largest disks.
const WRITES: usize = 100;

/// The time from a deletion until all replicas are in sync. A leader keeps the files that it has offered for 10 s.
const RECOVERY_TIME: Duration = Duration::from_secs(20);

#[test]
fn a_deletion_frees_every_disk_that_records_have_filled() {
    for seed in 0..20 {
        in_simulated_time(seed, async {
            let segments = ["log.segment.bytes=1048576", "log.segment.bytes=1073741824"][seed as usize % 2];
            let context = cluster(seed, 3, &["journal.checkpoint.bytes=1048576", segments]).await;
            let mut rng = context.world.rng();
            let (large, _) = (create(&context, "large", 1, 3).await, create(&context, "kept", 3, 3).await);
            let mut free_mib = [14, *rng.pick(&[14, 20, 64]), *rng.pick(&[20, 64, 64])];
            let smallest = rng.index(3);
            free_mib.rotate_right(smallest);
            context.fleet.nodes().iter().zip(free_mib).for_each(|(node, mib)| node.leave_free(mib << 20));

            let (mut written, restart_at) = (0, rng.index(2 * WRITES));
            for write in 0..WRITES {
                let codes = write_to_all(&context, &large, 200_000).await;
                written += codes.iter().filter(|(_, code)| *code == ErrorCode::None).count();
                sleep(rng.millis(0..100)).await;
                if write == restart_at {
                    restart_one(&context).await;
                }
                for node in context.fleet.nodes() {
                    assert!(node.disk().available_bytes(Path::new("")).unwrap() > 1 << 19, "seed {seed}");
                }
            }
            assert!(status(&context).await.contains("the disk is full"), "seed {seed}");
            if rng.one_in(2) {
                restart_one(&context).await;
                sleep(heal::FAILOVER_TIMEOUT).await;
            }

            let mut admin = Admin::new(&context, "admin");
            if seed % 4 < 2 {
                // Without one of the larger disks, the shard has no majority until the smallest is freed.
                let lost = (seed % 8 < 4).then(|| &context.fleet.nodes()[(smallest + 1 + rng.index(2)) % 3]);
                if let Some(lost) = lost {
                    lost.down(Down::Kill).await;
                    sleep(heal::FAILOVER_TIMEOUT).await;
                }
                context.topics.remove(&large.name);
                admin.delete(&large).await;
                if let Some(lost) = lost {
                    assert!(heal::is_led_within(&context, Some(lost.id()), RECOVERY_TIME).await, "seed {seed}");
                    assert!(start_all(&context, slice::from_ref(lost), "on a full disk").await);
                }
            } else {
                admin.delete_records(&large.place(0), written as i64).await;
            }
            let is_healthy = async || heal::is_whole(&context).await && status(&context).await.is_empty();
            let took = until(&format!("healthy with seed {seed}"), is_healthy).await;
            assert!(took < RECOVERY_TIME && heal::is_led(&context, None).await, "seed {seed}: {took:?}");
            replicas::expect_equal(&context).await;
            assert!(context.world.findings().is_empty(), "seed {seed}: {:?}", context.world.findings());
        });
    }
}

/// The write buffers of many partitions hold more than the reserve.
#[test]
fn a_follower_with_many_partitions_leaves_space_on_its_disk() {
    for seed in 0..6 {
        in_simulated_time(seed, async {
            let context = cluster(seed, 3, &["auto.leader.rebalance.enable=false"]).await;
            let mut topics = Vec::new();
            for number in 0..60 {
                topics.push(create(&context, &format!("topic-{number}"), 1, 3).await);
            }
            let (small, returns) = (&context.fleet.nodes()[seed as usize % 3], seed % 2 == 1);
            if returns {
                small.down(Down::Stop).await;
            }
            small.leave_free(16 << 20);
            let fill = async {
                for writes in topics.chunks(10).cycle().take(12) {
                    join_all(writes.iter().map(|topic| write_to_all(&context, topic, 120_000))).await;
                }
                if returns {
                    assert!(start_all(&context, slice::from_ref(small), "with a small disk").await);
                }
                until("reported", async || status(&context).await.contains("MiB are needed on the disk")).await;
            };
            let watch = async {
                while small.disk().available_bytes(Path::new("")).unwrap() > 1 << 19 {
                    sleep(Duration::from_millis(10)).await;
                }
            };
            tokio::select! {
                biased;
                () = watch => panic!("the disk has no space left with seed {seed}"),
                () = fill => {}
            }
        });
    }
}

#[test]
fn offset_commits_leave_space_for_a_deletion() {
    for full in [0..3, 0..2, 1..3] {
        in_simulated_time(1, async {
            let context = cluster(1, 3, &[]).await;
            let topic = create(&context, "read", 3, 3).await;
            coordinator(&context).await;
            context.fleet.nodes()[full.clone()].iter().for_each(|node| node.leave_free(4_000_000));
            sleep(heal::FAILOVER_TIMEOUT).await;
            let address = coordinator(&context).await;
            let (mut connection, mut accepted) = (Connection::open(&context, &address, "client").unwrap(), 0);
            let request = commit(&topic.name, &"m".repeat(4000));
            while connection.call(9, &request).await.unwrap().topics[0].partitions[0].error_code == 0 {
                accepted += 1;
                sleep(Duration::from_millis(10)).await;
            }
            sleep(heal::FAILOVER_TIMEOUT).await;
            let free = context.fleet.nodes().iter().map(|node| node.disk().available_bytes(Path::new("")).unwrap());
            assert!(accepted > 20 && free.min() > Some(1 << 19), "{full:?}: {accepted}");
        });
    }
}

async fn restart_one(context: &Context) {
    let mut rng = context.world.rng();
    let node = rng.pick(context.fleet.nodes());
    node.down(*rng.pick(&[Down::Stop, Down::Kill, Down::PowerCut])).await;
    assert!(start_all(context, slice::from_ref(node), "on a full disk").await);
}
