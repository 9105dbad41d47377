//! The errors of transactions, for clients of each version.

use model::ErrorCode;

/// Returns the error to send to a client. A client too old to know PRODUCER_FENCED gets INVALID_PRODUCER_EPOCH instead.
pub(crate) fn error_for(error: ErrorCode, knows_fenced: bool) -> ErrorCode {
    if error == ErrorCode::ProducerFenced && !knows_fenced { ErrorCode::InvalidProducerEpoch } else { error }
}
