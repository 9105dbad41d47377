//! Many brokers on loopback: their cost while nothing happens, and the time for changes of the cluster.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::process::{Command, Stdio};
use std::thread;
use std::time::{Duration, Instant};

use clap::Args;
use client::NewTopic;
use testkit::process::{Broker, Cluster, Usage};
use tokio::runtime::Runtime;

use super::cluster::{in_sync, led_without, usages};
use super::{mib, print_figure, print_head, seconds};
use crate::Failure;
use crate::contender::{CLUSTER_SIZE, binary_or_own};
use crate::rows::client;

/// The partitions of each topic, for each broker. So every broker leads some.
const PARTITIONS_PER_BROKER: u16 = 4;

/// The number of topics. The first one also creates the shards.
const TOPICS: u32 = 6;

/// Arguments of `load cluster-scale`.
#[derive(Args)]
pub(crate) struct ClusterScale {
    /// Number of brokers
    #[arg(long, default_value_t = 30, value_parser = clap::value_parser!(u16).range(3..=200))]
    brokers: u16,
    /// Seconds for measuring the idle brokers
    #[arg(long, value_name = "SECONDS", default_value_t = 10.0)]
    idle: f64,
    /// Executable of Tidelog [default: the one beside this program]
    #[arg(long, value_name = "PATH")]
    binary: Option<PathBuf>,
}

impl ClusterScale {
    pub(crate) fn measure(&self, runtime: &Runtime) -> Result<(), Failure> {
        let binary = binary_or_own(self.binary.as_deref())?;
        let launch = Broker::launch().binary(&binary).http(None);
        print_head();
        let mut cluster = timed(&format!("{} brokers started", self.brokers), || {
            let mut cluster = Cluster::start_as(&vec![launch.clone(); CLUSTER_SIZE.into()])?;
            (CLUSTER_SIZE..self.brokers).try_for_each(|_| cluster.join(&launch))?;
            Ok(cluster)
        })?;
        let address = cluster.broker(1).address();
        timed("  the first topic created", || runtime.block_on(self.create_topic(&address, 0)))?;
        let begun = Instant::now();
        (1..TOPICS).try_for_each(|topic| runtime.block_on(self.create_topic(&address, topic)))?;
        print_figure("  each further one", &seconds(begun.elapsed() / (TOPICS - 1)), "");
        self.measure_idle(&mut cluster)?;

        let (victim, led) = runtime.block_on(busiest_leader(&address))?;
        let broker = cluster.broker(usize::try_from(victim)?);
        timed(&format!("  {led} partitions led again after kill -9"), || {
            broker.kill()?;
            runtime.block_on(led_without(&address, Some(victim)))
        })?;
        broker.restart()?;
        runtime.block_on(in_sync(&address))?;
        timed("  a broker added", || Ok(cluster.join(&launch)?))?;
        timed("  a broker drained", || {
            let mut drain = Command::new(&binary);
            drain.args(["cluster", "drain", "3", "--wait", "--bootstrap", &address]).stdout(Stdio::null());
            if drain.status()?.success() { Ok(()) } else { Err("`tidelog cluster drain` has failed".into()) }
        })
    }

    async fn create_topic(&self, address: &str, number: u32) -> Result<(), Failure> {
        let topic = NewTopic {
            name: format!("load-{number}"),
            partitions: Some((self.brokers * PARTITIONS_PER_BROKER).into()),
            replication_factor: Some(CLUSTER_SIZE.cast_signed()),
            ..NewTopic::default()
        };
        client(address)?.create_topic(&topic).await?;
        led_without(address, None).await
    }

    fn measure_idle(&self, cluster: &mut Cluster) -> Result<(), Failure> {
        let idle = Duration::from_secs_f64(self.idle);
        thread::sleep(idle); // the leaders are balanced meanwhile
        let before: Usage = usages(cluster)?.into_iter().sum();
        thread::sleep(idle);
        let used = usages(cluster)?.into_iter().sum::<Usage>() - before;
        let broker_seconds = self.idle * f64::from(self.brokers);
        print_figure(
            "  an idle broker, of one core",
            &format!("{:.2} %", used.cpu_seconds / broker_seconds * 100.0),
            "",
        );
        print_figure("    sleeps per second", &format!("{:.0}", used.sleeps as f64 / broker_seconds), "");
        print_figure("    memory", &mib(used.memory_kib / u64::from(self.brokers)), "");
        Ok(())
    }
}

/// Returns the broker that leads the most partitions, and their number. The first broker answers requests, so it is spared.
async fn busiest_leader(address: &str) -> Result<(i32, usize), Failure> {
    let mut led = BTreeMap::new();
    for partition in client(address)?.topics().await?.iter().flat_map(|topic| &topic.partitions) {
        *led.entry(partition.leader.map_or(1, |leader| leader.0)).or_insert(0) += 1;
    }
    Ok(led.into_iter().filter(|(id, _)| *id != 1).max_by_key(|(_, count)| *count).ok_or("only one broker leads")?)
}

/// Runs a step, and prints its duration.
fn timed<T>(name: &str, step: impl FnOnce() -> Result<T, Failure>) -> Result<T, Failure> {
    let begun = Instant::now();
    step().inspect(|_| print_figure(name, &seconds(begun.elapsed()), ""))
}
