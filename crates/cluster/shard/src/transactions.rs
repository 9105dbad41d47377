//! The transactions of one partition.
//!
//! Consumers with `read_committed` see no record from the first open transaction on. The records of an aborted
//! transaction stay in the log. Fetch responses name the transaction, so that these consumers skip its records.
//!
//! A transaction spans partitions of many shards. The coordinator adds a partition to the transaction before the first
//! record is appended to that partition, and sends the partition a marker when the transaction has ended. Each message
//! may be late or duplicated. The transaction's *number* identifies the transaction that a message belongs to. The
//! number grows with each transaction of a producer:
//!
//! * A record joins the producer's open transaction. If none is open, the record begins one, but only if its number is
//!   greater than that of the last transaction that ended in this partition.
//! * A marker does not end a transaction with a greater number than its own.
//!
//! So no late record can begin a transaction that would never end.

use std::collections::BTreeMap;

use log::AbortedTransaction;
use serde::{Deserialize, Serialize};

/// The number of all transactions that a mirror has copied. No coordinator of this cluster knows them.
pub(crate) const COPIED: i64 = i64::MIN;

/// An open transaction in one partition. Manifests and Raft entries hold the field names of this type and the next.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct OpenTransaction {
    /// The producer's epoch.
    pub epoch: i16,
    /// The transaction's number.
    pub number: i64,
    /// The offset of the transaction's first record.
    pub first_offset: i64,
}

/// The transactions of one partition.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Transactions {
    /// The open transactions by the producer's id.
    open: BTreeMap<i64, OpenTransaction>,
    /// The aborted transactions whose records may still be in the log, ordered by the offset of their markers.
    #[serde(with = "as_tuples")]
    aborted: Vec<AbortedTransaction>,
}

impl Transactions {
    /// Returns the offset before which every transaction has ended, or `i64::MAX` if none is open.
    pub(crate) fn first_unstable_offset(&self) -> i64 {
        self.open.values().map(|open| open.first_offset).min().unwrap_or(i64::MAX)
    }

    pub(crate) fn of(&self, producer_id: i64) -> Option<OpenTransaction> {
        self.open.get(&producer_id).copied()
    }

    pub(crate) fn open(&self) -> &BTreeMap<i64, OpenTransaction> {
        &self.open
    }

    /// Ends the open transactions that a mirror has copied, as if they were committed.
    pub(crate) fn forget_copied(&mut self) {
        self.open.retain(|_, open| open.number != COPIED);
    }

    pub(crate) fn begin(&mut self, producer_id: i64, begun: OpenTransaction) {
        self.open.insert(producer_id, begun);
    }

    /// Ends a producer's open transaction, unless that transaction's number is greater than `number`. `last_offset` is
    /// the offset of the marker.
    pub(crate) fn end(&mut self, producer_id: i64, number: i64, commits: bool, last_offset: i64) {
        let open = self.open.get(&producer_id).filter(|open| open.number <= number).copied();
        if let Some(OpenTransaction { first_offset, .. }) = open {
            self.open.remove(&producer_id);
            if !commits {
                self.aborted.push(AbortedTransaction { producer_id, first_offset, last_offset });
            }
        }
    }

    pub(crate) fn aborted(&self) -> &[AbortedTransaction] {
        &self.aborted
    }

    /// Returns the aborted transactions whose markers are below an offset.
    pub(crate) fn aborted_below(&self, offset: i64) -> &[AbortedTransaction] {
        &self.aborted[..self.aborted.partition_point(|aborted| aborted.last_offset < offset)]
    }

    /// Replaces the aborted transactions whose markers are below an offset.
    pub(crate) fn replace_aborted_below(&mut self, offset: i64, aborted: Vec<AbortedTransaction>) {
        self.aborted.splice(..self.aborted_below(offset).len(), aborted);
    }

    /// Forgets the aborted transactions whose records are no longer in the log.
    pub(crate) fn forget_aborted_below(&mut self, offset: i64) {
        self.replace_aborted_below(offset, Vec::new());
    }
}

/// Serializes aborted transactions without the names of their fields, since there may be many.
pub(crate) mod as_tuples {
    use log::AbortedTransaction;
    use serde::{Deserialize, Deserializer, Serializer};

    pub(crate) fn serialize<S: Serializer>(aborted: &[AbortedTransaction], to: S) -> Result<S::Ok, S::Error> {
        to.collect_seq(aborted.iter().map(|it| (it.producer_id, it.first_offset, it.last_offset)))
    }

    pub(crate) fn deserialize<'de, D: Deserializer<'de>>(from: D) -> Result<Vec<AbortedTransaction>, D::Error> {
        let aborted = Vec::<(i64, i64, i64)>::deserialize(from)?.into_iter();
        let aborted = aborted.map(|(producer_id, first_offset, last_offset)| AbortedTransaction {
            producer_id,
            first_offset,
            last_offset,
        });
        Ok(aborted.collect())
    }
}
