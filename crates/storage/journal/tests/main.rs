//! The integration tests of `journal`. They are one program, because each program takes seconds to link.
#![expect(clippy::unwrap_used, reason = "a test fails by panicking")]

mod behaviour;
mod bursts;
mod corruption;
mod crash;
mod golden;
mod history;
mod overlap;
mod real_files;
