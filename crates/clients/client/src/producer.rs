//! Sending records. The producer gathers records into a batch for each partition while a request is in flight. All
//! in-sync replicas acknowledge them, unless [`Acks`] says otherwise. A record that is sent several times is still in
//! the log only once (KIP-98).
//!
//! Only one request to each leader is in flight at a time, which keeps the records in order. So a single record is sent
//! immediately, and many records are sent in batches of [`ProducerOptions::batch_bytes`].

use std::sync::Arc;

use model::{Clock, ErrorCode};
use record::{Compression, Header};
use wire::messages::InitProducerIdRequest;

mod batch;
mod buffer;
mod delivery;

use batch::ProducerIdAndEpoch;
use buffer::{Buffer, Shared};
pub(crate) use delivery::rejected;

use crate::{Client, ClientError, Topic};

/// The limit for one record. Brokers usually allow 1 MiB, so this limit only protects the client's memory.
const MAX_RECORD_BYTES: usize = 64 * 1024 * 1024;

/// The replicas that must have a record before it counts as written.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Acks {
    /// No replica. The record has only left this machine, and may be lost or written out of order.
    None,
    /// The leader of the partition.
    Leader,
    /// All in-sync replicas. Only this choice prevents duplicates when a batch is sent again (KIP-98).
    All,
}

impl Acks {
    fn on_the_wire(self) -> i16 {
        match self {
            Acks::None => 0,
            Acks::Leader => 1,
            Acks::All => -1,
        }
    }
}

/// A callback for each acknowledged batch, with the partition and the number of records. Within a partition, the
/// batches come in the order in which they were sent.
pub type OnWritten = Arc<dyn Fn(i32, u32) + Send + Sync>;

/// Options for sending records.
#[derive(Clone)]
pub struct ProducerOptions {
    /// The replicas that must have a record before it counts as written.
    pub acks: Acks,
    /// The codec of batches.
    pub compression: Compression,
    /// The size limit of a batch before compression. The default fits the default of `max.message.bytes`.
    pub batch_bytes: usize,
    /// The limit for bytes that are not acknowledged yet. Above it, sending waits.
    pub buffer_bytes: usize,
    /// The first partition for records without a key, modulo the number of partitions. Choose a random number, or
    /// short-lived producers will all write to the same partition.
    pub first_partition: u32,
    /// The callback for acknowledged batches.
    pub on_written: Option<OnWritten>,
}

impl Default for ProducerOptions {
    fn default() -> Self {
        ProducerOptions {
            acks: Acks::All,
            compression: Compression::None,
            batch_bytes: 1_000_000,
            buffer_bytes: 16 * 1024 * 1024,
            first_partition: 0,
            on_written: None,
        }
    }
}

/// A record to send.
#[derive(Clone, Copy, Default, Debug)]
pub struct Record<'a> {
    /// The partition. If it is `None`, the key's hash chooses it. Without a key, each batch goes to the next partition
    /// (KIP-480).
    pub partition: Option<i32>,
    /// The timestamp in ms since the epoch. `None` means now.
    pub timestamp: Option<i64>,
    /// The key, for partitioning and compaction.
    pub key: Option<&'a [u8]>,
    /// The payload. `None` is a tombstone.
    pub value: Option<&'a [u8]>,
    /// The headers in order. Keys may repeat.
    pub headers: &'a [Header<'a>],
}

impl Record<'_> {
    /// Returns an estimate of the record's size in a batch, before compression.
    fn size_bytes(&self) -> usize {
        const OVERHEAD_BYTES: usize = 32;
        let headers = self.headers.iter().map(|header| 10 + header.key.len() + header.value.map_or(0, <[u8]>::len));
        OVERHEAD_BYTES + self.key.map_or(0, <[u8]>::len) + self.value.map_or(0, <[u8]>::len) + headers.sum::<usize>()
    }
}

/// The records that were acknowledged.
#[derive(Clone, Copy, Default, Debug, PartialEq, Eq)]
pub struct Written {
    /// The number of records.
    pub records: u64,
    /// Partition and offset of the last record in the latest batch, if the broker returned them.
    pub last: Option<(i32, i64)>,
}

/// Sends records to one topic. Call [`flush`](Producer::flush) before dropping it, or unacknowledged records may be
/// lost.
pub struct Producer {
    topic: String,
    options: ProducerOptions,
    clock: Arc<dyn Clock>,
    partitions: usize,
    shared: Arc<Shared>,
    delivery: tokio::task::JoinHandle<()>,
}

impl Producer {
    /// Starts a producer for `topic`, and asks the broker for a producer id.
    ///
    /// # Errors
    /// Fails if no broker can be reached.
    pub async fn start(client: Client, topic: Topic, options: ProducerOptions) -> Result<Self, ClientError> {
        let identity = match options.acks {
            Acks::All => producer_id(&client).await?,
            Acks::None | Acks::Leader => ProducerIdAndEpoch::NONE,
        };
        let partitions = topic.partitions.len().max(1);
        let buffer = Buffer::new(identity, &options, partitions);
        let shared = Arc::new(Shared::new(buffer, options.on_written.clone()));
        let (name, clock) = (topic.name.clone(), client.options().clock.clone());
        let delivery = tokio::spawn(delivery::run(client, topic, options.acks, shared.clone()));
        Ok(Producer { topic: name, options, clock, partitions, shared, delivery })
    }

    /// Adds a record to its batch. Waits while the buffer is full.
    ///
    /// # Errors
    /// Fails for an unknown partition, or a record that is too large. After a failed delivery it returns that error,
    /// and the producer sends nothing more.
    pub async fn send(&mut self, record: Record<'_>) -> Result<(), ClientError> {
        self.check(&record)?;
        let partition =
            record.partition.or_else(|| record.key.map(|key| crate::partition_for_key(key, self.partitions)));
        let timestamp = record.timestamp.unwrap_or_else(|| self.clock.now_ms());
        let size = record.size_bytes();
        self.shared.wait_below(self.options.buffer_bytes).await?;
        loop {
            let full = self.shared.lock().push(partition, timestamp, &record, size);
            let Some(full) = full else { break };
            // The batch is compressed outside of the lock, so that the delivery can continue. Meanwhile the partition has
            // no open batch that could be sent before this one.
            let batch = full.build()?;
            self.shared.lock().close(batch);
        }
        self.shared.work.notify_one();
        Ok(())
    }

    /// Waits until all records are acknowledged.
    ///
    /// # Errors
    /// Returns the error of a record that could not be written.
    pub async fn flush(&mut self) -> Result<Written, ClientError> {
        self.shared.wait_below(1).await?; // until the buffer is empty
        Ok(self.written())
    }

    /// Returns the records acknowledged so far.
    pub fn written(&self) -> Written {
        self.shared.lock().written()
    }

    fn check(&self, record: &Record<'_>) -> Result<(), ClientError> {
        if let Some(partition) = record.partition
            && !usize::try_from(partition).is_ok_and(|partition| partition < self.partitions)
        {
            return Err(ClientError::UnknownPartition { topic: self.topic.clone(), partition, count: self.partitions });
        }
        match record.size_bytes() {
            size if size > MAX_RECORD_BYTES => Err(ClientError::Invalid(format!(
                "a record of {size} bytes exceeds this client's limit of {MAX_RECORD_BYTES} bytes"
            ))),
            _ => Ok(()),
        }
    }
}

impl Drop for Producer {
    fn drop(&mut self) {
        self.delivery.abort();
    }
}

impl Client {
    /// Returns a new producer id, for batches with the epoch 0 that the caller [appends](Client::append).
    ///
    /// # Errors
    /// Fails if the user may not write, or if the broker has no producer ids.
    pub async fn new_producer_id(&self) -> Result<i64, ClientError> {
        let id = Some(producer_id(self).await?.id).filter(|id| *id >= 0);
        id.ok_or_else(|| ClientError::Invalid("the cluster does not support idempotent producers".to_owned()))
    }
}

/// Asks for a producer id. Returns [`ProducerIdAndEpoch::NONE`] if the broker has no producer ids.
async fn producer_id(client: &Client) -> Result<ProducerIdAndEpoch, ClientError> {
    let request = InitProducerIdRequest::default().with_transactional_id(None).with_transaction_timeout_ms(i32::MAX);
    let mut retry = client.retry();
    loop {
        let error = match client.call_any(&request).await {
            Ok(given) if given.error_code == 0 => {
                return Ok(ProducerIdAndEpoch::new(given.producer_id.0, given.producer_epoch));
            }
            Ok(rejected) => {
                ClientError::rejected("requesting a producer id", ErrorCode::from_code(rejected.error_code), None)
            }
            Err(ClientError::Unsupported { .. }) => return Ok(ProducerIdAndEpoch::NONE),
            Err(error) => error,
        };
        retry.after(error).await?;
    }
}
