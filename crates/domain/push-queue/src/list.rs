//! A queue as a list with two ends. Brokers of different versions exchange these types, which need `queue.version` 4.
//!
//! A message may name the end at which it was pushed. A log grows at one end only, so a list with several messages takes new
//! ones at its *push end*, and gives them out at the other. A shorter list has no direction, and the next push chooses one.

use serde::{Deserialize, Serialize};

use crate::message::{END_HEADER, Message};

/// The maximum number of messages that one selection returns or searches.
pub const MAX_SELECTED: u64 = 1_000_000;

/// The size of the messages after which a selection adds no further one.
pub const MAX_SELECTED_BYTES: usize = 64 << 20;

/// An end of a list.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum End {
    /// The end with position 0. It has the oldest message, unless it is the push end.
    Left,
    /// The end with position -1.
    Right,
}

impl End {
    /// Returns the end that a message names.
    pub fn of(message: &Message) -> Option<End> {
        let name = message.header(END_HEADER)?;
        [End::Left, End::Right].into_iter().find(|end| end.name().as_bytes() == name)
    }

    /// Returns the value of [`END_HEADER`].
    pub fn name(self) -> &'static str {
        match self {
            End::Left => "left",
            End::Right => "right",
        }
    }
}

/// A choice among the ready messages.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[expect(missing_docs, reason = "the variants describe their fields")]
pub enum Selection {
    /// Holds and returns up to `count` messages from an end.
    Next { from: End, count: u64 },
    /// Returns the messages from one position to another, from left to right. Negative positions count from the right.
    Range { first: i64, last: i64 },
    /// Holds up to `count` messages with the body of `like`: from the left, from the right if `count` is negative, or all if it is 0.
    Equal { like: Message, count: i64 },
}

/// The result of a [`Selection`].
#[derive(Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Selected {
    /// The offsets that the gateway now holds.
    pub held: Vec<i64>,
    /// The messages, if the selection returns any.
    pub messages: Vec<Message>,
}
