//! The integration tests of `controller`. They are one program, because each program takes seconds to link.
#![expect(clippy::unwrap_used, reason = "a test fails by panicking")]

mod cluster;
mod handle;

use controller::{ClusterImage, Rejection, TopicSpec};

/// The check that every new topic passes.
fn allow_all(_: &ClusterImage, specs: &[&TopicSpec]) -> Vec<Result<(), Rejection>> {
    vec![Ok(()); specs.len()]
}
