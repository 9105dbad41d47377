//! Finds the thread that would limit a broker on a large machine. The broker gets that machine's threads and shards here, and
//! its total CPU time is divided by that of its busiest thread. The result is the number of cores that it could keep busy.
//!
//! Client connections spread over more threads only when these get busy, which two cores can't cause. So their pool counts as
//! spread evenly.

use std::collections::BTreeMap;
use std::fs;
use std::path::PathBuf;
use std::time::Duration;

use clap::Args;
use testkit::process::{Broker, Cluster, Usage};
use tokio::runtime::Runtime;

use crate::contender::{CLUSTER_SIZE, Started, binary_or_own};
use crate::rows::{ClosedLoop, Row, make_topic};
use crate::{Failure, table};

const TOPIC: &str = "threads";

/// The partitions, so that each shard of a cluster has some.
const PARTITIONS: i32 = 48;

/// The time for which the broker is loaded before the measurement, so that its buffers are full.
const WARM_UP: Duration = Duration::from_secs(3);

/// Large batches warm the broker up until it has these bytes, because its journal zeroes new files while it grows.
const WARM_UP_BYTES: f64 = 1.5e9;

#[derive(Args)]
pub(crate) struct Threads {
    /// Executable of Tidelog
    #[arg(long, value_name = "PATH")]
    binary: Option<PathBuf>,
    /// The broker's `cpu.cores`
    #[arg(long, default_value_t = 16)]
    cores: usize,
    /// Seconds of each measurement
    #[arg(long, default_value_t = 10)]
    seconds: u64,
}

/// The brokers of a measurement.
#[derive(Clone, Copy, Debug)]
enum Layout {
    Standalone,
    Cluster,
    ClusterWithTls,
}

/// The name and the CPU seconds of each thread, by its directory in `/proc`.
type ThreadTimes = BTreeMap<PathBuf, (String, f64)>;

impl Threads {
    pub(crate) fn measure(&self, runtime: &Runtime) -> Result<(), Failure> {
        table::machine();
        println!(
            "\n{:<15} {:<12} {:>9} {:>8} {:>5}  % of the CPU time: busiest thread / its pool",
            "brokers", "row", "records/s", "CPU s/M", "cores"
        );
        for layout in [Layout::Standalone, Layout::Cluster, Layout::ClusterWithTls] {
            for row in [Row::Single100, Row::Batches64k] {
                runtime.block_on(self.measure_row(layout, row))?;
            }
        }
        Ok(())
    }

    async fn measure_row(&self, layout: Layout, row: Row) -> Result<(), Failure> {
        let (mut brokers, processes) = self.start(layout)?;
        make_topic(&brokers.address(), TOPIC, PARTITIONS).await?;
        let load =
            ClosedLoop { partitions: PARTITIONS, connections: row.load().connections.max(self.cores), ..row.load() };
        let mut records = 0.0;
        loop {
            records += load.run(&mut brokers, TOPIC, Duration::ZERO, WARM_UP).await?.records_per_second()
                * WARM_UP.as_secs_f64();
            if !matches!(row, Row::Batches64k) || records * load.value_bytes as f64 >= WARM_UP_BYTES {
                break;
            }
        }
        let times =
            |process: &u32| Ok((Usage::of(*process).ok_or("a broker has ended")?.cpu_seconds, thread_times(*process)));
        let before = processes.iter().map(times).collect::<Result<Vec<_>, Failure>>()?;
        let figures = load.run(&mut brokers, TOPIC, Duration::ZERO, Duration::from_secs(self.seconds)).await?;
        let after = processes.iter().map(times).collect::<Result<Vec<_>, Failure>>()?;
        let of_brokers =
            before.iter().zip(&after).map(|(before, after)| pools(&before.1, &after.1, after.0 - before.0, self.cores));
        let worst = of_brokers.max_by(|one, other| one[0].busiest.total_cmp(&other[0].busiest)).ok_or("no broker")?;
        let shares =
            worst.iter().take(5).map(|it| format!("{} {:.1}/{:.0}", it.name, 100.0 * it.busiest, 100.0 * it.all));
        println!(
            "{:<15} {:<12} {:>9.0} {:>8.2} {:>5.1}  {}",
            format!("{layout:?}"),
            row.name(),
            figures.records_per_second(),
            figures.cpu().unwrap_or(f64::NAN),
            1.0 / worst[0].busiest,
            shares.collect::<Vec<_>>().join(", ")
        );
        Ok(())
    }

    /// Returns the brokers, and their process ids.
    fn start(&self, layout: Layout) -> Result<(Started, Vec<u32>), Failure> {
        let launch =
            Broker::launch().binary(&binary_or_own(self.binary.as_deref())?).http(None).set("cpu.cores", self.cores);
        if let Layout::Standalone = layout {
            let mut broker = launch.start()?;
            let process = broker.process().id();
            return Ok((Started::Tidelog(broker), vec![process]));
        }
        let launch = launch.set("cluster.ssl.enable", matches!(layout, Layout::ClusterWithTls));
        let mut cluster = Cluster::start_as(&vec![launch; usize::from(CLUSTER_SIZE)])?;
        let processes = cluster.brokers_mut().iter_mut().map(|broker| broker.process().id()).collect();
        Ok((Started::TidelogCluster(cluster), processes))
    }
}

/// The threads whose names differ only in their numbers, with their shares of a broker's CPU time.
#[derive(Default)]
struct Pool {
    name: String,
    busiest: f64,
    all: f64,
}

/// Returns the pools, beginning with that of the busiest thread.
fn pools(before: &ThreadTimes, after: &ThreadTimes, total_seconds: f64, cores: usize) -> Vec<Pool> {
    let mut pools: BTreeMap<&str, Pool> = BTreeMap::new();
    for (thread, (name, seconds)) in after {
        let share = (seconds - before.get(thread).map_or(0.0, |(_, seconds)| *seconds)) / total_seconds;
        let name = name.trim_end_matches(|it: char| it.is_ascii_digit() || it == '-');
        let pool = pools.entry(name).or_insert_with(|| Pool { name: name.to_owned(), ..Pool::default() });
        pool.busiest = pool.busiest.max(share);
        pool.all += share;
    }
    let mut pools: Vec<Pool> = pools.into_values().collect();
    pools.iter_mut().filter(|pool| pool.name == "clients").for_each(|pool| pool.busiest = pool.all / cores as f64);
    pools.sort_by(|one, other| other.busiest.total_cmp(&one.busiest));
    pools
}

fn thread_times(process: u32) -> ThreadTimes {
    let read = |thread: PathBuf| {
        let name = fs::read_to_string(thread.join("comm")).ok()?.trim().to_owned();
        let nanos: f64 = fs::read_to_string(thread.join("schedstat")).ok()?.split(' ').next()?.parse().ok()?;
        Some((thread, (name, nanos / 1e9)))
    };
    fs::read_dir(format!("/proc/{process}/task"))
        .into_iter()
        .flatten()
        .flatten()
        .filter_map(|it| read(it.path()))
        .collect()
}
