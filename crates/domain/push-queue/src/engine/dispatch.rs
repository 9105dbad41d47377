//! Delivers, expires or discards the next message of a queue.

use std::ops::Range;

use model::BrokerId;

use super::consumers::Key;
use super::index::Cache;
use super::ready::Entry;
use super::{DeadLetter, DeadReason, Queue};
use crate::options::Overflow;
use crate::protocol::{Delivery, Event, QueueError};

/// The maximum number and size of the dead letters that are loaded at a time.
const MAX_LETTERS: usize = 1000;
const MAX_LOADED_BYTES: usize = 4 << 20;

/// The maximum number of dead messages, at 16 bytes each. At this limit, a queue whose next message must be discarded
/// stops until dead letters can be stored again.
const MAX_DEAD: usize = 10_000_000;

/// The reason why a step can't continue.
pub(super) enum Pause {
    /// The caller must read messages from this offset.
    Read(i64),
    /// A snapshot or dead letters must be stored first.
    Write,
}

impl Queue {
    /// Delivers and discards messages, and answers requests. If it returns offsets, the caller must
    /// [`load`](Queue::load) the first of their messages or [set them aside](Queue::set_aside), and call it again.
    ///
    /// Call it only while no other broker can be the owner.
    pub fn step(&mut self, now_ms: i64) -> Option<Range<i64>> {
        if self.must_be_deleted {
            return None;
        }
        self.reopen();
        if self.is_closed() {
            self.must_be_deleted = self.saving.is_complete();
            return None;
        }
        if self.is_recovering() {
            self.change_running_leases(now_ms);
            return None;
        }
        self.forget_finished_ranges();
        self.note_use(now_ms);
        if let Some(offset) = self.next_unknown_id().or_else(|| self.needs_direction()) {
            return Some(self.readable_from(offset));
        }
        self.expire_ids(now_ms);
        match self.serve(now_ms).and_then(|()| self.answer_requests(now_ms)) {
            Ok(()) => self.fresh_from = i64::MAX,
            Err(Pause::Read(offset)) => return Some(self.readable_from(offset)),
            Err(Pause::Write) => {}
        }
        if let Some(offset) = self.load_dead_letters() {
            return Some(self.readable_from(offset));
        }
        if self.cache.until_ms.is_some_and(|until_ms| until_ms <= now_ms) {
            self.cache = Cache::default();
        }
        self.expire(now_ms);
        self.prepare_save();
        self.needs_reading_ahead().map(|offset| self.readable_from(offset))
    }

    /// Returns the time at which [`Queue::step`] has work to do, even without a command.
    pub fn next_step_ms(&self) -> Option<i64> {
        let expires_ms = self.ready.peek().map(|entry| entry.expires_ms);
        let may_discard = self.dead.len() < MAX_DEAD && !self.waits_for_unreadable();
        let expires_ms = expires_ms.filter(|expires_ms| *expires_ms < i64::MAX && may_discard);
        let times = [
            expires_ms,
            self.cache.until_ms,
            self.next_expiry_ms(),
            self.next_wake_ms(),
            self.next_poll_end_ms(),
            self.next_id_expiry_ms(),
        ];
        times.into_iter().flatten().min().filter(|_| !self.is_recovering())
    }

    /// Processes messages until the next one has to wait for a consumer, belongs to a poll, or there is none.
    pub(super) fn dispatch(&mut self, now_ms: i64) -> Result<(), Pause> {
        self.dispatch_before(self.next_poll_turn(), now_ms)
    }

    /// The same, for a poll with this turn.
    pub(super) fn dispatch_before(&mut self, poll_turn: Option<u64>, now_ms: i64) -> Result<(), Pause> {
        let poll_turn = poll_turn.filter(|_| !self.options.has_single_active_consumer);
        if self.waits_for_unreadable() {
            return Ok(());
        }
        loop {
            if let Some(offset) = self.needs_reading() {
                return Err(Pause::Read(offset));
            }
            let Some(entry) = self.ready.peek() else { return Ok(()) };
            if self.cache.get(entry.offset).is_none() && !self.progress.is_unfinished(entry.offset) {
                self.ready.remove(entry); // its dead letter was stored after a seek had made it ready again
                continue;
            }
            let is_expired = entry.expires_ms <= now_ms;
            let consumer = self.consumers.next(self.options.has_single_active_consumer);
            let takes_it = |key: &Key| {
                if is_expired {
                    return entry.offset >= self.fresh_from;
                }
                poll_turn.is_none_or(|turn| self.consumers.is_before(*key, turn))
            };
            if let Some(key @ (gateway, consumer)) = consumer.filter(takes_it) {
                let delivery = self.hold(entry, gateway)?;
                self.consumers.count_delivery(key, &delivery.message);
                self.events.push((gateway, self.sessions[&gateway].number, Event::Deliver { consumer, delivery }));
                continue;
            }
            let overflows = self.options.overflow == Overflow::DiscardNext
                && self.exceeds_limits(self.length(), self.ready.body_bytes());
            if !is_expired && (!overflows || consumer.is_some()) {
                return Ok(());
            }
            self.discard_ready(entry, if is_expired { DeadReason::Expired } else { DeadReason::Overflow })?;
        }
    }

    /// Discards the next ready message, which is `entry`.
    pub(super) fn discard_ready(&mut self, entry: Entry, reason: DeadReason) -> Result<(), Pause> {
        if self.dead.len() >= MAX_DEAD {
            return Err(Pause::Write);
        }
        self.ready.remove(entry);
        self.discard(entry.offset, reason);
        Ok(())
    }

    /// Gives the next ready message, which is `entry`, to a gateway.
    pub(super) fn hold(&mut self, entry: Entry, gateway: BrokerId) -> Result<Delivery, Pause> {
        let offset = entry.offset;
        if self.is_stored && !self.saving.allows_delivery_of(offset) {
            return Err(Pause::Write);
        }
        let message = self.cache.get(offset).ok_or(Pause::Read(offset))?.clone();
        self.ready.remove(entry);
        self.held.insert(offset, (gateway, Some(entry)));
        self.progress.extend_to(offset + 1);
        self.totals.delivered += 1;
        let (releases, returns) = (self.progress.releases(offset), self.progress.returns(offset));
        let is_redelivered = releases > 0 || returns > 0 || offset < self.inherited_to;
        Ok(Delivery { offset, is_redelivered, releases, returns, message })
    }

    pub(super) fn discard(&mut self, offset: i64, reason: DeadReason) {
        self.totals.discarded += 1;
        if !self.options.has_dead_letters || (reason == DeadReason::Expired && self.options.drops_expired) {
            *self.drops.discarded.entry(reason).or_default() += 1;
            return self.finish(offset);
        }
        self.dead.push_back((offset, reason));
        if self.is_unread(offset) {
            self.unread_dead.insert(offset);
        }
    }

    /// Turns dead messages into letters. Returns the offset of one that must be read first.
    fn load_dead_letters(&mut self) -> Option<i64> {
        let mut bytes = size_of_letters(&self.letters);
        while let Some(&(offset, reason)) = self.dead.front()
            && self.has_room_for_letter()
            && bytes < MAX_LOADED_BYTES
        {
            match self.cache.get(offset).cloned() {
                _ if !self.progress.is_unfinished(offset) => {}
                Some(message) => {
                    bytes += message.size_bytes();
                    self.forwarding.insert(offset);
                    self.add_letter(DeadLetter {
                        offset: Some(offset),
                        reason,
                        releases: self.progress.releases(offset),
                        first_leased_ms: self.progress.leases.get(offset).map(|lease| lease.first_ms),
                        message,
                    });
                }
                // It is ready again once it can be read, as after a restart.
                None if self.unreadable_range(offset).is_some() => drop(self.unread_dead.remove(&offset)),
                None => return Some(offset),
            }
            self.dead.pop_front();
        }
        None
    }

    pub(super) fn has_room_for_letter(&self) -> bool {
        self.letters.len() < MAX_LETTERS && self.letter_bytes < self.max_letter_bytes
    }

    pub(super) fn add_letter(&mut self, letter: DeadLetter) {
        self.letter_bytes += letter.message.size_bytes();
        self.letters.push(letter);
    }

    /// Returns the size of the dead letters that are loaded, and not forwarded yet.
    pub fn letter_bytes(&self) -> usize {
        self.letter_bytes
    }

    /// Sets the [size](Queue::letter_bytes) at which further dead messages wait in the log. Rejected messages are not in
    /// the log. At that size, either their senders wait for the rejection, or they are dropped.
    pub fn limit_letters(&mut self, max_bytes: usize, may_delay_rejections: bool) {
        self.max_letter_bytes = max_bytes;
        self.may_delay_rejections = may_delay_rejections;
        if self.has_room_for_letter() || !may_delay_rejections {
            for origin in std::mem::take(&mut self.delayed_rejections) {
                self.confirm(origin, Err(QueueError::Full));
            }
        }
    }

    /// Returns dead letters. The caller passes them to [`Queue::forwarded`] when they are stored.
    pub fn take_dead_letters(&mut self) -> Vec<DeadLetter> {
        self.totals.dead += self.letters.len() as u64;
        std::mem::take(&mut self.letters)
    }

    /// Makes messages ready again whose dead letters have lost their destination.
    pub fn take_back_letters(&mut self, letters: &[DeadLetter]) {
        self.totals.dead -= letters.len() as u64;
        self.letter_bytes -= size_of_letters(letters);
        let offsets = letters.iter().filter_map(|letter| letter.offset);
        for offset in offsets.clone() {
            self.forwarding.remove(&offset);
            self.unread_dead.remove(&offset);
        }
        if let Some(first) = offsets.min() {
            self.read_again(first.min(self.read_to));
        }
    }

    /// Finishes messages whose dead letters are stored.
    pub fn forwarded(&mut self, letters: &[DeadLetter]) {
        self.totals.dead -= letters.len() as u64;
        self.letter_bytes -= size_of_letters(letters);
        for offset in letters.iter().filter_map(|letter| letter.offset) {
            self.forwarding.remove(&offset);
            self.finish(offset);
        }
    }
}

fn size_of_letters(letters: &[DeadLetter]) -> usize {
    letters.iter().map(|letter| letter.message.size_bytes()).sum()
}
