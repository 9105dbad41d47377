//! The commands for users without a Kafka client of their own.
//!
//! Results go to standard output: tables for a terminal, tab-separated text for a pipe, JSON on request. Everything
//! else goes to standard error. An error is one line that also names the remedy.
//!
//! | module | job |
//! |---|---|
//! | `topic`, `group`, `queue`, `schema`, `config`, `cluster` | administration |
//! | `user`, `acl` | users, and what they may do |
//! | `console` | the console of any Kafka cluster |
//! | `remote` | what is in a bucket |
//! | `repair`, `shell` | repair of a data directory, shell completion and manual pages |
//! | `confirm` | the question before a deletion |
//!
//! `produce`, `consume`, `bench` and the arguments that many commands share are in the crate `cli`.

mod acl;
mod cluster;
mod config;
mod confirm;
mod console;
mod group;
mod queue;
mod remote;
mod repair;
mod schema;
mod shell;
mod topic;
mod user;

pub(crate) use acl::Acl;
pub(crate) use cli::login;
pub(crate) use cluster::Cluster;
pub(crate) use config::Config;
pub(crate) use console::Console;
pub(crate) use group::Group;
pub(crate) use output::count;
pub(crate) use queue::Queue;
pub(crate) use remote::Remote;
pub(crate) use repair::Repair;
pub(crate) use schema::Schema;
pub(crate) use shell::{Completions, Man};
pub(crate) use topic::Topic;
pub(crate) use user::User;

use cli::{Failure, connect, output, stop};
