//! Tests of classic groups, written as scripts. The module [`script`] explains how to read them.

mod heartbeat;
mod join;
mod leadership;
mod leave;
mod listing;
mod rebalance;
pub(crate) mod script;
mod static_members;
mod sync;
mod walk;

use script::{Scene, check};
