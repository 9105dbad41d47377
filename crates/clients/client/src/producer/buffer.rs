//! The buffer between the caller that sends and the task that delivers.

use std::collections::{BTreeMap, VecDeque};
use std::sync::MutexGuard;

use model::Mutex;
use record::Compression;
use tokio::sync::Notify;

use super::batch::{Batch, OpenBatch, ProducerIdAndEpoch, next_sequence};
use super::{OnWritten, ProducerOptions, Record, Written};
use crate::ClientError;

/// The buffer, and notifications of its changes.
pub(super) struct Shared {
    buffer: Mutex<Buffer>,
    /// Notified when there are records to deliver.
    pub(super) work: Notify,
    /// Notified when a batch was acknowledged, or when the delivery ended with an error.
    delivered: Notify,
    on_written: Option<OnWritten>,
}

impl Shared {
    pub(super) fn new(buffer: Buffer, on_written: Option<OnWritten>) -> Self {
        Shared { buffer: Mutex::new(buffer), work: Notify::new(), delivered: Notify::new(), on_written }
    }

    pub(super) fn lock(&self) -> MutexGuard<'_, Buffer> {
        self.buffer.lock()
    }

    /// Waits until the unacknowledged records have less than `bytes`. Returns the error if the delivery has ended.
    pub(super) async fn wait_below(&self, bytes: usize) -> Result<(), ClientError> {
        if self.lock().is_below(bytes)? {
            return Ok(());
        }
        loop {
            // The notification is requested before the check, so no change is missed.
            let changed = self.delivered.notified();
            if self.lock().is_below(bytes)? {
                return Ok(());
            }
            changed.await;
        }
    }

    /// Records that a batch is in the log, and makes room for other records.
    pub(super) fn acknowledged(&self, batch: &Batch, base_offset: i64) {
        let records = batch.count.unsigned_abs();
        if let Some(on_written) = &self.on_written {
            on_written(batch.partition, records);
        }
        let mut buffer = self.lock();
        buffer.bytes -= batch.size_bytes;
        buffer.written.records += u64::from(records);
        if base_offset >= 0 {
            buffer.written.last = Some((batch.partition, base_offset + i64::from(batch.count) - 1));
        }
        self.delivered.notify_waiters();
    }

    /// Stores the error that ended the delivery. The producer returns it from now on.
    pub(super) fn failed(&self, reason: ClientError) {
        self.lock().failed = Some(reason);
        self.delivered.notify_waiters();
    }
}

/// Unacknowledged records: open batches that accept more, and closed batches that wait to be sent.
pub(super) struct Buffer {
    identity: ProducerIdAndEpoch,
    compression: Compression,
    batch_bytes: usize,
    /// The number of partitions.
    partitions: usize,
    open: BTreeMap<i32, OpenBatch>,
    closed: VecDeque<Batch>,
    /// The next sequence number of each partition.
    sequences: BTreeMap<i32, i32>,
    /// The current partition for records without a key, modulo the number of partitions (KIP-480).
    sticky: u32,
    /// The size of all unacknowledged records.
    bytes: usize,
    written: Written,
    failed: Option<ClientError>,
}

impl Buffer {
    pub(super) fn new(identity: ProducerIdAndEpoch, options: &ProducerOptions, partitions: usize) -> Self {
        Buffer {
            identity,
            compression: options.compression,
            batch_bytes: options.batch_bytes,
            partitions,
            open: BTreeMap::new(),
            closed: VecDeque::new(),
            sequences: BTreeMap::new(),
            sticky: options.first_partition,
            bytes: 0,
            written: Written::default(),
            failed: None,
        }
    }

    fn is_below(&self, bytes: usize) -> Result<bool, ClientError> {
        match &self.failed {
            Some(err) => Err(err.clone()),
            None => Ok(self.bytes < bytes),
        }
    }

    pub(super) fn written(&self) -> Written {
        self.written
    }

    /// Adds a record to its partition's batch. If the batch is too full, returns the batch without adding the record.
    /// The caller must build that batch, give it to [`close`](Self::close), and push the record again.
    pub(super) fn push(
        &mut self,
        partition: Option<i32>,
        timestamp: i64,
        record: &Record<'_>,
        size: usize,
    ) -> Option<OpenBatch> {
        let partition = partition.unwrap_or_else(|| self.sticky());
        let is_full = |open: &OpenBatch| open.size_bytes() + size > self.batch_bytes;
        if self.open.get(&partition).is_some_and(is_full) {
            return self.finish_open(partition);
        }
        let open = self.open.entry(partition).or_insert_with(|| OpenBatch::new(partition, self.compression));
        open.push(timestamp, record, size);
        self.bytes += size;
        None
    }

    /// Queues a built batch after the batches closed earlier.
    pub(super) fn close(&mut self, batch: Batch) {
        self.closed.push_back(batch);
    }

    /// Takes the next batch of each partition: at most `max_bytes`, but at least one batch. Never takes two of a
    /// partition, because they must be written in order. The caller must build the open batches.
    pub(super) fn take_next(&mut self, max_bytes: usize) -> (Vec<Batch>, Vec<OpenBatch>) {
        let mut remaining = max_bytes;
        let mut taken: BTreeMap<i32, Batch> = BTreeMap::new();
        let mut rest = VecDeque::with_capacity(self.closed.len());
        for batch in self.closed.drain(..) {
            let fits = taken.is_empty() || batch.size_bytes <= remaining;
            if fits && !taken.contains_key(&batch.partition) {
                remaining = remaining.saturating_sub(batch.size_bytes);
                taken.insert(batch.partition, batch);
            } else {
                rest.push_back(batch);
            }
        }
        self.closed = rest;
        let is_waiting = |partition: &i32| self.closed.iter().any(|batch| batch.partition == *partition);
        let mut from_open: Vec<i32> = Vec::new();
        for (partition, open) in &self.open {
            let fits = (taken.is_empty() && from_open.is_empty()) || open.size_bytes() <= remaining;
            if fits && !taken.contains_key(partition) && !is_waiting(partition) {
                remaining = remaining.saturating_sub(open.size_bytes());
                from_open.push(*partition);
            }
        }
        let opened = from_open.into_iter().filter_map(|partition| self.finish_open(partition)).collect();
        (taken.into_values().collect(), opened)
    }

    /// Returns the current partition for records without a key.
    fn sticky(&self) -> i32 {
        let partitions = u32::try_from(self.partitions).unwrap_or(u32::MAX);
        i32::try_from(self.sticky % partitions).unwrap_or(0)
    }

    /// Removes a partition's open batch, and assigns its sequence number. If this is the sticky partition, records
    /// without a key go to the next partition from now on.
    fn finish_open(&mut self, partition: i32) -> Option<OpenBatch> {
        let open = self.open.remove(&partition)?;
        if partition == self.sticky() {
            self.sticky = self.sticky.wrapping_add(1);
        }
        let sequence = self.sequences.entry(partition).or_insert(0);
        let base_sequence = *sequence;
        *sequence = next_sequence(base_sequence, open.count());
        Some(open.with_sequence(self.identity, base_sequence))
    }
}
