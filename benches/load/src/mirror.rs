//! Copies a topic from Apache Kafka to Tidelog: with a built-in mirror, and with MirrorMaker 2.

use std::cell::RefCell;
use std::collections::VecDeque;
use std::path::PathBuf;
use std::process::Command;
use std::time::{Duration, Instant};

use clap::Args;
use client::OffsetAt;
use testkit::process::{Broker, Child, Usage};
use tokio::time::{sleep, sleep_until, timeout};

use crate::contender::binary_or_own;
use crate::exchange::Exchange;
use crate::kafka::Kafka;
use crate::perf_test::JARS;
use crate::requests::{FETCH_BYTES, VALUE_BYTES, check_produced, fetch, fetched, produce};
use crate::rows::{JAVA_WARM_UP, PARTITIONS, client, make_topic};
use crate::{Failure, table};

/// The number of records in a batch. Java's producer sends 16 KiB by default.
const BATCH_RECORDS: usize = 15;

/// The time between two batches of the steady load.
const STEADY_INTERVAL: Duration = Duration::from_millis(2);

/// The timeout until the copy has all records, and the interval of the checks.
const COPY_TIMEOUT: Duration = Duration::from_secs(300);
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// The arguments of `load mirror`.
#[derive(Args)]
pub(crate) struct Mirror {
    /// Executable of Tidelog [default: the one beside this program]
    #[arg(long, value_name = "PATH")]
    binary: Option<PathBuf>,
    /// Duration of the steady load in seconds
    #[arg(long, default_value_t = 20)]
    seconds: u64,
    /// MiB that are written at full speed
    #[arg(long, default_value_t = 1024)]
    burst_mib: usize,
    /// Directory for Kafka's data. On the copy's disk, its write-back would delay the copy's syncs
    #[arg(long, value_name = "PATH", default_value = "/dev/shm")]
    source_dir: PathBuf,
}

/// A topic that is being copied to a broker of its own.
struct Replication {
    topic: &'static str,
    source: String,
    target: Broker,
    mirror_maker: Option<Child>,
}

impl Mirror {
    pub(crate) async fn measure(&self) -> Result<(), Failure> {
        let binary = binary_or_own(self.binary.as_deref())?;
        let (kafka, folder) = (Kafka::start_in(&self.source_dir, false)?, tempfile::tempdir()?);
        table::machine();
        println!(
            "\n{:<14} {:<7} MiB/s  MiB/CPU s  broker CPU s  other CPU s  lag p50 ms  lag p99 ms",
            "copier", "load"
        );
        for topic in ["mirror-maker", "built-in"] {
            let (source, target) = (kafka.address(), Broker::launch().binary(&binary).http(None).start()?);
            make_topic(&source, topic, PARTITIONS).await?;
            let mirror_maker = if topic == "built-in" {
                let create =
                    format!("mirror create old --source {source} --topics {topic} --bootstrap {}", target.address());
                Child::spawn(Command::new(&binary).args(create.split(' ')))?.finish(COPY_TIMEOUT)?.success()?;
                None
            } else {
                let file = folder.path().join("mm2.properties");
                std::fs::write(&file, mirror_maker_settings(&source, &target.address(), topic))?;
                let arguments = ["-Xmx1g", "-cp", &format!("{JARS}/*"), "org.apache.kafka.connect.mirror.MirrorMaker"];
                Some(Child::spawn(Command::new("java").args(arguments).arg(file))?)
            };
            let mut replication = Replication { topic, source, target, mirror_maker };
            let steady = |time: Duration| (time.as_micros() / STEADY_INTERVAL.as_micros()) as usize;
            replication.write(PARTITIONS as usize, Duration::ZERO, &RefCell::default()).await?;
            replication.write(steady(JAVA_WARM_UP), STEADY_INTERVAL, &RefCell::default()).await?;
            rustix::fs::sync();
            replication.report("steady", steady(Duration::from_secs(self.seconds)), STEADY_INTERVAL).await?;
            replication.report("burst", (self.burst_mib << 20) / (BATCH_RECORDS * VALUE_BYTES), Duration::ZERO).await?;
        }
        Ok(())
    }
}

impl Replication {
    /// Measures a load, and prints a line. The lag is that of partition 0, from a produce request to a consumer.
    async fn report(&mut self, load: &str, batches: usize, interval: Duration) -> Result<(), Failure> {
        let (sent, mut lags) = (RefCell::default(), Vec::new());
        let from = ends(&self.target.address(), self.topic).await?[0];
        let (begun, before) = (Instant::now(), self.cpu_seconds());
        tokio::select! {
            written = self.write(batches, interval, &sent) => written?,
            failed = self.follow(from, &sent, &mut lags) => failed?,
        }
        let (seconds, after) = (begun.elapsed().as_secs_f64(), self.cpu_seconds());
        let (broker, other) = (after[0] - before[0], after[1] - before[1]);
        let mib = (batches * BATCH_RECORDS * VALUE_BYTES) as f64 / f64::from(1 << 20);
        lags.sort();
        let [p50, p99] =
            [50, 99].map(|it| lags.get(lags.len() * it / 100).map_or(f64::NAN, Duration::as_secs_f64) * 1e3);
        let (topic, rate, efficiency) = (self.topic, mib / seconds, mib / (broker + other));
        println!(
            "{topic:<14} {load:<7} {rate:>5.0} {efficiency:>10.0} {broker:>13.2} {other:>12.2} {p50:>11.1} {p99:>11.1}"
        );
        Ok(())
    }

    /// Returns the CPU time of the target broker, and of MirrorMaker.
    fn cpu_seconds(&mut self) -> [f64; 2] {
        let of = |process: &Child| Usage::of(process.id()).map_or(f64::NAN, |usage| usage.cpu_seconds);
        [of(self.target.process()), self.mirror_maker.as_ref().map_or(0.0, of)]
    }

    /// Writes batches to the source, and waits for their copies. `sent` gets the time of each record of partition 0.
    async fn write(
        &self,
        batches: usize,
        interval: Duration,
        sent: &RefCell<VecDeque<Instant>>,
    ) -> Result<(), Failure> {
        let frames = (0..PARTITIONS).map(|index| produce(self.topic, index, BATCH_RECORDS));
        let (frames, mut due) = (frames.collect::<Result<Vec<_>, _>>()?, Instant::now());
        let mut source = Exchange::connect(&self.source).await?;
        for (index, frame) in frames.iter().enumerate().cycle().take(batches) {
            due += interval;
            if due > Instant::now() {
                sleep_until(due.into()).await;
            }
            if index == 0 {
                sent.borrow_mut().extend([Instant::now(); BATCH_RECORDS]);
            }
            source.send(frame).await?;
            check_produced(source.receive().await?.0)?;
        }
        let written = ends(&self.source, self.topic).await?;
        let copied = async {
            while ends(&self.target.address(), self.topic).await.ok().as_ref() != Some(&written) {
                sleep(POLL_INTERVAL).await;
            }
        };
        Ok(timeout(COPY_TIMEOUT, copied).await.map_err(|_| format!("{} was not copied in time", self.topic))?)
    }

    /// Reads partition 0 of the copy until an error occurs, and records the lag of each record.
    async fn follow(
        &self,
        mut offset: i64,
        sent: &RefCell<VecDeque<Instant>>,
        lags: &mut Vec<Duration>,
    ) -> Result<(), Failure> {
        let mut target = Exchange::connect(&self.target.address()).await?;
        loop {
            target.send(&fetch(self.topic, &[(0, offset)], FETCH_BYTES)?).await?;
            for _ in 0..fetched(target.receive().await?.0)?.iter().map(|it| it.records).sum() {
                lags.push(sent.borrow_mut().pop_front().ok_or("the copy has a record too many")?.elapsed());
                offset += 1;
            }
        }
    }
}

async fn ends(address: &str, topic: &str) -> Result<Vec<i64>, Failure> {
    let (client, all) = (client(address)?, (0..PARTITIONS).collect::<Vec<_>>());
    Ok(client.list_offsets(&client.topic(topic).await?, &all, OffsetAt::End).await?.into_values().collect())
}

/// MirrorMaker has its default settings, except for those that single brokers and equal topic names need.
fn mirror_maker_settings(source: &str, target: &str, topic: &str) -> String {
    let topics = ["", "checkpoints.topic.", "heartbeats.topic.", "offset-syncs.topic."];
    let stores = ["offset.storage.", "status.storage.", "config.storage."];
    let factors: Vec<String> = topics.iter().chain(&stores).map(|it| format!("{it}replication.factor=1")).collect();
    format!(
        "clusters=from,to\nfrom.bootstrap.servers={source}\nto.bootstrap.servers={target}\nfrom->to.enabled=true\n\
         from->to.topics={topic}\nplugin.discovery=service_load\nsync.topic.acls.enabled=false\n\
         replication.policy.class=org.apache.kafka.connect.mirror.IdentityReplicationPolicy\n{}\n",
        factors.join("\n")
    )
}
