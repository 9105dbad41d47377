//! The offsets of partitions, as their leaders report them.

use std::collections::BTreeMap;

use config::TopicConfig;
use model::TopicId;
use serde::{Deserialize, Serialize};
use shard::Partition;

/// `start_soon` looks ahead by 1/`SOON` of a topic's retention. With a retention of a week, a warning comes 21 hours
/// ahead.
const SOON: i64 = 8;

/// The offsets of a partition, as its leader reports them. Sent to other brokers as an array without field names, so
/// the fields and their order can't change.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Offsets {
    pub(crate) index: i32,
    pub(crate) start: i64,
    pub(crate) end: i64,
    /// The offset to which retention will soon advance the log start, if nothing is written.
    pub(crate) start_soon: i64,
}

/// The offsets of all partitions, by topic.
pub(crate) type TopicOffsets = BTreeMap<TopicId, BTreeMap<i32, Offsets>>;

impl Offsets {
    /// Reads the offsets of a partition that this broker leads.
    pub(crate) fn of(partition: &Partition, config: &TopicConfig, now_ms: i64) -> Self {
        let log = &partition.log;
        let start = log.log_start();
        let end = log.log_end();
        let start_soon = if config.cleanup_policy.delete {
            let [retention_ms, retention_bytes] =
                [config.retention_ms, config.retention_bytes].map(|it| it - it / SOON);
            log.retention_start(now_ms, retention_ms, retention_bytes).unwrap_or(start)
        } else {
            start
        };
        Offsets { index: partition.id.index, start, end, start_soon }
    }
}
