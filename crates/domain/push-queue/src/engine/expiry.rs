//! Decides when an unused queue is deleted.
//!
//! The deletion of an *empty* queue must lose no message, but it takes effect in the controller, and may arrive there late. So
//! the owner first closes the queue in its stored progress. No later owner then accepts a message, unless the queue has lost its
//! timeout meanwhile. Other writers of the log remove the timeout before they write.

use super::Queue;
use crate::options::Options;

impl Queue {
    /// Counts the time in which a queue has messages as use. Call it before they are delivered.
    pub(super) fn note_use(&mut self, now_ms: i64) {
        if self.options.empty_timeout_ms.is_some() && !self.is_empty() {
            self.last_use_ms = now_ms;
        }
    }

    /// Closes the queue, or asks for its deletion, if its time has come.
    pub(super) fn expire(&mut self, now_ms: i64) {
        let is_due = |until_ms: Option<i64>| until_ms.is_some_and(|until_ms| until_ms <= now_ms);
        let is_abandoned = self.options.is_auto_delete && self.had_consumer && self.consumers.is_empty();
        if !self.must_be_deleted && (is_abandoned || is_due(self.idle_until_ms())) {
            self.must_be_deleted = true;
            let stats = self.stats();
            self.drops.deleted += if self.is_stored { stats.ready + stats.delayed } else { 0 };
        }
        if is_due(self.empty_until_ms()) {
            self.progress.closed = Some(self.id);
            self.saving.note_change();
            self.saving.hurry();
        }
    }

    /// Returns true if the queue accepts no messages, because it was empty and unused for too long.
    pub fn is_closed(&self) -> bool {
        self.progress.closed == Some(self.id) || self.options.empty_timeout_ms == Options::DELETING
    }

    /// Opens a closed queue again that has become permanent.
    pub(super) fn reopen(&mut self) {
        if self.options.empty_timeout_ms.is_none() && self.progress.closed.take().is_some() {
            self.saving.note_change();
        }
    }

    pub(super) fn next_expiry_ms(&self) -> Option<i64> {
        self.idle_until_ms().into_iter().chain(self.empty_until_ms()).min()
    }

    fn idle_until_ms(&self) -> Option<i64> {
        let timeout_ms = self.options.idle_timeout_ms.filter(|_| self.is_unused())?;
        Some(self.last_use_ms.saturating_add(timeout_ms))
    }

    fn empty_until_ms(&self) -> Option<i64> {
        let timeout_ms = self.options.empty_timeout_ms.filter(|_| self.is_unused() && self.is_empty())?;
        let used_ms = self.last_use_ms - self.created_ms;
        (!self.is_closed()).then_some(self.last_use_ms.saturating_add(timeout_ms.max(used_ms)))
    }

    fn is_unused(&self) -> bool {
        self.consumers.is_empty() && self.polls.is_empty()
    }

    fn is_empty(&self) -> bool {
        self.incoming.is_empty() && self.appending.0 == 0 && self.uncommitted.is_empty() && self.stats().messages() == 0
    }
}
