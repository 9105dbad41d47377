//! Generating load, and measuring it.

mod latencies;
mod read;
mod schedule;
mod write;

pub use latencies::Latencies;
pub use read::{Read, read_to};
pub use schedule::Schedule;
pub use write::{Writer, Written, fill};
