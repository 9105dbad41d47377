//! Limits that several crates share, each with its reason.

/// The largest response that Tidelog's own client reads. It equals the default of `socket.request.max.bytes`, the
/// broker's limit on request size.
pub const MAX_FRAME_BYTES: usize = 100 * 1024 * 1024;

/// The maximum number of elements in a request array. Kafka 4.4 closes the connection if it is exceeded.
pub const MAX_ARRAY_ELEMENTS: usize = 1_000_000;

/// The maximum number of tagged fields in one section of a request. Kafka 4.4 closes the connection if it is exceeded.
pub const MAX_TAGGED_FIELDS: usize = 10_000;
