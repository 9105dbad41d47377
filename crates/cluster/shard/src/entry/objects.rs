//! Entries about segments in the bucket (object storage). An object is *spare* while no segment references it.

use log::{AbortedTransaction, StoredRange};
use model::PartitionId;
use serde::{Deserialize, Serialize};

/// Changes to the shard's record of the objects in the bucket. Applying the entry again changes nothing.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Objects {
    /// Objects that are about to be uploaded, to be registered as spare. Each comes with the time from which it may be
    /// deleted.
    #[serde(default)]
    pub spare: Vec<(String, i64)>,
    /// Segments that were uploaded. Their objects must be registered as spare.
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
    /// The term in which the leader chose the segments. They are rejected in any other term.
    pub term: u64,
    /// The segments, and those that they replace.
    pub range: StoredRange,
    /// The aborted transactions that end in the range, if this is the log's first range in the bucket. A replica that
    /// has compacted the range further than the leader has forgotten some of these transactions.
    #[serde(default, with = "crate::transactions::as_tuples")]
    pub aborted: Vec<AbortedTransaction>,
}
