//! The commands of `tidelog` that handle every record, and the parts that all commands share.
//!
//! This is a crate of its own because the `release` profile optimizes it. The other commands are in the crate `tidelog`,
//! which it does not optimize (`docs/architecture/decisions/0023-release-optimizes-the-record-path.md`).
//!
//! | module | job |
//! |---|---|
//! | `produce`, `consume` | writing and printing records |
//! | `bench` | a load test |
//! | [`connect`], [`login`], [`output`] | arguments that many commands share |
//! | [`stop`] | ending a command in order |
//! | [`authority`], [`password`] | certificates and passwords |
//! | [`user_file`] | files of the user who runs the program |
//! | [`text`] | configuration files in any encoding |

pub mod authority;
mod bench;
pub mod connect;
mod consume;
pub mod login;
pub mod output;
pub mod password;
mod produce;
pub mod stop;
pub mod text;
pub mod user_file;

pub use bench::Bench;
pub use consume::Consume;
pub use produce::Produce;

/// An error that ends a command, as one line for people.
pub type Failure = Box<dyn std::error::Error + Send + Sync>;

/// A request's memory is often freed by another thread than the one that allocated it. mimalloc does this without a
/// lock. Every allocation calls code that is generated here, so this must stay in an optimized crate.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;
