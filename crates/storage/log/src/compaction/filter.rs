//! Decides which records a compaction keeps, like Kafka's `Cleaner.shouldRetainRecord` and `checkBatchRetention`.

use std::sync::Arc;

use record::{
    BatchView, KeyedRecord, MAX_DECOMPRESSED_BATCH_BYTES, Marker, RecompressError, Retained, Retention, retain,
};

use super::aborted::AbortedTransactions;
use super::key_map::KeyMap;
use super::order::CompactionOrder;

/// The rules of one pass, with the data that they depend on.
pub(super) struct Filter {
    /// The last offset of each key.
    map: KeyMap,
    /// The offset below which the map holds all keys.
    mapped_to: i64,
    aborted: AbortedTransactions,
    /// The end offset of the segments that may be compacted.
    end: i64,
    /// The time at which the pass began.
    now_ms: i64,
    keeps_tombstones: bool,
    /// The delete horizon for tombstones that get one in this pass.
    delete_horizon_ms: i64,
    /// The id of each idempotent producer with the base offset of its last batch, ordered by id.
    last_batches: Arc<[(i64, i64)]>,
}

impl Filter {
    pub(super) fn new(
        map: KeyMap,
        mapped_to: i64,
        aborted: AbortedTransactions,
        end: i64,
        order: &CompactionOrder,
    ) -> Self {
        Filter {
            map,
            mapped_to,
            aborted,
            end,
            now_ms: order.now_ms,
            keeps_tombstones: order.rules.keeps_tombstones,
            delete_horizon_ms: order.now_ms.saturating_add(order.rules.delete_retention_ms),
            last_batches: order.last_batches.clone(),
        }
    }

    pub(super) fn mapped_to(&self) -> i64 {
        self.mapped_to
    }

    /// Returns the part of a batch to keep. Also returns true if the batch has tombstones with a delete horizon.
    pub(super) fn retain(&self, batch: &BatchView<'_>) -> Result<(Retained, bool), RecompressError> {
        // The last batch always stays, perhaps without records. So a read from any offset below `end` finds a batch.
        let is_last = batch.last_offset() + 1 == self.end;
        let is_aborted = self.aborted.has(batch);
        if batch.base_offset() >= self.mapped_to {
            return Ok((Retained::Whole, false));
        }
        // Readers need the marker of an aborted transaction as long as they may find its records. So this pass removes
        // the records, and a later pass removes the marker: the shard forgets the transaction after this pass, so the
        // later pass does not find it in `aborted`. No reader needs the marker of a committed transaction.
        if batch.attributes().is_control() {
            let stays = is_last || is_aborted || (self.keeps_tombstones && Marker::commits_of(batch) == Some(false));
            return Ok((if stays { Retained::Whole } else { Retained::Nothing }, false));
        }
        let attributes = batch.attributes();
        let drops_tombstones =
            !self.keeps_tombstones && attributes.has_delete_horizon() && batch.base_timestamp() <= self.now_ms;
        // If the map does not cover the whole batch, older records with the key of one of its tombstones may still
        // exist. So the batch gets no delete horizon yet.
        let is_mapped_whole = batch.last_offset() < self.mapped_to;
        let retention = Retention {
            limit: MAX_DECOMPRESSED_BATCH_BYTES,
            keep_emptied: self.is_last_of_its_producer(batch) || is_last,
            delete_horizon_ms: is_mapped_whole.then_some(self.delete_horizon_ms),
        };
        let mut has_tombstones = false;
        let retained = retain(batch, &retention, |record| {
            let stays = !is_aborted && self.stays(record, drops_tombstones);
            has_tombstones |= stays && record.is_tombstone;
            stays
        });
        match retained {
            // The batch cannot be built, for example because it exceeds 2 GiB with another base timestamp. It stays
            // unchanged.
            Err(RecompressError::Build(_)) => Ok((Retained::Whole, false)),
            retained => Ok((retained?, has_tombstones && is_mapped_whole)),
        }
    }

    fn stays(&self, record: &KeyedRecord<'_>, drops_tombstones: bool) -> bool {
        if record.offset >= self.mapped_to {
            return true;
        }
        // Records without a key were written before the topic was compacted. No later record can replace them, so they
        // are removed.
        let Some(key) = record.key else { return false };
        let is_last = self.map.get(key).is_none_or(|last| record.offset >= last);
        is_last && !(record.is_tombstone && drops_tombstones)
    }

    /// Returns true if this is the last batch of its producer, which the producer's sequence depends on (KIP-98).
    fn is_last_of_its_producer(&self, batch: &BatchView<'_>) -> bool {
        let known = self.last_batches.binary_search_by_key(&batch.producer_id(), |(producer, _)| *producer);
        batch.producer_id() >= 0 && known.is_ok_and(|place| self.last_batches[place].1 == batch.base_offset())
    }
}
