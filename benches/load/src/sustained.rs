//! Throughput that outlasts the page cache and many checkpoints, with few and with thousands of busy partitions.
//!
//! Each measurement has a new broker, so that the disk needs room for only one. Its time includes a final `sync`.

use std::time::{Duration, Instant};

use clap::Args;
use tokio::runtime::Runtime;

use crate::contender::{Contender, Selection, Started};
use crate::figures::Figures;
use crate::rows::{ClosedLoop, Row, make_topic, warm_up_java};
use crate::{Failure, table};

const TOPIC: &str = "sustained";

/// The time at the start of a load that is not measured.
const LEAD_IN: Duration = Duration::from_secs(5);

/// The share of its highest rate at which a broker's longest delay is measured.
const PACED_SHARE: f64 = 0.8;

#[derive(Args)]
pub(crate) struct Sustained {
    /// Numbers of partitions; 4 connections have 5 requests in flight each, with 16 KiB for each of 10 partitions
    #[arg(default_values_t = [12, 1000, 5000, 10_000])]
    partitions: Vec<i32>,
    #[command(flatten)]
    brokers: Selection,
    /// Seconds of each measurement; the disk needs room for twice that time at full speed
    #[arg(long, default_value_t = 30)]
    seconds: u64,
    /// Number of rounds; each measures every contender once, and medians count
    #[arg(long, default_value_t = 1)]
    rounds: usize,
    /// Also measures the longest delay of a request at 80 % of the highest rate
    #[arg(long)]
    paced: bool,
}

impl Sustained {
    pub(crate) fn measure(&self, runtime: &Runtime) -> Result<(), Failure> {
        let contenders = self.brokers.contenders()?;
        table::sustained_head(&contenders);
        for &partitions in &self.partitions {
            let load = ClosedLoop { partitions, partitions_per_request: 10, ..Row::Batches16k.load() };
            let (mut highest, mut paced) = (vec![Vec::new(); contenders.len()], vec![Vec::new(); contenders.len()]);
            for _ in 0..self.rounds.max(1) {
                for (number, contender) in contenders.iter().enumerate() {
                    let mut broker = runtime.block_on(prepare(contender, partitions))?;
                    let figures = runtime.block_on(self.run(load, &mut broker))?;
                    if self.paced {
                        let records_per_second = Some(figures.records_per_second() * PACED_SHARE);
                        let load = ClosedLoop { records_per_second, ..load };
                        paced[number].push(runtime.block_on(self.run(load, &mut broker))?);
                    }
                    highest[number].push(figures);
                }
            }
            table::sustained_row(partitions, &highest, &paced);
        }
        Ok(())
    }

    async fn run(&self, load: ClosedLoop, broker: &mut Started) -> Result<Figures, Failure> {
        rustix::fs::sync(); // so that nobody pays for earlier writes
        let (mut answers, records) = load.measure(broker, TOPIC, LEAD_IN, Duration::from_secs(self.seconds)).await?;
        let ended = Instant::now();
        rustix::fs::sync();
        answers.elapsed += ended.elapsed();
        Ok(answers.figures(records, load.value_bytes))
    }
}

/// Starts a broker, warms it up, and creates the topic.
async fn prepare(contender: &Contender, partitions: i32) -> Result<Started, Failure> {
    let mut broker = contender.start()?;
    if contender.is_java() {
        warm_up_java(&mut broker).await?;
    }
    make_topic(&broker.address(), TOPIC, partitions).await?;
    Ok(broker)
}
