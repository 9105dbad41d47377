//! Acquires and decodes records for a lane, which is one partition of a queue. This code runs on the leader of the
//! source topic's partitions.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use futures::future::try_join_all;
use model::{ErrorCode, PartitionId, Verdict};
use partitions::WorkerKey;
use record::{BatchError, BatchView, Header, MAX_DECOMPRESSED_BATCH_BYTES, Records};
use serde::{Deserialize, Serialize};
use serde_bytes::ByteBuf;
use tokio::time::Instant;

use crate::lanes::reference::Reference;
use crate::service::Queues;
use crate::shares::acquire::Taken;
use crate::shares::fetch::ShareFetch;
use crate::shares::sessions::Member;
use crate::shares::workers::Worker;

/// The maximum number of bytes that a lane takes at once.
const TAKE_BYTES: usize = 1 << 20;

/// The header with a record's delivery count, including the current delivery.
pub(super) const ATTEMPT: &str = "queue.attempt";

/// A record that a lane has taken. Sent between brokers: see [`Order`](super::source::Order).
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct Message {
    partition: PartitionId,
    offset: i64,
    pub(crate) deliveries: i16,
    pub(super) timestamp: i64,
    #[serde(with = "serde_bytes")]
    pub(super) key: Option<Vec<u8>>,
    #[serde(with = "serde_bytes")]
    pub(super) value: Option<Vec<u8>>,
    pub(super) headers: Vec<(ByteBuf, Option<ByteBuf>)>,
    /// The group's state epoch in the partition. Earlier versions do not send it.
    #[serde(default)]
    pub(crate) state_epoch: Option<i32>,
    /// See [`Reference::log_epoch`]. Earlier versions do not send it.
    #[serde(default)]
    log_epoch: Option<i32>,
}

impl Message {
    pub(crate) fn to_queue_message(&self) -> push_queue::Message {
        let headers = self.headers.iter().map(|(key, value)| (&key[..], value.as_ref().map_or(&[][..], |it| it)));
        let attempt = self.deliveries.to_string();
        let headers = headers.chain([(ATTEMPT.as_bytes(), attempt.as_bytes())]);
        let [key, value] = [&self.key, &self.value].map(|it| it.as_deref().unwrap_or_default());
        push_queue::Message::new(self.timestamp, key, value, headers)
    }

    pub(crate) fn reference(&self) -> Reference {
        Reference { partition: self.partition, offset: self.offset, log_epoch: self.log_epoch }
    }
}

/// The records of a partition that a lane has acquired.
#[derive(Default)]
struct Decoded {
    messages: Vec<Message>,
    /// The offsets without a record, which compaction has removed.
    gaps: Vec<i64>,
    /// The offsets in corrupt or unreadable batches, and the reason.
    corrupt: Vec<i64>,
    reason: Option<(ErrorCode, String)>,
}

impl Queues {
    /// Acquires records in partitions that this broker leads. Returns at once if there are none. With
    /// `reports_loading`, fails with [`ErrorCode::OffsetNotAvailable`] if some are on their way from the bucket.
    pub(super) async fn take_local(
        self: &Arc<Self>,
        member: &Member,
        partitions: Vec<PartitionId>,
        max_records: usize,
        worker: Worker,
        turn: WorkerKey,
        reports_loading: bool,
    ) -> Result<Vec<Message>, ErrorCode> {
        let settings = self.shares.settings_of(self, &member.group);
        let fetch = ShareFetch {
            min_bytes: 0,
            partitions,
            max_bytes: TAKE_BYTES,
            max_records: i64::try_from(max_records).unwrap_or(i64::MAX),
            whole_batches: false,
            deadline: Instant::now(),
            worker,
            disconnected: None,
        };
        let mut last_error = Ok(());
        // Fetches again if all acquired offsets were gaps left by compaction, or corrupt.
        loop {
            let mut messages = Vec::new();
            let mut may_have_more = false;
            for (partition, taken) in self.share_fetch(member, &settings, &fetch, turn).await {
                let taken = match taken {
                    Ok(taken) => taken,
                    Err(reason) => {
                        last_error = Err(reason); // records of other partitions are locked already, and must be delivered
                        continue;
                    }
                };
                if taken.is_loading && reports_loading {
                    last_error = Err(ErrorCode::OffsetNotAvailable);
                }
                let decoded = decode(partition, &taken);
                if let (Some((code, reason)), Some(first)) = (decoded.reason, decoded.corrupt.first()) {
                    self.partitions.report_unreadable(partition, *first, *first, &reason);
                    last_error = Err(code);
                }
                may_have_more |= !decoded.gaps.is_empty();
                messages.extend(decoded.messages);
                for (offsets, verdict) in [(&decoded.gaps, Verdict::Gap), (&decoded.corrupt, Verdict::Undelivered)] {
                    if !offsets.is_empty() {
                        let records =
                            offsets.iter().map(|&offset| Reference { partition, offset, log_epoch: None }).collect();
                        self.settle_local(member, records, verdict, None).await?;
                    }
                }
                if !decoded.corrupt.is_empty() {
                    let shared = self.share_partition(&member.group, partition, &settings).await?;
                    may_have_more |= shared.put_off(&decoded.corrupt, self.shares.now(), &settings);
                }
            }
            if !messages.is_empty() {
                return Ok(messages);
            }
            if !may_have_more {
                return last_error.map(|()| messages);
            }
        }
    }

    /// Returns taken records when their delivery counts are durable, and otherwise gives them back.
    pub(super) async fn save_counts(
        self: &Arc<Self>,
        member: &Member,
        messages: Vec<Message>,
    ) -> Result<Vec<Message>, ErrorCode> {
        let settings = self.shares.settings_of(self, &member.group);
        let partitions: BTreeSet<PartitionId> = messages.iter().map(|message| message.partition).collect();
        let settings = &settings;
        let save = |id| async move { self.share_partition(&member.group, id, settings).await?.save_counts(self).await };
        if let Err(error) = try_join_all(partitions.into_iter().map(save)).await {
            let records = messages.iter().map(Message::reference).collect();
            self.settle_local(member, records, Verdict::Undelivered, None).await?;
            return Err(error);
        }
        Ok(messages)
    }
}

/// Decodes the acquired records of a partition.
fn decode(partition: PartitionId, taken: &Taken) -> Decoded {
    let mut decoded = Decoded::default();
    let acquired = taken.acquired.iter().flat_map(|run| (run.first..=run.last).map(|at| (at, run.deliveries)));
    let mut acquired: BTreeMap<i64, i16> = acquired.collect();
    let mut copies = Vec::with_capacity(taken.records.len());
    for chunk in &taken.records {
        match chunk.read() {
            Ok(bytes) => copies.push(bytes),
            // The next attempt acquires only the records before the unreadable position.
            Err(reason) => {
                let reason = Some((ErrorCode::KafkaStorageError, reason.to_string()));
                return Decoded { corrupt: acquired.into_keys().collect(), reason, ..decoded };
            }
        }
    }
    for batch in copies.iter().flat_map(|bytes| BatchView::all(bytes)) {
        let after_batch = acquired.split_off(&(batch.head().last_offset() + 1));
        let mut in_batch = std::mem::replace(&mut acquired, after_batch);
        match decode_batch(partition, taken, &batch, &mut in_batch) {
            Ok(messages) => {
                decoded.messages.extend(messages);
                decoded.gaps.extend(in_batch.into_keys());
            }
            Err(reason) => {
                decoded.corrupt.extend(in_batch.into_keys());
                decoded.reason = Some((ErrorCode::CorruptMessage, reason.to_string()));
            }
        }
    }
    decoded
}

/// Returns the records of a batch whose offsets are in `acquired`, and removes these offsets from `acquired`. Verifies
/// the CRC first, because the lane's consumer gets the records in a new batch, whose checksum would hide any
/// corruption.
fn decode_batch(
    partition: PartitionId,
    taken: &Taken,
    batch: &BatchView<'_>,
    acquired: &mut BTreeMap<i64, i16>,
) -> Result<Vec<Message>, BatchError> {
    batch.verify_crc()?;
    let mut messages = Vec::new();
    let header = |header: Header<'_>| (ByteBuf::from(header.key), header.value.map(ByteBuf::from));
    for record in &Records::of(batch, MAX_DECOMPRESSED_BATCH_BYTES)? {
        let record = record?;
        let Some(deliveries) = acquired.remove(&record.offset) else { continue };
        messages.push(Message {
            partition,
            offset: record.offset,
            deliveries,
            timestamp: record.timestamp,
            key: record.key.map(<[u8]>::to_vec),
            value: record.value.map(<[u8]>::to_vec),
            headers: record.headers.iter().map(header).collect(),
            state_epoch: Some(taken.state_epoch),
            log_epoch: taken.log_epoch,
        });
    }
    Ok(messages)
}
