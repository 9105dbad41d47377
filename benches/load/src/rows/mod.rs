//! The rows of the table, and their measurements.

mod closed;
mod paced;
mod replay;
mod start;

use std::collections::BTreeMap;
use std::time::Duration;

use client::{Client, NewTopic, Options};
use model::{BrokerId, HostPort};
use tokio::runtime::Runtime;

use crate::contender::{Contender, Started, StartedContenders};
use crate::exchange::Exchange;
use crate::figures::Figures;
use crate::requests::{FETCH_BYTES, VALUE_BYTES, check_produced, produce};
use crate::{Failure, bare};
pub(crate) use closed::ClosedLoop;

/// A line of the table.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub(crate) enum Row {
    /// Closed loop: 4 connections, 5 requests in flight each, 16 records of 1 KiB in a request, 8 partitions
    Batches16k,
    /// Closed loop: like batches16k, with 64 records in a request
    Batches64k,
    /// Closed loop: like batches16k, with 256 records in a request
    Batches256k,
    /// Closed loop: like batches16k, with 200 records of 100 bytes in a request
    Small20k,
    /// Closed loop: 4 connections, 5 requests in flight each, a record of 100 bytes for each of 10 partitions in a
    /// request, 1,000 partitions
    Partitions1000,
    /// Closed loop: 100 connections, 1 request in flight each, 1 record of 1 KiB in a request, 8 partitions
    Single100,
    /// Closed loop: like single100, on 4 connections
    Single4,
    /// Closed loop: like single100, on 1 connection
    Single1,
    /// 10,000 requests a second at fixed times, on 10 connections, 1 record of 1 KiB each, 8 partitions
    Paced,
    /// Like paced, with 2,000 requests a second
    Paced2000,
    /// Closed loop: 4 connections that read 8 partitions again and again, 1 MiB of each at a time, all in the page cache
    Replay,
    /// Closed loop: 2 connections that read 12 partitions again and again, 1 MiB at a time
    Replay1m,
    /// Closed loop: 1 connection that reads 12 partitions again and again, 64 KiB at a time
    Replay64k,
    /// From process start to the first acknowledged record, on an empty directory; the best of many
    Start,
    /// Like start, after kill -9 of a broker that was under full load for --warm-up seconds
    Restart,
}

/// The lengths of the measurements.
pub(crate) struct Lengths {
    /// The time of each measurement that makes a broker warm, and of the load before a restart.
    pub(crate) warm_up: Duration,
    /// The time for which a row is measured.
    pub(crate) measured: Duration,
    /// The size of the records that the replay rows read.
    pub(crate) replay_bytes: u64,
}

/// The partitions of most rows.
pub(crate) const PARTITIONS: i32 = 8;

/// The partitions that one request creates. Kafka rejects 10,000.
const MAX_NEW_PARTITIONS: i32 = 5000;

/// The time that a load takes to become steady.
pub(crate) const LEAD_IN: Duration = Duration::from_millis(300);

/// The time for which Java's broker is loaded after its start.
pub(crate) const JAVA_WARM_UP: Duration = Duration::from_secs(40);

/// A broker is warm after this many measurements in a row that are not better than the best one before. The limit is
/// for Java, which gets faster for up to a minute.
const STABLE_MEASUREMENTS: usize = 3;

/// A measurement is better if its cost is lower by more than this factor.
const MIN_IMPROVEMENT: f64 = 1.03;

/// The maximum number of measurements that make a broker warm.
const MAX_WARM_UP_MEASUREMENTS: usize = 30;

/// The timeout until a new topic accepts records, and the pause between two attempts.
const TOPIC_LIMIT: Duration = Duration::from_secs(60);
const POLL_INTERVAL: Duration = Duration::from_millis(1);

impl Row {
    /// The rows that can measure a cluster, because they send each request to the leader of its partitions.
    pub(crate) const OF_CLUSTERS: [Row; 7] = [
        Row::Batches16k,
        Row::Batches64k,
        Row::Batches256k,
        Row::Small20k,
        Row::Partitions1000,
        Row::Single100,
        Row::Single1,
    ];

    pub(crate) fn name(self) -> &'static str {
        match self {
            Row::Batches16k => "batches-16k",
            Row::Batches64k => "batches-64k",
            Row::Batches256k => "batches-256k",
            Row::Small20k => "small-20k",
            Row::Partitions1000 => "partitions-1000",
            Row::Single100 => "single-100",
            Row::Single4 => "single-4",
            Row::Single1 => "single-1",
            Row::Paced => "paced",
            Row::Paced2000 => "paced-2000",
            Row::Replay => "replay",
            Row::Replay1m => "replay-1m",
            Row::Replay64k => "replay-64k",
            Row::Start => "start",
            Row::Restart => "restart",
        }
    }

    /// Measures the contenders in turn, `rounds` times. Returns the rounds of each contender, followed by those of the
    /// [bare program](bare) if it is a baseline for one of them.
    ///
    /// All brokers get warm before the first round, so that a round of one is compared with the next round of another.
    /// Rows that are about starts take new brokers.
    pub(crate) fn compare(
        self,
        runtime: &Runtime,
        running: &mut StartedContenders,
        lengths: &Lengths,
        rounds: usize,
    ) -> Result<Vec<Vec<Figures>>, Failure> {
        let mut all: Vec<Vec<Figures>> = running.contenders.iter().map(|_| Vec::new()).collect();
        if matches!(self, Row::Start | Row::Restart) {
            for _ in 0..rounds {
                for (contender, figures) in running.contenders.iter().zip(&mut all) {
                    figures.push(self.measure_starts(runtime, contender, lengths)?);
                }
            }
            return Ok(all);
        }
        let has_baseline = self.is_bound_by_disk() && running.contenders.iter().any(Contender::is_synced_tidelog);
        let names: Vec<String> = running.contenders.iter().map(Contender::to_string).collect();
        let failed_on = |index: usize, err: Failure| format!("{} failed on {}: {err}", self.name(), names[index]);
        let (brokers, mut baseline) = (running.brokers(runtime)?, Vec::new());
        let mut is_new = Vec::new();
        for (index, broker) in brokers.iter_mut().enumerate() {
            is_new.push(runtime.block_on(make_topic(&broker.address(), self.name(), self.partitions()))?);
            if matches!(self, Row::Replay | Row::Replay1m | Row::Replay64k) {
                let load = ClosedLoop { partitions: self.partitions(), ..Row::Batches256k.load() };
                runtime.block_on(load.write(self.name(), &broker.address(), lengths.replay_bytes))?;
            }
            self.warm_up(runtime, broker, lengths).map_err(|err| failed_on(index, err))?;
        }
        for _ in 0..rounds {
            if has_baseline {
                rustix::fs::sync();
                baseline.push(bare::run(self.load(), lengths.measured)?);
            }
            for (index, broker) in brokers.iter_mut().enumerate() {
                rustix::fs::sync(); // so that nobody pays for the writes of the one before
                all[index].push(self.run(runtime, broker, lengths, LEAD_IN).map_err(|err| failed_on(index, err))?);
            }
        }
        all.extend(has_baseline.then_some(baseline));
        for (broker, _) in brokers.iter().zip(is_new).filter(|(_, is_new)| *is_new) {
            runtime.block_on(client(&broker.address())?.delete_topic(self.name()))?;
        }
        Ok(all)
    }

    fn measure_starts(self, runtime: &Runtime, contender: &Contender, lengths: &Lengths) -> Result<Figures, Failure> {
        if self == Row::Start {
            return start::first_starts(runtime, contender, lengths);
        }
        let mut broker = contender.start()?;
        runtime.block_on(make_topic(&broker.address(), self.name(), self.partitions()))?;
        start::after_kills(runtime, &mut broker, lengths)
    }

    /// Loads a broker until it gets no faster.
    fn warm_up(self, runtime: &Runtime, broker: &mut Started, lengths: &Lengths) -> Result<(), Failure> {
        let warm_up = Lengths { measured: lengths.warm_up, ..*lengths };
        let (mut least, mut equal) = (f64::INFINITY, 0);
        for _ in 0..MAX_WARM_UP_MEASUREMENTS {
            let figures = self.run(runtime, broker, &warm_up, Duration::ZERO)?;
            let cost = figures.cpu().unwrap_or_else(|| 1.0 / figures.records_per_second());
            equal = if cost * MIN_IMPROVEMENT > least { equal + 1 } else { 0 };
            if equal == STABLE_MEASUREMENTS {
                break;
            }
            least = least.min(cost);
        }
        Ok(())
    }

    fn run(
        self,
        runtime: &Runtime,
        broker: &mut Started,
        lengths: &Lengths,
        lead_in: Duration,
    ) -> Result<Figures, Failure> {
        let (topic, partitions) = (self.name(), self.partitions());
        let replay = |broker, connections, max_bytes| {
            runtime.block_on(replay::run(broker, (topic, partitions), connections, max_bytes, lengths.measured))
        };
        match self {
            Row::Paced => paced::run(broker, topic, lead_in, lengths.measured, 10_000),
            Row::Paced2000 => paced::run(broker, topic, lead_in, lengths.measured, 2_000),
            Row::Replay => replay(broker, 4, FETCH_BYTES),
            Row::Replay1m => replay(broker, 2, 1 << 20),
            Row::Replay64k => replay(broker, 1, 64 << 10),
            _ => runtime.block_on(self.load().run(broker, topic, lead_in, lengths.measured)),
        }
    }

    fn is_bound_by_disk(self) -> bool {
        matches!(self, Row::Batches16k | Row::Batches64k | Row::Batches256k | Row::Single1)
    }

    fn partitions(self) -> i32 {
        match self {
            Row::Partitions1000 => 1000,
            Row::Replay1m | Row::Replay64k => 12,
            _ => PARTITIONS,
        }
    }

    pub(crate) fn load(self) -> ClosedLoop {
        let batches = ClosedLoop {
            connections: 4,
            in_flight: 5,
            records_per_batch: 16,
            value_bytes: VALUE_BYTES,
            partitions: self.partitions(),
            partitions_per_request: 1,
            records_per_second: None,
        };
        match self {
            Row::Batches64k => ClosedLoop { records_per_batch: 64, ..batches },
            Row::Batches256k => ClosedLoop { records_per_batch: 256, ..batches },
            Row::Small20k => ClosedLoop { records_per_batch: 200, value_bytes: 100, ..batches },
            Row::Partitions1000 => {
                ClosedLoop { records_per_batch: 1, value_bytes: 100, partitions_per_request: 10, ..batches }
            }
            Row::Single100 => ClosedLoop { connections: 100, in_flight: 1, records_per_batch: 1, ..batches },
            Row::Single4 => ClosedLoop { connections: 4, in_flight: 1, records_per_batch: 1, ..batches },
            Row::Single1 => ClosedLoop { connections: 1, in_flight: 1, records_per_batch: 1, ..batches },
            _ => batches,
        }
    }
}

/// Loads a broker with small requests, which need little disk space, until Java has compiled its hot code.
pub(crate) async fn warm_up_java(broker: &mut Started) -> Result<(), Failure> {
    const TOPIC: &str = "warm-up";
    make_topic(&broker.address(), TOPIC, PARTITIONS).await?;
    Row::Single100
        .load()
        .run(broker, TOPIC, Duration::ZERO, JAVA_WARM_UP)
        .await
        .map_err(|err| format!("the warm-up of Kafka failed: {err}"))?;
    Ok(client(&broker.address())?.delete_topic(TOPIC).await?)
}

pub(crate) fn client(address: &str) -> Result<Client, Failure> {
    let bootstrap: HostPort = address.parse()?;
    Ok(Client::new(vec![bootstrap], Options::default()))
}

/// Creates a topic, unless it exists, with a replica on each broker. Waits until all its partitions accept records.
/// Returns true if it is new.
pub(crate) async fn make_topic(address: &str, name: &str, partitions: i32) -> Result<bool, Failure> {
    let client = client(address)?;
    let is_new = client.topic(name).await.is_err();
    if is_new {
        let replicas = i16::try_from(client.describe_cluster().await?.brokers.len())?;
        let topic = NewTopic {
            name: name.to_owned(),
            partitions: Some(partitions.min(MAX_NEW_PARTITIONS)),
            replication_factor: Some(replicas),
            ..NewTopic::default()
        };
        client.create_topic(&topic).await?;
        for existing in (MAX_NEW_PARTITIONS..partitions).step_by(MAX_NEW_PARTITIONS as usize) {
            client.add_partitions(name, partitions.min(existing + MAX_NEW_PARTITIONS)).await?;
        }
    }
    for (partition, leader) in leaders(address, name, partitions).await? {
        write_until_acknowledged(&leader, name, partition).await?;
    }
    Ok(is_new)
}

/// Returns the address of each partition's leader. Waits until there are at least `count`, and they are led by their
/// preferred leaders, since they stay there.
async fn leaders(address: &str, topic: &str, count: i32) -> Result<BTreeMap<i32, String>, Failure> {
    let client = client(address)?;
    let brokers = client.describe_cluster().await?.brokers;
    let addresses: BTreeMap<BrokerId, String> =
        brokers.into_iter().map(|broker| (broker.id, broker.address.to_string())).collect();
    let looks = async {
        loop {
            // Kafka's brokers learn of a new topic a moment after its creation is answered.
            let partitions = client.topic(topic).await.map(|topic| topic.partitions).ok();
            let partitions = partitions.filter(|partitions| partitions.len() >= count as usize);
            let leader = |partition: &client::Partition| {
                let leader = partition.leader.filter(|leader| partition.replicas.first() == Some(leader))?;
                Some((partition.index, addresses.get(&leader)?.clone()))
            };
            match partitions.and_then(|partitions| partitions.iter().map(leader).collect()) {
                Some(leaders) => return Ok::<_, Failure>(leaders),
                None => tokio::time::sleep(POLL_INTERVAL).await,
            }
        }
    };
    tokio::time::timeout(TOPIC_LIMIT, looks).await.map_err(|_| "not all partitions are led by their first replica")?
}

/// Sends a record to a partition until it is acknowledged, so the partition has at least one record afterwards.
pub(crate) async fn write_until_acknowledged(address: &str, topic: &str, partition: i32) -> Result<(), Failure> {
    let frame = produce(topic, partition, 1)?;
    let attempts = async {
        loop {
            let attempt = async {
                let mut exchange = Exchange::connect(address).await?;
                exchange.send(&frame).await?;
                check_produced(exchange.receive().await?.0)
            };
            match attempt.await {
                Ok(()) => return,
                Err(_) => tokio::time::sleep(POLL_INTERVAL).await,
            }
        }
    };
    tokio::time::timeout(TOPIC_LIMIT, attempts).await.map_err(|_| "no record was acknowledged within a minute".into())
}

/// Returns the partitions of a connection. The connections divide the partitions among them. If there are more
/// connections than partitions, each has one partition, which it shares with others.
fn partitions_of(partitions: i32, connection: usize, connections: usize) -> Vec<i32> {
    let (own, step) = (connection as i32 % partitions, connections as i32);
    (own..partitions).step_by(step as usize).collect()
}
