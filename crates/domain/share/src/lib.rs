//! The delivery state of share groups (KIP-932) and queues: which records of a partition are available, acquired or done.
//!
//! The crate is pure: it does no I/O, and has no clock. Its code runs for every record, so it is separate from
//! `coordinator` (which manages the members of share groups), and the `release` profile optimizes it.
//!
//! | module | job |
//! |---|---|
//! | `in_flight` | [`InFlight`], the live state at the leader of a partition |
//! | `store` | [`ShareStore`], the replicated state |
//! | `viewers` | [`Viewer`], the tools that must not fetch from a queue |
//! | [`schema`] | the records of `__share_group_state` |

mod in_flight;
pub mod schema;
mod store;
mod viewers;

pub use in_flight::{
    AcknowledgedBatch, Acknowledgement, Acquired, Acquirer, Failure, Failures, InFlight, Lock, MAX_LATER, Now, Order,
    Pause, ShareLimits, Stored, Traits, Undeliverable,
};
pub use store::{Delivery, LaterRecord, ShareKey, ShareState, ShareStore, StateBatch};
pub use viewers::Viewer;
