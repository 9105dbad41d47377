//! The errors of a partition in a response to Fetch or ShareFetch.

use model::ErrorCode;

/// Returns the code to send to a consumer. Java's consumers throw an exception for any error that they don't expect of a fetch,
/// even a retriable one. But a queue also depends on coordinators, and on the leaders of other partitions.
pub(crate) fn code_for_consumer(error: Option<ErrorCode>) -> i16 {
    use ErrorCode::*;
    let error = match error.unwrap_or(None) {
        expected @ (CorruptMessage
        | FencedLeaderEpoch
        | InconsistentTopicId
        | KafkaStorageError
        | OffsetNotAvailable
        | ReplicaNotAvailable
        | UnknownLeaderEpoch
        | UnknownTopicId
        | UnknownTopicOrPartition) => expected,
        other if other.is_retriable() => NotLeaderOrFollower,
        other => other,
    };
    error.code()
}
