//! The shortest plans of the bugs that the model has found.

use super::plan::Feature::{self, *};
use super::plan::Operation::{self, *};
use super::plan::Via::*;
use super::plan::{Attempt, EMPTY_LIST_MS, MONTH, Origin, Plan};
use super::player::play;

/// Plays the operations at each broker of a cluster, and at a single one.
fn check(origin: Origin, operations: &[Operation]) {
    check_with(origin, &[], operations);
}

/// The same with features, wherever the plan is possible.
fn check_with(origin: Origin, features: &[Feature], operations: &[Operation]) {
    let plan = |(seed, (brokers, at))| Plan {
        seed,
        brokers,
        origin,
        features: features.into(),
        steps: operations.iter().map(|it| (*it, at)).collect(),
    };
    let plans: Vec<Plan> = (0..).zip([(1, 0), (3, 0), (3, 1), (3, 2)]).map(plan).filter(Plan::is_possible).collect();
    assert!(!plans.is_empty());
    for plan in plans {
        play(&plan).unwrap_or_else(|failure| panic!("{failure}\n{plan:?}"));
    }
}

#[test]
fn messages_that_reuse_lost_offsets_are_delivered() {
    for origin in [Origin::Amqp, Origin::Share] {
        let finish_two = [Send(Amqp), Send(Amqp), Take(Amqp), Take(Amqp)];
        check_with(origin, &[OneReplica], &[&finish_two[..], &[LoseDisk], &[Send(Kafka); 3]].concat());
    }
}

#[test]
fn a_message_for_a_list_that_is_being_deleted_is_delivered_or_not_confirmed() {
    for via in [Kafka, Amqp, Http] {
        let moments = (EMPTY_LIST_MS - 20..EMPTY_LIST_MS + 30).step_by(2).chain([3 * EMPTY_LIST_MS]);
        let steps: Vec<Operation> =
            moments.flat_map(|ms| [SendToIdleList(via, ms), SleepMs(200), Take(Redis)]).collect();
        check(Origin::List, &steps);
    }
}

#[test]
fn a_fenced_broker_hands_out_no_messages() {
    let attempts = [Amqp, Sqs, Redis].map(|via| Takeover(Attempt::Take(via)));
    check_with(Origin::Sqs, &[Bucket], &[&[Send(Sqs)], &attempts[..]].concat());
}

#[test]
fn a_thawed_broker_knows_the_new_acls() {
    for frozen_s in [2, 12] {
        let attempts = [Attempt::Send(Sqs), Attempt::Send(Amqp), Attempt::Purge(Cli), Attempt::Take(Redis)];
        check(Origin::Sqs, &[&[Send(Sqs)], &attempts.map(|it| Deny(it, frozen_s))[..]].concat());
    }
}

#[test]
fn an_acl_names_a_queue_as_its_users_do() {
    let attempts = [Attempt::Send(Redis), Attempt::Send(Kafka), Attempt::Take(Redis), Attempt::Take(Amqp)];
    check_with(Origin::List, &[OddName], &[&[Send(Redis)], &attempts.map(|it| Deny(it, 0))[..]].concat());
}

#[test]
fn a_queue_whose_messages_are_in_the_bucket_does_not_look_empty() {
    for via in [Cli, Amqp] {
        check_with(Origin::Share, &[Bucket], &[Tier, Send(Kafka), Send(Kafka), Tier, Send(Kafka), Tier, Take(via)]);
    }
}

#[test]
fn the_messages_of_an_abandoned_auto_delete_queue_are_counted() {
    check(Origin::AutoDelete, &[Send(Amqp), Send(Amqp), Send(Amqp), Wait(Amqp)]);
}

#[test]
fn a_wait_without_a_subscription_does_not_delete_an_auto_delete_queue() {
    for via in [Redis, Cli, Sqs] {
        check(Origin::AutoDelete, &[Wait(via), Send(Amqp), Send(Amqp), Wait(via)]);
    }
}

#[test]
fn the_own_topic_of_a_queue_is_not_compacted() {
    for origin in [Origin::Share, Origin::Amqp] {
        check(origin, &[SetOnTopic("cleanup.policy", "compact"), Send(Kafka), Send(Kafka), Send(Amqp)]);
    }
}

#[test]
fn a_message_that_is_confirmed_while_a_clock_is_behind_does_not_expire_with_its_correction() {
    check(Origin::Sqs, &[SendAtWrongTime(Sqs, -MONTH), SendAtWrongTime(Redis, -MONTH), SendAtWrongTime(Kafka, -MONTH)]);
    check_with(Origin::Amqp, &[Ttl], &[SendAtWrongTime(Amqp, -30), SendAtWrongTime(Amqp, 30)]);
}

#[test]
fn a_reset_of_the_group_of_a_queue_does_not_succeed_without_an_effect() {
    check(Origin::Amqp, &[Send(Amqp), Take(Amqp), ResetGroup, Count(Amqp)]);
}

#[test]
fn a_queue_of_sqs_can_be_deleted_right_after_its_creation() {
    check(Origin::Sqs, &[Recreate; 10]);
}

#[test]
fn a_queue_keeps_its_progress_when_only_the_topic_for_its_workers_is_deleted() {
    check(Origin::Share, &[Send(Cli), Send(Cli), Take(Cli), DeleteLanes, Count(Cli)]);
}

#[test]
fn a_message_that_is_confirmed_while_a_clock_is_ahead_expires_in_time() {
    check_with(Origin::Amqp, &[Ttl], &[SendAtWrongTime(Amqp, 30), SendAtWrongTime(Sqs, MONTH), Expire]);
}

#[test]
fn a_receive_waits_for_the_leader_of_a_new_partition() {
    for seed in 0..30 {
        let steps = vec![(Take(Kafka), 2), (AddPartition, 2), (Take(Amqp), 1)];
        let plan = Plan { seed: 9197 + seed, brokers: 3, origin: Origin::Share, features: Vec::new(), steps };
        play(&plan).unwrap_or_else(|failure| panic!("{failure}\n{plan:?}"));
    }
}
