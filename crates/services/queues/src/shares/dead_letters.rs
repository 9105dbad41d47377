//! Dead letters: copies of the records that a share group no longer delivers, because a member rejected them or they
//! were delivered too often (KIP-1191).
//!
//! Such a record stays in flight until its dead letter is written. So if the dead-letter topic rejects writes, dead
//! letters are delayed but never lost. The share-partition state is written along with the dead letters. If both
//! partitions belong to the same shard (Raft group), both writes go into one Raft entry. Otherwise the dead letters are
//! written first, and a crash between the two writes causes duplicate dead letters.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use bytes::Bytes;
use config::{DEAD_LETTER_TOPIC, TopicConfig};
use controller::{Defaults, Layout, Settings, TopicSpec};
use model::{ErrorCode, PartitionId, TopicName};
use node::{PartitionBatch, check_dead_letter_topic};
use record::{BatchBuilder, BatchView, Header, MAX_DECOMPRESSED_BATCH_BYTES, RecordView, Records};
use shard::Partition;
use share::{Failure, Undeliverable};

use crate::service::Queues;
use crate::shares::partition::SharePartition;
use crate::shares::save::DeadLetterBatch;
use crate::shares::settings::DeadLetters;

/// The maximum number of dead letters in one batch.
const MAX_LETTERS_PER_BATCH: usize = 500;

/// The maximum size of a batch with several dead letters, unless the topic's limit is lower. A batch with a single dead
/// letter may be as large as the topic allows.
const MAX_BATCH_BYTES: usize = 1 << 20;

/// The initial and the maximum backoff between attempts to write dead letters.
const FIRST_RETRY_BACKOFF: Duration = Duration::from_millis(100);
const MAX_RETRY_BACKOFF: Duration = Duration::from_secs(30);

/// The name prefix of the headers that describe a dead letter's origin.
const HEADER_PREFIX: &str = "__dlq.";

impl SharePartition {
    /// Starts a task that writes dead letters, if any are pending. Does nothing if this `SharePartition` is out of
    /// date, because its replacement writes them.
    pub(super) fn write_dead_letters(self: &Arc<Self>, service: &Arc<Queues>) {
        let has_some = !self.flight().records.undeliverable(1).is_empty();
        let must_write = has_some && self.is_current(service) && !service.stop.is_requested();
        if !must_write || self.is_writing_dead_letters.swap(true, Ordering::AcqRel) {
            return;
        }
        let (this, service) = (self.clone(), service.clone());
        model::spawn(async move {
            this.write_all(&service).await;
            this.is_writing_dead_letters.store(false, Ordering::Release);
            this.write_dead_letters(&service); // for records that were given up meanwhile
        });
    }

    /// Writes all dead letters, with pauses after failures. Ends early if this state is out of date, or the broker
    /// stops.
    async fn write_all(self: &Arc<Self>, service: &Arc<Queues>) {
        let mut pause = FIRST_RETRY_BACKOFF;
        loop {
            let records = self.flight().records.undeliverable(MAX_LETTERS_PER_BATCH);
            if records.is_empty() || !self.is_current(service) {
                return;
            }
            let written = self.write_some(service, records).await;
            self.note_problem(written.as_ref().err());
            if written.is_ok() {
                self.partition.changed(); // fewer records are in flight, so members may get others
                pause = FIRST_RETRY_BACKOFF;
                continue;
            }
            tokio::select! {
                biased;
                () = service.stop.requested() => return,
                () = tokio::time::sleep(pause) => pause = (pause * 2).min(MAX_RETRY_BACKOFF),
            }
        }
    }

    /// Returns false if the group was closed here, or opened again with another state.
    fn is_current(&self, service: &Queues) -> bool {
        service.shares.partitions.get(&self.key).is_some_and(|current| std::ptr::eq(&*current, self))
    }

    /// Stores the current problem (or `None`) for descriptions of the group, and logs it if it has changed.
    fn note_problem(&self, problem: Option<&String>) {
        let mut known = self.dead_letter_problem.lock();
        if known.as_ref() == problem {
            return;
        }
        let (group, topic, partition) = (&self.key.group, &self.partition.topic, self.partition.id.index);
        match problem {
            Some(reason) => {
                tracing::warn!(%group, %topic, partition, reason, "dead letters can't be written; the broker retries")
            }
            None => tracing::info!(%group, %topic, partition, "dead letters are written again"),
        }
        *known = problem.cloned();
    }

    /// Writes dead letters for as many of these records as fit into one batch, in order, and archives those records.
    async fn write_some(self: &Arc<Self>, service: &Arc<Queues>, records: Vec<Undeliverable>) -> Result<(), String> {
        let settings = service.shares.settings_of(service, &self.key.group);
        let letters = match &settings.dead_letters {
            // The group has no dead-letter topic any more, so its records are only archived.
            None => DeadLetterBatch { records, unwritten: None },
            Some(target) => self.dead_letter_batch(service, target, records).await?,
        };
        let (this, service) = (self.clone(), service.clone());
        let saved = model::spawn(async move { this.save_up_to(&service, 0, Some(letters)).await });
        match saved.await.unwrap_or(Err(ErrorCode::UnknownServerError)) {
            Ok(()) => Ok(()),
            Err(err) => Err(format!("the group's state is not written: {}", err.name())),
        }
    }

    async fn dead_letter_batch(
        self: &Arc<Self>,
        service: &Arc<Queues>,
        target: &DeadLetters,
        mut records: Vec<Undeliverable>,
    ) -> Result<DeadLetterBatch, String> {
        let (partition, topic) = service.partition_for_dead_letters(target, &self.partition).await?;
        let (this, target) = (self.clone(), target.clone());
        let now_ms = service.env.stable_clock.now_ms();
        let built = service.env.blocking(move || {
            let (batch, count) = this.build(&target, &records, &topic, now_ms)?;
            records.truncate(count);
            Ok::<_, String>((batch, records))
        });
        let (batch, records) = built.await?;
        Ok(DeadLetterBatch { records, unwritten: Some(PartitionBatch { partition, batch }) })
    }

    /// Builds a batch of dead letters. Returns the batch, and how many of the `undeliverable` records fit into it.
    fn build(
        &self,
        target: &DeadLetters,
        undeliverable: &[Undeliverable],
        topic: &TopicConfig,
        now_ms: i64,
    ) -> Result<(Bytes, usize), String> {
        let max_bytes = usize::try_from(topic.max_message_bytes).unwrap_or(0);
        let names_bytes = self.partition.topic.as_str().len() + self.key.group.len();
        let mut letters = BatchBuilder::new();
        let mut source: Option<Bytes> = None;
        for one in undeliverable {
            let copies = target.copies_record || target.copies_headers;
            if copies && !source.as_ref().is_some_and(|batch| super::acquire::has(batch, one.offset)) {
                source = self.batch_at(one.offset).map_err(|err| err.to_string())?;
            }
            let view = source.as_ref().filter(|_| copies).and_then(|batch| BatchView::new(batch).ok());
            let records = view.and_then(|view| Records::of(&view, MAX_DECOMPRESSED_BATCH_BYTES).ok());
            let record =
                records.as_ref().and_then(|all| all.iter().flatten().find(|record| record.offset == one.offset));
            let bytes = record.as_ref().map_or(0, |record| names_bytes + size_of_record(record));
            if letters.count() > 0 && letters.size_bytes() + bytes > max_bytes.min(MAX_BATCH_BYTES) {
                break;
            }
            // A record that is too large for the topic gets a dead letter without its content, as in Kafka.
            if record.is_some() && bytes >= max_bytes {
                let problem = format!(
                    "a dead letter has no content, because its record exceeds max.message.bytes of {}; raise that setting, and \
                     redrive it before retention deletes the record",
                    target.topic
                );
                tracing::warn!(topic = %self.partition.topic, offset = one.offset, "{problem}");
            }
            let record = record.filter(|_| bytes < max_bytes);
            let copied_ms = record.filter(|_| target.copies_headers).map(|record| record.timestamp);
            let timestamp = copied_ms.filter(|copied_ms| keeps(topic, *copied_ms, now_ms)).unwrap_or(now_ms);
            self.push(&mut letters, target, one, record, timestamp);
        }
        let count = usize::try_from(letters.count()).unwrap_or(0);
        letters.build().map(|batch| (batch, count)).map_err(|err| err.to_string())
    }

    fn push(
        &self,
        letters: &mut BatchBuilder,
        target: &DeadLetters,
        one: &Undeliverable,
        record: Option<RecordView<'_>>,
        timestamp: i64,
    ) {
        let message = match one.failure {
            Failure::Rejected => "Offset rejected by client.",
            Failure::DeliveredTooOften => "Offset delivery count exceeded the threshold.",
        };
        let texts = [
            ("__dlq.errors.topic", self.partition.topic.to_string()),
            ("__dlq.errors.partition", self.partition.id.index.to_string()),
            ("__dlq.errors.offset", one.offset.to_string()),
            ("__dlq.errors.group", self.key.group.to_string()),
            ("__dlq.errors.delivery.count", one.deliveries.to_string()),
            ("__dlq.errors.message", message.to_owned()),
        ];
        let own = texts.iter().map(|(key, value)| Header { key: key.as_bytes(), value: Some(value.as_bytes()) });
        let with_headers = record.filter(|_| target.copies_headers);
        // If a redriven record has failed again, drop the `__dlq.` headers of its earlier failure.
        let copied = with_headers.iter().flat_map(|record| record.headers.iter());
        let copied = copied.filter(|header| !header.key.starts_with(HEADER_PREFIX.as_bytes()));
        let headers: Vec<Header<'_>> = copied.chain(own).collect();
        let content = record.filter(|_| target.copies_record);
        let (key, value) = content.map_or((None, None), |record| (record.key, record.value));
        letters.push(timestamp, key, value, &headers);
    }
}

/// Returns true if a topic accepts a dead letter with this timestamp, and keeps it for at least half of its retention time.
/// Otherwise the dead letter of an old record would be deleted before anybody has seen it.
fn keeps(topic: &TopicConfig, timestamp: i64, now_ms: i64) -> bool {
    let half_of_retention_ms = if topic.retention_ms < 0 { i64::MAX } else { topic.retention_ms / 2 };
    let oldest = now_ms.saturating_sub(half_of_retention_ms.min(topic.message_timestamp_before_max_ms));
    let newest = now_ms.saturating_add(topic.message_timestamp_after_max_ms);
    (oldest..=newest).contains(&timestamp)
}

/// Estimates the bytes that a record takes as a dead letter, with the headers that say where it comes from.
fn size_of_record(record: &RecordView<'_>) -> usize {
    let headers = record.headers.iter().map(|header| header.key.len() + header.value.map_or(0, <[u8]>::len) + 10);
    record.key.map_or(0, <[u8]>::len) + record.value.map_or(0, <[u8]>::len) + headers.sum::<usize>() + 512
}

impl Queues {
    /// Returns the partition for the dead letters of a source partition, and the settings of its topic. Creates the topic if
    /// the broker's settings allow that.
    async fn partition_for_dead_letters(
        self: &Arc<Self>,
        target: &DeadLetters,
        source: &Partition,
    ) -> Result<(PartitionId, TopicConfig), String> {
        if self.image().topic(&target.topic).is_none() && self.config().dead_letter_topics_are_created() {
            let name = TopicName::parse(&target.topic).map_err(|err| err.to_string())?;
            let Defaults { partitions, replication_factor } = self.layout_defaults();
            let configs: Settings = DEAD_LETTER_TOPIC.map(|(name, value)| (name.to_owned(), value.to_owned())).into();
            let layout = Layout::Spread { partitions, replication_factor };
            let created = self.create(vec![TopicSpec { name, layout, configs }]).await;
            created.map_err(|err| err.to_string())?.into_iter().next().transpose().map_err(|err| err.message)?;
        }
        let image = self.image();
        check_dead_letter_topic(&image, &self.config(), &target.topic, Some(source.topic.as_str()))?;
        let topic = image.topic(&target.topic).ok_or("the topic is being created")?;
        let partitions = i32::try_from(topic.partitions.len()).unwrap_or(i32::MAX);
        let id = PartitionId { topic: topic.id, index: source.id.index % partitions };
        Ok((id, self.topics.settings(topic).config))
    }
}
