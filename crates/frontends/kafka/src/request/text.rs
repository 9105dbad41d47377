//! Converts between Kafka's strings, which point into a request's frame, and `String`.

use wire::StrBytes;

/// Creates a string for a response.
pub(crate) fn text(value: impl Into<String>) -> StrBytes {
    StrBytes::from_string(value.into())
}

/// Copies a request's string, so that the request's frame can be freed.
pub(crate) fn string(value: &StrBytes) -> String {
    value.as_str().to_owned()
}
