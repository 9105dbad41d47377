//! Writes records, and measures the time until each is acknowledged.

use std::collections::{BTreeMap, VecDeque};
use std::mem;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use client::{Client, ClientError, Producer, ProducerOptions, Record, Topic};
use model::Mutex;
use tokio::runtime::Handle;

use super::latencies::Latencies;
use super::schedule::Schedule;

/// The number of consecutive records sent to one partition before moving on to the next. A producer fills its batches
/// the same way.
const RECORDS_PER_TURN: u64 = 64;

/// A benchmark connection that produces records.
pub(super) struct Writer {
    producer: Producer,
    measurements: Arc<Mutex<Measurements>>,
    order: PartitionOrder,
    value: Vec<u8>,
}

/// The results of one connection, excluding the warm-up.
#[derive(Default)]
pub(super) struct Written {
    /// The number of acknowledged records.
    pub(super) records: u64,
    /// The number of records that were scheduled but not sent.
    pub(super) missed: u64,
    /// The time from the end of the warm-up to the last acknowledgement.
    pub(super) took: Duration,
    /// The time from each record's scheduled time to its acknowledgement.
    pub(super) latencies: Latencies,
}

/// The measurements of one connection so far.
struct Measurements {
    /// The end of the warm-up, as in the schedule.
    measure_from: Instant,
    /// The scheduled times of the records in flight, by partition. Records are acknowledged in this order.
    due: BTreeMap<i32, VecDeque<Instant>>,
    written: Written,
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
    /// Returns the partition for the connection's record with this zero-based index.
    fn partition(self, number: u64) -> i32 {
        i32::try_from((self.first + number / RECORDS_PER_TURN) % self.partitions).unwrap_or(0)
    }
}

impl Writer {
    /// Starts the connection with index `index`. All its records will have this value.
    pub(super) async fn start(
        client: Client,
        topic: Topic,
        mut options: ProducerOptions,
        index: u32,
        value: Vec<u8>,
    ) -> Result<Self, ClientError> {
        let measurements = Arc::new(Mutex::new(Measurements::new(Instant::now())));
        let shared = measurements.clone();
        options.on_written = Some(Arc::new(move |partition, records| shared.lock().acknowledge(partition, records)));
        let order = PartitionOrder { partitions: topic.partitions.len() as u64, first: u64::from(index) };
        Ok(Writer { producer: Producer::start(client, topic, options).await?, measurements, order, value })
    }

    /// Sends records until the schedule ends, and waits for all acknowledgements. This blocks: call it in
    /// `spawn_blocking`.
    pub(super) fn write(mut self, schedule: Schedule, stopped: &AtomicBool) -> Result<Written, ClientError> {
        self.measurements.lock().measure_from = schedule.measure_from;
        let missed = Handle::current().block_on(self.send_all(schedule, stopped))?;
        Ok(Written { missed, ..mem::take(&mut self.measurements.lock().written) })
    }

    /// Sends all scheduled records and flushes. Returns the number of records that were scheduled but not sent.
    async fn send_all(&mut self, schedule: Schedule, stopped: &AtomicBool) -> Result<u64, ClientError> {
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
            self.measurements.lock().due.entry(partition).or_default().push_back(due);
            let record = Record { partition: Some(partition), value: Some(&self.value), ..Record::default() };
            self.producer.send(record).await?;
            number += 1;
        };
        self.producer.flush().await?;
        Ok(missed)
    }
}

impl Measurements {
    fn new(measure_from: Instant) -> Self {
        Measurements { measure_from, due: BTreeMap::new(), written: Written::default() }
    }

    /// Handles the acknowledgement of a partition's oldest `records` in-flight records, and measures their latencies.
    fn acknowledge(&mut self, partition: i32, records: u32) {
        let now = Instant::now();
        let Some(due) = self.due.get_mut(&partition) else { return };
        for due in due.drain(..due.len().min(records as usize)) {
            if due >= self.measure_from {
                self.written.records += 1;
                self.written.took = now.saturating_duration_since(self.measure_from);
                self.written.latencies.record(now.saturating_duration_since(due));
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn records_of_the_warm_up_do_not_count() {
        let begin = Instant::now();
        let mut measurements = Measurements::new(begin);
        let long_ago = begin.checked_sub(Duration::from_secs(1)).unwrap();
        measurements.due.insert(0, VecDeque::from([long_ago, begin, begin]));
        measurements.acknowledge(0, 2);
        assert_eq!(measurements.written.records, 1);
        measurements.acknowledge(0, 9);
        measurements.acknowledge(1, 1);
        assert_eq!((measurements.written.records, measurements.due[&0].len()), (2, 0));
    }

    #[test]
    fn partitions_have_their_turns() {
        let order = PartitionOrder { partitions: 3, first: 1 };
        let partitions: Vec<i32> = [0, 63, 64, 128, 192].map(|number| order.partition(number)).to_vec();
        assert_eq!(partitions, [1, 1, 2, 0, 1]);
    }
}
