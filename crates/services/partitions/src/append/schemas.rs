//! Rejects records that lack a schema known to the registry, in topics with `confluent.key.schema.validation` or
//! `confluent.value.schema.validation`.
//!
//! The schemas are in the topic `_schemas`. Other brokers ask that topic's leader whether an id exists. They cache the
//! ids that exist only briefly, because a schema can be deleted permanently.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use config::TopicConfig;
use model::{ErrorCode, PartitionId};
use node::{Outcome, PeerRequest, kinds};
use peer::BoxFuture;
use record::{BatchView, MAX_DECOMPRESSED_BATCH_BYTES, Records};
use schemas::{Registry, TOPIC, payload};
use serde::{Deserialize, Serialize};
use tokio::time::{Instant, timeout};

use crate::append::known_schemas::Led;
use crate::append::rejected::Rejected;
use crate::service::Partitions;

/// The bytes of `_schemas` to read at a time.
const READ_BYTES: usize = 1024 * 1024;

/// The time for which an id that another broker has confirmed is accepted without a lookup.
const CACHE_TIME: Duration = Duration::from_secs(1);

/// The timeout for confirming cached ids.
const REFRESH_TIMEOUT: Duration = Duration::from_secs(1);

/// The time for which cached ids stay valid after a failed lookup, so that producers don't depend on `_schemas`.
const GRACE_TIME: Duration = Duration::from_secs(5);

/// A registry that was not updated for this long is read again from the start, because compaction may have removed the
/// tombstones of deleted schemas (`delete.retention.ms`, a day by default).
const MAX_REGISTRY_AGE: Duration = Duration::from_secs(600);

/// The maximum number of records that an error names.
const MAX_NAMED: usize = 10;

/// The parts of a record that need a schema.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct NeedsSchema {
    key: bool,
    value: bool,
}

impl NeedsSchema {
    /// Returns `None` for a topic that takes any records, as most do.
    pub(crate) fn of(topic: &TopicConfig) -> Option<Self> {
        let needs =
            NeedsSchema { key: topic.confluent_key_schema_validation, value: topic.confluent_value_schema_validation };
        (needs.key || needs.value).then_some(needs)
    }
}

/// Asks the leader of `_schemas` which of these ids are not in the registry.
#[derive(Serialize, Deserialize)]
pub struct FindUnknown {
    ids: Vec<i32>,
}

impl PeerRequest for FindUnknown {
    const KIND: u8 = kinds::SCHEMAS;
    type Service = Partitions;
    type Response = Outcome<Vec<i32>>;

    fn answer(self, service: Arc<Partitions>) -> BoxFuture<Outcome<Vec<i32>>> {
        Box::pin(async move { service.unknown_here(&self.ids).into() })
    }
}

impl Partitions {
    /// Rejects a batch if one of its records has no schema, or an unknown one.
    pub(crate) async fn check_schemas(self: &Arc<Self>, batch: &[u8], needs: NeedsSchema) -> Result<(), Rejected> {
        let mut found: Vec<(i32, &str, Option<i32>)> = Vec::new();
        let batch = BatchView::new(batch)?;
        for (place, record) in (0..).zip(&Records::of(&batch, MAX_DECOMPRESSED_BATCH_BYTES)?) {
            let record = record?;
            let parts = [("key", record.key, needs.key), ("value", record.value, needs.value)];
            let parts = parts.into_iter().filter_map(|(name, bytes, needs)| Some((name, bytes.filter(|_| needs)?)));
            found.extend(parts.map(|(name, bytes)| (place, name, payload::split(bytes).map(|(id, _)| id))));
        }
        let ids: BTreeSet<i32> = found.iter().filter_map(|(_, _, id)| *id).collect();
        let unknown = self.unknown_schemas(&ids).await?;
        let rejected = found.iter().filter(|(_, _, id)| id.is_none_or(|id| unknown.contains(&id)));
        let sentence = |(place, part, id): &(i32, &str, Option<i32>)| {
            let sentence = match id {
                Some(id) => format!("the {part} has the schema id {id}, which is not in the registry"),
                None => format!("the {part} does not begin with a schema id; write it with a schema-aware serializer"),
            };
            (*place, sentence)
        };
        let records: Vec<(i32, String)> = rejected.take(MAX_NAMED).map(sentence).collect();
        match records.first() {
            None => Ok(()),
            Some((place, reason)) => {
                let message = format!("record {place} was rejected: {reason}");
                Err(Rejected { records, ..Rejected::because(ErrorCode::InvalidRecord, message) })
            }
        }
    }

    /// Returns the ids that are not in the registry.
    async fn unknown_schemas(self: &Arc<Self>, ids: &BTreeSet<i32>) -> Result<BTreeSet<i32>, ErrorCode> {
        let due = self.schemas.ids.lock().missing_or_expired(ids);
        if due.is_empty() {
            return Ok(BTreeSet::new());
        }
        let is_refresh = self.schemas.ids.lock().has_all(&due);
        let (unknown, valid_for) = if is_refresh {
            let found = timeout(REFRESH_TIMEOUT, self.look_up_schemas(&due)).await;
            found.ok().and_then(Result::ok).unwrap_or((BTreeSet::new(), GRACE_TIME))
        } else {
            self.look_up_schemas(&due).await?
        };
        self.schemas.ids.lock().update(&due, &unknown, Instant::now() + valid_for);
        Ok(unknown)
    }

    /// Asks the leader of `_schemas` for the unknown ids. Also returns the time for which the others may be cached.
    async fn look_up_schemas(self: &Arc<Self>, ids: &[i32]) -> Result<(BTreeSet<i32>, Duration), ErrorCode> {
        let Some(partition) = self.schemas_partition() else {
            return Ok((ids.iter().copied().collect(), Duration::ZERO));
        };
        let leader = self.leader_at(partition)?;
        let answer = FindUnknown { ids: ids.to_vec() }.send(self, leader).await;
        let unknown = answer.map_err(|_| ErrorCode::LeaderNotAvailable)?.into_result()?;
        let valid_for = if leader == self.id() { Duration::ZERO } else { CACHE_TIME };
        Ok((unknown.into_iter().collect(), valid_for))
    }

    fn schemas_partition(&self) -> Option<PartitionId> {
        self.image().topic(TOPIC)?.ids().next()
    }

    /// Returns the ids that are in no context of the registry. This broker must lead `_schemas`.
    fn unknown_here(&self, ids: &[i32]) -> Result<Vec<i32>, ErrorCode> {
        let partition = self.schemas_partition().ok_or(ErrorCode::UnknownTopicOrPartition)?;
        let led = self.led_at(partition)?;
        let mut known = self.schemas.led.lock();
        let is_old = known.read_at.is_some_and(|time| time.elapsed() > MAX_REGISTRY_AGE);
        if known.topic != Some(partition.topic) || (is_old && known.next < led.log.log_end()) {
            *known = Led { topic: Some(partition.topic), ..Led::default() };
        }
        known.next = known.next.max(led.log.log_start());
        while known.next < led.log.log_end() {
            let batches = led.log.read(known.next, READ_BYTES, true).map_err(|err| {
                self.report_failed_read(&led.replica, known.next, &err);
                ErrorCode::KafkaStorageError
            })?;
            self.failed_reads.remove(partition, known.next);
            let before = known.next;
            for batch in batches.iter().flat_map(|bytes| BatchView::all(bytes)) {
                let next = batch.last_offset().saturating_add(1);
                if next > known.next && !batch.attributes().is_control() {
                    apply(&mut known.registry, &batch);
                }
                known.next = next.max(known.next);
            }
            if known.next == before {
                break; // the last records were compacted away
            }
        }
        known.read_at = Some(Instant::now());
        let is_known = |id: &i32| {
            known.registry.contexts().iter().any(|context| known.registry.by_id(*id, &format!(":{context}:")).is_some())
        };
        Ok(ids.iter().filter(|id| !is_known(id)).copied().collect())
    }
}

/// Applies the records of a batch to the registry. Unreadable records are skipped.
fn apply(registry: &mut Registry, batch: &BatchView<'_>) {
    let Ok(records) = Records::of(batch, MAX_DECOMPRESSED_BATCH_BYTES) else { return };
    for record in records.iter().flatten() {
        if let Err(err) = registry.apply(record.key.unwrap_or_default(), record.value) {
            tracing::debug!(offset = record.offset, %err, "a record of {TOPIC} can't be read");
        }
    }
}
