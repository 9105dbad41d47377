//! The commands that need a broker's code, besides `serve`. The others are in the crate `cli`.
//!
//! | module | job |
//! |---|---|
//! | `cluster`, `config` | a cluster and its settings, also before it starts |
//! | `fixture` | brokers for a test |
//! | `console` | the console of any Kafka cluster |
//! | `remote` | what is in a bucket |
//! | `repair`, `shell` | repair of a data directory, shell completion and manual pages |

mod cluster;
mod config;
mod console;
mod fixture;
mod remote;
mod repair;
mod shell;

pub(crate) use cluster::Cluster;
pub(crate) use config::Config;
pub(crate) use console::Console;
pub(crate) use fixture::Fixture;
pub(crate) use remote::Remote;
pub(crate) use repair::Repair;
pub(crate) use shell::{Completions, Man};
