//! The messages that can't be read now, because they are corrupt or in an unreachable bucket.
//!
//! They stay unfinished, and the queue continues behind them. When they can be read again, it goes back to them.

use std::ops::Range;

use super::Queue;
use super::index::MAX_INDEXED;
use crate::options::Order;
use crate::protocol::QueueError;

impl Queue {
    /// Takes the failure of a read that [`Queue::step`] has asked for. `offsets` is the first part of that range.
    pub fn set_aside(&mut self, offsets: Range<i64>, reason: String) {
        self.direction.learn(&offsets, &[]);
        self.remove_uncommitted(&offsets);
        self.remove_from_index(&offsets);
        match self.unreadable.range_mut(..offsets.start).next_back() {
            Some((_, end)) if *end == offsets.start && reason == self.read_error => *end = offsets.end,
            _ => drop(self.unreadable.insert(offsets.start, offsets.end)),
        }
        self.read_error = reason;
        self.read_to = self.next_to_read(self.read_to);
    }

    /// Returns the unfinished part of the first range that was set aside after `offset`, or else of the first of all.
    pub fn next_unreadable(&self, offset: i64) -> Option<Range<i64>> {
        let (start, end) = self.unreadable.range(offset + 1..).chain(&self.unreadable).next()?;
        Some(self.progress.next_unfinished(*start)..*end)
    }

    /// Goes back to the range that was set aside with this offset, which can be read again.
    pub fn resume(&mut self, offset: i64) {
        if let Some(offsets) = self.unreadable_range(offset) {
            self.unreadable.remove(&offsets.start);
            self.read_again(offsets.start.min(self.read_to));
        }
    }

    /// Returns the range that was set aside with this offset.
    pub(super) fn unreadable_range(&self, offset: i64) -> Option<Range<i64>> {
        let (start, end) = self.unreadable.range(..=offset).next_back()?;
        (offset < *end).then_some(*start..*end)
    }

    /// Returns the first offset from `offset` on that is neither finished nor set aside.
    pub(super) fn next_to_read(&self, offset: i64) -> i64 {
        let mut next = self.progress.next_unfinished(offset);
        while let Some(offsets) = self.unreadable_range(next) {
            next = self.progress.next_unfinished(offsets.end);
        }
        next
    }

    /// Returns the offsets to read from `offset` on, which end before the next range that was set aside. A range of
    /// uncommitted records is read by itself.
    pub(super) fn readable_from(&self, offset: i64) -> Range<i64> {
        let end = self.unreadable.range(offset..).next().map_or(self.log_end, |(start, _)| *start);
        offset..self.uncommitted.get(&offset).copied().unwrap_or(end)
    }

    /// Returns the number of ready messages that are set aside, in the ranges that begin at or after `from`.
    pub(super) fn count_unreadable(&self, from: i64) -> u64 {
        self.unreadable.range(from..).map(|(start, end)| self.count_unread(*start..*end)).sum()
    }

    /// Fails if messages are set aside, so that the queue does not seem to be empty.
    pub(super) fn check_readable(&self) -> Result<(), QueueError> {
        if self.count_unreadable(0) == 0 { Ok(()) } else { Err(self.read_failure()) }
    }

    pub(super) fn read_failure(&self) -> QueueError {
        QueueError::NotStored(format!("a message can't be read: {}", self.read_error))
    }

    /// Returns true if no message may overtake those that are set aside. A single active consumer relies on the order, their
    /// keys are unknown, and the progress has no room for a gap of any size.
    pub(super) fn waits_for_unreadable(&self) -> bool {
        if self.options.order == Order::Key {
            return !self.unreadable.is_empty();
        }
        let max = if self.options.has_single_active_consumer { 0 } else { MAX_INDEXED as u64 };
        self.count_unreadable(0) > max
    }

    /// Forgets the ranges whose messages were purged or deleted.
    pub(super) fn forget_finished_ranges(&mut self) {
        self.unreadable.retain(|start, end| self.progress.next_unfinished(*start) < *end);
    }
}
