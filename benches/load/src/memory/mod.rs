//! Overloads brokers that each run in a cgroup with a memory limit, and prints their peak memory.
//!
//! Producers and consumers run from the start. Halfway, slow readers and one very large request are added. The run fails
//! if a broker dies, or if that request is never acknowledged.

mod cgroup;
mod clients;

use std::path::PathBuf;
use std::time::{Duration, Instant};

use clap::Args;
use testkit::process::{Broker, Cluster};
use tokio::runtime::Runtime;
use tokio::task::LocalSet;
use tokio::time::sleep;

use self::cgroup::Cgroup;
use self::clients::{Clients, PARTITIONS, Role, TOPIC};
use crate::Failure;
use crate::contender::binary_or_own;
use crate::rows::{client, make_topic};

/// How long the run goes on after its end if the large request has not been acknowledged.
const OVERTIME: Duration = Duration::from_secs(60);

const SAMPLE_INTERVAL: Duration = Duration::from_millis(20);

/// The arguments of `load memory`.
#[derive(Args)]
pub(crate) struct Memory {
    /// Executable of Tidelog [default: the one beside this program]
    #[arg(long, value_name = "PATH")]
    binary: Option<PathBuf>,
    /// Number of brokers; each has a replica of every partition
    #[arg(long, default_value_t = 1)]
    brokers: usize,
    /// Memory limit of each broker
    #[arg(long, default_value_t = 512)]
    limit_mib: u64,
    /// Seconds of the measurement
    #[arg(long, default_value_t = 30)]
    seconds: u64,
    /// Number of producers, each with five requests of 1 MiB in flight
    #[arg(long, default_value_t = 200)]
    producers: usize,
    /// A cgroup in which this user may create others [default: that of this process, with version 1]
    #[arg(long, value_name = "PATH")]
    cgroup: Option<PathBuf>,
}

impl Memory {
    pub(crate) fn measure(&self, runtime: &Runtime) -> Result<(), Failure> {
        let binary = binary_or_own(self.binary.as_deref())?;
        let parent = self.cgroup.clone().map_or_else(Cgroup::own, Ok)?;
        let create = |number| Cgroup::create(&parent, number, self.limit_mib << 20);
        let cgroups: Vec<Cgroup> = (0..self.brokers).map(create).collect::<Result<_, _>>()?;
        // In a cluster, the large request has fewer partitions, and so larger batches.
        let launch = Broker::launch().binary(&binary).set("message.max.bytes", 100 << 20);
        let launches: Vec<_> = cgroups.iter().map(|cgroup| launch.clone().under(cgroup.enter())).collect();
        let mut cluster = Cluster::start_as(&launches)?;
        LocalSet::new().block_on(runtime, self.load(cluster.brokers_mut(), &cgroups))
    }

    async fn load(&self, brokers: &mut [Broker], cgroups: &[Cgroup]) -> Result<(), Failure> {
        let address = brokers[0].address();
        make_topic(&address, TOPIC, PARTITIONS).await?;
        let clients = Clients::new(client(&address)?)?;
        clients.start(Role::Producer, self.producers);
        clients.start(Role::Consumer, 8);
        let (begun, length) = (Instant::now(), Duration::from_secs(self.seconds));
        let end = || if clients.is_large_request_done.get() { length } else { length + OVERTIME };
        let (mut peaks, mut is_halfway) = (vec![0; brokers.len()], false);
        while begun.elapsed() < end() && are_up(brokers) {
            if !is_halfway && begun.elapsed() > length / 2 {
                is_halfway = true;
                clients.start(Role::SlowReader, 50);
                clients.start(Role::LargeProducer, 1);
            }
            for (peak, cgroup) in peaks.iter_mut().zip(cgroups) {
                *peak = cgroup.anonymous_bytes()?.max(*peak);
            }
            sleep(SAMPLE_INTERVAL).await;
        }

        for (id, (broker, peak)) in (1..).zip(brokers.iter_mut().zip(peaks)) {
            let state = if broker.process().is_running() { "up" } else { "dead" };
            println!("broker {id}: {state}; peak anonymous memory {} of {} MiB", peak >> 20, self.limit_mib);
        }
        let seconds = begun.elapsed().as_secs_f64();
        let [produced, consumed] =
            [&clients.produced_bytes, &clients.consumed_bytes].map(|bytes| (bytes.get() >> 20) as f64 / seconds);
        println!("{seconds:.0} s: produced {produced:.0} MiB/s, consumed {consumed:.0} MiB/s");
        clients.errors.borrow().iter().for_each(|(error, count)| println!("{count} times {error}"));
        match (are_up(brokers), clients.is_large_request_done.get()) {
            (true, true) => Ok(()),
            (true, false) => Err("the large request was never acknowledged".into()),
            (false, _) => Err("a broker has died".into()),
        }
    }
}

fn are_up(brokers: &mut [Broker]) -> bool {
    brokers.iter_mut().all(|broker| broker.process().is_running())
}
