//! Tools for tests of the whole system: broker processes, a simulation, and a checker for histories.
//!
//! The crate is not part of the product: only tests and benchmarks depend on it.
//!
//! ```no_run
//! # fn main() -> Result<(), testkit::process::ProcessError> {
//! let mut broker = testkit::process::Broker::start()?;
//! println!("a Kafka client may connect to {}", broker.address());
//! broker.kill()?;
//! broker.restart()?; // the same directory, the same address
//! # Ok(())
//! # }
//! ```
//!
//! | module | job |
//! |---|---|
//! | [`process`] | broker processes, and programs in any language |
//! | [`amqp`] | a small AMQP client |
//! | [`sqs`] | a small SQS client |
//! | [`sim`] | brokers, clients and faults in one thread, from one seed |
//! | [`history`] | checks of sends and polls against Tidelog's promises |

pub mod amqp;
pub mod process;
#[cfg(feature = "simulation")]
pub mod sim;
pub mod sqs;

pub use history;
