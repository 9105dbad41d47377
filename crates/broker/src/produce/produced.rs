//! A produced batch and its result: its offset, or the reason why it was rejected.

use model::ErrorCode;
use record::BatchError;
use shard::Appended;
use wire::messages::produce_request::{PartitionProduceData, TopicProduceData};

/// The part of a request for one partition.
pub(crate) struct Part {
    /// The topic as the client names it, without its partitions.
    pub(crate) topic: TopicProduceData,
    pub(crate) data: PartitionProduceData,
    /// The result, once it is known.
    pub(crate) result: Option<Result<Produced, Rejected>>,
}

/// The position of an appended batch in its partition.
pub(crate) type Produced = Appended;

/// The reason why a batch was rejected, as the client is told.
#[derive(Clone, Debug)]
pub(crate) struct Rejected {
    pub(crate) code: ErrorCode,
    pub(crate) message: Option<String>,
    /// The records that caused the error: the index in the batch, and the problem of each.
    pub(crate) records: Vec<(i32, String)>,
    /// The partition's log start offset, or -1. Kafka sends it with errors that come from the log.
    pub(crate) log_start: i64,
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

impl Rejected {
    pub(crate) fn because(code: ErrorCode, message: impl Into<String>) -> Self {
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
