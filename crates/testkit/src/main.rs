//! The program `testkit`. `cargo run -p testkit -- simulate` runs thousands of simulations.

use std::process::ExitCode;
use std::sync::mpsc::{RecvTimeoutError, Sender, channel};
use std::thread;
use std::time::Duration;

use clap::{Args, Parser, Subcommand};
use rustix::time::{ClockId, clock_gettime};
use testkit::sim::{
    Step, Summary, run_cluster, run_large_cluster, run_with_all_clients, run_with_amqp, run_with_bad_disk,
    run_with_bucket, run_with_mirror, run_with_sqs,
};

/// Tools for testing Tidelog.
#[derive(Parser)]
#[command(name = "testkit")]
struct Arguments {
    #[command(subcommand)]
    command: Command,
}

#[derive(Subcommand)]
enum Command {
    /// Simulate brokers, clients and faults, with another seed in each run.
    Simulate(Simulate),
    /// Simulate a large cluster in three racks, and count the messages of its brokers.
    LargeCluster {
        /// The number of brokers.
        #[arg(long, default_value_t = 200, value_parser = clap::value_parser!(u16).range(3..))]
        brokers: u16,
        /// The number of partitions, each with three replicas.
        #[arg(long, default_value_t = 1_000_000)]
        partitions: u32,
    },
}

#[derive(Args)]
struct Simulate {
    /// The number of runs.
    #[arg(long, default_value_t = 100)]
    seeds: u64,
    /// The first seed.
    #[arg(long, default_value_t = 0)]
    from: u64,
    /// Run only this seed.
    #[arg(long, conflicts_with_all = ["seeds", "from"])]
    seed: Option<u64>,
    /// The number of brokers in each run.
    #[arg(long, default_value_t = 1, value_parser = clap::value_parser!(u8).range(1..=9))]
    brokers: u8,
    /// Add transactional producers, groups of the new protocol, share groups, and permissions to some runs. They
    /// take longer.
    #[arg(long)]
    all_clients: bool,
    /// Give the brokers a bucket, and restore them from it at the end.
    #[arg(long, conflicts_with = "all_clients")]
    bucket: bool,
    /// Add AMQP publishers and consumers.
    #[arg(long, conflicts_with_all = ["all_clients", "bucket"])]
    amqp: bool,
    /// Add SQS clients.
    #[arg(long, conflicts_with_all = ["all_clients", "bucket", "amqp", "mirror"])]
    sqs: bool,
    /// Add a second cluster that mirrors the first.
    #[arg(long, conflicts_with_all = ["all_clients", "bucket", "amqp"])]
    mirror: bool,
    /// Keep one disk slow, stalled, full, read-only or corrupt, and check availability and the status meanwhile.
    #[arg(long, conflicts_with_all = ["all_clients", "bucket", "amqp", "sqs", "mirror"])]
    bad_disk: bool,
    /// Print the log of each run too.
    #[arg(long)]
    verbose: bool,
}

/// Ends the process if a run uses far too much CPU time. Then some task never waits, so simulated time stands still.
/// The returned channel takes the seed of each run that begins.
fn watch() -> Sender<u64> {
    const MAX_CPU_TIME: Duration = Duration::from_secs(300);
    const CHECK_INTERVAL: Duration = Duration::from_secs(10);
    let used = || Duration::try_from(clock_gettime(ClockId::ProcessCPUTime)).unwrap_or_default();
    let (begun, begun_seeds) = channel();
    thread::spawn(move || {
        let (mut seed, mut before) = (0, used());
        loop {
            match begun_seeds.recv_timeout(CHECK_INTERVAL) {
                Ok(next) => (seed, before) = (next, used()),
                Err(RecvTimeoutError::Disconnected) => return,
                Err(RecvTimeoutError::Timeout) if used() - before < MAX_CPU_TIME => {}
                Err(RecvTimeoutError::Timeout) => {
                    eprintln!("seed {seed} does not end: something keeps a core busy");
                    std::process::exit(1);
                }
            }
        }
    });
    begun
}

fn main() -> ExitCode {
    match Arguments::parse().command {
        Command::Simulate(arguments) => simulate(arguments),
        Command::LargeCluster { brokers, partitions } => large_cluster(brokers, partitions),
    }
}

fn large_cluster(brokers: u16, partitions: u32) -> ExitCode {
    println!("Sent by the median and by the busiest broker:");
    let mut print = |Step { name, duration, real_time, messages, bytes }| {
        println!("{name}: {duration:.1?} ({real_time:.1?} of real time), {messages:?} messages, {bytes:?} bytes");
    };
    match run_large_cluster(brokers, partitions, &mut print) {
        Ok(metadata) => {
            println!("{} shards; the cluster image takes {} bytes on each disk", metadata.shards, metadata.image_bytes);
            ExitCode::SUCCESS
        }
        Err(reason) => {
            eprintln!("{reason}");
            ExitCode::FAILURE
        }
    }
}

fn simulate(
    Simulate { seeds, from, seed, brokers, all_clients, bucket, amqp, sqs, mirror, bad_disk, verbose }: Simulate,
) -> ExitCode {
    if bad_disk && brokers < 3 {
        eprintln!("--bad-disk needs at least three brokers");
        return ExitCode::FAILURE;
    }
    if verbose {
        testkit::sim::print_log();
    }
    let (mut summary, begun) = (Summary::default(), watch());
    let seeds = seed.map_or(from..from + seeds, |seed| seed..seed + 1);
    for seed in seeds {
        begun.send(seed).ok();
        let run = match (all_clients, bucket) {
            (true, _) => run_with_all_clients,
            (false, true) => run_with_bucket,
            (false, false) if amqp => run_with_amqp,
            (false, false) if sqs => run_with_sqs,
            (false, false) if mirror => run_with_mirror,
            (false, false) if bad_disk => run_with_bad_disk,
            (false, false) => run_cluster,
        };
        let report = run(seed, brokers);
        if !report.findings.is_empty() || verbose {
            eprintln!("{report}");
        }
        summary.add(report);
    }
    println!("{summary}");
    if summary.failed.is_empty() { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}
