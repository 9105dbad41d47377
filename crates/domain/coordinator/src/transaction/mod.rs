//! The rules of transactions, as in Kafka 4.4 (KIP-98, KIP-360, KIP-890). Each function takes the present state of a
//! transactional id, and returns the next one to write. `client_version` is the `transaction.version` that the client
//! uses, and not the version of an API.
//!
//! ```text
//!             partitions are added             the client commits it       its partitions know it
//!   Empty ───────────────────────▶ Ongoing ───────────────────▶ PrepareCommit ───────────────▶ CompleteCommit
//!                                     │ the client aborts it, time is up, or another producer begins
//!                                     └───────────────────────▶ PrepareAbort ────────────────▶ CompleteAbort
//! ```
//!
//! A client of `transaction.version` 2 gets a new epoch at the end of each transaction. So a delayed request of one
//! transaction can't affect the next. `tests.rs` checks all histories of a small model.

#[cfg(test)]
mod tests;

use std::collections::BTreeMap;

use model::ErrorCode;

use crate::store::{Producer, Transaction, TransactionStatus};

/// The first `transaction.version` in which each transaction has its own epoch.
pub const EPOCH_PER_TRANSACTION: i16 = 2;

const NO_EPOCH: i16 = -1;
const NO_PRODUCER: i64 = -1;

impl Transaction {
    /// Creates the state of a transactional id that a producer has just got. There is no transaction yet.
    fn empty(producer: Producer, timeout_ms: i32, now_ms: i64) -> Self {
        Transaction {
            producer,
            last_epoch: NO_EPOCH,
            previous_producer_id: NO_PRODUCER,
            next_producer_id: NO_PRODUCER,
            timeout_ms,
            status: TransactionStatus::Empty,
            partitions: BTreeMap::new(),
            updated_ms: now_ms,
            started_ms: -1,
            client_version: 0,
            number: -1,
        }
    }

    /// Returns true if the producer's id has no epoch left that a client may use. The greatest epoch is kept for
    /// fencing.
    fn is_exhausted(&self) -> bool {
        is_exhausted(self.producer.epoch)
    }

    /// Returns the PrepareCommit or PrepareAbort state: the outcome is decided, and the partitions must be told. A
    /// client may also end a transaction that has no partitions, and therefore no start time.
    fn prepared(&self, commits: bool, client_version: i16, now_ms: i64) -> Transaction {
        Transaction {
            status: if commits { TransactionStatus::PrepareCommit } else { TransactionStatus::PrepareAbort },
            started_ms: if self.partitions.is_empty() { now_ms } else { self.started_ms },
            updated_ms: now_ms,
            client_version,
            ..self.clone()
        }
    }

    /// Returns the state that begins the abort and fences the producer. Until another producer takes over the
    /// transactional id, the fenced producer may send its old epoch to get the new epoch (see [`init`]), and continue.
    fn fenced(&self, now_ms: i64) -> Transaction {
        let Producer { id, epoch } = self.producer;
        let producer = Producer { id, epoch: epoch.saturating_add(1) };
        // No client may have the greatest epoch.
        let last_epoch = if self.is_exhausted() { NO_EPOCH } else { epoch };
        Transaction { producer, last_epoch, ..self.prepared(false, self.client_version, now_ms) }
    }

    /// Returns the CompleteCommit or CompleteAbort state, for when all partitions have the transaction's marker.
    pub fn completed(&self, now_ms: i64) -> Transaction {
        let commits = self.status == TransactionStatus::PrepareCommit;
        let producer = match self.next_producer_id {
            NO_PRODUCER => self.producer,
            id => Producer { id, epoch: 0 },
        };
        Transaction {
            producer,
            previous_producer_id: self.producer.id,
            next_producer_id: NO_PRODUCER,
            status: if commits { TransactionStatus::CompleteCommit } else { TransactionStatus::CompleteAbort },
            partitions: BTreeMap::new(),
            updated_ms: now_ms,
            ..self.clone()
        }
    }

    /// Returns the state that begins the abort, if the transaction has timed out. A start time far in the future comes
    /// from a wrong clock, and is treated as a timeout too. Otherwise the transaction could block consumers until that
    /// time.
    pub fn timed_out(&self, now_ms: i64) -> Option<Transaction> {
        let is_over = now_ms.saturating_sub(self.started_ms).saturating_abs() > i64::from(self.timeout_ms);
        (self.status == TransactionStatus::Ongoing && is_over).then(|| self.fenced(now_ms))
    }

    /// Returns true if the transactional id was not used for `expiration_ms`, and can be forgotten.
    pub fn is_expired(&self, now_ms: i64, expiration_ms: i64) -> bool {
        let is_idle = self.status != TransactionStatus::Ongoing && !self.status.is_prepared();
        is_idle && self.updated_ms.saturating_add(expiration_ms) <= now_ms
    }
}

fn is_exhausted(epoch: i16) -> bool {
    epoch >= i16::MAX - 1
}

/// Returns true if the next step of the transactional id may need a new producer id.
pub fn needs_producer_id(current: Option<&Transaction>) -> bool {
    current.is_none_or(Transaction::is_exhausted)
}

/// InitProducerId: gives the transactional id to a new producer, or a new epoch to the `expected` producer. If
/// [`needs_producer_id`] returned true, `new_id` must be a producer id that was never used.
///
/// If a transaction is open, the returned state aborts it. Call the function again when the abort is complete.
///
/// # Errors
/// PRODUCER_FENCED if another producer has the transactional id; CONCURRENT_TRANSACTIONS while a transaction ends.
pub fn init(
    current: Option<&Transaction>,
    expected: Option<Producer>,
    timeout_ms: i32,
    new_id: i64,
    now_ms: i64,
) -> Result<Transaction, ErrorCode> {
    let Some(current) = current else {
        return Ok(Transaction::empty(Producer { id: new_id, epoch: 0 }, timeout_ms, now_ms));
    };
    // The client may repeat a request whose response was lost, or continue after its transaction was aborted.
    let is_repeated = expected.is_some_and(|expected| {
        let same_id = expected.id == current.producer.id
            || (expected.id == current.previous_producer_id && is_exhausted(expected.epoch));
        same_id && expected.epoch == current.last_epoch && current.last_epoch != NO_EPOCH
    });
    if expected.is_some_and(|expected| expected != current.producer) && !is_repeated {
        return Err(ErrorCode::ProducerFenced);
    }
    match current.status {
        TransactionStatus::PrepareCommit | TransactionStatus::PrepareAbort => Err(ErrorCode::ConcurrentTransactions),
        TransactionStatus::Ongoing => Ok(current.fenced(now_ms)),
        TransactionStatus::Empty | TransactionStatus::CompleteCommit | TransactionStatus::CompleteAbort => {
            let Producer { id, epoch } = current.producer;
            let producer = match (is_repeated, current.is_exhausted()) {
                (true, _) => current.producer,
                (false, true) => Producer { id: new_id, epoch: 0 },
                (false, false) => Producer { id, epoch: epoch + 1 },
            };
            let last_epoch =
                if is_repeated { current.last_epoch } else { expected.map_or(NO_EPOCH, |producer| producer.epoch) };
            Ok(Transaction {
                last_epoch,
                previous_producer_id: id,
                client_version: current.client_version,
                ..Transaction::empty(producer, timeout_ms, now_ms)
            })
        }
    }
}

/// Returns the state of a transactional id, if this producer owns the id and its last transaction is not being
/// committed or aborted.
fn of_producer(current: Option<&Transaction>, producer: Producer) -> Result<&Transaction, ErrorCode> {
    let current = current.filter(|current| current.producer.id == producer.id);
    let current = current.ok_or(ErrorCode::InvalidProducerIdMapping)?;
    if current.producer.epoch != producer.epoch {
        return Err(ErrorCode::ProducerFenced);
    }
    if current.status.is_prepared() {
        return Err(ErrorCode::ConcurrentTransactions);
    }
    Ok(current)
}

/// AddPartitionsToTxn: adds partitions to the transaction, and begins one if none is open. Returns `None` if the open
/// transaction already has all these partitions.
///
/// # Errors
/// INVALID_PRODUCER_ID_MAPPING or PRODUCER_FENCED if another producer has the transactional id; CONCURRENT_TRANSACTIONS
/// while a transaction ends.
pub fn add(
    current: Option<&Transaction>,
    producer: Producer,
    partitions: &[(String, i32)],
    client_version: i16,
    now_ms: i64,
) -> Result<Option<Transaction>, ErrorCode> {
    let current = of_producer(current, producer)?;
    let is_open = current.status == TransactionStatus::Ongoing;
    if is_open && partitions.iter().all(|(topic, partition)| current.has(topic, *partition)) {
        return Ok(None);
    }
    let mut next = Transaction {
        status: TransactionStatus::Ongoing,
        started_ms: if is_open { current.started_ms } else { now_ms },
        updated_ms: now_ms,
        client_version,
        ..current.clone()
    };
    for (topic, partition) in partitions {
        next.partitions.entry(topic.clone()).or_default().insert(*partition);
    }
    Ok(Some(next))
}

/// Checks that the producer's open transaction has these partitions.
///
/// # Errors
/// Those of [`add`]; TRANSACTION_ABORTABLE if no transaction is open, or if it lacks a partition.
pub fn verify(
    current: Option<&Transaction>,
    producer: Producer,
    partitions: &[(String, i32)],
) -> Result<(), ErrorCode> {
    let current = of_producer(current, producer)?;
    let has_all = partitions.iter().all(|(topic, partition)| current.has(topic, *partition));
    let is_open = current.status == TransactionStatus::Ongoing;
    if is_open && has_all { Ok(()) } else { Err(ErrorCode::TransactionAbortable) }
}

/// EndTxn: decides the outcome of the transaction. Returns `None` if the same request was answered before. `new_id` is as
/// for [`init`].
///
/// # Errors
/// Those of [`add`]; PRODUCER_FENCED for a commit after the transaction's timeout; INVALID_TXN_STATE if no transaction
/// is open, or if the last transaction ended with the opposite outcome.
pub fn end(
    current: Option<&Transaction>,
    producer: Producer,
    commits: bool,
    client_version: i16,
    new_id: i64,
    now_ms: i64,
) -> Result<Option<Transaction>, ErrorCode> {
    use TransactionStatus::*;

    let current = current.ok_or(ErrorCode::InvalidProducerIdMapping)?;
    let changes_epoch = client_version >= EPOCH_PER_TRANSACTION;
    // The response brings the client a new epoch, or a new producer id. A client that still sends the old one has missed the
    // response, and repeats its request.
    let has_new_epoch =
        current.producer.id == producer.id && producer.epoch.checked_add(1) == Some(current.producer.epoch);
    let has_new_id =
        current.previous_producer_id == producer.id && producer.epoch == i16::MAX - 1 && current.producer.epoch == 0;
    let is_repeated = changes_epoch
        && match current.status {
            Empty | Ongoing => false,
            PrepareCommit | PrepareAbort => has_new_epoch,
            CompleteCommit | CompleteAbort => has_new_epoch || has_new_id,
        };
    if current.producer.id != producer.id && !is_repeated {
        return Err(ErrorCode::InvalidProducerIdMapping);
    }
    // While a transaction ends, `current` has the new epoch already, but the client can't know it yet.
    let is_current = current.producer.epoch == producer.epoch && !(changes_epoch && current.status.is_prepared());
    if !is_current && !is_repeated {
        return Err(ErrorCode::ProducerFenced);
    }
    match (current.status, commits) {
        (PrepareCommit, true) | (PrepareAbort, false) => Err(ErrorCode::ConcurrentTransactions),
        (CompleteCommit, true) | (CompleteAbort, false) if is_repeated || !changes_epoch => Ok(None),
        // The coordinator has aborted the transaction because it timed out. Kafka Streams begins a new transaction
        // after PRODUCER_FENCED, but gives up after INVALID_TXN_STATE (KAFKA-20785).
        (PrepareAbort | CompleteAbort, true) if is_repeated => Err(ErrorCode::ProducerFenced),
        // A client that is not sure if it has added a partition aborts, and gets a new epoch.
        (Empty | CompleteCommit | CompleteAbort, false) if changes_epoch && !is_repeated => {
            Ok(Some(ended(current, false, client_version, new_id, now_ms)))
        }
        (Ongoing, _) => Ok(Some(ended(current, commits, client_version, new_id, now_ms))),
        _ => Err(ErrorCode::InvalidTxnState),
    }
}

/// Returns the state in which the outcome is decided. From `transaction.version` 2 on, the producer gets a new epoch.
fn ended(current: &Transaction, commits: bool, client_version: i16, new_id: i64, now_ms: i64) -> Transaction {
    let prepared = current.prepared(commits, client_version, now_ms);
    if client_version < EPOCH_PER_TRANSACTION {
        return prepared;
    }
    let Producer { id, epoch } = current.producer;
    Transaction {
        producer: Producer { id, epoch: epoch.saturating_add(1) },
        last_epoch: epoch,
        next_producer_id: if current.is_exhausted() { new_id } else { NO_PRODUCER },
        ..prepared
    }
}
