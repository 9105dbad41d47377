//! The ready messages that the queue has read, in the order of delivery.
//!
//! With order by key, only the first unfinished message of each key can be the next one. The others are *blocked*. The keys
//! take turns, so that a message that keeps failing delays no other key.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet, BinaryHeap};
use std::ops::Range;

use siphasher::sip::SipHasher13;

/// The capacity up to which the heap never shrinks.
const MIN_CAPACITY: usize = 4096;

/// A message without its content. The smallest entry is delivered first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Entry {
    pub(super) rank: i64,
    pub(super) offset: i64,
    pub(super) expires_ms: i64,
    pub(super) body_bytes: u32,
}

/// The ready messages.
#[derive(Default)]
pub(super) struct Ready {
    heap: BinaryHeap<Reverse<Entry>>,
    /// The messages that an old receipt can still take away. A heap is smaller, but can't remove them.
    removable: BTreeSet<Entry>,
    /// The first messages of keys by their turns, and the turns by offset.
    line: BTreeMap<u64, Entry>,
    turns: BTreeMap<i64, u64>,
    blocked: BTreeMap<i64, Entry>,
    /// The hash of the key of each unfinished message that was read, and the same pairs by key.
    keys: BTreeMap<i64, u64>,
    by_key: BTreeSet<(u64, i64)>,
    body_bytes: u64,
}

impl Ready {
    pub(super) fn len(&self) -> usize {
        self.heap.len() + self.removable.len() + self.line.len() + self.blocked.len()
    }

    pub(super) fn body_bytes(&self) -> u64 {
        self.body_bytes
    }

    /// Returns the message to deliver next.
    pub(super) fn peek(&self) -> Option<Entry> {
        let first = self.heap.peek().map(|Reverse(entry)| entry).into_iter().chain(self.removable.first()).min();
        first.or_else(|| self.line.values().next()).copied()
    }

    pub(super) fn push(&mut self, entry: Entry, is_removable: bool) {
        self.body_bytes += u64::from(entry.body_bytes);
        match self.keys.get(&entry.offset) {
            Some(key) if self.first_of(*key, 0) == Some(entry.offset) => self.join_line(entry),
            Some(_) => drop(self.blocked.insert(entry.offset, entry)),
            None if is_removable => drop(self.removable.insert(entry)),
            None => self.heap.push(Reverse(entry)),
        }
    }

    fn join_line(&mut self, entry: Entry) {
        let turn = self.line.keys().next_back().map_or(0, |last| last + 1);
        self.line.insert(turn, entry);
        self.turns.insert(entry.offset, turn);
    }

    /// Removes a message that is the next one, removable, or ordered by key. Returns false for any other.
    pub(super) fn remove(&mut self, entry: Entry) -> bool {
        if self.heap.peek() == Some(&Reverse(entry)) {
            self.heap.pop();
            if self.heap.capacity() > MIN_CAPACITY.max(4 * self.heap.len()) {
                self.heap.shrink_to(2 * self.heap.len());
            }
        } else if let Some(turn) = self.turns.remove(&entry.offset) {
            self.line.remove(&turn);
        } else if !self.removable.remove(&entry) && self.blocked.remove(&entry.offset).is_none() {
            return false;
        }
        self.body_bytes -= u64::from(entry.body_bytes);
        true
    }

    /// Removes and returns the messages with these offsets. It visits all messages.
    pub(super) fn take(&mut self, offsets: &BTreeSet<i64>) -> Vec<Entry> {
        let taken: Vec<Entry> = self.entries().filter(|entry| offsets.contains(&entry.offset)).copied().collect();
        self.heap.retain(|Reverse(entry)| !offsets.contains(&entry.offset));
        for entry in &taken {
            if !self.remove(*entry) {
                self.body_bytes -= u64::from(entry.body_bytes); // it was in the heap
            }
        }
        taken
    }

    /// Removes the messages in a range. It visits all messages.
    pub(super) fn remove_range(&mut self, offsets: &Range<i64>) {
        self.heap.retain(|Reverse(entry)| !offsets.contains(&entry.offset));
        self.removable.retain(|entry| !offsets.contains(&entry.offset));
        self.line.retain(|_, entry| !offsets.contains(&entry.offset));
        self.turns.retain(|offset, _| !offsets.contains(offset));
        self.blocked.retain(|offset, _| !offsets.contains(offset));
        self.body_bytes = self.entries().map(|entry| u64::from(entry.body_bytes)).sum();
        self.forget_keys(offsets);
    }

    /// Removes all messages, and returns their offsets. Their keys stay until they are finished.
    pub(super) fn take_all(&mut self) -> Vec<i64> {
        let offsets = self.entries().map(|entry| entry.offset).collect();
        let Ready { keys, by_key, .. } = std::mem::take(self);
        *self = Ready { keys, by_key, ..Ready::default() };
        offsets
    }

    /// Returns all messages, in no particular order.
    pub(super) fn entries(&self) -> impl Iterator<Item = &Entry> {
        let keyed = self.line.values().chain(self.blocked.values());
        self.heap.iter().map(|Reverse(entry)| entry).chain(&self.removable).chain(keyed)
    }

    /// Lets a message in any state block the later ones with its key.
    pub(super) fn note_key(&mut self, offset: i64, key: &[u8]) {
        let key = SipHasher13::new().hash(key);
        self.keys.insert(offset, key);
        self.by_key.insert((key, offset));
    }

    /// Unblocks the messages that have waited for these.
    pub(super) fn forget_keys(&mut self, offsets: &Range<i64>) {
        while let Some((&offset, &key)) = self.keys.range(offsets.clone()).next() {
            self.keys.remove(&offset);
            self.by_key.remove(&(key, offset));
            if let Some(next) = self.first_of(key, 0).and_then(|first| self.blocked.remove(&first)) {
                self.join_line(next);
            }
        }
    }

    /// Returns the next message with the key of the one at `offset`, if it is ready.
    pub(super) fn blocked_by(&self, offset: i64) -> Option<Entry> {
        self.blocked.get(&self.first_of(*self.keys.get(&offset)?, offset + 1)?).copied()
    }

    fn first_of(&self, key: u64, from: i64) -> Option<i64> {
        self.by_key.range((key, from)..=(key, i64::MAX)).next().map(|(_, offset)| *offset)
    }
}
