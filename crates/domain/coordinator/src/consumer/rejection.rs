//! The rejection of a request.

use model::ErrorCode;

/// The reason why a request was rejected, for the client.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Rejection {
    pub(super) error: ErrorCode,
    pub(super) message: String,
}

pub(super) fn reject<T>(error: ErrorCode, message: impl Into<String>) -> Result<T, Rejection> {
    Err(Rejection { error, message: message.into() })
}
