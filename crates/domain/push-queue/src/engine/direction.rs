//! The [push end](crate::End) of a list. The last record of the log names it, so it needs no other storage.

use std::ops::Range;

use super::Queue;
use crate::list::End;
use crate::message::Message;
use crate::protocol::{QueueError, Request};

/// The owner's knowledge of the push end.
#[derive(Clone, Copy)]
pub(super) enum Direction {
    /// An earlier owner has written the record at this offset. It is read only when a client uses the queue as a list.
    Unread(i64),
    /// The end of the last push. Without one, both ends have the next message.
    Known(Option<End>),
}

impl Direction {
    pub(super) fn of_log(log_end: i64) -> Self {
        if log_end > 0 { Direction::Unread(log_end - 1) } else { Direction::Known(None) }
    }

    pub(super) fn push_end(self) -> Option<End> {
        if let Direction::Known(end) = self { end } else { None }
    }

    /// Takes a range that was read, passed or set aside, with its messages.
    pub(super) fn learn(&mut self, offsets: &Range<i64>, messages: &[(i64, Message)]) {
        if let Direction::Unread(last) = *self
            && offsets.contains(&last)
        {
            *self = Direction::Known(messages.iter().find(|(at, _)| *at == last).and_then(|(_, it)| End::of(it)));
        }
    }
}

impl Queue {
    /// Returns the offset of the record that must be read before a waiting push or selection.
    pub(super) fn needs_direction(&self) -> Option<i64> {
        let Direction::Unread(last) = self.direction else { return None };
        let is_used = self.incoming.front().is_some_and(|(_, group)| End::of(&group.first).is_some())
            || self.requests.iter().any(|(_, request)| matches!(request, Request::Select(_)));
        let is_readable = last >= self.log_start && self.unreadable_range(last).is_none();
        (is_used && is_readable && self.progress.count_unfinished(0..self.log_end) > 1).then_some(last)
    }

    /// Makes an end the push end, unless that would change the order. `length` has the ready messages, and those being appended.
    pub(super) fn turn_to(&mut self, end: End, length: u64) -> Result<(), QueueError> {
        // A held message may come back.
        let has_direction = length + self.held.len() as u64 > 1;
        if let Some(other) = self.direction.push_end().filter(|current| has_direction && *current != end) {
            return Err(QueueError::WrongEnd(other));
        }
        self.direction = Direction::Known(Some(end));
        Ok(())
    }
}
