//! The records of open transactions. They are not in the queue yet, so they are neither counted nor purged, and later
//! messages overtake them. The queue reads them again when their transactions have ended.

use std::ops::Range;

use super::Queue;

impl Queue {
    /// Takes the result of a read that [`Queue::step`] has asked for: the first offsets belong to transactions that may be open.
    pub fn pass_uncommitted(&mut self, offsets: Range<i64>) {
        self.has_gaps = true;
        self.recover_ids(&offsets, &[], 0);
        self.direction.learn(&offsets, &[]);
        if offsets.start == self.read_to {
            self.read_to = self.next_to_read(offsets.end);
            self.uncommitted.insert(offsets.start, offsets.end);
        }
    }

    /// Sets the offset before which all transactions have ended. Call it only for a log with transactions: its offsets don't
    /// tell the number of its messages, so the queue then reads all of them.
    pub fn set_last_stable(&mut self, last_stable: i64) {
        self.has_gaps = true;
        self.last_stable = last_stable;
    }

    /// Returns the first offset that was passed as uncommitted, if its transaction has ended.
    pub(super) fn first_ended(&self) -> Option<i64> {
        self.uncommitted.keys().next().copied().filter(|start| *start < self.last_stable)
    }

    /// Notes that the first offsets of a range were read or set aside. Returns false if they were not passed as uncommitted.
    pub(super) fn remove_uncommitted(&mut self, offsets: &Range<i64>) -> bool {
        let Some(end) = self.uncommitted.remove(&offsets.start) else { return false };
        if offsets.end < end {
            self.uncommitted.insert(offsets.end, end);
        }
        true
    }

    /// Forgets the uncommitted records from an offset on, which the queue is going to pass again.
    pub(super) fn forget_uncommitted_from(&mut self, offset: i64) {
        self.uncommitted.retain(|start, end| {
            *end = offset.min(*end);
            start < end
        });
    }
}
