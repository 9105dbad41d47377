//! Catch-up: a member copies the leader's state, because the entries that it needs were purged or its disk is empty.
//! This is Raft's snapshot transfer.
//!
//! The leader [offers](offer) its state: it writes a description of the state, and keeps the files that the description
//! references. The member [fetches](fetch) the description and the missing data into its [stage], a staging directory
//! separate from its live state. Then the member [installs](install) the fetched state with one commit of its manifest.
//! If the missing data does not fit, the member first deletes the data that is [obsolete].

mod fetch;
mod install;
mod obsolete;
mod offer;
mod stage;

pub use fetch::{CorruptAtSource, LacksSpace, Reading, Source};
#[cfg(test)]
pub(crate) use fetch::{Fetched, Part, Request};
pub(crate) use fetch::{LocalShard, blocking, fetch, serve};
pub(crate) use stage::StagingDir;
