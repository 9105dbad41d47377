//! The progress of a mirror.

use std::ops::Range;

use model::TopicId;
use serde::{Deserialize, Serialize};

use crate::{MirrorOptions, TopicState};

/// The state of a mirror.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Status {
    /// The mirror's name.
    pub name: String,
    /// The source's bootstrap addresses.
    pub source: String,
    /// The source's cluster id.
    pub cluster_id: String,
    /// The selection of what is copied.
    pub options: MirrorOptions,
    /// True if the whole mirror is paused.
    pub is_paused: bool,
    /// The topics, by name.
    pub topics: Vec<TopicStatus>,
    /// The recent rate of all brokers.
    pub bytes_per_second: u64,
    /// The estimated time until the lag is zero. `None` if there is no lag, or if it does not shrink.
    pub remaining_ms: Option<i64>,
    /// The problems, each with its fix.
    pub problems: Vec<String>,
    /// Things that are a problem only under conditions that the user must judge.
    #[serde(default)]
    pub warnings: Vec<String>,
    /// The matching topics of which the mirror lacks all or some partitions, each with a message. They are known only
    /// if the request has `checks_source`.
    #[serde(default)]
    pub missing: Vec<(String, String)>,
    /// The topics that were deleted after their promotion, and created again. They are not among `topics`.
    #[serde(default)]
    pub recreated: Vec<String>,
}

/// The state of a mirrored topic.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct TopicStatus {
    /// The topic's name.
    pub name: String,
    /// The topic's id in this cluster.
    pub id: TopicId,
    /// The topic's id at the source.
    pub source_id: TopicId,
    /// The topic's state.
    pub state: TopicState,
    /// The partitions, by index.
    pub partitions: Vec<PartitionStatus>,
    /// The producer id with which a rollback writes to the source, once one has begun.
    #[serde(default)]
    pub rollback_producer: Option<i64>,
}

/// The state of a mirrored partition.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct PartitionStatus {
    /// The reason why the partition has stopped, if it has.
    pub stopped: Option<String>,
    /// The leader's report. `None` if no leader has responded.
    pub progress: Option<Progress>,
    /// The log end offset just before the promotion, if it is known. A forced promotion may have let a few more batches in.
    pub promoted_at: Option<i64>,
}

/// The report of a partition's leader.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
pub struct Progress {
    /// The log start offset of the copy.
    pub start: i64,
    /// The log end offset of the copy.
    pub end: i64,
    /// The source's log start offset, when this leader last saw it.
    #[serde(default)]
    pub source_start: Option<i64>,
    /// The source's high watermark, when this leader last saw it.
    pub source_end: Option<i64>,
    /// The time since this leader last saw the source's high watermark.
    pub source_end_age_ms: Option<i64>,
    /// True unless a recent fetch has shown that the source continues the copy. It may have been restored from a backup.
    #[serde(default)]
    pub is_unverified: bool,
    /// The time since the copy last had all records of the source.
    pub lag_ms: Option<i64>,
    /// The number of open transactions.
    pub open_transactions: usize,
    /// True if the partition accepts writes.
    pub is_writable: bool,
}

impl Progress {
    /// Returns the offsets that the source has before the start of the copy. It can get deleted ones back in a crash, or
    /// from a backup.
    pub fn lacking(&self) -> Range<i64> {
        self.source_start.unwrap_or(self.start)..self.start
    }

    /// Returns the number of offsets that are not copied yet, if it is known.
    pub fn lag(&self) -> Option<i64> {
        self.source_end.map(|source_end| source_end.saturating_sub(self.end).max(0))
    }
}

impl TopicStatus {
    /// Returns the state for users: `stopped` if any partition has stopped.
    pub fn state_name(&self) -> &'static str {
        if self.partitions.iter().any(|it| it.stopped.is_some()) { "stopped" } else { self.state.name() }
    }

    /// Returns the sum of the partitions' lag, unless a part of it is unknown.
    pub fn lag(&self) -> Option<i64> {
        self.partitions.iter().try_fold(0, |sum: i64, it| Some(sum.saturating_add(it.progress?.lag()?)))
    }

    /// Returns the largest lag of a partition in milliseconds, unless one is unknown.
    pub fn lag_ms(&self) -> Option<i64> {
        self.partitions.iter().try_fold(0, |max: i64, it| Some(max.max(it.progress?.lag_ms?)))
    }

    /// Returns the percentage of the source's offsets that are copied, rounded down.
    pub fn percent(&self) -> Option<i64> {
        let copied = self.partitions.iter().filter_map(|it| it.progress).map(|it| i128::from(it.end - it.start));
        let (copied, lag): (i128, i128) = (copied.sum(), self.lag()?.into());
        (100 * copied).checked_div(copied + lag).unwrap_or(100).try_into().ok()
    }
}
