//! Runs Kafka's own benchmarks, `kafka-producer-perf-test.sh` and `kafka-consumer-perf-test.sh`, against each broker.

use std::path::Path;
use std::process::Command;
use std::time::Instant;

use clap::Args;
use tokio::runtime::Runtime;

use crate::contender::{Selection, Started};
use crate::requests::VALUE_BYTES;
use crate::rows::{JAVA_WARM_UP, PARTITIONS, client, make_topic};
use crate::{Failure, table};

/// The jars of Kafka's tools, which `./test.sh` installs.
pub(crate) const JARS: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../target/tools/java/tools/lib");

/// The arguments of `load perf-test`.
#[derive(Args)]
pub(crate) struct PerfTest {
    #[command(flatten)]
    brokers: Selection,
    /// Number of records of 1 KiB that are written, and then read
    #[arg(long, default_value_t = 4_000_000)]
    records: u64,
}

/// The results of both tools, and the CPU time of the brokers.
struct Report {
    produced_mib_per_second: f64,
    p50_ms: f64,
    p99_ms: f64,
    produce_cpu_seconds: f64,
    consumed_mib_per_second: f64,
    consume_cpu_seconds: f64,
}

impl PerfTest {
    pub(crate) fn measure(&self, runtime: &Runtime) -> Result<(), Failure> {
        if !Path::new(JARS).is_dir() {
            return Err("Kafka's tools are not installed: run ./test.sh once".into());
        }
        table::machine();
        println!("\nproduce MiB/s  p50 ms  p99 ms  CPU s  consume MiB/s  CPU s");
        for contender in self.brokers.contenders()? {
            let mut broker = contender.start()?;
            let (begun, mut runs) = (Instant::now(), 0);
            let mut next = |records| {
                runs += 1;
                run(runtime, &mut broker, &format!("perf-test-{runs}"), records)
            };
            while contender.is_java() && begun.elapsed() < JAVA_WARM_UP {
                next(self.records.div_ceil(4))?;
            }
            rustix::fs::sync();
            let report = next(self.records)?;
            println!(
                "{:>13.0} {:>7} {:>7} {:>6.1} {:>14.0} {:>6.1}  {contender}",
                report.produced_mib_per_second,
                report.p50_ms,
                report.p99_ms,
                report.produce_cpu_seconds,
                report.consumed_mib_per_second,
                report.consume_cpu_seconds,
            );
        }
        Ok(())
    }
}

/// Writes records to a new topic, reads them, and deletes the topic. Both clients have their default settings.
fn run(runtime: &Runtime, broker: &mut Started, topic: &str, records: u64) -> Result<Report, Failure> {
    let address = broker.address();
    runtime.block_on(make_topic(&address, topic, PARTITIONS))?;
    let common = format!("--bootstrap-server {address} --topic {topic} --num-records {records}");
    let (produced, produce_cpu_seconds) =
        tool(broker, &format!("ProducerPerformance {common} --record-size {VALUE_BYTES} --throughput -1"))?;
    let (consumed, consume_cpu_seconds) = tool(broker, &format!("ConsumerPerformance {common} --hide-header"))?;
    runtime.block_on(client(&address)?.delete_topic(topic))?;

    let unexpected = || format!("the tools did not report {records} records:\n{produced}\n{consumed}");
    // The consumer's fields are start, end, MB, MB/s, records, records/s, rebalance time, fetch time, and fetch MB/s.
    let field = |number: usize| consumed.split(", ").nth(number).and_then(|it| it.parse().ok()).ok_or_else(unexpected);
    let before = |unit: &str| number_before(&produced, unit).ok_or_else(unexpected);
    if before(" records sent")? < records as f64 || field(4)? < records as f64 {
        return Err(unexpected().into());
    }
    Ok(Report {
        produced_mib_per_second: before(" MB/sec")?,
        p50_ms: before(" ms 50th")?,
        p99_ms: before(" ms 99th")?,
        produce_cpu_seconds,
        consumed_mib_per_second: field(8)?,
        consume_cpu_seconds,
    })
}

/// Runs a class of `org.apache.kafka.tools`. Returns its last line, and the CPU seconds that the brokers used meanwhile.
fn tool(broker: &mut Started, command: &str) -> Result<(String, f64), Failure> {
    let before = broker.usage();
    let output = Command::new("java")
        .args(["-Xmx512m", "-cp", &format!("{JARS}/*")])
        .args(format!("org.apache.kafka.tools.{command}").split(' '))
        .output()?;
    if !output.status.success() {
        return Err(format!("{command} failed: {}", String::from_utf8_lossy(&output.stderr)).into());
    }
    let cpu_seconds = broker.usage().zip(before).map_or(f64::NAN, |(after, before)| (after - before).cpu_seconds);
    Ok((String::from_utf8_lossy(&output.stdout).lines().last().unwrap_or_default().to_owned(), cpu_seconds))
}

fn number_before(line: &str, unit: &str) -> Option<f64> {
    line.split_once(unit)?.0.rsplit([' ', '(']).next()?.parse().ok()
}
