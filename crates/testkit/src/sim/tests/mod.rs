//! The simulation repeats itself exactly, finds nothing in a correct broker, and finds deliberate errors.

mod bad_disks;
mod buckets;
mod catch_up;
mod checkpoints;
mod churn;
mod clocks;
mod clusters;
mod departures;
mod drains;
mod faulty_disks;
mod first_leaders;
mod full_disks;
mod groups;
mod intercepted;
mod links;
mod min_in_sync;
mod mirror_model;
mod no_controller;
mod operator;
mod permissions;
mod queue_model;
mod shares;
mod stale_majority;
mod stopped_brokers;
mod takeovers;
mod transactions;

use std::collections::BTreeSet;
use std::sync::Arc;

use super::fault::{Down, Fault};
use super::promises::Rule;
use super::run::{run_with, run_with_all_clients};
use super::tampering::{DiskWrapper, Interceptor, Tampering};
use super::{Summary, run, run_cluster, run_with_amqp, run_with_bucket, run_with_mirror, run_with_sqs};
use crate::history::Check;

/// The number of runs within which a broken promise must be found. Not every run has the right fault at the right time.
/// The rarest one is found in one run out of sixty.
const MAX_RUNS: u64 = 500;

/// The first seed for tests of the checks. It is far from the seeds that must have no findings.
const FIRST_SEED: u64 = 1_000_000;

/// Runs seeds until each of these rules was broken once. Ignores findings of other rules, because one deliberate error
/// breaks several.
#[track_caller]
fn assert_found(tampering: &Tampering, rules: &[Rule]) {
    assert_found_with(1, tampering, rules);
}

/// Does the same as [`assert_found`], with clients of all kinds.
#[track_caller]
fn assert_found_among_all(tampering: Tampering, rules: &[Rule]) {
    assert_found(&Tampering { has_all_clients: true, ..tampering }, rules);
}

/// Does the same as [`assert_found`], with the given number of brokers.
#[track_caller]
fn assert_found_with(brokers: u8, tampering: &Tampering, rules: &[Rule]) {
    let (mut missing, mut others) = (rules.to_vec(), BTreeSet::new());
    for seed in FIRST_SEED..FIRST_SEED + MAX_RUNS {
        for finding in run_with(seed, brokers, tampering).findings {
            missing.retain(|rule| *rule != finding.rule);
            others.insert(finding.rule);
        }
        if missing.is_empty() {
            return;
        }
    }
    panic!("{MAX_RUNS} runs did not find {missing:?}, only {others:?}");
}

/// Returns a run's deliberate errors: other disks, and only these faults.
fn with_disks(
    disks: impl Fn(i32, disk::SimDisk) -> Arc<dyn disk::Disk> + Send + Sync + 'static,
    faults: &[Fault],
) -> Tampering {
    let disks: DiskWrapper = Arc::new(disks);
    Tampering { disks: Some(disks), faults: Some(faults.to_vec()), ..Tampering::default() }
}

/// Returns a run's deliberate errors: changed requests or responses, and only these faults.
fn interceptor(
    interceptor: impl Fn(&wire::RequestHeader, bytes::Bytes) -> super::tampering::Interception + Send + Sync + 'static,
    faults: &[Fault],
) -> Tampering {
    let interceptor: Interceptor = Arc::new(interceptor);
    Tampering { interceptor: Some(interceptor), faults: Some(faults.to_vec()), ..Tampering::default() }
}

const POWER_CUT: Fault = Fault::Down(Down::PowerCut);

/// The findings after a loss of acknowledged records: with new records at their offsets, and without.
const LOSS: [Rule; 2] = [Rule::History(Check::LostWrite), Rule::EndWentBack];

#[test]
fn the_same_seed_gives_the_same_run_to_the_byte() {
    let alone = (0..12).map(|seed| (seed, 1));
    let runs = alone.chain((0..5).map(|seed| (seed, 3))).chain([(5, 5)]);
    let mut digests = BTreeSet::new();
    for (seed, brokers) in runs {
        let (once, again) = (run_cluster(seed, brokers), run_cluster(seed, brokers));
        assert_eq!((once.digest, once.counts, once.simulated), (again.digest, again.counts, again.simulated));
        digests.insert(once.digest);
    }
    assert_eq!(digests.len(), 18);
}

#[test]
fn a_broker_survives_all_faults_with_all_that_it_acknowledged() {
    let mut summary = Summary::default();
    (0..160).for_each(|seed| summary.add(run(seed)));
    assert!(summary.failed.is_empty(), "{summary}");
}

#[test]
fn a_broker_survives_all_faults_with_clients_of_all_kinds() {
    let mut summary = Summary::default();
    (0..16).for_each(|seed| summary.add(run_with_all_clients(seed, 1)));
    assert!(summary.failed.is_empty(), "{summary}");
}

#[test]
fn a_cluster_survives_all_faults_with_all_that_it_acknowledged() {
    let mut summary = Summary::default();
    (0..36).for_each(|seed| summary.add(run_cluster(seed, 3)));
    (25..30).for_each(|seed| summary.add(run_cluster(seed, 5)));
    assert!(summary.failed.is_empty(), "{summary}");
}

#[test]
fn brokers_with_a_bucket_survive_all_faults_and_then_the_loss_of_all_disks() {
    let mut summary = Summary::default();
    (0..16).for_each(|seed| summary.add(run_with_bucket(seed, 1)));
    (0..4).for_each(|seed| summary.add(run_with_bucket(seed, 3)));
    assert!(summary.failed.is_empty(), "{summary}");
}

#[test]
fn sqs_clients_keep_their_messages_timeouts_and_order_under_faults() {
    let mut summary = Summary::default();
    (0..8).for_each(|seed| summary.add(run_with_sqs(seed, 1)));
    (0..8).for_each(|seed| summary.add(run_with_sqs(seed, 3)));
    assert!(summary.failed.is_empty() && summary.counts["SQS messages confirmed"] > 500, "{summary}");
    assert!(summary.counts["SQS messages left to time out"] > 50, "{summary}");
}

#[test]
fn amqp_clients_lose_no_confirmed_message_under_all_faults() {
    let mut summary = Summary::default();
    (0..16).for_each(|seed| summary.add(run_with_amqp(seed, 1)));
    (0..8).for_each(|seed| summary.add(run_with_amqp(seed, 3)));
    assert!(summary.failed.is_empty() && summary.counts["AMQP messages confirmed"] > 1000, "{summary}");
    assert!(summary.counts["AMQP bindings used"] > 100 && summary.counts["pauses"] > 0, "{summary}");
}

#[test]
fn a_mirror_equals_its_source_under_all_faults_of_both_with_a_promotion_at_any_moment() {
    let mut summary = Summary::default();
    (0..10).for_each(|seed| summary.add(run_with_mirror(seed, 1)));
    (0..2).for_each(|seed| summary.add(run_with_mirror(seed, 3)));
    let counts =
        ["mirrored batches", "mirrored commits", "forced promotions", "interrupted rollbacks", "truncated sources"];
    let counts = counts.map(|what| summary.counts[what]);
    assert!(summary.failed.is_empty() && counts[0] > 1000 && !counts.contains(&0), "{summary}");
}

#[test]
fn a_backup_put_back_breaks_every_promise_and_each_is_noticed() {
    // The vote, the producers, the offsets and the groups are all set back to the backup.
    let backups = Tampering { restores_backups: true, faults: Some(vec![POWER_CUT]), ..Tampering::default() };
    let rules = [
        Rule::History(Check::InconsistentOffsets),
        Rule::History(Check::LostWrite),
        Rule::EndWentBack,
        Rule::CommitLost,
        Rule::GenerationReused,
        Rule::EpochWentBack,
        Rule::ProducerForgotten,
    ];
    assert_found(&backups, &rules);
}
