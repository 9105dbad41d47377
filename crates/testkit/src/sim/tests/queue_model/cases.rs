//! The shortest plans of the bugs that the model has found.

use super::plan::Operation::{self, *};
use super::plan::Via::*;
use super::plan::{MONTH, Origin, Plan};
use super::player::play;

/// Plays the operations at each broker of a cluster, and at a single one.
fn check(origin: Origin, operations: &[Operation]) {
    for (seed, (brokers, at)) in (0..).zip([(1, 0), (3, 0), (3, 1), (3, 2)]) {
        let plan = Plan { seed, brokers, origin, steps: operations.iter().map(|it| (*it, at)).collect() };
        play(&plan).unwrap_or_else(|failure| panic!("{failure}\n{plan:?}"));
    }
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
}

#[test]
fn a_reset_of_the_group_of_a_queue_does_not_succeed_without_an_effect() {
    check(Origin::Amqp, &[Send(Amqp), Take(Amqp), ResetGroup, Count(Amqp)]);
}

#[test]
fn a_queue_of_sqs_can_be_deleted_right_after_its_creation() {
    check(Origin::Sqs, &[Recreate; 10]);
}
