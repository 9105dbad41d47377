//! `tidelog bench produce`: writes records, and measures the time until each is acknowledged.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use client::{Client, ProducerOptions};
use tokio::task::JoinSet;

use super::Produce;
use super::latencies::Latencies;
use super::report::Report;
use super::schedule::Schedule;
use super::topic::{BenchTopic, payload};
use super::writer::Writer;
use crate::Failure;
use crate::stop::Stop;

impl Produce {
    pub(super) async fn measure(&self, client: Client) -> Result<(), Failure> {
        let topic = BenchTopic::open(&client, &self.common).await?;
        let outcome = self.run(&client, &topic).await;
        topic.close(outcome).await?.print(self.common.output).map_err(Failure::from)
    }

    async fn run(&self, client: &Client, topic: &BenchTopic) -> Result<Report, Failure> {
        let mut writers = Vec::new();
        for index in 0..self.common.connections {
            writers.push(self.writer(client.another(), topic, index).await?);
        }
        let schedule = self.schedule();
        let stopped = Arc::new(AtomicBool::new(false));
        let mut running = JoinSet::new();
        for (index, writer) in (0..).zip(writers) {
            // The connections' first records are staggered across the interval.
            let schedule = schedule.shifted(index, self.common.connections);
            let stopped = stopped.clone();
            // Each connection has its own thread, because the runtime's timers are too coarse.
            running.spawn_blocking(move || writer.write(schedule, &stopped));
        }
        let mut stop = Stop::new()?;
        let mut report = self.empty_report(topic, schedule);
        loop {
            let done = tokio::select! {
                biased;
                done = running.join_next() => done,
                () = stop.next_signal() => {
                    stopped.store(true, Ordering::Relaxed);
                    continue;
                }
            };
            let Some(done) = done else { return Ok(report) };
            let written = done?.inspect_err(|_| stopped.store(true, Ordering::Relaxed))?;
            report.latencies.add(&written.latencies);
            report.records += written.records;
            report.missed = report.missed.map(|before| before + written.missed);
            report.took = report.took.max(written.took);
        }
    }

    fn empty_report(&self, topic: &BenchTopic, schedule: Schedule) -> Report {
        Report {
            topic: topic.topic.name.clone(),
            records: 0,
            record_bytes: u64::from(self.common.record_bytes),
            took: Duration::ZERO,
            missed: schedule.interval.map(|_| 0),
            latencies: Latencies::default(),
            latency_is: match schedule.interval {
                Some(_) => "from a record's scheduled time to its acknowledgement",
                None => {
                    "from a record's entry into the client's buffer to its acknowledgement, mostly waiting time in the \
                     buffer"
                }
            },
        }
    }

    async fn writer(&self, client: Client, topic: &BenchTopic, index: u32) -> Result<Writer, Failure> {
        let options = ProducerOptions {
            acks: self.acks.into(),
            compression: self.common.compression,
            ..ProducerOptions::default()
        };
        // The lookup of the topic also finds the brokers, before the measurement begins.
        let topic = client.topic(&topic.topic.name).await?;
        Ok(Writer::start(client, topic, options, index, payload(self.common.record_bytes)).await?)
    }

    fn schedule(&self) -> Schedule {
        let begin = Instant::now();
        let measure_from = begin + self.warm_up;
        let interval = (self.rate > 0).then(|| Duration::from_secs(1) * self.common.connections / self.rate);
        Schedule { begin, measure_from, end: measure_from + self.duration, interval }
    }
}
