//! A shard: the Raft group that carries many partitions, and the state that it replicates.
//!
//! The Raft group delivers committed entries in order, and the state machine ([`Machine`]) applies them to the
//! partition logs. The rest of the broker reads the partitions through a [`View`]. The crate does not decide who may
//! write, and reads no clock: the leader does both, and puts the results into the entry. All replicas apply the same
//! entries, so applying must be deterministic.
//!
//! | module | what it holds |
//! |---|---|
//! | `shard`, `error` | the handle of a shard on this broker, and its start; the errors of the start |
//! | [`entry`] | the binary format of the Raft log's entries |
//! | `fsm`, `append`, `lifecycle`, `moves`, `mirror` | the state machine: the effect of each entry |
//! | `outcome`, `feed` | the results of entries; applying the records of internal topics to the coordinators' state |
//! | `producers` | idempotent producers: duplicates, gaps, fencing |
//! | `transactions`, `transaction_steps`, `committed` | open and aborted transactions; their begin and end; `read_committed` reads |
//! | `producer_queries` | requests about idempotent producers, which the state machine answers |
//! | `health`, `disk_space`, `journal_limit` | rejecting writes while the disk fails; while it is full; while checkpoints are behind |
//! | `checkpoint`, `pending_checkpoint`, `manifest_keys` | writing the manifest; the changes not yet written; its keys |
//! | `objects` | segments in the bucket (object storage), and the objects to delete from it |
//! | `garbage`, `restore` | the removal of old files, and the start from a manifest |
//! | `described` | the files that a backup needs |
//! | `catch_up` | copying the leader's state to a member that is behind |
//! | `repair`, `leave`, `sweep` | discarding corrupt entries; removing a shard; removing directories without an owner |
//! | `partition`, `view`, `waiters` | the partitions as readers see them |
//! | `limits` | the bounds of the crate, with their reasons |

mod append;
mod catch_up;
mod checkpoint;
mod committed;
mod described;
mod disk_space;
pub mod entry;
mod error;
mod feed;
mod fsm;
mod garbage;
mod health;
mod journal_limit;
mod leave;
mod lifecycle;
mod limits;
mod manifest_keys;
mod mirror;
mod moves;
mod objects;
mod outcome;
mod partition;
mod pending_checkpoint;
mod producer_queries;
mod producers;
mod repair;
mod restore;
mod shard;
mod sweep;
mod transaction_steps;
mod transactions;
mod view;
mod waiters;

pub use catch_up::{CorruptAtSource, LacksSpace, Reading, Source};
pub use committed::Committed;
pub use described::{Described, describe};
pub use disk_space::DiskSpace;
pub use error::ShardError;
pub use fsm::Machine;
pub use health::Health;
pub use journal_limit::{Arriving, JournalLimit};
pub use leave::{distrust, distrusted, forget, is_left, mark_left, remove_left, trust};
pub use log::PIECE_BYTES;
pub use outcome::{AppendResult, Appended, Outcome};
pub use partition::{EpochBase, KnownProducers, MirrorState, MoveState, Partition};
pub use producer_queries::ActiveProducer;
pub use repair::{Loss, LostRecords, accept, examine, newest_state};
pub use shard::{Options, Shard};
pub use sweep::sweep;
pub use transactions::OpenTransaction;
pub use view::View;
pub use waiters::{Subscription, Wait, Waiters};
