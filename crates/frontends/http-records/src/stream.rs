//! Streams records as lines of JSON or as server-sent events, either up to given offsets or indefinitely.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use admin::RecordJson;
use bytes::Bytes;
use client::{Client, ClientError, Fetched, Reader, ReaderOptions, Topic};
use model::TopicId;
use tokio::time::Instant;

use crate::event_id;

/// The maximum size of a fetch from each leader. It bounds the data that is buffered for a slow client.
const FETCH_BYTES: i32 = 256 * 1024;

/// The size at which a part of the body is sent. With many partitions, event ids are far larger than the records.
const PART_BYTES: usize = 256 * 1024;

/// The interval at which a stream without an end looks for new partitions, and an event stream sends a keep-alive.
const REFRESH_INTERVAL: Duration = Duration::from_secs(15);

/// The time after which a stream fails if the cluster does not deliver records that it has.
const STALL_TIMEOUT: Duration = Duration::from_secs(60);

/// The end of a stream.
pub(crate) enum End {
    /// The offset up to which each unfinished partition is read.
    At(BTreeMap<i32, i64>),
    Never,
    /// The stream also reads the partitions that are added to the topic.
    NeverWithNewPartitions,
}

/// A step in a partition that is fetched and not yet sent.
struct Pending {
    partition: i32,
    /// The partition's offset after this step.
    next: i64,
    /// The record as JSON. It is empty for offsets without a record to send.
    json: Vec<u8>,
}

/// The body of a response with records.
pub(crate) struct RecordStream {
    client: Client,
    reader: Reader,
    topic_id: TopicId,
    end: End,
    /// The offset after the last sent record of each partition. These offsets are the id of an event.
    next: BTreeMap<i32, i64>,
    pending: VecDeque<Pending>,
    /// The number of records that may still be added to `pending`.
    remaining: u64,
    is_events: bool,
    /// The time of the last refresh. `None` before the first part of the body.
    refreshed: Option<Instant>,
}

impl RecordStream {
    pub(crate) fn new(
        client: Client,
        topic: Topic,
        next: BTreeMap<i32, i64>,
        end: End,
        limit: Option<u64>,
        is_events: bool,
    ) -> Self {
        let topic_id = topic.id;
        let reader = reader(&client, topic, &next);
        RecordStream {
            client,
            reader,
            topic_id,
            end,
            next,
            pending: VecDeque::new(),
            remaining: limit.unwrap_or(u64::MAX),
            is_events,
            refreshed: None,
        }
    }

    /// Returns the next part of the body. Returns `None` only if the body is complete.
    pub(crate) async fn next(&mut self) -> Result<Option<Bytes>, ClientError> {
        let mut text = Vec::new();
        let mut progressed = Instant::now();
        if self.refreshed.is_none() {
            self.refreshed = Some(progressed);
            self.write_position(&mut text);
        }
        loop {
            self.write_pending(&mut text);
            if !text.is_empty() {
                return Ok(Some(text.into()));
            }
            if self.is_complete() {
                return Ok(None);
            }
            if self.refreshed.is_some_and(|time| time.elapsed() > REFRESH_INTERVAL) {
                self.refreshed = Some(Instant::now());
                self.add_new_partitions().await?;
                self.write_position(&mut text);
                continue;
            }
            let all = self.reader.next().await?;
            if !all.is_empty() {
                progressed = Instant::now();
            }
            let is_replaced = self.reader.topic().id != self.topic_id;
            match self.end {
                End::At(_) if is_replaced => return Err(self.failed("was deleted")),
                End::At(_) if progressed.elapsed() > STALL_TIMEOUT => return Err(self.failed("delivers no records")),
                _ if is_replaced => self.start_over(self.reader.topic().clone()),
                _ => all.iter().try_for_each(|fetched| self.add_pending(fetched))?,
            }
        }
    }

    /// Continues at the start of a topic that was deleted and created again.
    fn start_over(&mut self, topic: Topic) {
        self.next.values_mut().for_each(|next| *next = 0);
        self.topic_id = topic.id;
        self.reader = reader(&self.client, topic, &self.next);
    }

    /// Stops reading the partitions that have reached their end. Returns true if nothing is left to send.
    fn is_complete(&mut self) -> bool {
        let End::At(ends) = &mut self.end else { return self.remaining == 0 };
        ends.retain(|partition, end| {
            let is_unfinished = self.reader.positions().get(partition).is_some_and(|next| next < end);
            if !is_unfinished {
                self.reader.remove(*partition);
            }
            is_unfinished
        });
        self.remaining == 0 || ends.is_empty()
    }

    async fn add_new_partitions(&mut self) -> Result<(), ClientError> {
        if matches!(self.end, End::NeverWithNewPartitions) {
            let topic = self.client.topic(&self.reader.topic().name).await?;
            if topic.partitions.len() > self.next.len() {
                for partition in &topic.partitions {
                    self.next.entry(partition.index).or_insert(0);
                }
                self.reader = reader(&self.client, topic, &self.next);
            }
        }
        Ok(())
    }

    fn add_pending(&mut self, fetched: &Fetched) -> Result<(), ClientError> {
        let partition = fetched.partition();
        let end = match &self.end {
            End::At(ends) => ends.get(&partition).copied().unwrap_or(0),
            End::Never | End::NeverWithNewPartitions => i64::MAX,
        };
        fetched.for_each(|record| {
            if record.offset < end && self.remaining > 0 {
                self.remaining -= 1;
                let json = serde_json::to_vec(&RecordJson { topic: fetched.topic(), partition, record: &record });
                let json = json.map_err(|err| ClientError::Invalid(err.to_string()))?;
                self.pending.push_back(Pending { partition, next: record.offset + 1, json });
            }
            Ok::<(), ClientError>(())
        })?;
        if self.remaining > 0 {
            self.pending.push_back(Pending { partition, next: fetched.next_offset().min(end), json: Vec::new() });
        }
        Ok(())
    }

    fn write_pending(&mut self, text: &mut Vec<u8>) {
        while text.len() < PART_BYTES
            && let Some(Pending { partition, next, json }) = self.pending.pop_front()
        {
            self.next.insert(partition, next);
            if json.is_empty() {
                continue;
            }
            if self.is_events {
                text.extend_from_slice(format!("id: {}\ndata: ", self.event_id()).as_bytes());
            }
            text.extend_from_slice(&json);
            text.extend_from_slice(if self.is_events { b"\n\n" } else { b"\n" });
        }
    }

    /// Writes an event with an id and no data. A browser does not deliver it, but resumes from there if it reconnects
    /// before the next record.
    fn write_position(&self, text: &mut Vec<u8>) {
        if self.is_events {
            text.extend_from_slice(format!("id: {}\n\n", self.event_id()).as_bytes());
        }
    }

    fn event_id(&self) -> String {
        event_id::format(&self.next, self.topic_id)
    }

    fn failed(&self, reason: &str) -> ClientError {
        ClientError::Invalid(format!("the read is incomplete, because the topic {} {reason}", self.reader.topic().name))
    }
}

fn reader(client: &Client, topic: Topic, positions: &BTreeMap<i32, i64>) -> Reader {
    let options = ReaderOptions {
        max_bytes: FETCH_BYTES,
        partition_max_bytes: FETCH_BYTES,
        read_committed: true,
        ..ReaderOptions::default()
    };
    Reader::new(client.clone(), topic, positions.clone(), options)
}
