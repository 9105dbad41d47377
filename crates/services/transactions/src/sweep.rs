//! Sweeps the transactions that this broker coordinates: aborts those that have timed out, finishes those that an
//! earlier coordinator has left, and removes unused transactional ids.

use std::sync::Arc;
use std::time::Duration;

use coordinator::Transaction;
use model::TopicName;
use tokio::time::Instant;

use crate::change::state_in;
use crate::service::Transactions;

/// The interval between checks for unfinished transactions. After a leader change, `read_committed` consumers are
/// blocked until these transactions are finished.
const SWEEP_INTERVAL: Duration = Duration::from_millis(500);

/// The maximum number of transactional ids that one sweep removes from a partition, so that other requests do not wait
/// for long.
const REMOVED_AT_ONCE: usize = 1000;

/// Sweeps until the broker stops.
pub async fn sweep_transactions(service: Arc<Transactions>) {
    let interval = |millis: i32| Duration::from_millis(u64::try_from(millis).unwrap_or(1));
    let timeouts = interval(service.config().transaction_abort_timed_out_interval_ms());
    let expiry = interval(service.config().transaction_remove_expired_interval_ms());
    let mut next_timeouts = Instant::now() + timeouts;
    let mut next_expiry = Instant::now() + expiry;
    let mut images = service.controller.watch();
    loop {
        let is_used = images.borrow_and_update().topic(TopicName::TRANSACTION_STATE).is_some();
        tokio::select! {
            biased;
            () = service.stop.requested() => return,
            // Until there are transactions, there is nothing to wake up for.
            changed = images.changed(), if !is_used => match changed {
                Ok(()) => continue,
                Err(_) => return,
            },
            () = tokio::time::sleep(SWEEP_INTERVAL.min(timeouts)), if is_used => {}
        }
        service.finish_transactions();
        if Instant::now() >= next_timeouts {
            next_timeouts = Instant::now() + timeouts;
            service.abort_timed_out().await;
            service.drop_unused_locks();
        }
        if Instant::now() >= next_expiry {
            next_expiry = Instant::now() + expiry;
            service.remove_expired_ids().await;
        }
    }
}

impl Transactions {
    /// Returns the ids of the unfinished transactions that this broker coordinates and for which `wanted` returns true.
    fn transactions_where(&self, wanted: impl Fn(&Transaction) -> bool) -> Vec<String> {
        let mut found = Vec::new();
        for partition in self.led_transactional_ids() {
            let Some(ids) = partition.transactional_ids() else { continue };
            found.extend(ids.unfinished().filter(|(_, it)| wanted(it)).map(|(id, _)| id.to_owned()));
        }
        found
    }

    /// Completes the transactions for which an earlier coordinator wrote the outcome, but not all markers.
    fn finish_transactions(self: &Arc<Self>) {
        for id in self.transactions_where(|transaction| transaction.status.is_prepared()) {
            // If the id is locked, another task is already completing the transaction.
            let Some(id_lock) = self.try_lock(&id) else { continue };
            let Ok(lead) = self.lead(&id) else { continue };
            if let Some(transaction) = state_in(&lead, &id).filter(|transaction| transaction.status.is_prepared()) {
                tracing::info!(id, "a transaction of an earlier coordinator is being finished");
                model::spawn(self.clone().complete(id, lead, transaction, id_lock));
            }
        }
    }

    async fn abort_timed_out(self: &Arc<Self>) {
        let now_ms = self.env.stable_clock.now_ms();
        for id in self.transactions_where(|transaction| transaction.timed_out(now_ms).is_some()) {
            let aborted =
                self.change_transaction(&id, |current, now_ms| Ok(current.and_then(|it| it.timed_out(now_ms))));
            match aborted.await {
                Ok(_) => tracing::info!(id, "a transaction was aborted, because it timed out"),
                Err(err) => tracing::debug!(id, err = err.name(), "a transaction could not be aborted yet"),
            }
        }
    }

    /// Writes tombstones for the ids that were not used for `transactional.id.expiration.ms`.
    async fn remove_expired_ids(self: &Arc<Self>) {
        let expiration_ms = i64::from(self.config().transactional_id_expiration_ms());
        let now_ms = self.env.stable_clock.now_ms();
        let is_expired = |transaction: &Transaction| transaction.is_expired(now_ms, expiration_ms);
        for partition in self.led_transactional_ids() {
            let expired: Vec<String> = {
                let Some(ids) = partition.transactional_ids() else { continue };
                let expired = ids.all_ids().filter(|(_, transaction)| is_expired(transaction));
                expired.map(|(id, _)| id.to_owned()).take(REMOVED_AT_ONCE).collect()
            };
            for id in expired {
                let Some(_id_lock) = self.try_lock(&id) else { continue };
                let Ok(lead) = self.lead(&id) else { continue };
                if state_in(&lead, &id).is_some_and(|transaction| is_expired(&transaction))
                    && let Err(err) = self.write(&lead, &id, None).await
                {
                    tracing::debug!(id, err = err.name(), "an unused transactional id could not be removed yet");
                }
            }
        }
    }
}
