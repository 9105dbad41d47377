//! The requests that begin and end leases. Brokers of different versions exchange these types.
//!
//! A lease hides a message until a deadline. It belongs to no gateway: whoever has its [`Receipt`] can end it.

use serde::{Deserialize, Serialize};

use crate::message::Message;

/// The maximum length of a lease, with all its renewals.
pub const MAX_LEASE_MS: i64 = 12 * 60 * 60 * 1000;

/// A request for the next messages. It is answered when their leases are stored.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct LeaseRequest {
    /// A secret random number, which identifies the request.
    pub token: u64,
    /// A request gets the messages of an earlier one with this number, while all their leases are unchanged.
    pub attempt: u64,
    /// The maximum number of messages.
    pub max_messages: usize,
    /// The size after which no further message is added.
    pub max_bytes: usize,
    /// The length of the leases.
    pub duration_ms: i64,
    /// The maximum wait for the first message.
    pub wait_ms: i64,
}

/// A message with a new lease.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Leased {
    /// The proof of the lease.
    pub receipt: Receipt,
    /// The number of deliveries, including this one.
    pub deliveries: u32,
    /// The time of the message's first lease.
    pub first_leased_ms: i64,
    /// The message.
    pub message: Message,
}

/// A running lease, as operators see it.
pub struct RunningLease {
    /// The message's offset.
    pub offset: i64,
    /// The number of deliveries, including this one.
    pub deliveries: u32,
    /// The end of the lease.
    pub until_ms: i64,
}

/// The proof that a client has received a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Receipt {
    /// The message's offset.
    pub offset: i64,
    /// A number that only the receivers of this message know.
    pub secret: u64,
    /// The position of the lease among those of the message, from 1.
    pub number: u32,
}

/// A change to a lease. `Renew` also works after the deadline, and so does `Finish` without order by key.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub enum LeaseAction {
    /// Finishes the message. It succeeds if the message is finished already.
    Finish,
    /// Lets the lease end this many milliseconds from now. Without order by key, the receipt of an earlier lease can
    /// extend the current one.
    Renew(i64),
    /// Ends the running lease without counting it, because its work has not begun.
    Undo,
}

/// The reason why a lease was not changed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum LeaseError {
    /// The message is finished.
    Finished,
    /// The receipt does not belong to the message.
    Invalid,
    /// The lease has ended, and another client may have the message.
    Expired,
    /// The lease would exceed [`MAX_LEASE_MS`].
    TooLong,
}
