//! The network: between clients and brokers, and between brokers.
//!
//! A client's connection may be slow and may break. The network between brokers can also be slow, or cut, completely or
//! in part, in both directions or in one. A connection between brokers ends as TCP would end it when a process dies or
//! a machine loses power.
//!
//! | module | job |
//! |---|---|
//! | `clients` | connections of clients |
//! | `links`, `connection` | the network between brokers, and one connection in it |
//! | `dialer` | opens connections between brokers |

mod clients;
mod connection;
mod dialer;
mod links;
#[cfg(test)]
mod tests;

pub(crate) use clients::{connect, intercepted};
pub(crate) use dialer::{SimDialer, cluster_address};
pub(crate) use links::{Links, Listener, ProcessState, Traffic};

/// The limit for bytes in flight in one direction.
const WINDOW_BYTES: usize = 64 * 1024;
