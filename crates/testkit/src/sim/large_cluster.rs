//! A large cluster in three racks, without clients. It counts what the brokers send to each other while the cluster starts,
//! rests, and loses a rack.

use std::collections::BTreeSet;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use broker::Broker;
use disk::Disk;
use tokio::time::{Instant, sleep, timeout};

use super::client::{Admin, Context, NewTopic};
use super::fault::Down;
use super::fleet::Fleet;
use super::network::Traffic;
use super::node::Node;
use super::run::{all_down, in_simulated_time, start_all};
use super::scenario::config;
use super::tampering::Tampering;
use super::world::World;

const RACKS: usize = 3;

/// The number of brokers that start at the same time.
const WAVE: usize = 20;

/// The most partitions that one request may create.
const PARTITIONS_PER_TOPIC: u32 = 10_000;

/// The time in which a cluster fences silent brokers and balances its leaders.
const SETTLING_TIME: Duration = Duration::from_secs(12);

/// The time for which a cluster at rest is observed.
const RESTING_TIME: Duration = Duration::from_secs(6);

/// The timeout until all shards have leaders, and the pause between two looks.
const LEADER_TIMEOUT: Duration = Duration::from_secs(60);
const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// The cost of one step of the run.
#[derive(Debug)]
pub struct Step {
    /// What happens in the step.
    pub name: &'static str,
    /// The simulated time.
    pub duration: Duration,
    /// The real time for all brokers and their network.
    pub real_time: Duration,
    /// The messages that the median broker has sent, and those of the busiest one.
    pub messages: [u64; 2],
    /// The same for bytes.
    pub bytes: [u64; 2],
}

/// The size of a cluster's metadata.
#[derive(Debug)]
pub struct Metadata {
    /// The number of shards.
    pub shards: usize,
    /// The size of the cluster image on each broker's disk.
    pub image_bytes: u64,
}

/// Simulates a cluster whose partitions have three replicas, and passes each step to `report` when it has ended.
///
/// # Errors
/// If brokers do not start, or shards stay without a leader.
pub fn run_large_cluster(brokers: u16, partitions: u32, report: &mut dyn FnMut(Step)) -> Result<Metadata, String> {
    in_simulated_time(0, async {
        let world = World::new(0);
        let configs = (1..=brokers.into()).map(|id| config(id, (brokers.into(), RACKS), settings(id))).collect();
        let fleet = Arc::new(Fleet::new(&world, configs, RACKS, &Tampering::default()));
        let context = Context { world, fleet: fleet.clone(), topics: Arc::default() };
        let mut run = Run { context: context.clone(), report };
        run.step("the brokers start", start(&context)).await??;
        run.step("the topics are created", create_topics(&context, partitions)).await??;
        run.settle_and_rest("the cluster rests").await?;
        let metadata = metadata(&fleet.nodes()[0]).await?;
        let lost = rack_of_controller(&fleet);
        all_down(&lost, Down::PowerCut).await;
        run.step("a rack is lost, until all know the new leaders", until_led(&fleet)).await??;
        run.settle_and_rest("the other racks rest").await?;
        Ok(metadata)
    })
}

fn settings(id: i32) -> Vec<String> {
    let fixed = ["data-dir=data", "shards.per.broker=4", "journal.file.bytes=1048576", "log.scrub.interval.ms=-1"];
    fixed.map(str::to_owned).into_iter().chain([format!("broker.rack=rack-{}", id % RACKS as i32)]).collect()
}

struct Run<'a> {
    context: Context,
    report: &'a mut dyn FnMut(Step),
}

impl Run<'_> {
    /// Runs a step, and reports its cost. Fails if the simulation has found an error meanwhile.
    async fn step<T>(&mut self, name: &'static str, work: impl Future<Output = T>) -> Result<T, String> {
        let links = self.context.fleet.links();
        links.take_traffic();
        let (begun, really_begun) = (Instant::now(), std::time::Instant::now());
        let result = work.await;
        let traffic = links.take_traffic();
        let median_and_max = |count: fn(&Traffic) -> u64| {
            let mut counts: Vec<u64> = traffic.iter().map(count).collect();
            counts.sort_unstable();
            [counts.get(counts.len() / 2), counts.last()].map(|count| count.copied().unwrap_or(0))
        };
        let (messages, bytes) = (median_and_max(|sent| sent.messages), median_and_max(|sent| sent.bytes));
        (self.report)(Step { name, duration: begun.elapsed(), real_time: really_begun.elapsed(), messages, bytes });
        self.context.world.findings().first().map_or(Ok(result), |finding| Err(finding.to_string()))
    }

    async fn settle_and_rest(&mut self, name: &'static str) -> Result<(), String> {
        self.step("the cluster settles", sleep(SETTLING_TIME)).await?;
        self.step(name, sleep(RESTING_TIME)).await
    }
}

async fn start(context: &Context) -> Result<(), String> {
    let (founders, others) = context.fleet.nodes().split_at(RACKS);
    for wave in [founders].into_iter().chain(others.chunks(WAVE)) {
        start_all(context, wave, "on an empty disk").await;
    }
    until_led(&context.fleet).await
}

async fn create_topics(context: &Context, partitions: u32) -> Result<(), String> {
    let mut admin = Admin::new(context, "admin");
    for first in (0..partitions).step_by(PARTITIONS_PER_TOPIC as usize) {
        let (name, partitions) = (format!("topic-{first}"), PARTITIONS_PER_TOPIC.min(partitions - first).cast_signed());
        admin.create(&NewTopic { name, partitions, replicas: 3, configs: Vec::new(), nth: 0 }).await;
    }
    until_led(&context.fleet).await
}

/// Waits until each running broker knows a running leader of each shard.
async fn until_led(fleet: &Fleet) -> Result<(), String> {
    let running: Vec<Arc<Broker>> = fleet.nodes().iter().filter_map(|node| node.broker()).collect();
    let ids: BTreeSet<_> = running.iter().map(|broker| broker.id()).collect();
    let knows_all = |broker: &Arc<Broker>| {
        broker.image().shards().all(|shard| broker.lead_of(shard.id).is_some_and(|lead| ids.contains(&lead.leader)))
    };
    let all_know = async {
        while !running.iter().all(knows_all) {
            sleep(POLL_INTERVAL).await;
        }
    };
    timeout(LEADER_TIMEOUT, all_know).await.map_err(|_| format!("not all shards are led after {LEADER_TIMEOUT:?}"))
}

async fn metadata(node: &Node) -> Result<Metadata, String> {
    let broker = node.broker().ok_or("the first broker does not run")?;
    broker.controller.checkpoint().await.map_err(|error| error.to_string())?;
    let files = node.disk().list(Path::new("data/groups/0")).map_err(|error| error.to_string())?;
    Ok(Metadata { shards: broker.image().shards().count(), image_bytes: files.iter().map(|file| file.len).sum() })
}

/// Returns the brokers in the rack of the controller's leader.
fn rack_of_controller(fleet: &Fleet) -> Vec<Arc<Node>> {
    let leader = fleet.nodes().iter().find_map(|node| node.broker()?.controller.leader()).map_or(1, |id| id.0);
    fleet.nodes().iter().filter(|node| (node.id() - leader) % RACKS as i32 == 0).cloned().collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_idle_broker_sends_hardly_more_in_a_cluster_of_twice_the_size_and_a_rack_fails_over_quickly() {
        let idle_messages = |brokers| {
            let mut steps = Vec::new();
            run_large_cluster(brokers, 300, &mut |step| steps.push(step)).unwrap();
            let step = |name: &str| steps.iter().find(|step| step.name.starts_with(name)).unwrap();
            assert!(step("a rack is lost").duration < Duration::from_secs(4), "{steps:#?}");
            step("the cluster rests").messages[0]
        };
        let (small, large) = (idle_messages(18), idle_messages(36));
        assert!(large * 10 < small * 13, "{small} and {large} messages");
    }
}
