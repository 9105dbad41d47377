//! The capacity of a node for partitions, connections and members of groups, and their cost while nothing happens.

mod brokers;
mod cluster;
mod connections;
mod groups;
mod partitions;

use std::future::Future;
use std::path::PathBuf;
use std::time::{Duration, Instant};

use clap::{Args, ValueEnum};
use tokio::runtime::Runtime;
use tokio::task::{JoinSet, LocalSet};
use tokio::time::sleep;

use crate::Failure;
use crate::contender::{Contender, Durability, Started, binary_or_own};
use crate::exchange::Exchange;
use testkit::process::Usage;

pub(crate) use brokers::ClusterScale;

/// Arguments of `load scale`.
#[derive(Args)]
pub(crate) struct Scale {
    /// The kinds of load to measure [default: each in turn, with its own broker]
    many: Vec<Many>,
    /// Seconds for measuring the idle broker
    #[arg(long, value_name = "SECONDS", default_value_t = 10.0)]
    idle: f64,
    /// Executable of Tidelog [default: the one beside this program]
    #[arg(long, value_name = "PATH")]
    binary: Option<PathBuf>,
    /// Run as the server that the broker is compared with
    #[arg(long, hide = true)]
    answer_heartbeats: bool,
}

#[derive(Clone, Copy, ValueEnum)]
enum Many {
    /// 10,000 partitions in 100 topics
    Partitions,
    /// 10,000 partitions in 100 topics, with a replica on each of three brokers
    Cluster,
    /// 2,000 connections of clients that have asked for metadata and then say nothing
    Connections,
    /// 1,000 groups of 10 members, each with its own connection and a heartbeat every 3 seconds
    Groups,
}

impl Scale {
    pub(crate) fn measure(&self, runtime: &Runtime) -> Result<(), Failure> {
        if self.answer_heartbeats {
            return runtime.block_on(groups::answer_heartbeats());
        }
        let binary = binary_or_own(self.binary.as_deref())?;
        let idle = Duration::from_secs_f64(self.idle);
        print_head();
        for many in if self.many.is_empty() { Many::value_variants() } else { &self.many } {
            let start = || Contender::Tidelog(binary.clone(), Durability::Fsync).start();
            match many {
                Many::Partitions => partitions::measure(runtime, &mut start()?, idle)?,
                Many::Cluster => cluster::measure(runtime, &binary, idle)?,
                Many::Connections => runtime.block_on(connections::measure(&mut start()?, idle))?,
                Many::Groups => runtime.block_on(groups::measure(&mut start()?, idle))?,
            }
        }
        Ok(())
    }
}

fn print_head() {
    print_figure("", "measured", "promised");
}

/// Prints a line of the report: the name of a figure, its value, and the limit that is promised, if there is one.
fn print_figure(name: &str, measured: &str, promised: &str) {
    println!("{name:<44} {measured:>12}  {promised:>12}");
}

fn mib(kib: u64) -> String {
    format!("{:.1} MiB", kib as f64 / 1024.0)
}

fn seconds(time: Duration) -> String {
    format!("{:.3} s", time.as_secs_f64())
}

fn usage(broker: &mut Started) -> Result<Usage, Failure> {
    broker.usage().ok_or_else(|| "the broker is gone".into())
}

/// Returns the share of one core that `used` reports during `wait`, in per cent.
async fn share_of_a_core(
    mut used: impl FnMut() -> Result<Usage, Failure>,
    wait: impl Future,
) -> Result<String, Failure> {
    let (begun, before) = (Instant::now(), used()?);
    wait.await;
    let used = used()? - before;
    Ok(format!("{:.2} %", used.cpu_seconds / begun.elapsed().as_secs_f64() * 100.0))
}

/// Waits until a broker has finished its background work. Returns the CPU time of that work, in seconds.
async fn settle(broker: &mut Started) -> Result<f64, Failure> {
    const INTERVAL: Duration = Duration::from_secs(2);
    let before = usage(broker)?;
    loop {
        let then = usage(broker)?;
        sleep(INTERVAL).await;
        let now = usage(broker)?;
        // A broker that uses less than 2 % of a core is idle.
        if (now - then).cpu_seconds < INTERVAL.as_secs_f64() / 50.0 {
            return Ok((then - before).cpu_seconds);
        }
    }
}

/// Opens `count` connections, a hundred at a time. `first` makes the first requests of each.
async fn connect<F: Future<Output = Result<Exchange, Failure>> + 'static>(
    address: &str,
    count: usize,
    first: impl Fn(usize, Exchange) -> F,
) -> Result<Vec<Exchange>, Failure> {
    const AT_A_TIME: usize = 100;
    let mut connected = Vec::new();
    for start in (0..count).step_by(AT_A_TIME) {
        let mut opened = Vec::new();
        for number in start..count.min(start + AT_A_TIME) {
            opened.push(first(number, Exchange::connect(address).await?));
        }
        connected.extend(all(opened).await?);
    }
    Ok(connected)
}

/// Runs all tasks, and returns their results in the order in which they finish.
async fn all<T: 'static, F: Future<Output = Result<T, Failure>> + 'static>(
    tasks: impl IntoIterator<Item = F>,
) -> Result<Vec<T>, Failure> {
    let work = async {
        let mut set = JoinSet::new();
        for task in tasks {
            set.spawn_local(task);
        }
        let mut done = Vec::new();
        while let Some(ended) = set.join_next().await {
            done.push(ended??);
        }
        Ok(done)
    };
    LocalSet::new().run_until(work).await
}
