//! The outcome for a message that a queue has given to a consumer. Share groups and push queues both use it.

use serde::{Deserialize, Serialize};

/// The outcome for a held message. Brokers serialize it by variant name.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Verdict {
    /// The consumer has processed the message.
    Accept,
    /// No attempt will succeed. The message is discarded, or becomes a dead letter.
    Reject,
    /// The consumer has failed to process the message, which returns to its queue.
    Release,
    /// Like `Release`, but without a failure. It does not count towards the delivery limit of a push queue. Earlier versions
    /// don't know it, so brokers send it as `Release`.
    Return,
    /// Like `Release`, for a message that no client has seen. It does not count as a delivery.
    Undelivered,
    /// There is no message with this offset, because compaction has removed it.
    Gap,
}
