//! The marker that ends a transaction in a partition (KIP-98).

use bytes::Bytes;

use crate::{BatchBuilder, BatchView, Records};

/// The versions of key and value, and the types of markers, as in Kafka's `ControlRecordType`.
const VERSION: i16 = 0;
const ABORT: i16 = 0;
const COMMIT: i16 = 1;

/// The maximum decompressed size of a control batch. A marker has a few bytes.
const MAX_CONTROL_BYTES: u64 = 64 * 1024;

/// A marker that ends a transaction.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Marker {
    /// The producer's id.
    pub producer_id: i64,
    /// The producer's epoch as of this marker.
    pub producer_epoch: i16,
    /// True if the transaction is committed, false if it is aborted.
    pub commits: bool,
    /// The epoch of the coordinator that ended the transaction.
    pub coordinator_epoch: i32,
}

impl Marker {
    /// Returns true if the marker with this key commits its transaction, and false if it aborts it. Returns `None` for
    /// control records of other types.
    pub fn commits(key: &[u8]) -> Option<bool> {
        match key.get(2..4).map(|kind| i16::from_be_bytes([kind[0], kind[1]])) {
            Some(ABORT) => Some(false),
            Some(COMMIT) => Some(true),
            _ => None,
        }
    }

    /// Like [`commits`](Self::commits), for a batch. Returns `None` if the batch is no marker.
    pub fn commits_of(batch: &BatchView<'_>) -> Option<bool> {
        batch.attributes().is_control().then(|| Marker::commits(&Marker::key_of(batch)?))?
    }

    /// Returns the version and the type in the key of a control batch.
    pub(crate) fn key_of(batch: &BatchView<'_>) -> Option<[u8; 4]> {
        let records = Records::of(batch, MAX_CONTROL_BYTES).ok()?;
        records.iter().next()?.ok()?.key?.first_chunk().copied()
    }

    /// Returns the marker as a control batch of one record.
    pub fn batch(&self, timestamp: i64) -> Bytes {
        let kind = if self.commits { COMMIT } else { ABORT };
        let key = [VERSION.to_be_bytes(), kind.to_be_bytes()].concat();
        let value = [&VERSION.to_be_bytes()[..], &self.coordinator_epoch.to_be_bytes()].concat();
        let batch = BatchBuilder::new().producer(self.producer_id, self.producer_epoch, -1).transactional().control();
        batch.record(timestamp, Some(&key), Some(&value)).build().expect("it has one small record")
    }
}
