//! Reads and appends the messages of a durable queue, at the leader of its partition.

use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures::FutureExt;
use futures::future::BoxFuture;
use log::{LogError, ReadRange};
use model::{ErrorCode, TopicId};
use node::LedPartition;
use partitions::Rejected;
use push_queue::Message;
use record::{BatchBuilder, BatchError, BatchHeader, BatchView, Header, MAX_DECOMPRESSED_BATCH_BYTES, Records};
use serde::{Deserialize, Serialize};
use shard::Partition;
use tokio::time::{sleep, timeout};

use crate::push::reads::{Loaded, Read, Unreadable};
use crate::service::Queues;

/// The bytes to read at a time, and the size of the messages after which no further batch is decompressed.
const READ_BYTES: usize = 256 << 10;

/// The maximum size of a batch with several messages.
const BATCH_BYTES: usize = 512 << 10;

/// The time for which a queue waits for messages that it can't read, so that a short failure keeps their order. It is well
/// below the timeout of requests.
const READ_TIMEOUT: Duration = Duration::from_secs(10);

/// The pause after a failed read.
const READ_BACKOFF: Duration = Duration::from_millis(500);

/// The behaviour of a read after a failure.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum OnFailure {
    Retry,
    GiveUp,
}

/// The reason why messages were not appended.
#[derive(Serialize, Deserialize)]
pub(crate) enum AppendError {
    /// The topic rejects them, for this reason.
    Rejected(String),
    /// They may have been appended. The next leader must get them again.
    NotLeader,
}

impl From<Rejected> for AppendError {
    fn from(Rejected { code, message, .. }: Rejected) -> Self {
        let ending = if code.is_retriable() { "" } else { push_queue::QueueError::LASTING };
        match code {
            ErrorCode::NotLeaderOrFollower | ErrorCode::UnknownTopicId => AppendError::NotLeader,
            _ => AppendError::Rejected(message.unwrap_or_else(|| code.name().to_owned()) + ending),
        }
    }
}

impl Queues {
    /// Reads messages from the start of a range. Logs and reports an error.
    pub(super) fn read_messages(
        self: &Arc<Self>,
        led: &LedPartition,
        offsets: Range<i64>,
        on_failure: OnFailure,
    ) -> Read {
        let service = self.clone();
        let led = led.clone();
        Box::pin(async move {
            let mut failure = None;
            let attempts = async {
                loop {
                    match service.read_once(&led, offsets.clone()).await {
                        Err(unreadable) if on_failure == OnFailure::Retry => failure = Some(unreadable),
                        result => return result,
                    }
                    sleep(READ_BACKOFF).await;
                }
            };
            let result = timeout(READ_TIMEOUT, attempts).await;
            let too_slow = || {
                let reason = "the disk or the bucket does not respond".to_owned();
                service.partitions.failed_reads.add(led.id, offsets.start, &reason);
                unreadable(&led, &offsets, None, reason)
            };
            result.unwrap_or_else(|_| Err(failure.unwrap_or_else(too_slow)))
        })
    }

    async fn read_once(&self, led: &LedPartition, offsets: Range<i64>) -> Result<Loaded, Unreadable> {
        let from = offsets.start;
        let partition = led.replica.clone();
        let result = if led.log.is_remote(from) || led.log.is_cold(from, READ_BYTES) {
            self.env.blocking(move || read(&partition, from..offsets.end)).await
        } else {
            read(&partition, offsets.clone())
        };
        match result {
            Ok(Loaded::Messages(read, _)) if read.is_empty() => {
                Err(unreadable(led, &offsets, None, format!("the topic has no record from offset {from} on")))
            }
            Ok(messages) => {
                self.partitions.failed_reads.remove(led.id, from);
                Ok(messages)
            }
            Err(LogError::OffsetOutOfRange { start, .. }) if from < start => {
                Ok(Loaded::Messages(from..start, Vec::new()))
            }
            Err(err) => {
                self.partitions.report_failed_read(&led.replica, from, &err);
                let end = if let LogError::Corrupt { to, .. } = err { Some(to) } else { None };
                Err(unreadable(led, &offsets, end, err.to_string()))
            }
        }
    }

    /// Returns the size up to which messages are appended together.
    pub(super) fn batch_bytes(&self, topic: TopicId) -> usize {
        let limit = self.image().topic_by_id(topic).map(|topic| self.topics.settings(topic).config.max_message_bytes);
        BATCH_BYTES.min(limit.and_then(|limit| usize::try_from(limit / 2).ok()).unwrap_or(0))
    }

    /// Proposes messages after all earlier ones, with the checks of a produce request. The returned future resolves to
    /// the first offset when they are durable.
    pub(super) async fn append_messages(
        self: &Arc<Self>,
        led: &LedPartition,
        messages: &[Message],
    ) -> Result<BoxFuture<'static, Result<i64, AppendError>>, AppendError> {
        let durable = self.partitions.append_in_term(led, build(messages)?).await?;
        Ok(durable.map(|result| result.map_err(AppendError::from)).boxed())
    }
}

/// Returns the first part of `offsets` as unreadable. If its end is unknown, that is the part in the bucket, or one segment.
fn unreadable(led: &LedPartition, offsets: &Range<i64>, end: Option<i64>, reason: String) -> Unreadable {
    let from = offsets.start;
    let end = end.unwrap_or_else(|| led.log.tiers().local_start.max(led.log.segment_with(from).end));
    Unreadable { offsets: from..end.min(offsets.end).max(from + 1), reason }
}

/// Returns a record batch with these messages.
pub(super) fn build(messages: &[Message]) -> Result<Bytes, AppendError> {
    let mut batch = BatchBuilder::new();
    let mut headers = Vec::new();
    for message in messages {
        headers.clear();
        headers.extend(message.headers().map(|(key, value)| Header { key, value: Some(value) }));
        let key = Some(message.key()).filter(|key| !key.is_empty());
        batch.push(message.timestamp_ms(), key, Some(message.body()), &headers);
    }
    batch.build().map_err(|err| AppendError::Rejected(err.to_string()))
}

/// Reads messages from the start of a range. Blocks.
fn read(partition: &Partition, offsets: Range<i64>) -> Result<Loaded, LogError> {
    let Range { start: from, end: to } = offsets;
    let range = ReadRange { from, to, max_bytes: READ_BYTES as u64, min_one_batch: true, may_wait: true };
    let is_stable = from < partition.last_stable();
    let (fetched, aborted) = if is_stable {
        partition.fetch_committed(&range).map(|committed| (committed.fetched, committed.aborted))?
    } else {
        (partition.log.fetch(&range)?, Vec::new())
    };
    let Some(chunk) = fetched.chunks.first() else { return Ok(Loaded::Messages(from..from, Vec::new())) };
    let bytes = chunk.read().map_err(|error| partition.log.chunk_error(error))?;
    let is_uncommitted = |bytes: &[u8]| {
        let attributes = BatchHeader::copy_of(bytes).map(|head| head.attributes());
        !is_stable && attributes.is_some_and(|it| it.is_transactional() && !it.is_control())
    };
    if let Some(last) = BatchView::all(&bytes).take_while(|batch| is_uncommitted(batch.bytes())).last() {
        return Ok(Loaded::Uncommitted(from..to.min(last.head().last_offset() + 1)));
    }
    let mut rest = &bytes[..];
    let mut end = from;
    let mut messages = Vec::new();
    let mut size = 0;
    while !rest.is_empty() && end < to && size < READ_BYTES && (end == from || !is_uncommitted(rest)) {
        let decoded = BatchView::split_first(rest).and_then(|(batch, after)| {
            batch.verify_crc()?;
            let head = batch.head();
            let is_hidden = head.attributes().is_control() || aborted.iter().any(|it| it.has(&head));
            Ok((if is_hidden { Vec::new() } else { decode(&batch, from..to)? }, head.last_offset() + 1, after))
        });
        match decoded {
            Ok((more, batch_end, after)) => {
                size += more.iter().map(|(_, message)| message.size_bytes()).sum::<usize>();
                messages.extend(more);
                (end, rest) = (batch_end.min(to), after);
            }
            Err(_) if end > from => break, // the next read gets the error
            Err(err) => return Err(partition.log.batch_error(from, err)),
        }
    }
    Ok(Loaded::Messages(from..end, messages))
}

fn decode(batch: &BatchView<'_>, offsets: Range<i64>) -> Result<Vec<(i64, Message)>, BatchError> {
    let records = Records::of(batch, MAX_DECOMPRESSED_BATCH_BYTES)?;
    let mut messages = Vec::new();
    let mut headers = Vec::new();
    for record in &records {
        let record = record?;
        if offsets.contains(&record.offset) {
            headers.clear();
            headers.extend(record.headers.iter().map(|header| (header.key, header.value.unwrap_or_default())));
            let key = record.key.unwrap_or_default();
            let body = record.value.unwrap_or_default();
            messages.push((record.offset, Message::new(record.timestamp, key, body, headers.iter().copied())));
        }
    }
    Ok(messages)
}
