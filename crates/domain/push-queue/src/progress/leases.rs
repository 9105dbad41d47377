//! The last lease of each unfinished message. The end of a lease needs no write, since its deadline is stored.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use serde::{Deserialize, Serialize};

use super::mask;
use super::table::Table;

/// A stored lease.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(crate) struct Lease {
    /// The [`Receipt::secret`](crate::Receipt::secret), which all leases of a message share.
    pub(crate) secret: u64,
    /// The number of the message's leases.
    pub(crate) number: u32,
    /// The start of the first lease, and the start and the end of this one.
    pub(crate) first_ms: i64,
    pub(crate) begun_ms: i64,
    pub(crate) until_ms: i64,
    /// The [`LeaseRequest::attempt`](crate::LeaseRequest::attempt), while that request can be repeated.
    pub(crate) attempt: Option<u64>,
}

impl Lease {
    /// Returns this lease as one that has ended, and does not count.
    pub(crate) fn undone(self) -> Self {
        Lease { number: self.number - 1, until_ms: 0, attempt: None, ..self }
    }
}

/// The leases of a queue. Only `table` and `by_attempt` also have those that have ended.
#[derive(Debug, Default)]
pub(crate) struct Leases {
    pub(super) table: Table<Lease>,
    by_deadline: BTreeSet<(i64, i64)>,
    by_attempt: BTreeSet<(u64, i64)>,
    /// A bitmap of the offsets, which counts a range quickly. Each word has its first offset as its key.
    words: BTreeMap<i64, u64>,
    /// The offset and the number of each lease that is no attempt. They are not stored.
    unseen: BTreeSet<(i64, u32)>,
}

impl Leases {
    pub(crate) fn get(&self, offset: i64) -> Option<Lease> {
        self.table.get(&offset).copied()
    }

    /// Returns the number of a message's leases that count as attempts.
    pub(super) fn count(&self, offset: i64) -> u32 {
        let Some(Lease { number, .. }) = self.get(offset) else { return 0 };
        number - self.unseen.range((offset, 0)..=(offset, number)).count() as u32
    }

    pub(crate) fn note_unseen(&mut self, offset: i64, number: u32) {
        if self.get(offset).is_some_and(|lease| (1..=lease.number).contains(&number)) {
            self.unseen.insert((offset, number));
        }
    }

    /// Begins or replaces the lease of a message. It runs until it is [stopped](Self::stop).
    pub(crate) fn start(&mut self, offset: i64, lease: Lease) {
        self.stop(offset);
        self.set(offset, lease);
        self.by_deadline.insert((lease.until_ms, offset));
        *self.words.entry(word_of(offset)).or_default() |= bit_of(offset);
    }

    pub(crate) fn stop(&mut self, offset: i64) {
        let Some((lease, word)) = self.table.get(&offset).zip(self.words.get_mut(&word_of(offset))) else { return };
        self.by_deadline.remove(&(lease.until_ms, offset));
        *word &= !bit_of(offset);
        if *word == 0 {
            self.words.remove(&word_of(offset));
        }
    }

    pub(super) fn remove(&mut self, offsets: &Range<i64>) {
        while let Some((&offset, _)) = self.table.range(offsets.clone()).next() {
            self.stop(offset);
            self.remove_from_attempt(offset);
            self.table.remove(offset);
            self.forget_unseen(offset, 0);
        }
    }

    /// Stores a lease. The deadline of a running one must stay.
    fn set(&mut self, offset: i64, lease: Lease) {
        self.remove_from_attempt(offset);
        self.table.insert(offset, lease);
        self.forget_unseen(offset, lease.number); // the number of an undone lease is used again
        if let Some(attempt) = lease.attempt {
            self.by_attempt.insert((attempt, offset));
        }
    }

    fn forget_unseen(&mut self, offset: i64, after: u32) {
        self.unseen.extract_if((offset, after.saturating_add(1))..=(offset, u32::MAX), |_| true).for_each(drop);
    }

    fn remove_from_attempt(&mut self, offset: i64) {
        if let Some(attempt) = self.get(offset).and_then(|lease| lease.attempt) {
            self.by_attempt.remove(&(attempt, offset));
        }
    }

    pub(crate) fn is_running(&self, offset: i64) -> bool {
        self.words.get(&word_of(offset)).is_some_and(|word| word & bit_of(offset) != 0)
    }

    /// Returns the deadline and the offset of each running lease, the earliest first.
    pub(crate) fn running(&self) -> impl ExactSizeIterator<Item = (i64, i64)> {
        self.by_deadline.iter().copied()
    }

    pub(crate) fn count_running(&self, offsets: &Range<i64>) -> u64 {
        let words = self.words.range(word_of(offsets.start)..offsets.end);
        words.map(|(first, word)| u64::from((word & mask(*first, offsets)).count_ones())).sum()
    }

    /// Returns the running leases of an attempt, with their offsets.
    pub(crate) fn of_attempt(&self, attempt: u64) -> Vec<(i64, Lease)> {
        let mut leases = self.all_of_attempt(attempt);
        leases.retain(|(offset, _)| self.is_running(*offset));
        leases
    }

    fn all_of_attempt(&self, attempt: u64) -> Vec<(i64, Lease)> {
        let offsets = self.by_attempt.range((attempt, 0)..=(attempt, i64::MAX));
        offsets.map(|(_, offset)| (*offset, self.table[offset])).collect()
    }

    /// Makes it impossible to repeat or undo an attempt.
    pub(crate) fn end_attempt(&mut self, attempt: u64) {
        for (offset, lease) in self.all_of_attempt(attempt) {
            self.set(offset, Lease { attempt: None, ..lease });
        }
    }

    /// Lets the leases of an attempt end without counting them. Returns true if it had any.
    pub(crate) fn undo_attempt(&mut self, attempt: u64) -> bool {
        let leases = self.all_of_attempt(attempt);
        for &(offset, lease) in &leases {
            if self.is_running(offset) { self.start(offset, lease.undone()) } else { self.set(offset, lease.undone()) }
        }
        !leases.is_empty()
    }
}

fn word_of(offset: i64) -> i64 {
    offset & !63
}

fn bit_of(offset: i64) -> u64 {
    1 << (offset & 63)
}
