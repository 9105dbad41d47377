//! Plays random sequences of operations against one queue, through all protocols, and compares each answer with a
//! [model](model::Model). A failure shrinks to a short plan, which belongs in [`cases`] once it is fixed.
//!
//! `QUEUE_SEEDS=0..10000` chooses the seeds. With `RUST_LOG`, the plans print their logs, and do not shrink.

mod cases;
mod faults;
mod kafka;
mod model;
mod plan;
mod player;
mod protocols;
mod refusals;
mod scenarios;
mod turns;

use std::ops::Range;

use plan::Plan;
use player::Failure;

/// Removes steps for as long as the plan still breaks the same rule.
fn shrink(mut plan: Plan, mut failure: Failure) -> (Plan, Failure) {
    plan.steps.truncate(failure.step + 1);
    let mut length = plan.steps.len().div_ceil(2);
    while length > 0 {
        let mut at = 0;
        while at + length <= plan.steps.len() {
            let mut shorter = plan.clone();
            shorter.steps.drain(at..at + length);
            match player::play(&shorter) {
                Err(same) if same.broken.rule == failure.broken.rule => (plan, failure) = (shorter, same),
                _ => at += length,
            }
        }
        length /= 2;
    }
    (plan, failure)
}

fn check_seeds(brokers: i32, default: Range<u64>) {
    let chosen = std::env::var("QUEUE_SEEDS").ok().map(|text| {
        let (from, to) = text.split_once("..").expect("QUEUE_SEEDS is a range such as 0..100");
        from.parse().unwrap()..to.parse().unwrap()
    });
    let is_verbose = std::env::var_os("RUST_LOG").inspect(|_| crate::sim::print_log()).is_some();
    let mut failed = Vec::new();
    for seed in chosen.unwrap_or(default) {
        let plan = Plan::draw(seed, brokers);
        if let Err(failure) = player::play(&plan) {
            let (plan, failure) = if is_verbose { (plan, failure) } else { shrink(plan, failure) };
            eprintln!("{failure}\n  {plan:?}");
            failed.push(seed);
        }
    }
    assert_eq!(failed, [0; 0], "seeds that have failed");
}

#[test]
fn a_queue_of_one_broker_follows_the_model() {
    check_seeds(1, 0..100);
}

#[test]
fn a_queue_of_three_brokers_follows_the_model() {
    check_seeds(3, 0..20);
}
