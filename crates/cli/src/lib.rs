//! The commands that are only clients of a cluster, and what all commands share.
//!
//! Results go to standard output: tables for a terminal, tab-separated text for a pipe, JSON on request. Everything
//! else goes to standard error. An error is one line that also names the fix.
//!
//! | module | job |
//! |---|---|
//! | `produce`, `consume`, `bench` | writing and printing records, and a load test |
//! | `topic`, `group`, `queue`, `schema` | administration |
//! | `user`, `acl` | users, and what they may do |
//! | `apply`, `setup_file` | applies and exports a setup file |
//! | `mirror` | copies of another cluster's topics |
//! | `connect`, `login`, `output` | arguments that many commands share |
//! | `confirm`, `deletion` | the confirmation before a deletion, and `--if-exists` |
//! | `stop` | ending a command in order |
//! | `ca`, `password`, `user_file` | certificates, passwords and other files of the user who runs the program |

mod acl;
mod apply;
mod bench;
pub mod ca;
pub mod confirm;
pub mod connect;
mod consume;
mod deletion;
mod group;
mod login;
mod mirror;
pub mod output;
pub mod password;
mod produce;
mod queue;
mod schema;
mod setup_file;
pub mod stop;
mod topic;
mod user;
pub mod user_file;

pub use self::mirror::Mirror;
pub use acl::Acl;
pub use apply::{Apply, Export};
pub use bench::Bench;
pub use consume::Consume;
pub use group::Group;
pub use login::known_authorities;
pub use produce::Produce;
pub use queue::Queue;
pub use schema::Schema;
pub use setup_file::SetupFile;
pub use topic::{Topic, parse_setting};
pub use user::User;

/// An error that aborts a command, with a one-line message for the user.
pub type Failure = Box<dyn std::error::Error + Send + Sync>;
