//! The settings of a queue. They are stored in the cluster image, so fields and variants must keep their names.

use serde::{Deserialize, Serialize};

/// The settings of a queue.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Options {
    /// The order of delivery.
    pub order: Order,
    /// The maximum time that a message waits for a consumer. Only the next message to be delivered can expire.
    pub ttl_ms: Option<i64>,
    /// A second such time, from a policy. It is stored with each new message, so a change affects no waiting one.
    #[serde(skip)]
    pub policy_ttl_ms: Option<i64>,
    /// True if all brokers can read the time of a replay in the stored progress, which needs `queue.version` 5.
    #[serde(skip)]
    pub stores_replay: bool,
    /// The maximum number of ready messages.
    pub max_messages: Option<u64>,
    /// The maximum size of the bodies of all ready messages.
    pub max_bytes: Option<u64>,
    /// The action at either maximum.
    pub overflow: Overflow,
    /// The number of times that a message may be released. One more release discards it.
    pub max_releases: Option<u32>,
    /// True if discarded messages become dead letters.
    pub has_dead_letters: bool,
    /// True if only the oldest consumer gets messages.
    pub has_single_active_consumer: bool,
    /// True if the queue is deleted when its last consumer leaves.
    pub is_auto_delete: bool,
    /// The time without consumers and requests after which the queue is deleted.
    pub idle_timeout_ms: Option<i64>,
    /// The time for which the queue must be empty and unused to be deleted. If it was in use for longer than this, it waits for
    /// that long. Needs `queue.version` 4.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub empty_timeout_ms: Option<i64>,
    /// True if expired messages don't become dead letters.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub drops_expired: bool,
    /// True if no message is dropped while the dead-letter queue is missing: `max_releases` does not apply, and other dead
    /// letters wait.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub needs_dead_letter_queue: bool,
    /// The rule for repeated messages.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub deduplication: Option<Deduplication>,
}

impl Options {
    /// The `empty_timeout_ms` of a queue whose deletion is decided, so that it can't be made permanent any more.
    pub const DELETING: Option<i64> = Some(-1);
}

/// A publish with the [id](crate::DEDUPLICATION_HEADER) of a recent one is confirmed, but not stored.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Deduplication {
    /// The time for which an id is remembered.
    pub window_ms: i64,
    /// True if messages with different keys are never duplicates.
    pub is_per_key: bool,
}

/// The order in which ready messages are delivered or expire.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Order {
    /// The order of arrival.
    #[default]
    Arrival,
    /// The highest priority first. Priorities above this maximum count as the maximum.
    Priority(u8),
    /// The earliest expiry first. With dead letters and without consumers, such a queue delays messages.
    Expiry,
    /// The order of arrival, but a message waits until the earlier ones with its key are finished.
    Key,
}

/// The action of a full queue.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Overflow {
    /// Discards the message that would be delivered next.
    #[default]
    DiscardNext,
    /// Rejects the new message.
    Reject,
    /// Rejects the new message, and makes it a dead letter.
    RejectToDeadLetters,
}
