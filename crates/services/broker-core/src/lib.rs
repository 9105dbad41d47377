//! All services of a broker, on top of its node. A front end gets a [`Broker`], and needs nothing else.
//!
//! This crate has no logic of its own. It creates the services in the order of their dependencies, and stops them.
//!
//! | module | job |
//! |---|---|
//! | `broker` | the services, their start and their stop |
//! | `background` | starts their background tasks |
//! | `calls` | passes the requests of other brokers to them |

mod background;
mod broker;
mod calls;

pub use broker::Broker;
