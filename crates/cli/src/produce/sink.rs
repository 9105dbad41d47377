//! The destination of records: a topic, or a push queue, whose limits apply only to what its owner gets.

use client::{ClientError, Producer, QueueConnection, Record};
use queue_api::{ByteBuf, Message};

/// The number and the size of the messages after which a request to a queue is sent.
const MAX_BATCH_MESSAGES: usize = 1000;
const MAX_BATCH_BYTES: usize = 1 << 20;

/// The destination of records.
pub(crate) enum Sink {
    Topic(Box<Producer>),
    Queue(QueueSink),
}

/// A queue, with the messages that are not sent yet.
pub(crate) struct QueueSink {
    connection: QueueConnection,
    batch: Vec<Message>,
    batch_bytes: usize,
    written: u64,
}

impl Sink {
    pub(crate) fn of_queue(connection: QueueConnection) -> Self {
        Sink::Queue(QueueSink { connection, batch: Vec::new(), batch_bytes: 0, written: 0 })
    }

    pub(super) async fn send(&mut self, record: Record<'_>) -> Result<(), ClientError> {
        match self {
            Sink::Topic(producer) => producer.send(record).await,
            Sink::Queue(queue) => queue.send(record).await,
        }
    }

    /// Starts to write all records so far, because the next input may take long. A producer does that by itself.
    pub(super) async fn end_chunk(&mut self) -> Result<(), ClientError> {
        if let Sink::Queue(queue) = self { queue.flush().await } else { Ok(()) }
    }

    /// Returns when all records are acknowledged.
    pub(super) async fn flush(&mut self) -> Result<(), ClientError> {
        match self {
            Sink::Topic(producer) => producer.flush().await.map(drop),
            Sink::Queue(queue) => queue.flush().await,
        }
    }

    /// Returns the number of acknowledged records.
    pub(super) fn written(&self) -> u64 {
        match self {
            Sink::Topic(producer) => producer.written().records,
            Sink::Queue(queue) => queue.written,
        }
    }
}

impl QueueSink {
    async fn send(&mut self, record: Record<'_>) -> Result<(), ClientError> {
        let mut copy = |bytes: Option<&[u8]>| {
            self.batch_bytes += bytes.map_or(0, <[u8]>::len);
            ByteBuf::from(bytes.unwrap_or_default())
        };
        let headers = record.headers.iter().map(|header| (copy(Some(header.key)), copy(header.value))).collect();
        let message = Message { key: copy(record.key), body: copy(record.value), headers };
        self.batch.push(message);
        if self.batch.len() >= MAX_BATCH_MESSAGES || self.batch_bytes >= MAX_BATCH_BYTES {
            self.flush().await
        } else {
            Ok(())
        }
    }

    async fn flush(&mut self) -> Result<(), ClientError> {
        let count = self.batch.len();
        if count > 0 {
            self.batch_bytes = 0;
            self.connection.send(std::mem::take(&mut self.batch)).await.map_err(|error| match (count, &error) {
                (1, ClientError::Rejected { .. } | ClientError::Invalid(_) | ClientError::Unreachable { .. }) => error,
                (1, _) => ClientError::Invalid(format!("{error}; the last message may be stored too")),
                _ => ClientError::Invalid(format!("{error}; some of the last {count} messages may be stored too")),
            })?;
            self.written += count as u64;
        }
        Ok(())
    }
}
