//! Transaction coordinators on this broker. The leader of a partition of `__transaction_state` coordinates the transactions
//! of the transactional ids in it.
//!
//! The state of a transactional id is in the state machine of the partition's shard (Raft group), so every replica has
//! it. A request locks its transactional id, reads the state, [decides](coordinator::transaction) the next state, and
//! writes that. Once a transaction's outcome is written, the lock is held until all partitions have their commit or
//! abort marker, so the next request finds the transaction complete. A coordinator that takes over finds unfinished
//! transactions in the state, and finishes them.
//!
//! | module | job |
//! |---|---|
//! | `service` | the locks of transactional ids |
//! | `producers` | the calls of producers, with their checks |
//! | `change` | changes the state of a transactional id |
//! | `complete` | writes the markers of a transaction that has ended |
//! | `enlist` | adds partitions to a transaction, for the brokers that write to them |
//! | `open` | lets an operator end a transaction that no coordinator has open |
//! | `sweep` | aborts timed-out transactions, finishes those of earlier coordinators, removes unused ids |

mod change;
mod complete;
mod enlist;
mod open;
mod producers;
mod service;
mod sweep;

pub use complete::EndInShard;
pub use enlist::EnlistRequest;
pub use open::{HasOpenRequest, ManualMarker};
pub use producers::reserve_producer_ids;
pub use service::Transactions;
pub use sweep::sweep_transactions;
