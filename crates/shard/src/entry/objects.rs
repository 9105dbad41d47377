//! Entries about segments in the bucket.

use log::{AbortedTransaction, StoredRange};
use model::PartitionId;
use serde::{Deserialize, Serialize};

/// Changes to what the shard knows of the bucket. An entry that comes again changes nothing.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Objects {
    /// Objects that no segment needs, each with the time from which on it may be deleted: those that are about to be
    /// uploaded.
    #[serde(default)]
    pub spare: Vec<(String, i64)>,
    /// Segments that were uploaded. Their objects must be among the spare ones.
    #[serde(default)]
    pub stored: Vec<StoredSegments>,
    /// Spare objects that were deleted.
    #[serde(default)]
    pub deleted: Vec<String>,
}

/// Segments of one partition in the bucket.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct StoredSegments {
    /// The partition.
    pub id: PartitionId,
    /// The term in which the leader has chosen the segments. They count in no other one.
    pub term: u64,
    /// The segments, and those that they replace.
    pub range: StoredRange,
    /// The aborted transactions that end in the range, if it is the first one. A replica that has compacted the range further than
    /// the leader has forgotten some of them.
    #[serde(default, with = "crate::transactions::as_tuples")]
    pub aborted: Vec<AbortedTransaction>,
}
