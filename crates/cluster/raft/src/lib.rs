//! A Raft group, generic over the state machine that it applies its entries to.
//!
//! A leader's proposals go to the journal. Once committed, they go to the state machine, in the same order on every
//! member.
//!
//! The crate does not know what entries mean (`shard` and `controller` do), and writes no files (`journal` does).
//! openraft does the consensus, and nothing outside this crate names it.
//!
//! In a group with several members:
//!
//! * a [`Transport`] carries requests to another member, whose [`Group::receive`] takes them ([`transport`] has the
//!   bytes);
//! * [`Group::holds_lease`] says if the leader may serve a read locally;
//! * [`Group::transfer_leadership`] and [`Group::process_died`] pass leadership on;
//! * [`Group::set_members`] changes the voters and learners;
//! * a member that lacks purged entries copies the leader's state instead: Raft's "install snapshot". The steps are
//!   [`StateMachine::offer`], [`CatchUp`] and [`StateMachine::install`].
//!
//! ```
//! use std::{io, path::Path, sync::Arc};
//! use bytes::Bytes;
//! use raft::{Applied, Config, EntryId, Group, StateMachine, MemberId};
//!
//! /// Counts the bytes of all proposals.
//! struct Sum(usize);
//!
//! impl StateMachine for Sum {
//!     type Response = usize;
//!     fn applied(&self) -> Option<Applied> { None }
//!     fn apply(&mut self, _id: EntryId, payload: &Bytes) -> Option<usize> {
//!         self.0 += payload.len();
//!         Some(self.0)
//!     }
//!     fn term_started(&mut self, _id: EntryId) {}
//!     fn checkpoint(&mut self, _applied: Applied) -> Box<dyn FnOnce() -> io::Result<()> + Send> {
//!         Box::new(|| Ok(()))
//!     }
//! }
//!
//! # #[tokio::main(flavor = "current_thread")]
//! # async fn main() -> Result<(), Box<dyn std::error::Error>> {
//! let disk = Arc::new(disk::SimDisk::new(1));
//! let threads = Arc::new(model::Threads);
//! let options = journal::Options::default();
//! let (journal, _) = journal::Journal::open(disk, Path::new("journal"), [7; 16], options, threads.clone())?;
//! let me = MemberId::new(model::BrokerId(1), uuid::Uuid::from_bytes([7; 16]));
//! let group = Group::start(Config::single(model::RaftGroupId(1), me), journal, Sum(0), threads).await?;
//! group.status().wait_for(|status| status.ready).await?;
//!
//! let first = group.propose("one".into()).await?; // queued
//! let second = group.propose("two".into()).await?;
//! assert_eq!(first.await?.1, 3); // durable and applied
//! assert_eq!(second.await?.1, 6);
//! group.shutdown().await;
//! # Ok(())
//! # }
//! ```
//!
//! | module | job |
//! |---|---|
//! | `group`, `cluster` | the handle of a group; its calls that concern other members |
//! | `config`, `error`, `members`, `status` | settings, errors, the members and their progress, the group's status |
//! | `state_machine` | the traits that the owner of a group implements |
//! | [`transport`] | messages between members, and their bytes |
//! | `core` | openraft, fitted between the journal and the state machine |

mod cluster;
mod config;
mod core;
mod error;
mod group;
mod member_id;
mod members;
mod state_machine;
mod status;
pub mod transport;

pub use self::core::{force_voters, gap_in_history, stored_members};
pub use config::{Config, FIRST_ELECTED_TERM, MAX_PROPOSED_BYTES, MAX_RETAINED_BYTES, Timings, skip_terms, vote_after};
pub use error::{ChangeError, ProposeError, RaftError};
pub use group::{Group, Proposal};
pub use journal::EntryId;
pub use member_id::MemberId;
pub use members::{Follower, LeaderProcess, LogProgress, LogSummary, Members};
pub use state_machine::{Admitting, Applied, CatchUp, Conflict, Fetching, Kept, StateMachine};
pub use status::Status;
pub use transport::Transport;
