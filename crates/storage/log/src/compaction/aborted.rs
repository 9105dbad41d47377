//! The aborted transactions of a log. Compaction removes their records, and then their markers.

use record::BatchHeader;

/// An aborted transaction in one partition.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct AbortedTransaction {
    /// The producer's id.
    pub producer_id: i64,
    /// The offset of the transaction's first record.
    pub first_offset: i64,
    /// The offset of the marker that ended the transaction.
    pub last_offset: i64,
}

impl AbortedTransaction {
    /// Returns true if the batch belongs to the transaction. The transaction's marker does, too.
    pub fn has(&self, batch: &BatchHeader) -> bool {
        let is_within = (self.first_offset..=self.last_offset).contains(&batch.base_offset());
        is_within && batch.producer_id() == self.producer_id && batch.attributes().is_transactional()
    }
}

/// The aborted transactions that a pass knows, ordered by producer and offset.
pub(super) struct AbortedTransactions(Vec<AbortedTransaction>);

impl AbortedTransactions {
    pub(super) fn new(transactions: &[AbortedTransaction]) -> Self {
        let mut transactions = transactions.to_vec();
        transactions.sort_unstable_by_key(|aborted| (aborted.producer_id, aborted.last_offset));
        AbortedTransactions(transactions)
    }

    /// Returns true if the batch belongs to an aborted transaction.
    pub(super) fn has(&self, batch: &BatchHeader) -> bool {
        let (producer_id, offset) = (batch.producer_id(), batch.base_offset());
        let next = self.0.partition_point(|aborted| (aborted.producer_id, aborted.last_offset) < (producer_id, offset));
        self.0.get(next).is_some_and(|aborted| aborted.has(batch))
    }

    /// Returns true if a transaction was aborted at or after the offset `from`.
    pub(super) fn any_after(&self, from: i64) -> bool {
        self.0.iter().any(|aborted| aborted.last_offset >= from)
    }
}
