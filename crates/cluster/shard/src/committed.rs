//! Reads partitions for consumers with `read_committed`.

use std::collections::BTreeMap;

use log::{AbortedTransaction, Fetched, LogError, ReadRange};

use crate::partition::Partition;
use crate::transactions::OpenTransaction;

/// The records of a partition for a consumer with `read_committed`.
#[derive(Debug)]
pub struct Committed {
    /// The batches before the last stable offset.
    pub fetched: Fetched,
    /// The last stable offset: the first offset of an open transaction, or the log end.
    pub last_stable: i64,
    /// The aborted transactions that have records in these batches or after them.
    pub aborted: Vec<AbortedTransaction>,
}

impl Partition {
    /// Returns the last stable offset: all transactions before it have ended. It is never before the log start, even if
    /// a client has deleted records of an open transaction.
    pub fn last_stable(&self) -> i64 {
        // The log end is read first: a transaction that begins later cannot start below that offset.
        let log_end = self.log.log_end();
        self.first_unstable_offset().max(self.log.log_start()).min(log_end)
    }

    /// Returns the open transaction of a producer.
    pub fn open_transaction(&self, producer_id: i64) -> Option<OpenTransaction> {
        // Without open transactions, as in most partitions, no lock is taken.
        if self.first_unstable_offset() == i64::MAX { None } else { self.transactions().of(producer_id) }
    }

    /// Returns the open transactions by producer id.
    pub fn open_transactions(&self) -> BTreeMap<i64, OpenTransaction> {
        self.transactions().open().clone()
    }

    /// Reads batches like [`PartitionLog::fetch`](log::PartitionLog::fetch), for a consumer with `read_committed`: only
    /// those before the last stable offset, whatever `range.to` is.
    pub fn fetch_committed(&self, range: &ReadRange) -> Result<Committed, LogError> {
        loop {
            let cleaned_to = self.log.cleaned_to();
            let last_stable = self.last_stable();
            let fetched = self.log.fetch(&ReadRange { to: last_stable, ..*range })?;
            let transactions = self.transactions();
            let first = transactions.aborted().partition_point(|aborted| aborted.last_offset < range.from);
            let aborted = transactions.aborted()[first..].iter().filter(|aborted| aborted.first_offset < last_stable);
            let aborted = aborted.copied().collect();
            // Retry if a compaction finished during the read: the shard may then have forgotten aborted transactions
            // whose records were just read.
            if self.log.cleaned_to() == cleaned_to {
                return Ok(Committed { fetched, last_stable, aborted });
            }
        }
    }
}
