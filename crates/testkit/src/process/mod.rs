//! Processes for tests: the broker's binary, and client programs in any language.
//!
//! Dropping the value of a process ends the process, even when a test panics, and removes a broker's data directory. A
//! test always waits for an event with a timeout, such as a line of output or the end of a process. It never waits for
//! a fixed time.
//!
//! | module | job |
//! |---|---|
//! | `broker`, `cluster` | one broker, and several that form a cluster |
//! | `child`, `error` | any process with its output; errors |
//! | `network` | a network between brokers that can lose packets |
//! | [`require`] | programs and privileges that not every machine has |
//! | `usage` | the resources that a process has used |

mod broker;
mod child;
mod cluster;
mod elasticmq;
mod error;
mod network;
pub mod require;
#[cfg(test)]
mod tests;
mod usage;

pub use broker::{Broker, Launch, READY_LIMIT, STOP_LIMIT, binary, profile_directory};
pub use child::{Child, Finished, Stream};
pub use cluster::Cluster;
pub use elasticmq::start_elasticmq;
pub use error::ProcessError;
pub use network::Network;
pub use usage::Usage;
