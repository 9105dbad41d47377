//! The scenarios of `crates/broker/tests/api`, run with Apache Kafka and with Tidelog. Their assertions must hold for
//! both. The responses must also be the same word for word, except for ids, addresses and times.
//!
//! The test starts Kafka once (`tests/kafka/run.sh`). `KAFKA=host:port` names a fresh Kafka that already runs with the
//! same settings. `SCENARIO=word` runs only scenarios with the word in their names, and prints Kafka's responses.
#![allow(clippy::unwrap_used, reason = "a step that fails is the test's failure")]

/// Lists the named scenarios.
macro_rules! scenarios {
    ($($scenario:ident)*) => {
        pub(crate) const ALL: &[crate::Scenario] = &[$(crate::Scenario {
            file: module_path!(),
            function: stringify!($scenario),
            play: |target| Box::pin($scenario(target)),
        }),*];
    };
}

/// Declares the files of the scenarios, and collects the scenarios in them.
macro_rules! apis {
    ($($api:ident)*) => {
        #[path = "../../crates/broker/tests/api"]
        mod api {
            pub(crate) mod own;
            pub(crate) mod support;
            $(pub(crate) mod $api;)*
        }
        const SCENARIOS: &[&[Scenario]] = &[$(api::$api::ALL),*];
    };
}

mod compare;
mod deliberate;
mod kafka;

apis! {
    access
    alter_configs
    api_versions
    client_quotas
    connections
    consumer_group_describe
    consumer_group_heartbeat
    create_partitions
    create_topics
    delegation_tokens
    delete_groups
    delete_records
    delete_topics
    describe_cluster
    describe_configs
    describe_groups
    describe_log_dirs
    describe_producers
    describe_quorum
    describe_topic_partitions
    elect_leaders
    fetch
    fetch_sessions
    find_coordinator
    heartbeat
    idempotent_produce
    incremental_alter_configs
    init_producer_id
    join_group
    leave_group
    list_config_resources
    list_groups
    list_offsets
    logins
    metadata
    offset_commit
    offset_delete
    offset_fetch
    offset_for_leader_epoch
    produce
    reassignments
    recompressed_produce
    share_fetch
    share_group_describe
    share_group_heartbeat
    share_group_offsets
    streams_group_describe
    streams_group_heartbeat
    sync_group
    transactions
    unregister_broker
    update_features
}

use std::collections::BTreeSet;
use std::future::Future;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::pin::Pin;
use std::time::Duration;

// The scenarios use these by their paths in their own crate.
use api::{
    access, consumer_group_heartbeat, describe_log_dirs, incremental_alter_configs, offset_commit, offset_delete,
    offset_fetch, own, produce, share_fetch, share_group_heartbeat, streams_group_heartbeat, support,
};
use deliberate::DELIBERATE;
use kafka::Kafka;
use tokio::time::timeout;

/// The maximum time for a scenario on Kafka. Most take a second.
const KAFKAS_LIMIT: Duration = Duration::from_secs(120);

/// A scenario and its place.
struct Scenario {
    file: &'static str,
    function: &'static str,
    play: fn(api::support::Target) -> Pin<Box<dyn Future<Output = ()>>>,
}

impl Scenario {
    /// Returns the scenario's name as `file::function`.
    fn name(&self) -> String {
        format!("{}::{}", self.file.trim_start_matches("like_kafka::api::"), self.function)
    }
}

#[test]
fn kafka_gives_the_same_responses() {
    let wanted = std::env::var("SCENARIO").unwrap_or_default();
    let kafka = Kafka::start();
    let (mut differing, mut seen) = (Vec::new(), BTreeSet::new());
    for scenario in SCENARIOS.iter().copied().flatten().filter(|scenario| scenario.name().contains(&wanted)) {
        let name = scenario.name();
        let theirs = play(scenario, false, || kafka.target(&name));
        let ours = play(scenario, true, || own::new_target(&name));
        let mut differences = compare::differences(&theirs, &ours);
        differences.retain(|difference| {
            let deliberate = DELIBERATE.iter().find(|deliberate| deliberate.covers(&name, difference));
            seen.extend(deliberate.map(|deliberate| deliberate.scenario));
            deliberate.is_none()
        });
        if !differences.is_empty() || !wanted.is_empty() {
            eprintln!("\n{name}:");
            theirs.iter().filter(|_| !wanted.is_empty()).for_each(|line| eprintln!("    {line}"));
            differences.iter().for_each(|difference| eprintln!("{difference}"));
        }
        if !differences.is_empty() {
            differing.push(name);
        }
    }
    assert!(differing.is_empty(), "{} scenarios differ: {differing:#?}", differing.len());
    let gone = DELIBERATE.iter().map(|deliberate| deliberate.scenario).filter(|scenario| !seen.contains(scenario));
    let gone: Vec<_> = gone.filter(|scenario| scenario.contains(&wanted)).collect();
    assert!(gone.is_empty(), "these do not differ any more: {gone:#?}");
}

/// Runs a scenario. Returns the responses, and the failure if there was one. The clock advances by itself if `own` is
/// true, that is with Tidelog.
fn play<F: Future<Output = api::support::Target>>(
    scenario: &Scenario,
    own: bool,
    target: impl FnOnce() -> F,
) -> Vec<String> {
    let mut runtime = tokio::runtime::Builder::new_current_thread();
    let runtime = runtime.enable_all().start_paused(own).build().unwrap();
    let target = runtime.block_on(target());
    let transcript = target.transcript.clone();
    let play = (scenario.play)(target);
    let played = async {
        if own {
            play.await
        } else {
            timeout(KAFKAS_LIMIT, play).await.unwrap_or_else(|_| panic!("no end after {KAFKAS_LIMIT:?}"))
        }
    };
    let played = catch_unwind(AssertUnwindSafe(|| runtime.block_on(played)));
    if let Err(err) = played {
        let err = err.downcast_ref::<String>().cloned().or_else(|| err.downcast_ref::<&str>().map(|s| s.to_string()));
        transcript.record(format!("{} {}", compare::FAILED, err.unwrap_or_default().replace('\n', " ")));
    }
    transcript.lines()
}
