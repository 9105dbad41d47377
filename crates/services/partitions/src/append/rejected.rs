//! The reason why a batch was rejected.

use backup_sync::Unconfirmed;
use model::ErrorCode;
use record::BatchError;

/// The reason why a batch was rejected, as the client is told.
#[derive(Clone, Debug)]
pub struct Rejected {
    /// The error.
    pub code: ErrorCode,
    /// The explanation for the client.
    pub message: Option<String>,
    /// The records that caused the error: the index in the batch, and the problem of each.
    pub records: Vec<(i32, String)>,
    /// The partition's log start offset, or -1. Kafka sends it with errors that come from the log.
    pub log_start: i64,
}

impl From<ErrorCode> for Rejected {
    fn from(code: ErrorCode) -> Self {
        Rejected { code, message: None, records: Vec::new(), log_start: -1 }
    }
}

impl From<BatchError> for Rejected {
    fn from(error: BatchError) -> Self {
        Rejected::because(error.code(), error.to_string())
    }
}

impl From<Unconfirmed> for Rejected {
    fn from(reason: Unconfirmed) -> Self {
        Rejected::because(ErrorCode::KafkaStorageError, reason.to_string())
    }
}

impl Rejected {
    /// Creates a rejection with an explanation.
    pub fn because(code: ErrorCode, message: impl Into<String>) -> Self {
        Rejected { message: Some(message.into()), ..Rejected::from(code) }
    }

    /// Adds the log start offset to an error, as Kafka does. Errors for corrupt or oversized batches do not get it.
    pub(crate) fn with_log_start(self, log_start: i64) -> Self {
        match self.code {
            ErrorCode::CorruptMessage | ErrorCode::MessageTooLarge => self,
            _ => Rejected { log_start, ..self },
        }
    }
}
