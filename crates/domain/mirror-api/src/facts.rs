//! The facts about both sides, from which a [plan](crate::plan()) is made.

use std::collections::BTreeMap;
use std::ops::Range;

use serde::{Deserialize, Serialize};

use crate::{GroupCommit, Progress, Selection};

/// A fact about a whole topic.
#[derive(Clone, Debug)]
#[expect(missing_docs, reason = "the variants describe their fields")]
pub enum TopicFact {
    /// Its mirror is paused.
    Paused { mirror: String },
    /// It accepts writes, or has done so.
    NotACopy,
    /// This group has members that read it, or offsets for it in an open transaction.
    RunningGroup(String),
    /// A transaction is open in it.
    OpenTransaction,
    /// This share group has read it.
    ShareGroup(String),
    /// This queue delivers it.
    Queue(String),
    /// The source is not known to keep all records that this cluster keeps.
    SourceKeepsLess { fix: String },
    /// The source gives records new timestamps.
    SourceReplacesTimestamps,
    /// The source has too few replicas in sync.
    SourceLacksReplicas,
}

/// The result of comparing a partition's last records before some offset with the source's.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum History {
    /// They are equal, or neither side has any.
    Same,
    /// They are equal, except for those that one side has replaced by others before that offset.
    Compacted,
    /// They are equal, except for those that the source has replaced by others beyond that offset.
    Superseded,
    /// One side has deleted all of them, so nothing is known.
    Removed,
    /// They differ: the source was truncated, recreated or restored from a backup.
    Other,
}

impl History {
    /// Returns true if a reader that has reached an offset at the source has missed nothing before it here.
    pub fn is_shared(self) -> bool {
        matches!(self, History::Same | History::Compacted)
    }
}

/// The facts about one partition. An offset or a report that is not known is `None`.
#[derive(Clone, Debug)]
#[expect(missing_docs, reason = "the variants describe their fields")]
pub enum Facts {
    /// For a promotion.
    Promotion(Promoted),
    /// For a rollback.
    Rollback(Logs, Replay),
    /// For a resync. `common_end` is the offset up to which this cluster has only the source's records.
    Resync { logs: Logs, common_end: Option<i64> },
}

/// A partition that is about to be promoted.
#[derive(Clone, Debug)]
pub struct Promoted {
    /// The leader's report.
    pub progress: Option<Progress>,
    /// The reason why it has stopped, if it has.
    pub stop: Option<String>,
    /// The comparison of its last records.
    pub history: Option<History>,
    /// The source's high watermark.
    pub source_end: Option<i64>,
    /// The offsets of the groups at the source.
    pub groups: BTreeMap<String, i64>,
}

/// A partition on both sides.
#[derive(Clone, Debug)]
pub struct Logs {
    /// The offsets in this cluster.
    pub local: Range<i64>,
    /// The offsets at the source.
    pub source: Range<i64>,
    /// The groups that have an offset in this cluster.
    pub groups: BTreeMap<String, Positions>,
}

/// The committed offsets of a group in one partition.
#[derive(Clone, Copy, Debug)]
pub struct Positions {
    /// The offset in this cluster.
    pub here: i64,
    /// True if the mirror has copied it, and false if a client has committed it.
    pub is_copy: bool,
    /// The offset at the source, if the group has one.
    pub at_source: Option<i64>,
    /// True if the mirror copies the group's offsets.
    pub is_mirrored: bool,
}

impl Positions {
    /// Returns the positions of the groups with these commits. `at_source` looks up a group's offset at the source.
    pub fn of(
        commits: &[GroupCommit],
        selection: &Selection,
        at_source: impl Fn(&str) -> Option<i64>,
    ) -> BTreeMap<String, Self> {
        let positions = |&GroupCommit { ref group, offset: here, is_copy, .. }: &GroupCommit| {
            (
                group.clone(),
                Positions { here, is_copy, at_source: at_source(group), is_mirrored: selection.has_group(group) },
            )
        };
        commits.iter().map(positions).collect()
    }
}

/// The records that a partition has got since its promotion, and their places at the source.
#[derive(Clone, Debug, Default)]
pub struct Replay {
    /// The offset up to which both sides have the same records.
    pub common_end: i64,
    /// False if deletions or compaction have left no record that shows this. The source may then have been restored.
    pub is_compared: bool,
    /// The number of records that the source lacks, and the offset of the first.
    pub records: i64,
    /// See [`records`](Self::records).
    pub first_unwritten: i64,
    /// The number of records that interrupted runs have written.
    pub earlier_records: i64,
    /// The source's offset for the first new record.
    pub first_at_source: i64,
    /// For each offset of a group here, the source's offset after the last record that the group has read.
    pub translated: BTreeMap<i64, i64>,
    /// The source's offsets with records that can't be read here, in order. A range that begins before `common_end` is a
    /// transaction that the promotion has aborted.
    pub foreign: Vec<Range<i64>>,
    /// The reason why the source may have some of the `records` already, if there is one.
    pub doubt: Option<&'static str>,
    /// True if the source has stored a batch of an earlier run twice.
    pub has_duplicates: bool,
}
