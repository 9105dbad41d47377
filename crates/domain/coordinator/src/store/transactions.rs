//! The replicated state of transactions, computed from the records of one partition of `__transaction_state`.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use internal_topic::{RecordError, RecordStore};

use super::transaction::{Transaction, TransactionStatus};
use crate::schema::{decode_transaction, decode_transactional_id, encode_transaction, encode_transactional_id};

/// The state of all transactional ids in one partition of `__transaction_state`.
#[derive(Debug, Default)]
pub struct TransactionStore {
    by_id: BTreeMap<Box<str>, Transaction>,
    /// The ids with an open or prepared transaction.
    unfinished: BTreeSet<Box<str>>,
    dirty: BTreeSet<Bytes>,
}

impl TransactionStore {
    /// Returns a transactional id's last transaction.
    pub fn get(&self, id: &str) -> Option<&Transaction> {
        self.by_id.get(id)
    }

    /// Returns all transactional ids, sorted.
    pub fn all_ids(&self) -> impl Iterator<Item = (&str, &Transaction)> {
        self.by_id.iter().map(|(id, transaction)| (&**id, transaction))
    }

    /// Returns the open and the prepared transactions.
    pub fn unfinished(&self) -> impl Iterator<Item = (&str, &Transaction)> {
        self.unfinished.iter().filter_map(|id| Some((&**id, self.by_id.get(id)?)))
    }
}

impl RecordStore for TransactionStore {
    fn apply(&mut self, record_offset: i64, key: &[u8], value: Option<&[u8]>) -> Result<(), RecordError> {
        let Some(id) = decode_transactional_id(key)? else { return Ok(()) };
        match value.map(decode_transaction).transpose()? {
            Some(transaction) => {
                // A transaction's number is the offset of the record that begins it. The first record of a
                // transactional id also sets the number.
                let begins = |before: &&Transaction| {
                    transaction.status == TransactionStatus::Ongoing && before.status != TransactionStatus::Ongoing
                };
                let number =
                    self.get(id).filter(|before| !begins(before)).map_or(record_offset, |before| before.number);
                if transaction.status == TransactionStatus::Ongoing || transaction.status.is_prepared() {
                    self.unfinished.insert(id.into());
                } else {
                    self.unfinished.remove(id);
                }
                self.by_id.insert(id.into(), Transaction { number, ..transaction });
            }
            None => {
                self.by_id.remove(id);
                self.unfinished.remove(id);
            }
        }
        self.dirty.insert(Bytes::copy_from_slice(key));
        Ok(())
    }

    /// The topic has no transactional records.
    fn apply_in_transaction(&mut self, _: i64, _: i64, _: &[u8], _: Option<&[u8]>) {}

    fn end_transaction(&mut self, _: i64, _: bool) -> Result<(), RecordError> {
        Ok(())
    }

    fn keys(&self) -> Vec<Bytes> {
        self.by_id.keys().map(|id| encode_transactional_id(id)).collect()
    }

    /// The offset is the transaction's number, which thus survives a restart.
    fn record(&self, key: &[u8]) -> Option<(i64, Bytes)> {
        let transaction = self.get(decode_transactional_id(key).ok()??)?;
        Some((transaction.number, encode_transaction(transaction)))
    }

    fn forget_all(&mut self) {
        *self = TransactionStore { dirty: std::mem::take(&mut self.dirty), ..TransactionStore::default() };
    }

    fn dirty(&mut self) -> &mut BTreeSet<Bytes> {
        &mut self.dirty
    }
}
