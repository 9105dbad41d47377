//! Generating load, and measuring it.

mod latencies;
mod read;
mod schedule;
mod write;

pub(crate) use latencies::Latencies;
pub(crate) use read::{Read, read_to};
pub(crate) use schedule::Schedule;
pub(crate) use write::{Writer, fill};
