//! A drain that can't finish yet, because a broker that it needs is slow, broken or dead.

use std::slice;
use std::time::Duration;

use client::{OffsetAt, Quorum};
use model::{BrokerId, RaftGroupId};
use tokio::time::{Instant, sleep};

use super::operator::{create, status, until};
use super::takeovers::{BALANCING_TIME, cluster_of, make_topic, write_to_all};
use crate::sim::client::{Admin, Context};
use crate::sim::fault::Down;
use crate::sim::fleet::client_of;
use crate::sim::run::{all_down, in_simulated_time, start_all};
use crate::sim::{heal, status};

const DRAINED: BrokerId = BrokerId(5);

#[derive(Clone, Copy, Debug, PartialEq)]
enum Fault {
    Slow,
    Hangs,
    Fails,
    FailsDuringCopy,
    DiesDuringCopy,
    /// No broker remembers the last leader's report then.
    DiesDuringCopyAndAllRestart,
}

async fn ends(context: &Context) -> Vec<i64> {
    let client = client_of(&context.fleet);
    let topic = client.topic("single").await.unwrap();
    client.list_offsets(&topic, &topic.choose(&[]).unwrap(), OffsetAt::End).await.unwrap().into_values().collect()
}

/// Returns true if `drain --wait` would end, or `remove` succeeds.
async fn may_be_deleted(context: &Context) -> bool {
    status::fetch(context).await.is_some_and(|state| state.count_groups(DRAINED) == 0)
        || client_of(&context.fleet).unregister_broker(DRAINED).await.is_ok()
}

async fn drain_with(context: &Context, fault: Fault) {
    let (others, node) = (&context.fleet.nodes()[..4], &context.fleet.nodes()[4]);
    match fault {
        Fault::Hangs => node.stall_disk(),
        Fault::Fails => node.disk().make_read_only(),
        _ => node.set_sync_time(Duration::from_secs(2)),
    }
    make_topic(context, Admin::new(context, "admin").without(DRAINED.0), "more").await;
    client_of(&context.fleet).drain_broker(DRAINED, true).await.unwrap();
    if matches!(fault, Fault::Slow | Fault::Hangs | Fault::Fails) {
        return;
    }
    until("moving", async || {
        let image = others[0].broker().unwrap().image();
        image.shards().all(|shard| shard.members != [DRAINED])
    })
    .await;
    if fault == Fault::FailsDuringCopy {
        return node.disk().make_read_only();
    }
    node.down(Down::PowerCut).await;
    if fault == Fault::DiesDuringCopyAndAllRestart {
        all_down(others, Down::Stop).await;
        assert!(start_all(context, others, "without the drained broker").await);
    }
}

#[test]
fn a_drained_broker_is_needed_until_others_have_its_records() {
    use Fault::*;
    for fault in [Fails, Slow, Hangs, FailsDuringCopy, DiesDuringCopy, DiesDuringCopyAndAllRestart] {
        in_simulated_time(1, async {
            let context = cluster_of(5).await;
            create(&context, "single", 10, 1).await;
            sleep(BALANCING_TIME).await;
            assert!(heal::is_led(&context, None).await);
            let acknowledged = ends(&context).await;
            drain_with(&context, fault).await;

            let (node, begun) = (&context.fleet.nodes()[4], Instant::now());
            let mut is_repaired = false;
            until("drained", async || {
                if begun.elapsed() > Duration::from_secs(40) && !std::mem::replace(&mut is_repaired, true) {
                    let state = status::fetch(&context).await.unwrap();
                    let is_replicated = |shard: &&Quorum| shard.voters.len() >= 3;
                    let stays = |shard: &Quorum| shard.members().any(|member| member.id == DRAINED);
                    assert!(!state.shards.iter().filter(is_replicated).any(stays), "{fault:?}: {:?}", state.shards);
                    node.set_sync_time(Duration::ZERO);
                    node.down(Down::Kill).await;
                    assert!(start_all(&context, slice::from_ref(node), "with a good disk").await);
                }
                may_be_deleted(&context).await
            })
            .await;
            node.down(Down::Kill).await;
            sleep(heal::FAILOVER_TIMEOUT).await;
            let state = status::fetch(&context).await.unwrap();
            assert!(state.shards.iter().all(|shard| shard.leader.is_some()), "{fault:?}: {:?}", state.shards);
            assert_eq!(ends(&context).await, acknowledged, "{fault:?}");
        });
    }
}

#[test]
fn a_drain_continues_to_another_broker_if_the_disk_of_the_first_breaks() {
    for is_stalled in [false, true] {
        in_simulated_time(1, async {
            let context = cluster_of(5).await;
            create(&context, "single", 10, 1).await;
            sleep(BALANCING_TIME).await;
            let nodes = context.fleet.nodes();
            let image = || nodes[4].broker().unwrap().image();
            let shard = image().shards().find(|shard| shard.members == [DRAINED]).unwrap().id;
            let member = || image().shard(shard).unwrap().members[0];
            context.fleet.links().slow_down((1..=4).map(|other| (5, other)), Duration::from_millis(80));
            client_of(&context.fleet).drain_broker(DRAINED, true).await.unwrap();
            while member() == DRAINED {
                sleep(Duration::from_millis(1)).await;
            }
            let first = &nodes[member().0 as usize - 1];
            if is_stalled {
                first.stall_disk()
            } else {
                first.disk().make_read_only()
            }
            until("drained", async || may_be_deleted(&context).await).await;
        });
    }
}

/// Starts a cluster in which the broker to drain has records that must be copied as files, and returns their shard.
async fn with_records_in_files() -> (Context, RaftGroupId) {
    let context = cluster_of(5).await;
    let topic = create(&context, "single", 1, 1).await;
    Admin::new(&context, "admin").reassign(&topic.place(0), Some(vec![DRAINED.0])).await;
    sleep(BALANCING_TIME).await;
    for _ in 0..16 {
        write_to_all(&context, &topic, 256 << 10).await; // more than the journal keeps
    }
    sleep(BALANCING_TIME).await;
    let shard = context.fleet.nodes()[4].broker().unwrap().image().topic("single").unwrap().partitions[0].shard;
    (context, shard)
}

#[test]
fn a_drain_continues_to_another_broker_if_the_first_cannot_create_files() {
    in_simulated_time(1, async {
        let (context, shard) = with_records_in_files().await;
        let nodes = context.fleet.nodes();
        let member = || nodes[4].broker().unwrap().image().shard(shard).unwrap().members[0];
        context.fleet.links().slow_down((1..=4).map(|other| (5, other)), Duration::from_millis(80));
        client_of(&context.fleet).drain_broker(DRAINED, true).await.unwrap();
        while member() == DRAINED {
            sleep(Duration::from_millis(1)).await;
        }
        let first = member();
        nodes[first.0 as usize - 1].disk().fail_opens("", u32::MAX);
        until("named", async || {
            status(&context).await.contains(&format!("broker {first}: the disk rejects new files"))
        })
        .await;
        until("drained", async || may_be_deleted(&context).await).await;
    });
}

#[test]
fn status_names_the_broker_whose_only_replica_cannot_be_copied() {
    in_simulated_time(1, async {
        let (context, _) = with_records_in_files().await;
        let disk = context.fleet.nodes()[4].disk();
        disk.fail_reads("topics/single", 0..u64::MAX);
        client_of(&context.fleet).drain_broker(DRAINED, true).await.unwrap();
        until("named", async || status(&context).await.contains("the leader sends no usable files")).await;
        assert!(status(&context).await.contains(": broker 5: "));
        disk.heal();
        until("drained", async || may_be_deleted(&context).await).await;
    });
}
