//! A load generator that measures a broker: `cargo run --profile dist -p load -- --help`.
//!
//! Batches are encoded once and sent many times over plain sockets. So on one machine, most of the CPU time is left to
//! the broker. A closed loop sends the next request after a response, and shows the broker's maximum speed. The paced
//! row sends at fixed times, and counts latency from these times. Several contenders (builds of Tidelog, Apache Kafka)
//! take turns, row by row and round by round, so other work on the machine affects all of them alike.
//!
//! | module | job |
//! |---|---|
//! | `contender`, `kafka`, `server` | the measured brokers |
//! | `bare` | a program that only writes, as a baseline |
//! | `exchange`, `requests` | a connection, and the bytes of requests and responses |
//! | `rows`, `meter`, `figures`, `table` | the measurements, their results, and the printed table |
//! | `sustained` | throughput over many checkpoints, with up to 10,000 busy partitions |
//! | `threads` | the thread that would limit a broker on a large machine |
//! | `stolen` | the time that other machines took |
//! | `scale` | many partitions, connections, groups and brokers |
//! | `http` | the HTTP port |
//! | `mirror` | a mirror of a Kafka topic, beside MirrorMaker 2 |
//! | `perf_test` | Kafka's own benchmarks |
//! | `memory` | brokers under a memory limit |
//! | `messages` | single messages, written and worked on, beside message brokers that are not Kafka |
//! | `amqp_scale` | AMQP queues that are long, or many |
//! | `sqs`, `redis` | SQS beside ElasticMQ; lists beside Redis |

mod amqp_scale;
mod bare;
mod contender;
mod exchange;
mod figures;
mod http;
mod kafka;
mod memory;
mod messages;
mod meter;
mod mirror;
mod perf_test;
mod redis;
mod requests;
mod rows;
mod scale;
mod server;
mod sqs;
mod stolen;
mod sustained;
mod table;
mod threads;

use std::error::Error;
use std::time::Duration;

use clap::{Parser, Subcommand, ValueEnum};

use amqp_scale::AmqpScale;
use contender::{Selection, StartedContenders};
use http::Http;
use memory::Memory;
use messages::Messages;
use mirror::Mirror;
use perf_test::PerfTest;
use rows::{Lengths, Row};
use scale::{ClusterScale, Scale};
use stolen::Stolen;

/// An error that ends the measurement.
type Failure = Box<dyn Error>;

/// Measures a broker: the one beside this program, unless told otherwise
#[derive(Parser)]
#[command(args_conflicts_with_subcommands = true)]
struct Arguments {
    #[command(subcommand)]
    command: Option<Command>,
    /// Rows to measure [default: all]
    rows: Vec<Row>,
    /// Seconds of each measurement
    #[arg(long, default_value_t = 5.0)]
    seconds: f64,
    /// Seconds of each measurement that makes a broker warm; they are repeated until it gets no faster
    #[arg(long, default_value_t = 2.0)]
    warm_up: f64,
    #[command(flatten)]
    brokers: Selection,
    /// Number of rounds; each measures every contender once, and medians count
    #[arg(long, default_value_t = 1)]
    rounds: usize,
    /// MiB of records that the replay reads
    #[arg(long, default_value_t = 1024)]
    replay_mib: u64,
}

#[derive(Subcommand)]
enum Command {
    /// Measures the throughput that a broker sustains, with few and with thousands of busy partitions
    Sustained(sustained::Sustained),
    /// Measures how many cores a broker could keep busy: its CPU time divided by that of its busiest thread
    Threads(threads::Threads),
    /// Measures how much one node holds: partitions, connections, members of groups
    Scale(Scale),
    /// Measures a large cluster on loopback: idle brokers, new topics, failover, and adding and draining a broker
    ClusterScale(ClusterScale),
    /// Measures single messages beside NATS, RabbitMQ, Redis and Kafka's share groups: written, and worked on
    Messages(Messages),
    /// Measures the time from the start of an ephemeral broker to its first record, beside Kafka and RabbitMQ
    FirstRecord(messages::first_record::FirstRecord),
    /// Measures the memory of a long AMQP queue, and the CPU time of many idle ones
    AmqpScale(AmqpScale),
    /// Compares SQS with ElasticMQ, and measures many long polls and hidden messages
    Sqs(sqs::Sqs),
    /// Compares lists with a Redis that fsyncs, and measures the memory of a long one
    Redis(redis::Redis),
    /// Measures the HTTP port beside the Kafka port: single records, and schema lookups
    Http(Http),
    /// Measures the peak memory of overloaded brokers in cgroups with a memory limit
    Memory(Memory),
    /// Measures a mirror of a Kafka topic beside MirrorMaker 2: CPU time and lag
    Mirror(Mirror),
    /// Runs kafka-producer-perf-test and kafka-consumer-perf-test against each broker
    PerfTest(PerfTest),
}

fn main() -> Result<(), Failure> {
    let arguments = Arguments::parse();
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    match &arguments.command {
        Some(Command::Sustained(sustained)) => return sustained.measure(&runtime),
        Some(Command::Threads(threads)) => return threads.measure(&runtime),
        Some(Command::Scale(scale)) => return scale.measure(&runtime),
        Some(Command::ClusterScale(scale)) => return scale.measure(&runtime),
        Some(Command::Messages(messages)) => return messages.measure(&runtime),
        Some(Command::Sqs(sqs)) => return runtime.block_on(sqs.measure()),
        Some(Command::FirstRecord(first)) => return runtime.block_on(first.measure()),
        Some(Command::Redis(redis)) => return redis.measure(),
        Some(Command::AmqpScale(scale)) => return runtime.block_on(scale.measure()),
        Some(Command::Http(http)) => return http.measure(&runtime),
        Some(Command::Memory(memory)) => return memory.measure(&runtime),
        Some(Command::Mirror(mirror)) => return runtime.block_on(mirror.measure()),
        Some(Command::PerfTest(perf_test)) => return perf_test.measure(&runtime),
        None => {}
    }
    let contenders = arguments.brokers.contenders()?;
    let rows = if arguments.brokers.cluster { &Row::OF_CLUSTERS } else { Row::value_variants() };
    if let Some(row) = arguments.rows.iter().find(|row| !rows.contains(row)) {
        let rows: Vec<&str> = rows.iter().map(|row| row.name()).collect();
        return Err(format!("{} measures one broker; clusters are measured by {}", row.name(), rows.join(", ")).into());
    }
    let rows = if arguments.rows.is_empty() { rows } else { &arguments.rows };
    let lengths = Lengths {
        warm_up: Duration::from_secs_f64(arguments.warm_up),
        measured: Duration::from_secs_f64(arguments.seconds),
        replay_bytes: arguments.replay_mib << 20,
    };
    table::head(&contenders);
    let mut running = StartedContenders::new(contenders);
    for row in rows {
        let stolen = Stolen::now();
        let rounds = row.compare(&runtime, &mut running, &lengths, arguments.rounds.max(1))?;
        table::row(*row, &running.contenders, &rounds, stolen.share());
    }
    Ok(())
}
