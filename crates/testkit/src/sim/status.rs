//! Checks `tidelog cluster status` against the faults that the simulation has caused.

use std::collections::BTreeMap;
use std::time::Duration;

use admin::{ClusterState, Problem};
use tokio::time::{Instant, sleep};

use super::client::Context;
use super::fleet::client_of;
use super::promises::Rule;

/// The words of the steps that lose data.
const LOSSY_STEPS: [&str; 2] = ["--lost-brokers", "accept-loss"];

/// The faulty brokers, each with the words of which its problem must have one. Without words, it need not be named.
pub(crate) type Faulty = BTreeMap<i32, &'static [&'static str]>;

/// Returns the state of the cluster, if a broker tells it.
pub(crate) async fn fetch(context: &Context) -> Option<ClusterState> {
    ClusterState::fetch(&client_of(&context.fleet)).await.ok()
}

/// Waits until the status names the faulty brokers and nothing else. The cluster must be able to heal itself, so the
/// status may at no time advise a loss of data.
pub(crate) async fn expect_truth(context: &Context, faulty: &Faulty, time_limit: Duration) {
    let end = Instant::now() + time_limit;
    loop {
        let is_last = Instant::now() >= end;
        let state = fetch(context).await;
        let problems = state.as_ref().map(ClusterState::problems).unwrap_or_default();
        if let Some(lossy) = problems.iter().find(|it| LOSSY_STEPS.iter().any(|step| it.hint.contains(step))) {
            return context.world.report(Rule::WrongStatus, format!("with {faulty:?}, the status advises: {lossy:?}"));
        }
        if state.is_some_and(|state| is_true(&state, &problems, faulty)) {
            return;
        }
        if is_last {
            return context.world.report(Rule::WrongStatus, format!("with {faulty:?}, the status is: {problems:?}"));
        }
        sleep(Duration::from_secs(1)).await;
    }
}

fn is_true(state: &ClusterState, problems: &[Problem], faulty: &Faulty) -> bool {
    let is_about = |problem: &Problem, id: i32| {
        problem.what.strip_prefix(&format!("broker {id}")).is_some_and(|rest| rest.starts_with([' ', ':']))
    };
    let is_named = |(id, words): (&i32, &&[&str])| {
        words.is_empty()
            || problems.iter().any(|it| is_about(it, *id) && words.iter().any(|word| it.what.contains(word)))
    };
    // A faulty broker takes with it the partitions that have no other replica.
    let mut offline = state.under_replicated().filter(|partition| partition.leader.is_none());
    let are_explained = offline.all(|partition| matches!(partition.replicas, [only] if faulty.contains_key(&only.0)));
    let is_real = |problem: &Problem| {
        faulty.keys().any(|id| is_about(problem, *id))
            || (!faulty.is_empty() && are_explained && problem.what.contains("no leader") && state.controller.is_some())
    };
    faulty.iter().all(is_named) && problems.iter().all(is_real)
}
