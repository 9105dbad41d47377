//! A cluster with chosen settings, and the steps of its operator. For the scenario tests.

use std::sync::Arc;
use std::time::Duration;

use admin::ClusterState;
use client::{Resource, SettingChange};
use tokio::time::{Instant, sleep};
use wire::messages::{MetadataRequest, MetadataResponse};

use crate::sim::client::{Admin, Connection, Context, NewTopic};
use crate::sim::fleet::Fleet;
use crate::sim::fleet::client_of;
use crate::sim::run::start_all;
use crate::sim::scenario::config;
use crate::sim::tampering::Tampering;
use crate::sim::topics::Topic;
use crate::sim::world::World;

/// The number of brokers that found the cluster.
const FOUNDERS: usize = 3;

/// The time after which a condition that a test waits for is taken to be unreachable.
const TIMEOUT: Duration = Duration::from_secs(120);

/// Creates `brokers` brokers with these settings, and starts the first three.
pub(super) async fn cluster(seed: u64, brokers: i32, settings: &[&str]) -> Context {
    cluster_with(seed, brokers, settings, &Tampering::default()).await
}

pub(super) async fn cluster_with(seed: u64, brokers: i32, settings: &[&str], tampering: &Tampering) -> Context {
    let small = ["data-dir=data", "shards.per.broker=1", "journal.file.bytes=1048576", "disk.reserve.bytes=4194304"];
    let settings: Vec<String> = small.iter().chain(settings).map(|&setting| setting.to_owned()).collect();
    let founders = FOUNDERS.min(brokers as usize);
    let configs = (1..=brokers).map(|id| config(id, (brokers, founders), settings.clone())).collect();
    let world = World::new(seed);
    let fleet = Arc::new(Fleet::new(&world, configs, founders, tampering));
    let context = Context { world, fleet, topics: Arc::default() };
    assert!(start_all(&context, context.fleet.founders(), "on an empty disk").await);
    context
}

pub(super) async fn create(context: &Context, name: &str, partitions: i32, replicas: i16) -> Arc<Topic> {
    let new_topic = NewTopic { name: name.to_owned(), partitions, replicas, configs: Vec::new(), nth: 0 };
    let topic = Admin::new(context, "admin").create(&new_topic).await;
    context.topics.add(topic.clone());
    topic
}

/// Changes a setting of all brokers.
pub(super) async fn set(context: &Context, name: &str, value: &str) {
    let change = SettingChange { name: name.to_owned(), value: Some(value.to_owned()) };
    client_of(&context.fleet).change_settings(&Resource::AllBrokers, &[change], false).await.unwrap();
}

/// Returns the problems and the notices of `tidelog cluster status`, each in a line with its fix.
pub(super) async fn status(context: &Context) -> String {
    let state = ClusterState::fetch(&client_of(&context.fleet)).await.unwrap();
    state.problems().iter().chain(&state.notices()).map(|it| format!("{}: {}\n", it.what, it.hint)).collect()
}

/// Returns a broker's response to a Metadata request for all topics.
pub(super) async fn metadata(context: &Context, address: &str) -> MetadataResponse {
    let mut connection = Connection::open(context, address, "client").unwrap();
    connection.call(12, &MetadataRequest::default().with_topics(None)).await.unwrap()
}

/// Waits until a condition holds, and returns the time that this took.
pub(super) async fn until(what: &str, mut holds: impl AsyncFnMut() -> bool) -> Duration {
    let begun = Instant::now();
    while !holds().await {
        assert!(begun.elapsed() < TIMEOUT, "not {what} after {TIMEOUT:?}");
        sleep(Duration::from_millis(100)).await;
    }
    begun.elapsed()
}
