//! Finding the batches of aborted transactions in a response (KIP-98).

use std::collections::BTreeSet;

use record::BatchHeader;
use wire::messages::fetch_response::AbortedTransaction;

/// Walks through the aborted transactions of a response, along with its batches.
pub(super) struct AbortedBatches<'a> {
    /// The aborted transactions that begin after the last batch seen, sorted by first offset.
    ahead: &'a [AbortedTransaction],
    /// The producers whose aborted transaction has begun, and whose marker has not come yet.
    open: BTreeSet<i64>,
}

impl<'a> AbortedBatches<'a> {
    /// Starts before the first batch. The transactions are sorted by first offset.
    pub(super) fn new(transactions: &'a [AbortedTransaction]) -> Self {
        AbortedBatches { ahead: transactions, open: BTreeSet::new() }
    }

    /// Returns true if the batch belongs to an aborted transaction. The caller passes all batches, in order, because a
    /// marker ends the transaction of its producer.
    pub(super) fn contains(&mut self, batch: &BatchHeader) -> bool {
        let begun = self.ahead.partition_point(|transaction| transaction.first_offset <= batch.last_offset());
        let (begun, ahead) = self.ahead.split_at(begun);
        self.open.extend(begun.iter().map(|transaction| transaction.producer_id.0));
        self.ahead = ahead;
        if batch.attributes().is_control() {
            self.open.remove(&batch.producer_id());
            return false;
        }
        batch.attributes().is_transactional() && self.open.contains(&batch.producer_id())
    }
}
