//! `tidelog bench produce`: writes records, and measures the time until each is acknowledged.

use std::collections::{BTreeMap, VecDeque};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, MutexGuard};
use std::time::{Duration, Instant};

use client::{Client, ClientError, Producer, ProducerOptions, Record};
use model::Mutex;
use tokio::runtime::Handle;
use tokio::task::JoinSet;

use super::Produce;
use super::report::{Latencies, Report};
use super::topic::{BenchTopic, payload};
use crate::Failure;
use crate::stop::Stop;

/// The number of records that go to one partition before the next partition gets records. A producer fills its batches
/// the same way.
const RECORDS_PER_TURN: u64 = 64;

/// The times at which a run begins, its measurement begins, and both end.
#[derive(Clone, Copy)]
struct Schedule {
    begin: Instant,
    /// The end of the warm-up. Records that are scheduled earlier do not count.
    measure_from: Instant,
    end: Instant,
    /// The time between two records of a connection. `None` if records are sent without a pause.
    interval: Option<Duration>,
}

/// The measurements of one connection.
struct Measurements {
    /// The end of the warm-up, as in the schedule.
    measure_from: Instant,
    /// The scheduled times of the records in flight, by partition. Records are acknowledged in this order.
    due: BTreeMap<i32, VecDeque<Instant>>,
    records: u64,
    /// The time of the last acknowledgement.
    last_ack: Instant,
    latencies: Latencies,
}

impl Produce {
    pub(super) async fn measure(&self, client: Client) -> Result<(), Failure> {
        let topic = BenchTopic::open(&client, &self.common).await?;
        let outcome = self.run(&client, &topic).await;
        topic.close(outcome).await?.print(self.common.output).map_err(Failure::from)
    }

    async fn run(&self, client: &Client, topic: &BenchTopic) -> Result<Report, Failure> {
        let mut connections = Vec::new();
        for place in 0..self.common.connections {
            connections.push(self.connection(client.another(), topic, place).await?);
        }
        let schedule = self.schedule();
        let stopped = Arc::new(AtomicBool::new(false));
        let mut running = JoinSet::new();
        for (place, connection) in (0..).zip(connections) {
            lock(&connection.measurements).measure_from = schedule.measure_from;
            // The first records of the connections are spread over the interval.
            let schedule = schedule.shifted(place, self.common.connections);
            let (stopped, handle) = (stopped.clone(), Handle::current());
            // Each connection has its own thread, because the runtime's timers are too coarse.
            running.spawn_blocking(move || handle.block_on(connection.send_all(schedule, &stopped)));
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
            let ConnectionResult { missed, measurements } =
                done?.inspect_err(|_| stopped.store(true, Ordering::Relaxed))?;
            let measurements = lock(&measurements);
            report.latencies.add(&measurements.latencies);
            report.records += measurements.records;
            report.missed = report.missed.map(|before| before + missed);
            report.took = report.took.max(measurements.last_ack.saturating_duration_since(schedule.measure_from));
        }
    }

    fn empty_report(&self, topic: &BenchTopic, schedule: Schedule) -> Report {
        Report {
            topic: topic.topic.name.clone(),
            records: 0,
            record_bytes: u64::from(self.common.record_bytes),
            took: Duration::ZERO,
            missed: schedule.interval.map(|_| 0),
            latencies: Latencies::new(),
            latency_is: match schedule.interval {
                Some(_) => "from a record's scheduled time to its acknowledgement",
                None => {
                    "from a record's entry into the client's buffer to its acknowledgement, mostly waiting time in the \
                     buffer"
                }
            },
        }
    }

    async fn connection(&self, client: Client, topic: &BenchTopic, place: u32) -> Result<Connection, Failure> {
        let measurements = Arc::new(Mutex::new(Measurements::new()));
        let shared = measurements.clone();
        let options = ProducerOptions {
            acks: self.acks.into(),
            compression: self.common.compression,
            on_written: Some(Arc::new(move |partition, records| lock(&shared).written(partition, records))),
            ..ProducerOptions::default()
        };
        // The lookup of the topic also finds the brokers, before the measurement begins.
        let topic = client.topic(&topic.topic.name).await?;
        let order = PartitionOrder { partitions: topic.partitions.len() as u64, first: u64::from(place) };
        let producer = Producer::start(client, topic, options).await?;
        Ok(Connection { producer, measurements, order, value: payload(self.common.record_bytes) })
    }

    fn schedule(&self) -> Schedule {
        let begin = Instant::now();
        let measure_from = begin + self.warm_up;
        let interval = (self.rate > 0).then(|| Duration::from_secs(1) * self.common.connections / self.rate);
        Schedule { begin, measure_from, end: measure_from + self.duration, interval }
    }
}

impl Schedule {
    /// Returns this schedule, delayed by a part of the interval.
    fn shifted(self, place: u32, of: u32) -> Self {
        let shift = self.interval.map_or(Duration::ZERO, |interval| interval * place / of);
        Schedule { begin: self.begin + shift, ..self }
    }

    /// Returns the scheduled time of a record.
    fn due(&self, number: u64) -> Instant {
        match self.interval {
            Some(interval) => {
                self.begin
                    + Duration::from_nanos(
                        u64::try_from(interval.as_nanos()).unwrap_or(u64::MAX).saturating_mul(number),
                    )
            }
            None => Instant::now(),
        }
    }

    /// Returns the number of records that were scheduled before the end, but not sent. `number` is the first of them.
    /// Without a rate, no record was scheduled.
    fn missed_from(&self, number: u64) -> u64 {
        let Some(interval) = self.interval else { return 0 };
        let left = self.end.saturating_duration_since(self.due(number));
        u64::try_from(left.as_nanos() / interval.as_nanos().max(1)).unwrap_or(u64::MAX)
    }
}

/// The order in which the records of a connection go to the partitions.
#[derive(Clone, Copy)]
struct PartitionOrder {
    /// The number of partitions.
    partitions: u64,
    /// The partition of the first record.
    first: u64,
}

impl PartitionOrder {
    /// Returns the partition of a connection's record with this number, from 0.
    fn partition(self, number: u64) -> i32 {
        i32::try_from((self.first + number / RECORDS_PER_TURN) % self.partitions).unwrap_or(0)
    }
}

/// A connection that writes.
struct Connection {
    producer: Producer,
    measurements: Arc<Mutex<Measurements>>,
    order: PartitionOrder,
    value: Vec<u8>,
}

/// The result of one connection.
struct ConnectionResult {
    /// Records that were scheduled but not sent.
    missed: u64,
    measurements: Arc<Mutex<Measurements>>,
}

impl Connection {
    /// Sends records until the end, and waits for all acknowledgements. Blocks its thread between records.
    async fn send_all(mut self, schedule: Schedule, stopped: &AtomicBool) -> Result<ConnectionResult, ClientError> {
        let mut number = 0;
        let missed = loop {
            let (due, now) = (schedule.due(number), Instant::now());
            if due >= schedule.end || stopped.load(Ordering::Relaxed) {
                break 0;
            }
            if now >= schedule.end {
                break schedule.missed_from(number);
            }
            if due > now {
                std::thread::sleep(due - now);
            }
            let partition = self.order.partition(number);
            lock(&self.measurements).due.entry(partition).or_default().push_back(due);
            let record = Record { partition: Some(partition), value: Some(&self.value), ..Record::default() };
            self.producer.send(record).await?;
            number += 1;
        };
        self.producer.flush().await?;
        Ok(ConnectionResult { missed, measurements: self.measurements })
    }
}

impl Measurements {
    fn new() -> Self {
        let now = Instant::now();
        Measurements { measure_from: now, due: BTreeMap::new(), records: 0, last_ack: now, latencies: Latencies::new() }
    }

    /// Measures the first `records` in flight of a partition, which are acknowledged.
    fn written(&mut self, partition: i32, records: u32) {
        let now = Instant::now();
        let Some(due) = self.due.get_mut(&partition) else { return };
        for due in due.drain(..due.len().min(records as usize)) {
            if due >= self.measure_from {
                self.records += 1;
                self.last_ack = now;
                self.latencies.record(now.saturating_duration_since(due));
            }
        }
    }
}

fn lock(measurements: &Mutex<Measurements>) -> MutexGuard<'_, Measurements> {
    measurements.lock()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_record_is_charged_from_when_it_was_due() {
        let begin = Instant::now();
        let second = Duration::from_secs(1);
        let schedule = Schedule { begin, measure_from: begin, end: begin + 10 * second, interval: Some(second / 100) };
        assert_eq!(schedule.due(250), begin + 5 * second / 2);
        assert_eq!(schedule.shifted(1, 2).due(0), begin + second / 200);
        assert_eq!(schedule.missed_from(900), 100, "what was not sent is missed");

        let mut measurements = Measurements { measure_from: begin, ..Measurements::new() };
        let long_ago = begin.checked_sub(second).unwrap();
        measurements.due.insert(0, VecDeque::from([long_ago, begin, begin]));
        measurements.written(0, 2);
        assert_eq!(measurements.records, 1, "what was due before it is measured does not count");
        measurements.written(0, 9);
        measurements.written(1, 1);
        assert_eq!((measurements.records, measurements.due[&0].len()), (2, 0));
    }

    #[test]
    fn partitions_have_their_turns() {
        let order = PartitionOrder { partitions: 3, first: 1 };
        let partitions: Vec<i32> = [0, 63, 64, 128, 192].map(|number| order.partition(number)).to_vec();
        assert_eq!(partitions, [1, 1, 2, 0, 1]);
    }
}
