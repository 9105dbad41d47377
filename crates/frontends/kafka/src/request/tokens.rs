//! The parts that the APIs of delegation tokens (KIP-48) share.

use model::ErrorCode;

/// The timestamp in a response with an error.
pub(crate) const NO_TIME: i64 = -1;

/// Returns the error code and the timestamp for the response to a request that changes a token's expiry time. Errors
/// match Kafka: the timestamp is -1 where Kafka's broker rejects the request, and 0 where its controller does.
pub(crate) fn code_and_time(changed: Result<i64, ErrorCode>) -> (i16, i64) {
    match changed {
        Ok(expires_ms) => (ErrorCode::None.code(), expires_ms),
        Err(error @ ErrorCode::DelegationTokenRequestNotAllowed) => (error.code(), NO_TIME),
        Err(error) => (error.code(), 0),
    }
}

/// Splits a principal into Kafka's type and name.
pub(crate) fn parts(principal: &str) -> (&str, &str) {
    principal.split_once(':').unwrap_or(("User", principal))
}
