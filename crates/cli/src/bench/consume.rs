//! `tidelog bench consume`: reads records, and measures the time that each response takes.

use std::collections::BTreeMap;
use std::time::Instant;

use client::{Client, ClientError, Fetched, OffsetAt, Producer, ProducerOptions, Reader, ReaderOptions, Record};
use tokio::task::JoinSet;

use super::Consume;
use super::latencies::Latencies;
use super::report::Report;
use super::topic::{BenchTopic, payload};
use crate::Failure;
use crate::stop::Stop;

impl Consume {
    pub(super) async fn measure(&self, client: Client) -> Result<(), Failure> {
        let topic = BenchTopic::open(&client, &self.common).await?;
        let outcome = self.run(&client, &topic).await;
        topic.close(outcome).await?.print(self.common.output).map_err(Failure::from)
    }

    async fn run(&self, client: &Client, topic: &BenchTopic) -> Result<Report, Failure> {
        let mut stop = Stop::new()?;
        tokio::select! {
            biased;
            () = stop.next_signal() => Err("stopped before the measurement ended".into()),
            report = self.fill_and_read(client, topic) => report,
        }
    }

    async fn fill_and_read(&self, client: &Client, topic: &BenchTopic) -> Result<Report, Failure> {
        if topic.is_temporary {
            self.fill(client, topic).await?;
        }
        let shares = self.shares(client, topic).await?;
        let mut clients = Vec::new();
        for _ in &shares {
            let client = client.another();
            // The lookup of the topic also finds the brokers, before the measurement begins.
            clients.push((client.topic(&topic.topic.name).await?, client));
        }
        let begin = Instant::now();
        let mut running = JoinSet::new();
        for ((topic, client), (starts, ends)) in clients.into_iter().zip(shares) {
            let reader = Reader::new(client, topic, starts, ReaderOptions::default());
            running.spawn(read_to(reader, ends));
        }
        let mut all = Read::default();
        while let Some(read) = running.join_next().await {
            let read = read??;
            all.records += read.records;
            all.bytes += read.bytes;
            all.latencies.add(&read.latencies);
        }
        Ok(Report {
            topic: topic.topic.name.clone(),
            records: all.records,
            record_bytes: all.bytes.checked_div(all.records).unwrap_or(0),
            took: begin.elapsed(),
            missed: None,
            latencies: all.latencies,
            latency_is: "the waiting time for each response of the broker",
        })
    }

    async fn fill(&self, client: &Client, topic: &BenchTopic) -> Result<(), Failure> {
        let options = ProducerOptions { compression: self.common.compression, ..ProducerOptions::default() };
        let mut producer = Producer::start(client.clone(), topic.topic.clone(), options).await?;
        let value = payload(self.common.record_bytes);
        for _ in 0..self.records {
            producer.send(Record { value: Some(&value), ..Record::default() }).await?;
        }
        producer.flush().await?;
        Ok(())
    }

    /// Divides the partitions among the connections. Returns the start and end offsets for each connection.
    async fn shares(&self, client: &Client, topic: &BenchTopic) -> Result<Vec<(Offsets, Offsets)>, Failure> {
        let partitions = topic.topic.choose(&[])?;
        let starts = client.list_offsets(&topic.topic, &partitions, OffsetAt::Start).await?;
        let ends = client.list_offsets(&topic.topic, &partitions, OffsetAt::End).await?;
        let connections = (self.common.connections as usize).min(partitions.len());
        let mut shares = vec![(Offsets::new(), Offsets::new()); connections];
        for (index, partition) in partitions.iter().enumerate() {
            let (share_starts, share_ends) = &mut shares[index % connections];
            share_starts.insert(*partition, starts[partition]);
            share_ends.insert(*partition, ends[partition]);
        }
        Ok(shares)
    }
}

/// Offsets by partition.
type Offsets = BTreeMap<i32, i64>;

/// Statistics about the records that were read.
#[derive(Default)]
struct Read {
    records: u64,
    /// The total size of their values.
    bytes: u64,
    /// The latency of each response.
    latencies: Latencies,
}

/// Reads each partition up to its end offset in `ends`.
async fn read_to(mut reader: Reader, ends: Offsets) -> Result<Read, ClientError> {
    let mut read = Read::default();
    while reader.positions().iter().any(|(partition, position)| position < &ends[partition]) {
        let requested_at = Instant::now();
        let fetched = reader.next().await?;
        read.latencies.record(requested_at.elapsed());
        fetched.iter().try_for_each(|fetched| read.count(fetched))?;
    }
    Ok(read)
}

impl Read {
    fn count(&mut self, fetched: &Fetched) -> Result<(), ClientError> {
        fetched.for_each(|record| {
            self.records += 1;
            self.bytes += record.value.map_or(0, <[u8]>::len) as u64;
            Ok(())
        })
    }
}
