//! Message queues that push messages to their consumers, independent of any client protocol.
//!
//! Each queue has one *owner*: the leader of its partition, or the broker whose memory holds it. A client may connect
//! to any broker, which is then its *gateway*.
//!
//! ```text
//!   connection ──▶ Gateway ── Command ──▶ Queue ◀──▶ partition log, or memory
//!       ▲             │                  (owner)
//!       └─ Notice ────┴──────── Event ──────┘
//! ```
//!
//! The gateway remembers its consumers, the messages that they hold, and unconfirmed publishes. A new owner asks all
//! gateways for this state, so consumers do not notice a change of the owner.
//!
//! A client without a connection takes a *lease* instead, which is stored, and ends at its deadline.
//!
//! The crate does no I/O and has no clock. `crates/services/queues/src/push` provides storage, timers and the transport.
//!
//! | module | job |
//! |---|---|
//! | `message`, `options` | a message; the settings of a queue |
//! | `protocol` | the commands and events between gateways and owners |
//! | `streams` | their buffers on the way between brokers |
//! | `lease` | the requests that begin and end leases |
//! | `list` | a queue as a list with two ends, and the requests that select its messages |
//! | `gateway` | [`Gateway`], the side of the clients' broker |
//! | `engine` | [`Queue`], the owner's side |
//! | `progress` | the unfinished messages of a queue, in the form that is stored |

mod engine;
mod gateway;
mod lease;
mod list;
mod message;
mod meter;
mod options;
mod progress;
mod protocol;
mod streams;

pub use engine::{Batch, DeadLetter, DeadReason, Drops, Queue, Stats, Stored};
pub use gateway::{Gateway, Held, Inbox, Notice, Pending, Transport};
pub use lease::{LeaseAction, LeaseError, LeaseRequest, Leased, MAX_LEASE_MS, Receipt, RunningLease};
pub use list::{End, MAX_SELECTED, MAX_SELECTED_BYTES, Selected, Selection};
pub use message::{
    DEDUPLICATION_HEADER, DUE_HEADER, END_HEADER, Group, ID_HEADER, Message, POLICY_TTL_HEADER, PRIORITY_HEADER,
    TTL_HEADER,
};
pub use meter::Meter;
pub use options::{Deduplication, Options, Order, Overflow};
pub use progress::{Progress, Snapshot};
pub use protocol::{
    Command, Consumer, ConsumerId, Credit, Delivery, Envelope, Event, Position, QueueError, QueueId, Reply, Request,
};
pub use streams::Streams;
