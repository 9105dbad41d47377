//! Cases that the seeds rarely reach.

use std::time::Duration;

use client::Client;
use mirror_api::{Flag, PartitionStatus, Promote, Request, Response};
use tokio::time::sleep;

use super::commands::Command;
use super::side::TOPIC;
use super::{MIRROR, Operator, SETTLE_TIME, create};
use crate::sim::fault::Down;
use crate::sim::fleet::address;
use crate::sim::run::in_simulated_time;

impl Operator {
    async fn first_partition(&self) -> PartitionStatus {
        self.local.client.mirrors(None).await.unwrap().remove(0).topics.remove(0).partitions.remove(0)
    }

    /// Writes a record here, rolls the topic back, and returns the source's records.
    async fn roll_back_with(&self, id: u32, flags: &[Flag]) -> Vec<u32> {
        while !self.local.write(0, id).await {}
        self.run(Command::Rollback, flags, false).await.unwrap();
        self.source.logs().await.remove(0).records.into_values().collect()
    }
}

#[test]
fn a_rollback_writes_only_new_records_although_a_leader_was_frozen_during_the_promotion() {
    in_simulated_time(1, async {
        let mut operator = Operator::start(1, 3).await;
        assert!(operator.source.write(0, 1).await);
        sleep(SETTLE_TIME).await;
        let leader = operator.local.client.topic(TOPIC).await.unwrap().partitions[0].leader.unwrap();
        let fleet = operator.local.context.fleet.clone();
        let other = address(leader.0 % 3 + 1).parse().unwrap();
        operator.local.client = Client::new(vec![other], operator.local.client.options().clone());
        fleet.nodes()[leader.0 as usize - 1].pause();
        operator.run(Command::Promote, &[Flag::Force], false).await.unwrap();
        fleet.nodes()[leader.0 as usize - 1].resume();
        assert_eq!(operator.roll_back_with(3, &[]).await, [1, 3]);
    });
}

#[test]
fn a_rollback_does_not_write_batches_again_that_were_copied_during_the_promotion() {
    in_simulated_time(1, async {
        let operator = Operator::start(1, 1).await;
        let promote = async {
            sleep(Duration::from_secs(2)).await;
            let (name, topics) = (MIRROR.to_owned(), Vec::new());
            let request = Request::Promote(Promote { name, topics, quiet_ms: 0, force: true });
            let Ok(Response::Promoted(done)) = operator.local.client.mirror(&request).await else { panic!() };
            assert!(done.warnings.concat().contains("the source still gets writes to orders"), "{done:?}");
        };
        let mut last = 0;
        let write = async {
            loop {
                last += 1;
                assert!(operator.source.write(0, last).await);
            }
        };
        tokio::select! {
            biased;
            () = promote => {}
            () = write => {}
        }
        sleep(SETTLE_TIME).await;
        let status = operator.first_partition().await;
        assert!(status.promoted_at.unwrap() < status.progress.unwrap().end, "no batch was in flight");
        let expected: Vec<u32> =
            operator.source.logs().await.remove(0).records.into_values().chain([1 << 20]).collect();
        assert_eq!(operator.roll_back_with(1 << 20, &[Flag::Force]).await, expected);
    });
}

#[test]
fn the_dry_run_of_a_forced_promotion_notices_a_slow_producer() {
    in_simulated_time(1, async {
        let operator = Operator::start(1, 1).await;
        sleep(SETTLE_TIME).await;
        let request =
            Request::PlanPromotion(Promote { name: MIRROR.into(), topics: Vec::new(), quiet_ms: 5_000, force: true });
        let write = async {
            sleep(Duration::from_secs(3)).await;
            assert!(operator.source.write(0, 1).await);
        };
        let Ok(Response::Promoted(plan)) = tokio::join!(write, operator.local.client.mirror(&request)).1 else {
            panic!()
        };
        assert!(plan.warnings.concat().contains("the source still gets writes to orders"), "{plan:?}");
    });
}

#[test]
fn a_group_with_another_offset_here_is_named_long_after_the_source_is_gone() {
    in_simulated_time(1, async {
        let operator = Operator::start(1, 1).await;
        assert!(operator.source.write(0, 1).await && operator.source.write(0, 2).await);
        let at = |offset| [((TOPIC.to_owned(), 0), offset)].into();
        operator.source.client.commit("a", &at(0)).await.unwrap();
        sleep(SETTLE_TIME).await;
        operator.local.client.commit("a", &at(1)).await.unwrap();
        sleep(SETTLE_TIME).await;
        operator.source.context.fleet.nodes()[0].down(Down::Kill).await;
        sleep(Duration::from_mins(5)).await;
        let warnings_at = async |offset| {
            operator.local.client.commit("a", &at(offset)).await.unwrap();
            operator.local.client.mirrors(None).await.unwrap().remove(0).warnings.concat()
        };
        assert!(warnings_at(2).await.contains("offset 2 of orders-0 here, and 0 at the source"));
        assert_eq!(warnings_at(0).await, "");
    });
}

#[test]
fn a_batch_that_was_copied_during_the_promotion_is_missing_neither_for_verify_nor_for_a_reversal() {
    let is_in_flight = |(delay_ms, reverses): (u64, bool)| {
        in_simulated_time(1, async {
            let operator = Operator::start(1, 1).await;
            sleep(SETTLE_TIME).await;
            operator.local.context.fleet.nodes()[0].set_sync_time(Duration::from_millis(100));
            let write = async {
                sleep(Duration::from_millis(delay_ms)).await;
                assert!(operator.source.write(0, 1).await);
            };
            tokio::join!(write, operator.run(Command::Promote, &[Flag::Force], false)).1.unwrap();
            let status = operator.first_partition().await;
            if status.promoted_at == Some(status.progress.unwrap().end) {
                return false;
            }
            if reverses {
                operator.source.client.mirror(&create(&operator.local, true)).await.unwrap();
                assert!(operator.local.write(0, 2).await);
                sleep(SETTLE_TIME).await;
                assert!(operator.source.logs().await[0].records.values().eq(&[1, 2]));
            } else {
                assert!(operator.source.write(0, 2).await);
                let verify = Request::Verify {
                    name: MIRROR.into(),
                    topic: TOPIC.into(),
                    partition: 0,
                    from: 0,
                    more: Vec::new(),
                };
                let Ok(Response::Compared(result)) = operator.local.client.mirror(&verify).await else { panic!() };
                assert!(result.difference.unwrap().contains("offsets 1 to 1 are missing"));
            }
            true
        })
    };
    let delay_ms =
        (0..2_000).step_by(50).find(|delay_ms| is_in_flight((*delay_ms, false))).expect("no batch was in flight");
    assert!(is_in_flight((delay_ms, true)));
}

#[test]
fn the_status_names_deleted_offsets_that_the_source_has_again() {
    in_simulated_time(1, async {
        let mut operator = Operator::start(1, 1).await;
        operator.back_up_or_restore().await;
        assert!(operator.source.write(0, 1).await);
        sleep(SETTLE_TIME).await;
        let client = &operator.source.client;
        client.delete_records(&client.topic(TOPIC).await.unwrap(), &[(0, 1)].into()).await.unwrap();
        sleep(SETTLE_TIME).await;
        operator.local.client.mirror(&Request::Pause { name: MIRROR.into(), topics: Vec::new() }).await.unwrap();
        operator.back_up_or_restore().await;
        assert!(operator.source.write(0, 2).await && operator.source.write(0, 4).await);
        let resume = Request::Resume { name: MIRROR.into(), topics: Vec::new(), accept_loss: false };
        operator.local.client.mirror(&resume).await.unwrap();
        sleep(SETTLE_TIME).await;
        let warnings = operator.local.client.mirrors(None).await.unwrap().remove(0).warnings;
        assert!(warnings.concat().contains("orders-0 has deleted the offsets 0 to 0, but"), "{warnings:?}");
        operator.run(Command::Resync, &[], false).await.unwrap();
        sleep(SETTLE_TIME).await;
        assert!(operator.local.logs().await[0].records.values().eq(&[2, 4]));
    });
}
