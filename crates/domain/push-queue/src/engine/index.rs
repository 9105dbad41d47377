//! The messages that a queue has read, and the cache of their bodies.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use super::Queue;
use super::ready::Entry;
use crate::message::{DUE_HEADER, Message, POLICY_TTL_HEADER, PRIORITY_HEADER, TTL_HEADER};
use crate::options::Order;
use crate::progress::Replay;

/// The maximum number of ready messages in the index, at 32 bytes each. Priorities, delays and the limit of bytes
/// ignore the messages behind them.
pub(super) const MAX_INDEXED: usize = 10_000_000;

/// The same limit with order by key, at about 150 bytes each.
const MAX_INDEXED_BY_KEY: usize = 1_000_000;

/// New messages enter the index of a queue in arrival order only while it has fewer than this.
const READ_AHEAD: usize = 1024;

/// The size above which the cache takes only messages that are needed immediately.
const CACHE_BYTES: usize = 1 << 20;

/// The cache is emptied after this long without a new message in it.
const CACHE_MS: i64 = 1000;

/// The content of unfinished messages, by offset.
#[derive(Default)]
pub(super) struct Cache {
    messages: BTreeMap<i64, Message>,
    bytes: usize,
    /// The time at which the cache is emptied.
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

    pub(super) fn remove(&mut self, offset: i64) -> Option<Message> {
        self.messages.remove(&offset).inspect(|old| self.bytes -= old.size_bytes())
    }
}

impl Queue {
    /// Takes the result of a read that [`Queue::step`] has asked for: all messages in a range of offsets, in order.
    /// Other offsets in the range have no message, for example because they are transaction markers.
    pub fn load(&mut self, offsets: Range<i64>, messages: Vec<(i64, Message)>, now_ms: i64) {
        self.recover_ids(&offsets, &messages, now_ms);
        self.direction.learn(&offsets, &messages);
        // A selection may pass the whole backlog, which must stay out of the index.
        let is_for_selection = self.scan.is_some() && self.needs_reading().or(self.needs_reading_ahead()).is_none();
        let is_next = offsets.start <= self.read_to && !is_for_selection; // otherwise they only enter the cache
        let has_just_committed = self.remove_uncommitted(&offsets);
        let is_awaited = self.polls.is_taking() || self.scan.is_some();
        let is_needed = offsets.start != self.read_to || self.ready.peek().is_none() || is_awaited;
        if is_needed && self.cache.bytes > CACHE_BYTES {
            self.cache = Cache::default();
        }
        self.cache.until_ms = Some(now_ms + CACHE_MS);
        self.has_gaps |= self.is_stored && (messages.len() as i64) < offsets.end - offsets.start;
        let mut expected = offsets.start;
        for (offset, message) in messages {
            self.skip(expected..offset);
            expected = offset + 1;
            if !self.progress.is_unfinished(offset) {
                continue;
            }
            if has_just_committed {
                self.index(offset, &message, Some(now_ms), now_ms);
            } else if is_next && offset >= self.read_to {
                self.index(offset, &message, None, now_ms);
            }
            if is_needed || self.cache.bytes < CACHE_BYTES {
                self.cache.insert(offset, message);
            }
        }
        self.skip(expected..offsets.end);
        if is_next {
            self.read_to = self.next_to_read(self.read_to.max(offsets.end));
        }
        self.log_end = self.log_end.max(offsets.end);
    }

    /// Finishes offsets that have no message.
    fn skip(&mut self, offsets: Range<i64>) {
        if offsets.is_empty() || self.progress.count_unfinished(offsets.clone()) == 0 {
            return;
        }
        self.remove_from_index(&offsets);
        self.finish_all(offsets);
    }

    pub(super) fn remove_from_index(&mut self, offsets: &Range<i64>) {
        if offsets.start < self.read_to {
            self.ready.remove_range(offsets);
            self.delayed.retain(|(_, entry)| !offsets.contains(&entry.offset));
            self.leased.extract_if(offsets.clone(), |_, _| true).for_each(drop);
        }
    }

    fn index(&mut self, offset: i64, message: &Message, committed_ms: Option<i64>, now_ms: i64) {
        let arrived_ms = || committed_ms.unwrap_or_else(|| self.arrivals.time_of(offset, message));
        let of_other_writer =
            self.options.policy_ttl_ms.filter(|_| self.arrivals.is_from_other_writer(offset, message));
        let ttls =
            [message.number(TTL_HEADER), message.number(POLICY_TTL_HEADER), self.options.ttl_ms, of_other_writer];
        let ttl_ms = ttls.into_iter().flatten().min();
        let expires_ms = ttl_ms.map_or(i64::MAX, |ms| arrived_ms().saturating_add(ms));
        let rank = match self.options.order {
            Order::Arrival | Order::Key => 0,
            Order::Priority(max) => -message.number(PRIORITY_HEADER).unwrap_or(0).clamp(0, i64::from(max)),
            Order::Expiry => expires_ms,
        };
        let entry = Entry { rank, offset, expires_ms, body_bytes: message.body().len() as u32 };
        if self.options.order == Order::Key {
            self.ready.note_key(offset, message.key());
        }
        let was_leased = self.progress.leases.get(offset).is_some();
        if was_leased {
            self.leased.insert(offset, entry);
        }
        let due_ms = message.number(DUE_HEADER).filter(|due_ms| *due_ms > now_ms && !was_leased);
        match (self.held.get_mut(&offset), due_ms) {
            (Some((_, unread)), _) => *unread = Some(entry),
            _ if self.unread_dead.remove(&offset) || self.progress.leases.is_running(offset) => {}
            (None, Some(due_ms)) => self.has_delays |= self.delayed.insert((due_ms, entry)),
            (None, None) => self.make_ready(entry),
        }
    }

    pub(super) fn make_ready(&mut self, entry: Entry) {
        self.ready.push(entry, self.leased.contains_key(&entry.offset));
    }

    pub(super) fn finish(&mut self, offset: i64) {
        self.finish_all(offset..offset + 1);
        self.cache.remove(offset);
    }

    fn finish_all(&mut self, offsets: Range<i64>) {
        if offsets.is_empty() {
            return;
        }
        self.unread_dead.extract_if(offsets.clone(), |_| true).for_each(drop);
        self.leased.extract_if(offsets.clone(), |_, _| true).for_each(drop);
        self.ready.forget_keys(&offsets);
        self.progress.finish(offsets.clone());
        self.saving.note_change();
        if !self.is_stored {
            self.finished.push(offsets);
        }
    }

    /// Finishes all messages that are neither held nor dead.
    pub(super) fn purge(&mut self) {
        let unreadable = std::mem::take(&mut self.unreadable).into_iter().map(|(start, end)| start..end);
        let mut unread: Vec<Range<i64>> = unreadable.filter(|offsets| offsets.start < self.read_to).collect();
        unread.push(self.read_to..self.log_end.max(self.read_to));
        for offsets in unread {
            let held = self.held.range(offsets.clone()).map(|(offset, _)| offset);
            let kept: BTreeSet<i64> = held.chain(self.unread_dead.range(offsets.clone())).copied().collect();
            let mut from = offsets.start;
            for to in kept.into_iter().chain([offsets.end]) {
                self.finish_all(from..to);
                from = to + 1;
            }
        }
        let leased: Vec<i64> = self.progress.leases.running().map(|(_, offset)| offset).collect();
        let delayed = std::mem::take(&mut self.delayed).into_iter().map(|(_, entry)| entry.offset);
        for offset in self.ready.take_all().into_iter().chain(delayed).chain(leased) {
            self.finish(offset);
        }
        self.read_to = self.next_to_read(self.read_to);
    }

    /// Continues at an offset of the log, which may be before finished messages.
    pub(super) fn seek(&mut self, offset: i64, now_ms: i64) {
        self.arrivals.replay = Replay { log_end: self.log_end, at_ms: now_ms };
        if self.options.stores_replay {
            self.progress.replay = self.arrivals.replay;
        }
        self.inherited_to = self.inherited_to.max(self.progress.end());
        self.purge();
        let offset = offset.clamp(self.log_start, self.log_end);
        self.progress.rewind(offset);
        self.saving.note_change();
        self.read_again(offset.min(self.read_to));
    }

    /// Makes all messages from an offset on unread.
    pub(super) fn read_again(&mut self, offset: i64) {
        self.remove_from_index(&(offset..i64::MAX));
        self.forget_uncommitted_from(offset);
        let dead = self.dead.iter().map(|(dead, _)| dead).chain(&self.forwarding);
        self.unread_dead.extend(dead.filter(|dead| **dead >= offset));
        self.read_to = self.next_to_read(offset);
    }

    /// Finishes the messages that were deleted from the start of the log.
    pub fn set_log_start(&mut self, log_start: i64) {
        if std::mem::replace(&mut self.log_start, log_start) < log_start {
            self.drops.deleted += self.count_unread(0..log_start) + self.progress.leases.count_running(&(0..log_start));
            self.skip(0..log_start);
            self.read_to = self.next_to_read(self.read_to.max(log_start));
            self.log_end = self.log_end.max(log_start);
        }
    }

    /// Returns the offset from which more messages must be read, before the next one to deliver is known.
    pub(super) fn needs_reading(&self) -> Option<i64> {
        let looks_for_gaps = self.has_other_writers && self.is_within_read_ahead();
        let is_needed =
            (self.ready.peek().is_none() || self.indexes_all() || looks_for_gaps) && self.has_room_in_index();
        self.first_ended().or((self.read_to < self.log_end && is_needed).then_some(self.read_to))
    }

    /// Returns the offset from which messages are read while deliveries continue: to count the delayed ones, or to find other
    /// keys than one whose message has failed.
    pub(super) fn needs_reading_ahead(&self) -> Option<i64> {
        let has_failed = |next: Entry| self.progress.releases(next.offset) > 0;
        let looks_for_keys = self.options.order == Order::Key && self.ready.peek().is_some_and(has_failed);
        ((self.has_delays || looks_for_keys) && self.read_to < self.log_end && self.has_room_in_index())
            .then_some(self.read_to)
    }

    /// Returns true if a message enters the index only when it is read.
    pub(super) fn is_unread(&self, offset: i64) -> bool {
        offset >= self.read_to || self.unreadable_range(offset).is_some()
    }

    /// Returns true if the order or the length of the queue can't be known from offsets alone.
    fn indexes_all(&self) -> bool {
        let has_limit = self.options.max_bytes.is_some() || self.options.max_messages.is_some();
        matches!(self.options.order, Order::Priority(_) | Order::Expiry) || has_limit || self.has_gaps
    }

    fn has_room_in_index(&self) -> bool {
        let max = if self.options.order == Order::Key { MAX_INDEXED_BY_KEY } else { MAX_INDEXED };
        self.ready.len() + self.delayed.len() < max
    }

    fn is_within_read_ahead(&self) -> bool {
        self.ready.peek().is_none() || (self.ready.len() < READ_AHEAD && self.cache.bytes < CACHE_BYTES)
    }

    pub(super) fn has_room_to_read_ahead(&self) -> bool {
        (self.indexes_all() || self.has_delays || self.is_within_read_ahead()) && self.has_room_in_index()
    }

    /// Returns the number of ready and unread messages, without those that are set aside. Unread transaction markers count
    /// as messages.
    pub(super) fn length(&self) -> u64 {
        self.ready.len() as u64 + self.count_unread(self.read_to..self.log_end) - self.count_unreadable(self.read_to)
    }

    /// Returns the number of unfinished messages in a range that are not held, leased, or among the unread dead ones.
    pub(super) fn count_unread(&self, offsets: Range<i64>) -> u64 {
        if offsets.is_empty() {
            return 0;
        }
        let held = self.held.range(offsets.clone()).map(|(offset, _)| offset);
        let taken = held.chain(self.unread_dead.range(offsets.clone())).filter(|it| self.progress.is_unfinished(**it));
        let leased = self.progress.leases.count_running(&offsets);
        self.progress.count_unfinished(offsets).unsigned_abs() - taken.count() as u64 - leased
    }

    /// Returns the size of the cached messages.
    pub fn cache_bytes(&self) -> usize {
        self.cache.bytes
    }

    /// Empties the cache, unless a consumer or a request waits for a message.
    pub fn trim_cache(&mut self) {
        let loads_letters = !self.dead.is_empty() && self.has_room_for_letter();
        if self.spare_credit() == 0 && self.requests.is_empty() && !self.polls.is_taking() && !loads_letters {
            self.cache = Cache::default();
        }
    }
}
