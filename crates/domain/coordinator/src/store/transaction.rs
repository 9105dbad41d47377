//! A transactional id with its last transaction, as its record describes them.

use std::collections::{BTreeMap, BTreeSet};

/// The id and the epoch of a producer.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Producer {
    /// The producer's id.
    pub id: i64,
    /// The producer's epoch. A greater epoch fences the producers before it.
    pub epoch: i16,
}

/// The status of a transactional id. The numbers are Kafka's, and are stored.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
#[repr(i8)]
pub enum TransactionStatus {
    /// There was no transaction yet since the producer was initialized.
    Empty = 0,
    /// A transaction has partitions.
    Ongoing = 1,
    /// The transaction is committed. Its partitions may not know it yet.
    PrepareCommit = 2,
    /// The transaction is aborted. Its partitions may not know it yet.
    PrepareAbort = 3,
    /// The transaction is committed, and all its partitions know it.
    CompleteCommit = 4,
    /// The transaction is aborted, and all its partitions know it.
    CompleteAbort = 5,
}

impl TransactionStatus {
    /// All statuses.
    pub const ALL: [TransactionStatus; 6] = [
        TransactionStatus::Empty,
        TransactionStatus::Ongoing,
        TransactionStatus::PrepareCommit,
        TransactionStatus::PrepareAbort,
        TransactionStatus::CompleteCommit,
        TransactionStatus::CompleteAbort,
    ];

    /// Returns Kafka's name for the status.
    pub fn name(self) -> &'static str {
        match self {
            TransactionStatus::Empty => "Empty",
            TransactionStatus::Ongoing => "Ongoing",
            TransactionStatus::PrepareCommit => "PrepareCommit",
            TransactionStatus::PrepareAbort => "PrepareAbort",
            TransactionStatus::CompleteCommit => "CompleteCommit",
            TransactionStatus::CompleteAbort => "CompleteAbort",
        }
    }

    /// Returns true if the transaction's outcome is known, but perhaps not to its partitions.
    pub fn is_prepared(self) -> bool {
        matches!(self, TransactionStatus::PrepareCommit | TransactionStatus::PrepareAbort)
    }
}

/// A transactional id with its last transaction.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Transaction {
    /// The producer that may use the transactional id.
    pub producer: Producer,
    /// The producer's previous epoch, if the same client may not have learned the current epoch yet. Otherwise -1.
    pub last_epoch: i16,
    /// The producer id of the last transaction, or -1.
    pub previous_producer_id: i64,
    /// The producer id to use after this transaction, if the current id has run out of epochs. Otherwise -1.
    pub next_producer_id: i64,
    /// The time after which an open transaction is aborted.
    pub timeout_ms: i32,
    /// The status of the last transaction.
    pub status: TransactionStatus,
    /// The partitions that must get the transaction's commit or abort marker, by topic.
    pub partitions: BTreeMap<String, BTreeSet<i32>>,
    /// The time of the last change.
    pub updated_ms: i64,
    /// The time at which the last transaction began, or -1.
    pub started_ms: i64,
    /// The `transaction.version` that the client uses. From version 2 on, each transaction has its own epoch.
    pub client_version: i16,
    /// The number of the last transaction: the offset of its first record in `__transaction_state`. So each transaction
    /// of a producer has a higher number than the previous one. Partitions use the number to tell transactions apart.
    pub number: i64,
}

impl Transaction {
    /// Returns the number of partitions.
    pub fn partition_count(&self) -> usize {
        self.partitions.values().map(BTreeSet::len).sum()
    }

    /// Returns true if the partition is part of the transaction.
    pub fn has(&self, topic: &str, partition: i32) -> bool {
        self.partitions.get(topic).is_some_and(|partitions| partitions.contains(&partition))
    }
}
