//! Finds the state of a transactional id, and changes it.

use std::sync::Arc;

use coordinator::Transaction;
use coordinator::schema::{encode_transaction, encode_transactional_id};
use internal_topic::MAX_STRING_BYTES;
use model::{ErrorCode, TopicName};
use node::LedPartition;
use shard::Partition;

use crate::service::{IdLock, Transactions};

/// Returns the state of a transactional id. `partition` must be the id's partition of `__transaction_state`.
pub(crate) fn state_in(partition: &LedPartition, id: &str) -> Option<Transaction> {
    partition.transactional_ids()?.get(id).cloned()
}

impl Transactions {
    /// Returns the partitions of `__transaction_state` that this broker leads.
    pub fn led_transactional_ids(&self) -> Vec<Arc<Partition>> {
        self.led_of(TopicName::TRANSACTION_STATE)
    }

    /// Returns the present state of a transactional id.
    pub fn transaction(&self, id: &str) -> Result<Option<Transaction>, ErrorCode> {
        Ok(state_in(&self.lead(id)?, id))
    }

    pub(crate) fn lead(&self, id: &str) -> Result<LedPartition, ErrorCode> {
        if id.is_empty() || id.len() > MAX_STRING_BYTES {
            return Err(ErrorCode::InvalidRequest);
        }
        self.lead_in(TopicName::TRANSACTION_STATE, id)
    }

    /// Writes the next state of a transactional id, or removes the id. The caller must hold the id's lock.
    pub(crate) async fn write(&self, to: &LedPartition, id: &str, next: Option<&Transaction>) -> Result<(), ErrorCode> {
        to.append(self, &[(encode_transactional_id(id), next.map(encode_transaction))]).await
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
        let id_lock = self.lock(id).await?;
        let service = self.clone();
        let id = id.to_owned();
        // Runs in its own task, because a client's disconnect must not cancel a change halfway.
        let changed = model::spawn(async move { service.change(id, id_lock, decide).await });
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
        let current = state_in(&lead, &id);
        let Some(next) = decide(current.as_ref(), self.env.stable_clock.now_ms())? else {
            return current.ok_or(ErrorCode::UnknownServerError);
        };
        self.write(&lead, &id, Some(&next)).await?;
        let written = state_in(&lead, &id).ok_or(ErrorCode::NotCoordinator)?;
        if written.status.is_prepared() {
            model::spawn(self.complete(id, lead, written.clone(), id_lock));
        }
        Ok(written)
    }
}
