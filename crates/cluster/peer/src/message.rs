//! Messages, and the two *lanes* (priority classes) that carry them: urgent and bulk.

use bytes::Bytes;

/// The maximum size of a message, head and parts together: the largest entry of a Raft group (104 MiB) plus a head. A
/// receiver closes the connection if a message is longer, so this limit and `MAX_URGENT_BYTES` must be the same in all
/// versions.
pub const MAX_MESSAGE_BYTES: usize = (104 << 20) + (1 << 20);

/// The longest urgent message. Longer messages take the bulk lane, since they would delay other urgent ones.
pub const MAX_URGENT_BYTES: usize = 64 << 10;

/// A request or a reply. Its parts are written without copying. It arrives as one [`Bytes`]: the head, then the parts.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Message {
    /// The description of the parts.
    pub head: Bytes,
    /// The payloads, wherever they lie in memory.
    pub parts: Vec<Bytes>,
}

impl Message {
    /// Returns a message of a head and its parts.
    pub fn new(head: impl Into<Bytes>, parts: Vec<Bytes>) -> Self {
        Message { head: head.into(), parts }
    }

    /// Returns the length of the message, head and parts together.
    pub fn bytes(&self) -> usize {
        self.head.len() + self.parts.iter().map(Bytes::len).sum::<usize>()
    }
}

impl From<Message> for Bytes {
    /// Returns the message in one piece, as it arrives. Copies the bytes if there are parts.
    fn from(message: Message) -> Bytes {
        if message.parts.is_empty() {
            message.head
        } else {
            [message.head].into_iter().chain(message.parts).collect::<Vec<_>>().concat().into()
        }
    }
}

impl From<Bytes> for Message {
    fn from(head: Bytes) -> Self {
        Message { head, parts: Vec::new() }
    }
}

/// The lane of a call. Within a lane, calls to one broker keep their order. A variant's position in this enum is its
/// number on the wire.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Urgency {
    /// For votes, heartbeats and other small messages. They overtake all bulk messages, even one that is being sent.
    Urgent,
    /// For everything else.
    Bulk,
}
