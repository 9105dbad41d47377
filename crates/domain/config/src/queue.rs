//! Names and settings of queues that the broker and its tools agree on.

/// The topic setting that makes a topic a queue, and names its source.
pub const QUEUE_SOURCE: &str = "queue.topic";

/// The topic setting for the number of records that a consumer gets before it acknowledges one.
pub const QUEUE_PREFETCH: &str = "queue.prefetch";

/// The group setting with the maximum number of deliveries of a record.
pub const ATTEMPTS_SETTING: &str = "share.delivery.count.limit";

/// The group setting with the dead-letter topic.
pub const DEAD_LETTERS_SETTING: &str = "errors.deadletterqueue.topic.name";

/// The group setting with the order of delivery.
pub const ORDER_SETTING: &str = "queue.order";

/// The group setting with the backoff before the second delivery, in milliseconds.
pub const BACKOFF_SETTING: &str = "queue.retry.pause.ms";

/// The group setting with the duration of a lock, in milliseconds.
pub const LOCK_SETTING: &str = "share.record.lock.duration.ms";

/// The name of the topic setting that allows dead letters.
pub const ALLOWS_DEAD_LETTERS: &str = "errors.deadletterqueue.group.enable";

/// The settings of a new dead-letter topic. They have the timestamps of their records, so retention would delete those
/// of old records at once.
pub const DEAD_LETTER_TOPIC: [(&str, &str); 5] = [
    (ALLOWS_DEAD_LETTERS, "true"),
    ("message.timestamp.type", "CreateTime"),
    ("cleanup.policy", "delete"),
    ("retention.ms", "-1"),
    ("retention.bytes", "-1"),
];

/// The name of the topic setting that names the queue for which `tidelog queue create` has created a topic.
pub const QUEUE_OWNER: &str = "queue.owner";

/// Returns the name of the topic that `tidelog queue create` creates for a queue.
pub fn own_topic_name(queue: &str) -> String {
    format!("{queue}-messages")
}

/// The size of the segments of a queue's own topic. Its acknowledged messages free their space only as whole segments.
pub const QUEUE_SEGMENT_BYTES: i32 = 64 << 20;

/// The share group that stores the progress of an AMQP queue has this prefix, and then the name of the queue's topic.
/// No topic has a colon in its name, so this is never the group of a queue for Kafka clients.
pub const AMQP_GROUP_PREFIX: &str = "queue:";

const REDRIVE_SUFFIX: &str = "-redrive";

/// Returns the consumer group whose offsets say how far a queue's dead letters were written again.
pub fn redrive_group(queue: &str) -> String {
    format!("{queue}{REDRIVE_SUFFIX}")
}

/// Returns the queue that would have this [`redrive_group`].
pub fn queue_of_redrive_group(group: &str) -> Option<&str> {
    group.strip_suffix(REDRIVE_SUFFIX)
}
