//! Forced promotions whose timing matters.

use std::time::Duration;

use client::Client;
use mirror_api::Flag;
use tokio::time::sleep;

use super::Operator;
use super::commands::Command;
use super::side::TOPIC;
use crate::sim::fleet::address;
use crate::sim::run::in_simulated_time;

impl Operator {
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
        sleep(super::SETTLE_TIME).await;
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
            operator.run(Command::Promote, &[Flag::Force], false).await.unwrap();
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
        sleep(super::SETTLE_TIME).await;
        let status = operator.local.client.mirrors(None).await.unwrap().remove(0).topics.remove(0).partitions.remove(0);
        assert!(status.promoted_at.unwrap() < status.progress.unwrap().end, "no batch was in flight");
        let expected: Vec<u32> =
            operator.source.logs().await.remove(0).records.into_values().chain([1 << 20]).collect();
        assert_eq!(operator.roll_back_with(1 << 20, &[Flag::Force]).await, expected);
    });
}
