//! A history, sorted by partition, by value and by transaction. The checks read it.

use std::collections::{BTreeMap, BTreeSet};

use super::{Event, History, Partition, Transaction, Value};

/// The combined knowledge of all clients.
#[derive(Debug, Default)]
pub(super) struct View {
    /// The known offsets of each partition, with the values acknowledged or polled there. A correct log has one value
    /// at each offset.
    pub(super) logs: BTreeMap<Partition, BTreeMap<i64, BTreeSet<Value>>>,
    /// Every value that was sent or seen.
    pub(super) values: BTreeMap<Value, ValueHistory>,
    /// The values of each process in the order of sending.
    pub(super) sent: BTreeMap<(String, Partition), Vec<Value>>,
    /// The highest polled offset of each partition.
    pub(super) read_to: BTreeMap<Partition, i64>,
    /// Every transaction.
    pub(super) transactions: BTreeMap<Transaction, TransactionHistory>,
    /// The offset below which a client requested the deletion of each partition's records.
    removed_below: BTreeMap<Partition, i64>,
    /// The consumers of committed records.
    only_committed: BTreeSet<String>,
}

/// The facts about one value.
#[derive(Debug, Default)]
pub(super) struct ValueHistory {
    pub(super) sent_to: Option<Partition>,
    /// The acknowledged offset. If the producer did not know it, this is a polled one, or else negative.
    pub(super) acknowledged: Option<i64>,
    /// True if the value is certainly not in the log.
    pub(super) failed: bool,
    pub(super) polled: BTreeSet<(Partition, i64)>,
    /// The places at which consumers of committed records received the value.
    pub(super) polled_committed: BTreeSet<(Partition, i64)>,
    pub(super) transaction: Option<Transaction>,
}

/// The facts about one transaction. If it is neither committed nor aborted, its producer does not know the outcome.
#[derive(Debug, Default)]
pub(super) struct TransactionHistory {
    pub(super) values: Vec<Value>,
    pub(super) committed: bool,
    pub(super) aborted: bool,
}

impl View {
    pub(super) fn of(history: &History) -> Self {
        let mut view = Self::default();
        for event in &history.events {
            view.add(event);
        }
        for known in view.values.values_mut().filter(|known| known.acknowledged.is_some_and(i64::is_negative)) {
            known.acknowledged = known.polled.first().map(|(_, offset)| *offset).or(known.acknowledged);
        }
        view
    }

    /// Returns true if a client requested the deletion of this offset.
    pub(super) fn may_be_removed(&self, at: &Partition, offset: i64) -> bool {
        self.removed_below.get(at).is_some_and(|below| offset < *below)
    }

    /// Returns true if a consumer must get this value when it reads past its offset. A consumer of committed records must
    /// get a transaction's value only if the commit is known: its producer got the acknowledgement, or another such
    /// consumer has read a part of the transaction.
    pub(super) fn is_shown(&self, value: Value, process: &str) -> bool {
        let transaction = self.values.get(&value).and_then(|known| self.transactions.get(&known.transaction?));
        match transaction.filter(|_| self.only_committed.contains(process)) {
            None => true,
            Some(transaction) => transaction.committed || self.read(transaction).next().is_some(),
        }
    }

    /// Returns the values of a transaction that consumers of committed records received.
    pub(super) fn read(&self, transaction: &TransactionHistory) -> impl Iterator<Item = Value> {
        let is_read = |value: &Value| self.values.get(value).is_some_and(|known| !known.polled_committed.is_empty());
        transaction.values.iter().copied().filter(is_read)
    }

    /// Returns the acknowledged values of a transaction that no consumer of committed records received, although nobody
    /// deleted them.
    pub(super) fn missing(&self, transaction: &TransactionHistory) -> Vec<Value> {
        let is_missing = |value: &Value| {
            let Some(known) = self.values.get(value) else { return false };
            let (Some(at), Some(offset)) = (&known.sent_to, known.acknowledged) else { return false };
            known.polled_committed.is_empty() && !self.may_be_removed(at, offset)
        };
        transaction.values.iter().copied().filter(is_missing).collect()
    }

    fn add(&mut self, event: &Event) {
        match event {
            Event::Send { process, at, value } => {
                self.values.entry(*value).or_default().sent_to = Some(at.clone());
                self.sent.entry((process.clone(), at.clone())).or_default().push(*value);
            }
            Event::Acknowledged { value, offset } => {
                let known = self.values.entry(*value).or_default();
                known.acknowledged = Some(*offset);
                if let Some(at) = known.sent_to.clone().filter(|_| *offset >= 0) {
                    self.logs.entry(at).or_default().entry(*offset).or_default().insert(*value);
                }
            }
            Event::Failed { value } => self.values.entry(*value).or_default().failed = true,
            Event::Polled { process, at, offset, value } => {
                let known = self.values.entry(*value).or_default();
                known.polled.insert((at.clone(), *offset));
                if self.only_committed.contains(process) {
                    known.polled_committed.insert((at.clone(), *offset));
                }
                self.logs.entry(at.clone()).or_default().entry(*offset).or_default().insert(*value);
                let read_to = self.read_to.entry(at.clone()).or_insert(*offset);
                *read_to = (*read_to).max(*offset);
            }
            Event::Removed { at, below } => {
                let removed_below = self.removed_below.entry(at.clone()).or_insert(*below);
                *removed_below = (*removed_below).max(*below);
            }
            Event::InTransaction { transaction, value } => {
                self.values.entry(*value).or_default().transaction = Some(*transaction);
                self.transactions.entry(*transaction).or_default().values.push(*value);
            }
            Event::Committed { transaction } => self.transactions.entry(*transaction).or_default().committed = true,
            Event::Aborted { transaction } => self.transactions.entry(*transaction).or_default().aborted = true,
            Event::ReadsCommitted { process } => drop(self.only_committed.insert(process.clone())),
            Event::Committing { .. } | Event::Repositioned { .. } => {}
        }
    }
}
