//! The integration tests of `wire`. They are one program, because each program takes seconds to link.
#![expect(clippy::unwrap_used, reason = "a test fails by panicking")]

#[macro_use]
mod served_apis;

mod compatibility;
mod fetch_reply;
mod golden;
mod golden_file;
mod hostile;
mod measured;
