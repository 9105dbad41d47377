//! A lane: one partition of a queue. It delivers the records of another topic, the source, through a share group. Its
//! log has only references to these records.

use std::collections::VecDeque;
use std::sync::atomic::{AtomicI64, Ordering};
use std::sync::{Arc, MutexGuard};

use controller::TopicImage;
use log::{LogError, ReadRange};
use model::ErrorCode;
use node::LedPartition;
use partitions::source_of;
use record::{BatchView, MAX_DECOMPRESSED_BATCH_BYTES, Records};
use share::Verdict;
use tokio::sync::{Mutex, Notify};
use tokio::time::Instant;

use crate::lanes::reference::{ClientTag, Reference};
use crate::service::Queues;

/// The maximum number of bytes of references that are read at once.
const READ_BYTES: usize = 1 << 20;

/// A lane at its leader.
pub(super) struct Lane {
    /// The name of the queue, and of its share group.
    pub(super) queue: Arc<str>,
    /// The lane's member id in the share group.
    pub(super) member: Arc<str>,
    pub(super) source: String,
    pub(super) partition: LedPartition,
    /// Each fetch and commit holds this lock until it ends, so they run one at a time.
    pub(super) turn: Mutex<()>,
    /// See [`Lane::acknowledged`]. Changed only during a turn.
    pub(super) acknowledged: AtomicI64,
    /// Only ever locked briefly, because fetches from the consumer's other lanes read it too.
    held: model::Mutex<Held>,
    /// Notified when records are acknowledged, which frees prefetch capacity.
    pub(super) committed: Notify,
}

/// The unacknowledged records that a lane has delivered to its consumer.
#[derive(Default)]
pub(super) struct Held {
    /// The id of the consumer's connection.
    pub(super) connection: Option<u64>,
    /// The lane offset of each record, and the time at which its lock expires.
    pub(super) records: VecDeque<(i64, Instant)>,
}

/// A reference in a lane's log.
pub(super) struct Delivery {
    /// The lane offset.
    pub(super) offset: i64,
    reference: Reference,
    /// The client that fetched the record, if the log says so.
    client: Option<ClientTag>,
}

impl Delivery {
    /// Returns false if another client is known to have fetched the record.
    pub(super) fn may_be_acknowledged_by(&self, committer: Option<ClientTag>) -> bool {
        self.client.zip(committer).is_none_or(|(fetcher, committer)| fetcher == committer)
    }
}

impl Held {
    /// Returns the number of records that `connection` holds with unexpired locks. This is 0 if another connection
    /// holds the lane's records.
    pub(super) fn count_of(&self, connection: u64, now: Instant) -> usize {
        if self.connection == Some(connection) {
            self.records.iter().filter(|(_, until)| *until > now).count()
        } else {
            0
        }
    }
}

impl Lane {
    pub(super) fn new(queue: &TopicImage, partition: LedPartition) -> Self {
        Lane {
            queue: queue.name.as_str().into(),
            member: format!("lane-{}", partition.id.index).into(),
            source: source_of(queue).unwrap_or_default().to_owned(),
            turn: Mutex::new(()),
            acknowledged: AtomicI64::new(0),
            partition,
            held: model::Mutex::default(),
            committed: Notify::new(),
        }
    }

    /// Returns the first offset of the lane, and its end.
    pub(super) fn bounds(&self) -> (i64, i64) {
        (self.partition.log.log_start(), self.partition.log.log_end())
    }

    /// Returns the lane offset before which no record waits for an acknowledgement. A new leader begins at the log start.
    pub(super) fn acknowledged(&self) -> i64 {
        self.acknowledged.load(Ordering::Acquire).max(self.partition.log.log_start())
    }

    pub fn held(&self) -> MutexGuard<'_, Held> {
        self.held.lock()
    }

    /// Applies a verdict to delivered records.
    pub(super) async fn settle(
        &self,
        service: &Arc<Queues>,
        deliveries: &[Delivery],
        verdict: Verdict,
    ) -> Result<(), ErrorCode> {
        let references: Vec<Reference> = deliveries.iter().map(|delivery| delivery.reference).collect();
        service.settle(&self.queue, &self.member, &references, verdict).await
    }

    /// Reads the references in a range of lane offsets. Omits records that were released before the consumer got later
    /// ones, because a commit of a later offset must not acknowledge them.
    pub async fn deliveries(&self, service: &Queues, from: i64, to: i64) -> Result<Vec<Delivery>, ErrorCode> {
        let mut kept: Vec<Delivery> = Vec::new();
        let mut next = from;
        while next < to {
            // Retention may delete the oldest references at any time.
            let range = ReadRange { from: next, to, max_bytes: READ_BYTES as u64, min_one_batch: true, may_wait: true };
            let read = match self.partition.log.read_range(&range) {
                Err(LogError::OffsetOutOfRange { start, .. }) if next < start => {
                    next = start;
                    continue;
                }
                read => {
                    read.map_err(|err| service.partitions.report_failed_read(&self.partition.replica, next, &err))?
                }
            };
            service.partitions.failed_reads.remove(self.partition.id, next);
            let before = next;
            for batch in read.iter().flat_map(|bytes| BatchView::all(bytes)) {
                next = batch.head().last_offset() + 1;
                let mut client = None;
                for record in &Records::of(&batch, MAX_DECOMPRESSED_BATCH_BYTES).map_err(|err| err.code())? {
                    let record = record.map_err(|err| err.code())?;
                    client = client.or_else(|| ClientTag::decode(&record));
                    if !(from..to).contains(&record.offset) {
                        continue;
                    }
                    // A key holds the consumer's fetch offset at that time. All earlier references at or after that
                    // offset were released.
                    let position = record.key.and_then(|key| Some(i64::from_be_bytes(key.try_into().ok()?)));
                    if let Some(position) = position {
                        kept.truncate(kept.partition_point(|delivery| delivery.offset < position));
                    }
                    if let Some(reference) = record.value.and_then(Reference::decode) {
                        kept.push(Delivery { offset: record.offset, reference, client });
                    }
                }
            }
            if next == before {
                return Err(ErrorCode::UnknownServerError); // nothing may count as done that was not read
            }
        }
        Ok(kept)
    }
}
