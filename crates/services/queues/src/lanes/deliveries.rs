//! Reads from a lane's log which records it has delivered, and settles them.

use std::sync::Arc;

use log::{LogError, ReadRange};
use model::{ErrorCode, Verdict};
use record::{BatchView, MAX_DECOMPRESSED_BATCH_BYTES, Records};

use crate::lanes::lane::Lane;
use crate::lanes::reference::{ClientTag, Reference};
use crate::service::Queues;

/// The maximum number of bytes of references that are read at once.
const READ_BYTES: usize = 1 << 20;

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

impl Lane {
    /// Applies a verdict to delivered records.
    pub(super) async fn settle(
        &self,
        service: &Arc<Queues>,
        deliveries: &[Delivery],
        verdict: Verdict,
    ) -> Result<(), ErrorCode> {
        let references: Vec<Reference> = deliveries.iter().map(|delivery| delivery.reference).collect();
        service.settle(&self.queue, &self.member, &references, verdict, None).await
    }

    /// Reads the references in a range of lane offsets. Omits records that were released before the consumer got later
    /// ones, because a commit of a later offset must not acknowledge them.
    pub(super) async fn deliveries(&self, service: &Queues, from: i64, to: i64) -> Result<Vec<Delivery>, ErrorCode> {
        let mut retained: Vec<Delivery> = Vec::new();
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
                        retained.truncate(retained.partition_point(|delivery| delivery.offset < position));
                    }
                    if let Some(reference) = record.value.and_then(Reference::decode) {
                        retained.push(Delivery { offset: record.offset, reference, client });
                    }
                }
            }
            if next == before {
                return Err(ErrorCode::UnknownServerError); // nothing may count as done that was not read
            }
        }
        Ok(retained)
    }
}
