//! The ready messages of a queue, and the cache of their bodies.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::ops::Range;

use super::Queue;
use crate::message::{Message, PRIORITY_HEADER, TTL_HEADER};
use crate::options::Order;

/// The maximum number of ready messages in the index, at 32 bytes each. Priorities, delays and the limit of bytes
/// ignore the messages behind them.
const MAX_INDEXED: usize = 10_000_000;

/// New messages enter the index of a queue in arrival order only while it has fewer than this.
const READ_AHEAD: usize = 1024;

/// The size above which the cache of a stored queue takes only messages that are needed immediately.
const CACHE_BYTES: usize = 1 << 20;

/// The cache of a stored queue is emptied after this long without a new message in it.
const CACHE_MS: i64 = 1000;

/// A ready or held message, without its content. The smallest entry is delivered first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Entry {
    rank: i64,
    pub(super) offset: i64,
    pub(super) expires_ms: i64,
    body_bytes: u32,
}

/// The content of unfinished messages, by offset.
#[derive(Default)]
pub(super) struct Cache {
    messages: BTreeMap<i64, Message>,
    bytes: usize,
    /// The time at which the cache of a stored queue is emptied.
    pub(super) until_ms: Option<i64>,
}

impl Cache {
    pub(super) fn get(&self, offset: i64) -> Option<&Message> {
        self.messages.get(&offset)
    }

    fn insert(&mut self, offset: i64, message: Message) {
        self.bytes += message.size_bytes();
        self.bytes -= self.messages.insert(offset, message).map_or(0, |old| old.size_bytes());
    }

    fn remove(&mut self, offset: i64) {
        self.bytes -= self.messages.remove(&offset).map_or(0, |old| old.size_bytes());
    }
}

impl Queue {
    /// Takes the result of a read that [`Queue::step`] has asked for: all messages in a range of offsets, in order.
    /// Other offsets in the range have no message, for example because they are transaction markers.
    pub fn load(&mut self, offsets: Range<i64>, messages: Vec<(i64, Message)>, now_ms: i64) {
        let is_needed = offsets.start < self.read_to || self.ready.is_empty() || !self.is_stored;
        if self.is_stored {
            if is_needed && self.cache.bytes > CACHE_BYTES {
                self.cache = Cache::default();
            }
            self.cache.until_ms = Some(now_ms + CACHE_MS);
        }
        self.has_gaps |= (messages.len() as i64) < offsets.end - offsets.start;
        let mut expected = offsets.start;
        for (offset, message) in messages {
            self.skip(expected..offset);
            expected = offset + 1;
            if !self.progress.is_unfinished(offset) {
                continue;
            }
            if offset >= self.read_to {
                self.index(offset, &message);
            }
            if is_needed || self.cache.bytes < CACHE_BYTES {
                self.cache.insert(offset, message);
            }
        }
        self.skip(expected..offsets.end);
        self.read_to = self.read_to.max(self.progress.next_unfinished(offsets.end));
        self.log_end = self.log_end.max(offsets.end);
    }

    /// Finishes offsets that have no message.
    fn skip(&mut self, offsets: Range<i64>) {
        if offsets.is_empty() || self.progress.count_unfinished(offsets.clone()) == 0 {
            return;
        }
        if offsets.start < self.read_to {
            self.ready.retain(|Reverse(entry)| !offsets.contains(&entry.offset));
            self.ready_bytes = self.ready.iter().map(|Reverse(entry)| u64::from(entry.body_bytes)).sum();
        }
        self.progress.finish(offsets);
        self.saving.note_change();
    }

    fn index(&mut self, offset: i64, message: &Message) {
        let ttl_ms = message.number(TTL_HEADER).into_iter().chain(self.options.ttl_ms).min();
        let since_ms = if offset < self.replayed.0 { self.replayed.1 } else { message.timestamp_ms() };
        let expires_ms = ttl_ms.map_or(i64::MAX, |ttl_ms| since_ms.saturating_add(ttl_ms));
        let rank = match self.options.order {
            Order::Arrival => 0,
            Order::Priority(max) => -message.number(PRIORITY_HEADER).unwrap_or(0).clamp(0, i64::from(max)),
            Order::Expiry => expires_ms,
        };
        let entry = Entry { rank, offset, expires_ms, body_bytes: message.body().len() as u32 };
        match self.held.get_mut(&offset) {
            Some((_, unread)) => *unread = Some(entry),
            None if self.unread_dead.remove(&offset) => {}
            None => self.make_ready(entry),
        }
    }

    pub(super) fn make_ready(&mut self, entry: Entry) {
        self.ready_bytes += u64::from(entry.body_bytes);
        self.ready.push(Reverse(entry));
    }

    /// Removes the next ready message from the index.
    pub(super) fn pop_ready(&mut self) {
        self.ready_bytes -= self.ready.pop().map_or(0, |Reverse(entry)| u64::from(entry.body_bytes));
        if self.ready.capacity() > 4 * self.ready.len().max(READ_AHEAD) {
            self.ready.shrink_to(2 * self.ready.len());
        }
    }

    pub(super) fn finish(&mut self, offset: i64) {
        self.progress.finish(offset..offset + 1);
        self.cache.remove(offset);
        self.saving.note_change();
    }

    /// Finishes all ready and unread messages.
    pub(super) fn purge(&mut self) {
        for Reverse(entry) in std::mem::take(&mut self.ready) {
            self.finish(entry.offset);
        }
        self.ready_bytes = 0;
        // The held and dead messages are all read by now.
        self.progress.finish(self.read_to..self.log_end);
        self.read_to = self.read_to.max(self.log_end);
        self.saving.note_change();
    }

    /// Continues at an offset of the log, which may be before finished messages.
    pub(super) fn seek(&mut self, offset: i64, now_ms: i64) {
        self.replayed = (self.log_end, now_ms);
        self.inherited_to = self.inherited_to.max(self.progress.end());
        self.purge();
        self.read_to = offset.clamp(self.log_start, self.log_end);
        self.progress.rewind(self.read_to);
        self.unread_dead.extend(self.dead.iter().map(|(dead, _)| *dead).filter(|dead| *dead >= self.read_to));
        self.held.range_mut(self.read_to..).for_each(|(_, (_, entry))| *entry = None);
    }

    /// Finishes the messages that were deleted from the start of the log.
    pub fn set_log_start(&mut self, log_start: i64) {
        if std::mem::replace(&mut self.log_start, log_start) < log_start {
            self.skip(0..log_start);
            (self.read_to, self.log_end) = (self.read_to.max(log_start), self.log_end.max(log_start));
        }
    }

    /// Returns the offset from which more messages must be read, before the next one to deliver is known.
    pub(super) fn needs_reading(&self) -> Option<i64> {
        let has_unread_holds = || {
            let held = self.held.last_key_value().map(|(offset, _)| *offset);
            held.max(self.unread_dead.last().copied()).is_some_and(|offset| offset >= self.read_to)
        };
        let looks_for_gaps = self.has_other_writers && self.has_room_to_read_ahead();
        let is_needed = self.ready.is_empty() || self.indexes_all() || looks_for_gaps || has_unread_holds();
        (self.read_to < self.log_end && is_needed).then_some(self.read_to)
    }

    /// Returns true if the order or the length of the queue can't be known from offsets alone.
    fn indexes_all(&self) -> bool {
        let has_limit = self.options.max_bytes.is_some() || self.options.max_messages.is_some();
        (self.options.order != Order::Arrival || has_limit || self.has_gaps) && self.ready.len() < MAX_INDEXED
    }

    pub(super) fn has_room_to_read_ahead(&self) -> bool {
        self.indexes_all() || self.ready.is_empty() || (self.ready.len() < READ_AHEAD && self.cache.bytes < CACHE_BYTES)
    }

    /// Returns the number of ready and unread messages. Unread transaction markers count as messages.
    pub(super) fn length(&self) -> u64 {
        self.ready.len() as u64 + self.progress.count_unfinished(self.read_to..self.log_end).unsigned_abs()
    }

    /// Returns the size of the messages in memory.
    pub fn memory_bytes(&self) -> usize {
        self.cache.bytes
    }
}
