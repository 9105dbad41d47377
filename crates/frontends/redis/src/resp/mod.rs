//! The Redis serialization protocol, in versions 2 and 3.

mod reply;
mod request;

pub(crate) use reply::{Reply, Version};
pub(crate) use request::{MAX_REQUEST_BYTES, OVERHEAD_BYTES, Parser, integer};
