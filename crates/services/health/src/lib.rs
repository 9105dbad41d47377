//! The problems of this broker and of its cluster, each with its fix.
//!
//! All health reports come from here: `/health/ready`, and `tidelog cluster status`. So they can't contradict each other.
//!
//! | module | job |
//! |---|---|
//! | `service` | the state that all modules share |
//! | `local`, `cluster` | the problems of this broker; those of all brokers, and their differences |
//! | `catch_up` | replicas that have not caught up since the start |
//! | `crashes` | background tasks that have panicked |
//! | `links` | network faults between running brokers |
//! | `open_access` | users and ACLs that are not enforced |

mod catch_up;
mod cluster;
mod crashes;
mod links;
mod local;
mod open_access;
mod service;

pub use catch_up::watch_catch_up;
pub use cluster::{Describe, Description};
pub use crashes::Crashes;
pub use service::Health;
