//! New messages: the length limits that reject them, and their batches for the log.

use super::{DeadLetter, DeadReason, Origin, Queue};
use crate::list::End;
use crate::message::{Group, Message, POLICY_TTL_HEADER};
use crate::options::Overflow;
use crate::progress::Fingerprint;
use crate::protocol::{Event, Position, QueueError};

/// An older timestamp is replaced, because a TTL counts from it, and the gateway's clock may be behind.
const MAX_TRANSIT_MS: i64 = 1000;

/// Messages to append to the log together.
#[derive(Debug, Default)]
pub struct Batch {
    /// The sender of each group, with the number of its messages.
    origins: Vec<(Origin, u64)>,
    messages: Vec<Message>,
    ids: Vec<Fingerprint>,
}

impl Batch {
    /// Returns the messages, in order.
    pub fn messages(&self) -> &[Message] {
        &self.messages
    }
}

impl Queue {
    /// Returns the size of the next group of messages to append, if one is waiting.
    pub fn next_append_bytes(&self) -> Option<usize> {
        let (_, next) = self.incoming.front().filter(|_| !self.is_closed())?;
        let is_push = End::of(&next.first).is_some();
        // The length is not known until all gateways have reported what they hold.
        let needs_length = is_push || self.options.overflow != Overflow::DiscardNext;
        let must_wait = (needs_length && self.is_recovering()) || (is_push && self.needs_direction().is_some());
        (!must_wait && self.can_deduplicate(&next.first)).then(|| next.size_bytes())
    }

    /// Returns the next messages to append: at least one group, and otherwise at most `max_bytes`. Rejects the messages that
    /// exceed a length limit. The caller must pass the results of batches to [`Queue::appended`] in order.
    pub fn take_batch(&mut self, max_bytes: usize, now_ms: i64) -> Option<Batch> {
        let (mut batch, mut bytes) = (Batch::default(), 0);
        let length = self.length();
        while self.next_append_bytes().is_some_and(|next| bytes == 0 || bytes + next <= max_bytes)
            && let Some((origin, group)) = self.incoming.pop_front()
        {
            let id = self.fingerprint(&group.first);
            if let Some(result) = id.and_then(|id| self.deduplicate(id, now_ms)) {
                self.confirm(origin, result);
                continue;
            }
            let count = 1 + group.rest.len() as u64;
            let body_bytes = group.iter().map(|message| message.body().len() as u64).sum();
            if self.rejects(length + count, body_bytes) {
                self.reject(origin, &group, count);
                continue;
            }
            if let Some(Err(error)) = End::of(&group.first).map(|end| self.turn_to(end, length + self.appending.0)) {
                self.confirm(origin, Err(error));
                continue;
            }
            self.appending = (self.appending.0 + count, self.appending.1 + body_bytes);
            bytes += group.size_bytes();
            if let Some(id) = id {
                self.appending_ids.insert(id);
                batch.ids.push(id);
            }
            let Group { first, rest, .. } = group;
            batch.origins.push((origin, count));
            batch.messages.push(first);
            batch.messages.extend(rest);
        }
        for late in batch.messages.iter_mut().filter(|message| message.timestamp_ms() < now_ms - MAX_TRANSIT_MS) {
            *late = late.with_timestamp(now_ms);
        }
        if let Some(ttl_ms) = self.options.policy_ttl_ms {
            batch.messages.iter_mut().for_each(|message| *message = message.with_number(POLICY_TTL_HEADER, ttl_ms));
        }
        (bytes > 0).then_some(batch)
    }

    /// `length` includes the new messages.
    fn rejects(&self, length: u64, body_bytes: u64) -> bool {
        // A message that a consumer gets immediately does not count.
        let waiting = (length + self.appending.0).saturating_sub(self.spare_credit());
        let bytes = self.ready.body_bytes() + self.appending.1 + body_bytes;
        waiting > 0 && self.options.overflow != Overflow::DiscardNext && self.exceeds_limits(waiting, bytes)
    }

    pub(super) fn exceeds_limits(&self, messages: u64, bytes: u64) -> bool {
        self.options.max_messages.is_some_and(|max| messages > max)
            || self.options.max_bytes.is_some_and(|max| bytes > max)
    }

    pub(super) fn confirm(&mut self, origin: Origin, result: Result<Position, QueueError>) {
        let position = result.as_ref().copied().unwrap_or_default();
        self.send(origin, Event::Published { id: origin.id, result: result.map(drop), position });
    }

    fn reject(&mut self, origin: Origin, group: &Group, count: u64) {
        if group.is_retried {
            return self.confirm(origin, Err(QueueError::Full));
        }
        self.totals.discarded += count;
        let is_wanted = self.options.overflow == Overflow::RejectToDeadLetters && self.options.has_dead_letters;
        let has_room = self.has_room_for_letter();
        if is_wanted && (has_room || self.may_delay_rejections) {
            group.iter().for_each(|message| self.add_letter(DeadLetter::of_overflow(message.clone())));
            if !has_room {
                return self.delayed_rejections.push(origin);
            }
        } else {
            // The publisher learns of the rejection, so nothing is lost silently.
            *self.drops.discarded.entry(DeadReason::Overflow).or_default() += count;
        }
        self.confirm(origin, Err(QueueError::Full));
    }

    /// Takes the result of appending a batch: the offset of its first message, or the reason why it was not stored.
    pub fn appended(&mut self, batch: Batch, result: Result<i64, QueueError>, now_ms: i64) {
        let Batch { origins, messages, ids } = batch;
        for id in &ids {
            self.appending_ids.remove(id);
        }
        let (count, body_bytes) =
            (messages.len() as u64, messages.iter().map(|it| it.body().len() as u64).sum::<u64>());
        self.appending = (self.appending.0 - count, self.appending.1 - body_bytes);
        let length = self.length();
        let mut index = 0;
        for (origin, count) in origins {
            let position =
                |first| Position { offset: first + index as i64, duplicate_of: None, length: length + index + count };
            self.confirm(origin, result.clone().map(position));
            index += count;
        }
        let Ok(first) = result else {
            self.may_miss_ids |= self.is_stored && !ids.is_empty();
            return;
        };
        for (offset, message) in (first..).zip(&messages) {
            self.remember_id(offset, message, now_ms);
            self.note_delay(message);
        }
        let end = first + messages.len() as i64;
        self.totals.published += messages.len() as u64;
        self.note_other_writers(first, now_ms);
        (self.fresh_from, self.appended_to) = (self.fresh_from.min(first), end);
        // Otherwise the messages are read from the log when their turn comes.
        if first == self.read_to && !self.is_recovering() && self.has_room_to_read_ahead() {
            self.load(first..end, (first..).zip(messages).collect(), now_ms);
        }
        self.log_end = self.log_end.max(end);
    }

    /// Sets the offset after the last message that can be read. No append may be in flight.
    pub fn set_log_end(&mut self, log_end: i64, now_ms: i64) {
        if std::mem::take(&mut self.may_miss_ids) {
            self.unknown_ids_end = log_end;
        }
        self.note_other_writers(log_end, now_ms);
        self.log_end = self.log_end.max(log_end);
    }

    /// Notes that this owner has not appended the offsets before `end` that it did not know yet.
    fn note_other_writers(&mut self, end: i64, now_ms: i64) {
        let offsets = self.log_end.max(self.appended_to)..end;
        if !offsets.is_empty() {
            self.has_other_writers = true;
            self.arrivals.note(offsets, self.progress.next_unfinished(0), now_ms);
        }
    }

    /// Returns the offset after the last message that can be read.
    pub fn log_end(&self) -> i64 {
        self.log_end
    }

    /// Returns true while publishes wait for free disk space.
    pub fn is_blocked(&self) -> bool {
        self.is_blocked
    }

    /// Tells the gateways that publishes wait for free disk space, or that they continue.
    pub fn set_blocked(&mut self, is_blocked: bool) {
        if std::mem::replace(&mut self.is_blocked, is_blocked) != is_blocked {
            let sessions = self.sessions.iter();
            self.events.extend(sessions.map(|(gateway, it)| (*gateway, it.number, Event::Blocked(is_blocked))));
        }
    }
}
