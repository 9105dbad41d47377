//! The integration tests of `peer`. They are one program, because each program takes seconds to link.
#![expect(clippy::unwrap_used, reason = "a test fails by panicking")]

mod peers;
mod tcp;
mod tls;
