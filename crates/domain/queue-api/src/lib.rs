//! The requests with which `tidelog queue` sends and receives the messages of any queue, over a Kafka connection.
//!
//! A connection holds at most one message, which returns to its queue when the connection ends. Brokers and tools of
//! different versions exchange these types, so fields and variants must keep their names.

use std::time::Duration;

use queue_spec::QueueSpec;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
pub use serde_bytes::ByteBuf;

/// The time without a request after which a connection loses its lock, and its messages from a queue without locks. Its
/// client may be frozen.
pub const SESSION_TIMEOUT: Duration = Duration::from_secs(30);

/// The longest time between the requests of a client that holds something.
pub const KEEP_ALIVE_INTERVAL: Duration = Duration::from_secs(10);

/// The reason with which a broker fails a request of a later version. Clients recognize it, so it must not change.
pub const UNREADABLE: &str = "a message about queues can't be read; use the same version for all brokers and tools";

/// The name of a queue.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct QueueName {
    /// The virtual host, usually `/`.
    pub vhost: String,
    /// The name in the virtual host.
    pub name: String,
}

/// A request.
#[derive(Debug, Serialize, Deserialize)]
pub enum Request {
    /// Adds messages to a queue. The response comes when all are durable.
    Send(QueueName, Vec<Message>),
    /// Takes the next message of a queue.
    Receive {
        /// The queue.
        queue: QueueName,
        /// The maximum wait for a message. Unless it is 0, the connection becomes a consumer of the queue.
        wait_ms: u64,
    },
    /// Restarts the lock of the held message.
    Extend,
    /// Ends the hold on the message. The response comes when that is durable.
    Settle(Outcome),
    /// Moves some dead letters of a push queue back into it. Repeat it on the same connection until it is complete.
    Redrive {
        /// The queue.
        queue: QueueName,
        /// The queue with the dead letters. It is needed only if they are routed to several queues.
        from: Option<String>,
        /// The maximum number to move.
        limit: u64,
    },
    /// Takes or keeps the lock of a group, which its coordinator gives to one connection at a time. It excludes only other
    /// connections that ask for it, which get CONCURRENT_TRANSACTIONS.
    Lock(String),
    /// Creates the queue of a share group, unless it exists for the same source. UNSUPPORTED_VERSION leaves that to the client.
    CreateShareQueue(Box<QueueSpec>),
    /// Deletes a share group, with everything that makes it a queue. UNSUPPORTED_VERSION leaves that to the client.
    DeleteShareQueue(String),
    /// Asks whether any queue delivers the records of this topic, even one that the client may not see.
    IsReadByQueue(String),
}

/// The outcome for a held message.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Outcome {
    /// It was processed.
    Done,
    /// Processing has failed, which uses up an attempt.
    Failed,
    /// Processing has not begun.
    NotStarted,
}

/// A response.
#[derive(Debug, Serialize, Deserialize)]
pub enum Response {
    /// The request has succeeded, and has no message.
    Done,
    /// The message that the connection holds now.
    Received(Received),
    /// The progress of a redrive.
    Redriven {
        /// The number of dead letters that this request has moved.
        moved: u64,
        /// True if none is left, or the limit is reached.
        is_complete: bool,
    },
    /// The answer to [`Request::CreateShareQueue`]: false if the queue existed already.
    Created(bool),
    /// The answer to [`Request::IsReadByQueue`].
    IsRead(bool),
    /// The client is over its quota. Nothing was done, and it may repeat the request later.
    Throttled {
        /// The time until the client is within its quota.
        wait_ms: u64,
    },
    /// The request has failed.
    Failed {
        /// Kafka's code for the error.
        code: i16,
        /// The cause, and the fix if there is one.
        reason: String,
    },
}

/// A received message.
#[derive(Debug, Serialize, Deserialize)]
pub struct Received {
    /// The message.
    pub message: Message,
    /// The number of this delivery, from 1.
    pub attempt: u32,
    /// The time after which another worker gets the message. `None` for a queue without locks, which has no backoff either.
    pub lock_ms: Option<u64>,
}

/// The content of a message.
#[derive(Debug, Serialize, Deserialize)]
pub struct Message {
    /// The key, which is empty if there is none.
    pub key: ByteBuf,
    /// The body.
    pub body: ByteBuf,
    /// The names and values of the headers, in order.
    pub headers: Vec<(ByteBuf, ByteBuf)>,
}

/// Encodes a request or a response.
pub fn encode(message: &impl Serialize) -> Vec<u8> {
    rmp_serde::to_vec_named(message).expect("writing to memory cannot fail")
}

/// Decodes a request or a response.
///
/// # Errors
/// Fails for the message of a later version.
pub fn decode<T: DeserializeOwned>(bytes: &[u8]) -> Result<T, String> {
    rmp_serde::from_slice(bytes).map_err(|_| UNREADABLE.to_owned())
}
