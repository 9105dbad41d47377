//! The requests for leases: they wait for a message, and then take as many as are ready.

use std::collections::BTreeMap;

use model::BrokerId;
use siphasher::sip::SipHasher24;

use super::dispatch::Pause;
use super::ready::Entry;
use super::{DeadReason, Origin, Queue};
use crate::lease::{LeaseRequest, Leased, Receipt};
use crate::progress::Lease;
use crate::protocol::{Event, QueueError, Reply};

/// The maximum number of running leases in a queue, at about 300 bytes each.
const MAX_LEASES: usize = 2_000_000;

/// The time in which an attempt can be repeated.
const ATTEMPT_MS: i64 = 5 * 60 * 1000;

/// The maximum wait of an empty reply for the dead letters that a poll has caused. They may block the next message of their
/// key, and the client may look for them next.
const DEAD_LETTER_WAIT_MS: i64 = 1000;

/// Long polls end at multiples of this time, so that idle clients share the broker's wake-ups.
const WAIT_STEP_MS: i64 = 200;

/// The unanswered polls. The connection limits of the gateways bound their number.
#[derive(Default)]
pub(super) struct Polls {
    /// The polls without a message, by deadline and token.
    waiting: BTreeMap<(i64, u64), Poll>,
    deadlines: BTreeMap<u64, i64>,
    /// The poll that is taking messages, while the next one is read.
    current: Option<Poll>,
    dead_letters_until_ms: i64,
}

struct Poll {
    origin: Origin,
    request: LeaseRequest,
    /// Its place in the line of the consumers.
    turn: u64,
    leased: Vec<Leased>,
    bytes: usize,
}

impl Polls {
    pub(super) fn is_taking(&self) -> bool {
        self.current.is_some()
    }

    pub(super) fn is_empty(&self) -> bool {
        self.current.is_none() && self.waiting.is_empty()
    }

    pub(super) fn remove_all_of(&mut self, gateway: BrokerId) {
        self.current.take_if(|poll| poll.origin.gateway == gateway);
        self.waiting.retain(|_, poll| poll.origin.gateway != gateway);
        self.deadlines.retain(|token, until_ms| self.waiting.contains_key(&(*until_ms, *token)));
    }

    fn pop(&mut self) -> Option<Poll> {
        let ((_, token), poll) = self.waiting.pop_first()?;
        self.deadlines.remove(&token);
        Some(poll)
    }
}

impl Queue {
    /// Takes a request. No poll may be [taking messages](Polls::is_taking).
    pub(super) fn add_poll(&mut self, origin: Origin, request: LeaseRequest, now_ms: i64) {
        let poll = Poll { origin, request, turn: self.consumers.take_turn(), leased: Vec::new(), bytes: 0 };
        let earlier = self.progress.leases.of_attempt(request.attempt);
        if earlier.first().is_some_and(|(_, lease)| now_ms - lease.begun_ms < ATTEMPT_MS) {
            // It takes only the messages that it has already.
            self.polls.current = Some(Poll { request: LeaseRequest { max_messages: 0, ..request }, ..poll });
            return;
        }
        // The client has given up on an earlier poll with the attempt that it names.
        if request.attempt != request.token
            && let Some(earlier) = self.polls.waiting.values().find(|it| it.request.attempt == request.attempt)
        {
            self.withdraw(earlier.request.token);
        }
        let mut until_ms = now_ms + request.wait_ms;
        if request.wait_ms > 10 * WAIT_STEP_MS {
            until_ms += (-until_ms).rem_euclid(WAIT_STEP_MS);
        }
        self.polls.waiting.insert((until_ms, request.token), poll);
        self.polls.deadlines.insert(request.token, until_ms);
    }

    /// Cancels a poll whose client has left.
    pub(super) fn withdraw(&mut self, token: u64) {
        let until_ms = self.polls.deadlines.remove(&token);
        if let Some(poll) = until_ms.and_then(|until_ms| self.polls.waiting.remove(&(until_ms, token))) {
            self.reply(poll.origin, Ok(Reply::default()));
        }
        self.undo_attempt(token);
    }

    pub(super) fn undo_attempt(&mut self, attempt: u64) {
        if self.progress.leases.undo_attempt(attempt) {
            self.saving.note_change();
        }
    }

    /// Serves the consumers and the polls in turn.
    pub(super) fn serve(&mut self, now_ms: i64) -> Result<(), Pause> {
        if !self.polls.is_empty() {
            self.last_use_ms = now_ms;
        }
        loop {
            if let Some(mut poll) = self.polls.current.take() {
                if let Err(pause) = self.fill(&mut poll, now_ms) {
                    self.polls.current = Some(poll);
                    return Err(pause);
                }
                self.saving.reply_when_saved(poll.origin, Reply { leased: poll.leased, ..Reply::default() });
            }
            // Not during a poll, which would otherwise get a message with a short lease twice.
            self.wake_messages(now_ms);
            self.dispatch(now_ms)?;
            let Some(attempt) = self.polls.waiting.values().next().map(|poll| poll.request.attempt) else {
                return Ok(());
            };
            if self.next_to_lease(None, now_ms)?.is_none() {
                self.end_polls(now_ms);
                return Ok(());
            }
            if self.is_stored && !self.saving.has_room_for_replies() {
                return Err(Pause::Write);
            }
            self.progress.leases.end_attempt(attempt);
            self.polls.current = self.polls.pop();
        }
    }

    fn fill(&mut self, poll: &mut Poll, now_ms: i64) -> Result<(), Pause> {
        let LeaseRequest { token, attempt, max_messages, max_bytes, .. } = poll.request;
        if max_messages == 0 {
            for (offset, lease) in self.progress.leases.of_attempt(attempt) {
                let is_missing = poll.leased.last().is_none_or(|last| last.receipt.offset < offset);
                if is_missing && self.unreadable_range(offset).is_none() {
                    self.give(poll, offset, lease, now_ms)?;
                }
            }
        }
        while poll.leased.len() < max_messages && poll.bytes <= max_bytes {
            let last = poll.leased.last().map(|last| last.receipt.offset);
            let Some(entry) = self.next_to_lease(last, now_ms)? else { break };
            let offset = entry.offset;
            let earlier = self.progress.leases.get(offset).filter(|lease| lease.number > 0);
            let lease = Lease {
                // The receiver of one message must learn nothing about the others of its poll.
                secret: earlier
                    .map_or_else(|| SipHasher24::new_with_keys(token, 0).hash(&offset.to_be_bytes()), |it| it.secret),
                number: earlier.map_or(1, |earlier| earlier.number.saturating_add(1)),
                first_ms: earlier.map_or(now_ms, |earlier| earlier.first_ms),
                begun_ms: now_ms,
                until_ms: now_ms,
                attempt: Some(attempt),
            };
            self.give(poll, offset, lease, now_ms)?;
            self.ready.remove(entry);
            self.leased.insert(offset, entry);
            self.totals.delivered += 1;
        }
        Ok(())
    }

    /// Adds a message to a poll, and starts its lease.
    fn give(&mut self, poll: &mut Poll, offset: i64, lease: Lease, now_ms: i64) -> Result<(), Pause> {
        let message = self.cache.remove(offset).ok_or(Pause::Read(offset))?;
        self.progress.extend_to(offset + 1);
        self.start_lease(offset, Lease { until_ms: now_ms + poll.request.duration_ms, ..lease });
        poll.bytes += message.size_bytes();
        poll.leased.push(Leased {
            receipt: Receipt { offset, secret: lease.secret, number: lease.number },
            deliveries: self.progress.releases(offset),
            first_leased_ms: lease.first_ms,
            message,
        });
        Ok(())
    }

    /// Returns the next message for a poll, preferably with the key of its `last` one. A message that has used up its attempts
    /// is discarded only here, because its last receiver may finish it until then.
    fn next_to_lease(&mut self, last: Option<i64>, now_ms: i64) -> Result<Option<Entry>, Pause> {
        let max_releases = self.options.max_releases.unwrap_or(u32::MAX);
        while !self.waits_for_unreadable() && !self.has_max_leases() {
            let has_attempts = |queue: &Queue, entry: &Entry| queue.progress.releases(entry.offset) <= max_releases;
            let follower = last.and_then(|last| self.ready.blocked_by(last));
            if follower.is_some_and(|entry| entry.expires_ms > now_ms && has_attempts(self, &entry)) {
                return Ok(follower);
            }
            self.dispatch_before(Some(0), now_ms)?;
            match self.ready.peek() {
                Some(entry) if !has_attempts(self, &entry) => {
                    self.discard_ready(entry, DeadReason::ReleasedTooOften)?
                }
                next => return Ok(next),
            }
            self.polls.dead_letters_until_ms = now_ms + DEAD_LETTER_WAIT_MS;
        }
        Ok(None)
    }

    /// Returns the turn of the next poll, if it could take a message.
    pub(super) fn next_poll_turn(&self) -> Option<u64> {
        self.polls.waiting.values().next().map(|poll| poll.turn).filter(|_| !self.has_max_leases())
    }

    fn has_max_leases(&self) -> bool {
        self.progress.leases.running().len() >= MAX_LEASES
    }

    /// Returns the time at which the next poll ends without a message.
    pub(super) fn next_poll_end_ms(&self) -> Option<i64> {
        let (until_ms, _) = *self.polls.waiting.keys().next()?;
        Some(if self.count_dead() > 0 { until_ms.max(self.polls.dead_letters_until_ms) } else { until_ms })
    }

    fn end_polls(&mut self, now_ms: i64) {
        while self.next_poll_end_ms().is_some_and(|until_ms| until_ms <= now_ms)
            && let Some(poll) = self.polls.pop()
        {
            let result = if self.has_max_leases() { Err(QueueError::Full) } else { self.check_readable() };
            self.reply(poll.origin, result.map(|()| Reply::default()));
        }
    }

    pub(super) fn reply(&mut self, to: Origin, result: Result<Reply, QueueError>) {
        self.send(to, Event::Reply { id: to.id, result });
    }
}
