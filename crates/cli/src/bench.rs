//! `tidelog bench`: a small load test.

use std::error::Error;
use std::time::Duration;

use clap::{Args, Subcommand};
use record::Compression;

mod consume;
mod latencies;
mod produce;
mod report;
mod schedule;
mod topic;
mod writer;

use crate::connect::Connect;
use crate::output::Output;
use crate::produce::{AcksArg, compression};
use admin::parse_duration;

/// The limit for connections in one run. Each has its own thread.
const MAX_CONNECTIONS: i64 = 256;

/// The limit for the size of a record. It fits the brokers' default limit.
const MAX_RECORD_BYTES: i64 = 1_000_000;

/// Subcommands of `tidelog bench`.
#[derive(Subcommand)]
pub enum Bench {
    /// Measure produce throughput and latency
    #[command(after_help = "Examples:
  tidelog bench produce                                   (without a limit)
  tidelog bench produce --rate 10000 --duration 30s
  tidelog bench produce --record-bytes 100 --connections 8 --partitions 8 --output json

With --rate, each record has a scheduled time, and its latency counts from that time. So if the broker stalls, all records scheduled during the stall count as late (no coordinated omission). Scheduled records that were not sent before the end count as missed. Without --rate, latency counts from the time at which a record enters the client's buffer, and is mostly waiting time there. Use --rate to measure latency, and omit it to measure throughput.

If client and broker run on the same machine, they share its CPUs. Values are random bytes, which do not compress.")]
    Produce(Produce),
    /// Measure consume throughput
    #[command(after_help = "\
Examples:
  tidelog bench consume
  tidelog bench consume --topic orders --connections 4

Latency is the waiting time for each response of the broker. The next response is requested while the records of the \
last one are read. As in any consumer, each batch is checked and each record is read. The connections share the \
partitions.")]
    Consume(Consume),
}

/// Arguments of both subcommands.
#[derive(Args)]
struct Common {
    /// An existing topic [default: a temporary topic]
    #[arg(long, value_name = "TOPIC")]
    topic: Option<String>,
    /// Partitions of the temporary topic
    #[arg(long, value_name = "N", default_value_t = 4, value_parser = clap::value_parser!(i32).range(1..=1000), conflicts_with = "topic")]
    partitions: i32,
    /// Replicas of the temporary topic [default: the broker's default.replication.factor]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(i16).range(1..), conflicts_with = "topic")]
    replication_factor: Option<i16>,
    /// Size of each value in bytes
    #[arg(long, value_name = "N", default_value_t = 1024, value_parser = clap::value_parser!(u32).range(1..=MAX_RECORD_BYTES))]
    record_bytes: u32,
    /// Number of connections, each with its own client
    #[arg(long, value_name = "N", default_value_t = 1, value_parser = clap::value_parser!(u32).range(1..=MAX_CONNECTIONS))]
    connections: u32,
    /// Compression of batches: none, gzip, snappy, lz4, zstd
    #[arg(long, default_value = "none", value_parser = compression(), value_name = "CODEC", hide_possible_values = true)]
    compression: Compression,
    #[command(flatten)]
    output: Output,
    #[command(flatten)]
    connect: Connect,
}

/// Arguments of `tidelog bench produce`.
#[derive(Args)]
pub struct Produce {
    /// Records per second, for all connections together; 0 means no limit
    #[arg(long, value_name = "N", default_value_t = 0)]
    rate: u32,
    /// Duration of the measurement
    #[arg(long, value_name = "DURATION", default_value = "10s", value_parser = parse_duration)]
    duration: Duration,
    /// Duration of the warm-up before the measurement
    #[arg(long, value_name = "DURATION", default_value = "1s", value_parser = parse_duration)]
    warm_up: Duration,
    /// Replicas that must have a record before it is acknowledged: all in-sync replicas, 1 (the leader) or 0 (none)
    #[arg(long, value_enum, default_value_t = AcksArg::All, value_name = "all|1|0", hide_possible_values = true)]
    acks: AcksArg,
    #[command(flatten)]
    common: Common,
}

/// Arguments of `tidelog bench consume`.
#[derive(Args)]
pub struct Consume {
    /// Number of records to write to the temporary topic first
    #[arg(long, value_name = "N", default_value_t = 200_000, value_parser = clap::value_parser!(u64).range(1..), conflicts_with = "topic")]
    records: u64,
    #[command(flatten)]
    common: Common,
}

impl Bench {
    /// Runs the benchmark, and prints its report.
    pub fn run(self) -> Result<(), Box<dyn Error>> {
        match self {
            Bench::Produce(produce) => produce.common.connect.run(|client| produce.measure(client)),
            Bench::Consume(consume) => consume.common.connect.run(|client| consume.measure(client)),
        }
    }
}
