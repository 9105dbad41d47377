//! The messages that are hidden until some time, by a lease or by a delay.

use super::{Origin, Queue};
use crate::lease::{LeaseAction, LeaseError, MAX_LEASE_MS, Receipt, RunningLease};
use crate::message::{DUE_HEADER, Message};
use crate::options::Order;
use crate::progress::Lease;
use crate::protocol::{Reply, Request};

impl Queue {
    /// Answers the requests that change only running leases, which could end while a new owner waits for a frozen gateway.
    pub(super) fn change_running_leases(&mut self, now_ms: i64) {
        let mut index = 0;
        while let Some((origin, request)) = self.requests.get(index) {
            match request {
                Request::ChangeLeases(changes) if self.are_running(changes, now_ms) => {
                    self.change_leases(*origin, changes.clone(), now_ms);
                    self.requests.remove(index);
                    self.prepare_save();
                }
                _ => index += 1,
            }
        }
    }

    /// Returns true if the leases of all receipts have time left, so that no gateway can hold their messages.
    fn are_running(&self, changes: &[(Receipt, LeaseAction)], now_ms: i64) -> bool {
        changes
            .iter()
            .all(|(receipt, _)| self.progress.leases.get(receipt.offset).is_none_or(|it| it.until_ms > now_ms))
    }

    /// Returns the running leases, in the order in which they end.
    pub fn leases(&self) -> impl Iterator<Item = RunningLease> {
        let describe =
            |(until_ms, offset)| RunningLease { offset, deliveries: self.progress.releases(offset), until_ms };
        self.progress.leases.running().map(describe)
    }

    /// Stops counting a lease as an attempt, because its reply may be lost. It keeps running, in case a client has it.
    pub fn note_unseen(&mut self, receipt: Receipt) {
        self.progress.leases.note_unseen(receipt.offset, receipt.number);
    }

    /// Returns the time at which the next hidden message becomes ready.
    pub(super) fn next_wake_ms(&self) -> Option<i64> {
        let lease_ends_ms = self.progress.leases.running().next().map(|(until_ms, _)| until_ms);
        lease_ends_ms.into_iter().chain(self.delayed.first().map(|(due_ms, _)| *due_ms)).min()
    }

    /// Makes the messages ready whose time has come.
    pub(super) fn wake_messages(&mut self, now_ms: i64) {
        while let Some(&(_, entry)) = self.delayed.first().filter(|(due_ms, _)| *due_ms <= now_ms) {
            self.delayed.pop_first();
            self.make_ready(entry);
        }
        let ended = self.progress.leases.running().take_while(|(until_ms, _)| *until_ms <= now_ms);
        for offset in ended.map(|(_, offset)| offset).collect::<Vec<i64>>() {
            self.progress.leases.stop(offset);
            if let Some(&entry) = self.leased.get(&offset) {
                self.make_ready(entry);
            }
        }
    }

    /// Takes a published message. Gateways give it an id only once all brokers can read the stored time.
    pub(super) fn note_delay(&mut self, message: &Message) {
        let Some(due_ms) = message.number(DUE_HEADER) else { return };
        self.has_delays = true;
        if due_ms > self.progress.last_due_ms && message.id().is_some() {
            self.progress.last_due_ms = due_ms;
            self.saving.note_change();
        }
    }

    pub(super) fn start_lease(&mut self, offset: i64, lease: Lease) {
        self.progress.leases.start(offset, lease);
        self.saving.note_change();
    }

    pub(super) fn change_leases(&mut self, origin: Origin, changes: Vec<(Receipt, LeaseAction)>, now_ms: i64) {
        let changes = changes.into_iter().map(|(receipt, action)| self.change_lease(receipt, action, now_ms)).collect();
        self.saving.reply_when_saved(origin, Reply { changes, ..Reply::default() });
    }

    fn change_lease(&mut self, receipt: Receipt, action: LeaseAction, now_ms: i64) -> Result<(), LeaseError> {
        let offset = receipt.offset;
        if offset >= 0 && !self.progress.is_unfinished(offset) {
            return if matches!(action, LeaseAction::Finish) { Ok(()) } else { Err(LeaseError::Finished) };
        }
        let lease =
            self.progress.leases.get(offset).filter(|it| it.secret == receipt.secret).ok_or(LeaseError::Invalid)?;
        let is_last = lease.number == receipt.number;
        let is_running = self.progress.leases.is_running(offset);
        let is_ordered = self.options.order == Order::Key;
        match action {
            // The next message of the key could otherwise run beside the new receiver of this one.
            LeaseAction::Finish if is_ordered && !(is_last && is_running) => return Err(LeaseError::Expired),
            LeaseAction::Finish => {
                self.take_back(offset);
                self.totals.accepted += 1;
                self.finish(offset);
            }
            LeaseAction::Undo if is_last && is_running && lease.number > 0 => self.start_lease(offset, lease.undone()),
            LeaseAction::Undo => return Err(LeaseError::Expired),
            LeaseAction::Renew(duration_ms) => {
                let until_ms = now_ms + duration_ms;
                if until_ms > lease.begun_ms + MAX_LEASE_MS {
                    return Err(LeaseError::TooLong);
                }
                let may_renew = is_last || (!is_ordered && until_ms > lease.until_ms);
                let is_hidden = may_renew && (is_running || self.take_back(offset));
                if !is_hidden {
                    return Err(LeaseError::Expired);
                }
                self.start_lease(offset, Lease { until_ms, ..lease });
            }
        }
        if let Some(attempt) = lease.attempt {
            self.progress.leases.end_attempt(attempt);
        }
        Ok(())
    }

    /// Removes a message whose lease has ended from the ready ones. Returns false if it is leased, held or dead.
    fn take_back(&mut self, offset: i64) -> bool {
        match self.leased.get(&offset) {
            Some(entry) => self.ready.remove(*entry),
            None => self.is_waiting(offset),
        }
    }
}
