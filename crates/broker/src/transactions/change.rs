//! Finds the state of a transactional id, and changes it.

use std::sync::Arc;

use coordinator::Transaction;
use coordinator::schema::{encode_transaction, encode_transactional_id};
use internal_topic::MAX_STRING_BYTES;
use model::{ErrorCode, TopicName};
use shard::Partition;

use super::IdLock;
use crate::broker::Broker;
use crate::cluster::led_partition::LedPartition;

impl LedPartition {
    /// Returns the state of a transactional id. `self` must be the id's partition of `__transaction_state`.
    pub(super) fn get(&self, id: &str) -> Option<Transaction> {
        self.transactional_ids()?.get(id).cloned()
    }

    /// Writes the next state of a transactional id, or removes the id. The caller must hold the id's lock.
    pub(super) async fn write(&self, broker: &Broker, id: &str, next: Option<&Transaction>) -> Result<(), ErrorCode> {
        self.append(broker, &[(encode_transactional_id(id), next.map(encode_transaction))]).await
    }
}

impl Broker {
    /// Returns the partitions of `__transaction_state` that this broker leads.
    pub(crate) fn led_transactional_ids(&self) -> Vec<Arc<Partition>> {
        self.led_of(TopicName::TRANSACTION_STATE)
    }

    /// Returns the present state of a transactional id.
    pub(crate) fn transaction(&self, id: &str) -> Result<Option<Transaction>, ErrorCode> {
        Ok(self.lead(id)?.get(id))
    }

    pub(super) fn lead(&self, id: &str) -> Result<LedPartition, ErrorCode> {
        if id.is_empty() || id.len() > MAX_STRING_BYTES {
            return Err(ErrorCode::InvalidRequest);
        }
        self.lead_in(TopicName::TRANSACTION_STATE, id)
    }

    /// Changes a transactional id, and returns its state after the change. `decide` gets the present state and the time,
    /// and returns the next state, or `None` if the present one stays.
    ///
    /// If the change decides the transaction's outcome, a task writes the markers afterwards. The next change of this
    /// id waits until they are written.
    pub(crate) async fn change_transaction(
        self: &Arc<Self>,
        id: &str,
        decide: impl FnOnce(Option<&Transaction>, i64) -> Result<Option<Transaction>, ErrorCode> + Send + 'static,
    ) -> Result<Transaction, ErrorCode> {
        let lead = self.lead(id)?; // a client that is wrong here need not wait for the lock
        let id_lock = self.transactions.lock(id).await?;
        let broker = self.clone();
        let id = id.to_owned();
        // Runs in its own task, because a client's disconnect must not cancel a change halfway.
        let changed = model::spawn(async move { broker.change(id, id_lock, decide).await });
        let mut status = lead.here.status.clone();
        tokio::select! {
            biased;
            changed = changed => changed.unwrap_or(Err(ErrorCode::UnknownServerError)),
            // A leader without a majority would wait until the network is repaired.
            _ = status.wait_for(|status| !status.ready && !status.stopped) => Err(ErrorCode::NotCoordinator),
        }
    }

    async fn change(
        self: Arc<Self>,
        id: String,
        id_lock: IdLock,
        decide: impl FnOnce(Option<&Transaction>, i64) -> Result<Option<Transaction>, ErrorCode>,
    ) -> Result<Transaction, ErrorCode> {
        let lead = self.lead(&id)?;
        let current = lead.get(&id);
        let Some(next) = decide(current.as_ref(), self.env.stable_clock.now_ms())? else {
            return current.ok_or(ErrorCode::UnknownServerError);
        };
        lead.write(&self, &id, Some(&next)).await?;
        let written = lead.get(&id).ok_or(ErrorCode::NotCoordinator)?;
        if written.status.is_prepared() {
            model::spawn(self.complete(id, lead, written.clone(), id_lock));
        }
        Ok(written)
    }
}
