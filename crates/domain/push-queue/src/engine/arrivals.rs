//! The times at which messages arrived, from which their TTLs count.
//!
//! The timestamp of a message from a gateway is such a time. Any other writer of the log chooses its own timestamps, so the
//! owner notes when those messages become readable. A noted time is never too early, so no message expires too early.

use std::collections::VecDeque;
use std::ops::Range;

use crate::message::Message;
use crate::progress::Replay;

/// The maximum number of notes. At this number, the precision is halved.
const MAX_NOTES: usize = 4096;

/// The best precision of a note.
const MIN_STEP_MS: i64 = 8;

/// The arrival times of a queue's messages.
pub(super) struct Arrivals {
    /// The end of the log when this owner took over, and that time.
    inherited: (i64, i64),
    /// Tells the messages from gateways among the inherited ones.
    is_from_gateway: fn(&Message) -> bool,
    pub(super) replay: Replay,
    /// The offsets from other writers, in order, with their times.
    notes: VecDeque<(Range<i64>, i64)>,
    /// New times are rounded up to a multiple of this, so that one note covers many writes.
    step_ms: i64,
}

impl Arrivals {
    pub(super) fn new(log_end: i64, replay: Replay, is_from_gateway: fn(&Message) -> bool, now_ms: i64) -> Self {
        let inherited = (log_end, now_ms);
        Arrivals { inherited, is_from_gateway, replay, notes: VecDeque::new(), step_ms: MIN_STEP_MS }
    }

    /// Returns true if a message has entered the log without passing the queue's owner.
    pub(super) fn is_from_other_writer(&self, offset: i64, message: &Message) -> bool {
        (offset < self.inherited.0 || self.noted_time(offset).is_some()) && !(self.is_from_gateway)(message)
    }

    /// Returns the time at which a message arrived.
    pub(super) fn time_of(&self, offset: i64, message: &Message) -> i64 {
        if offset < self.replay.log_end {
            return self.replay.at_ms;
        }
        let (inherited_to, since_ms) = self.inherited;
        if offset < inherited_to {
            return if (self.is_from_gateway)(message) { message.timestamp_ms().min(since_ms) } else { since_ms };
        }
        self.noted_time(offset).unwrap_or(message.timestamp_ms())
    }

    fn noted_time(&self, offset: i64) -> Option<i64> {
        let note = self.notes.get(self.notes.partition_point(|(offsets, _)| offsets.end <= offset));
        note.filter(|(offsets, _)| offsets.contains(&offset)).map(|(_, time_ms)| *time_ms)
    }

    /// Notes offsets from another writer, and forgets those below `first_unfinished`.
    pub(super) fn note(&mut self, offsets: Range<i64>, first_unfinished: i64, now_ms: i64) {
        while self.notes.pop_front_if(|(offsets, _)| offsets.end <= first_unfinished).is_some() {}
        if self.notes.len() < MAX_NOTES / 4 {
            self.step_ms = (self.step_ms / 2).max(MIN_STEP_MS);
        }
        self.push(offsets, now_ms);
        while self.notes.len() >= MAX_NOTES {
            self.step_ms *= 2;
            std::mem::take(&mut self.notes).into_iter().for_each(|(offsets, time_ms)| self.push(offsets, time_ms));
        }
    }

    fn push(&mut self, offsets: Range<i64>, time_ms: i64) {
        let time_ms = time_ms + (-time_ms).rem_euclid(self.step_ms);
        match self.notes.back_mut() {
            Some((last, last_ms)) if *last_ms >= time_ms => last.end = offsets.end,
            _ => self.notes.push_back((offsets, time_ms)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_long_backlog_has_few_notes_and_no_early_time() {
        let (mut arrivals, message) =
            (Arrivals::new(0, Replay::default(), |_| false, 0), Message::new(0, b"", b"", std::iter::empty()));
        (0..360_000).for_each(|offset| arrivals.note(offset..offset + 1, 0, 10 * offset));
        assert!(arrivals.notes.len() < MAX_NOTES);
        assert!((0..360_000).all(|offset| (0..2000).contains(&(arrivals.time_of(offset, &message) - 10 * offset))));
    }
}
