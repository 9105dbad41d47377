//! The manifest's description of a partition log. It is stored, and also sent to replicas that copy the log.

use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};

use crate::Hole;
use crate::PartitionLog;
use crate::epochs::Epochs;
use crate::segments::index::IndexTail;
use crate::segments::name::Kind;
use crate::segments::segment::SegmentInfo;
use crate::tiering::SegmentObject;

/// The state of a log at a checkpoint: its files, and the valid length of each.
///
/// Serialise the description with named fields (rmp-serde's `to_vec_named`). A new field needs a default, since every
/// version reads the data of earlier ones. No field may get another serialised name or meaning.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct LogDescription {
    /// The log start offset: the first offset that can be read.
    #[serde(rename = "start")]
    pub log_start: i64,
    /// The log end offset: the offset of the next record.
    #[serde(rename = "next")]
    pub next_offset: i64,
    /// The offset below which compaction has left at most one record of each key. Omitted if there was no compaction.
    #[serde(default, rename = "clean", skip_serializing_if = "is_zero")]
    pub(crate) cleaned_to: i64,
    #[serde(default, rename = "epochs")]
    pub(crate) epochs: Epochs,
    #[serde(default, rename = "segs")]
    pub(crate) segments: Vec<SegmentInfo>,
    /// The index entries that the lengths of the last segment include, but its files lack. Only a manifest has any.
    #[serde(default, rename = "tail", skip_serializing_if = "IndexTail::is_empty")]
    pub(crate) index_tail: IndexTail,
    /// The holes around which another replica must copy the log. A manifest has none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) holes: Vec<Hole>,
}

fn is_zero(offset: &i64) -> bool {
    *offset == 0
}

impl LogDescription {
    /// Returns the bytes of batches in all segments.
    pub fn size_bytes(&self) -> u64 {
        self.segments.iter().map(|segment| segment.log_bytes).sum()
    }

    /// Returns the bytes of batches in the segments that are not in the bucket.
    pub fn local_bytes(&self) -> u64 {
        self.segments.iter().filter(|segment| segment.object.is_none()).map(|segment| segment.log_bytes).sum()
    }

    /// Moves the log start to the log end.
    pub fn delete_records(&mut self) {
        self.log_start = self.next_offset;
        self.epochs.truncate_before(self.next_offset);
        (self.segments, self.index_tail, self.holes) = Default::default();
    }

    /// Returns the offset below which this log has no batch on the disk or in the bucket.
    pub fn deleted_below(&self) -> i64 {
        self.segments.first().map_or(self.log_start, |first| first.base_offset.min(self.log_start))
    }

    /// Returns true if this log lacks the last record of another replica: it ends before it, or has a record of another
    /// leader epoch there. A record that this log has deleted is not missing.
    pub fn lacks_end_of(&self, other: &PartitionLog) -> bool {
        let last = other.log_end() - 1;
        let differ = |(ours, theirs)| ours != theirs;
        last >= self.log_start.max(other.log_start())
            && (last >= self.next_offset || self.epochs.at(last).zip(other.epoch_at(last)).is_some_and(differ))
    }

    /// Returns the files of the segments that are not in the bucket. `dir` is the log's directory.
    pub fn files(&self, dir: &Path) -> Vec<DescribedFile> {
        let Some((active, closed)) = self.segments.split_last() else { return Vec::new() };
        let mut active = *active;
        active.exclude(&self.index_tail);
        let files = closed.iter().chain([&active]).filter(|segment| segment.object.is_none()).flat_map(|segment| {
            Kind::ALL.map(|kind| DescribedFile {
                path: kind.path(dir, segment.name()),
                bytes: segment.bytes_of(kind),
                created_ms: segment.created_ms,
            })
        });
        files.filter(|file| file.bytes > 0).collect()
    }

    /// Returns the objects of the segments that are in the bucket. `dir` is the log's directory.
    pub fn objects(&self, dir: &Path) -> Vec<SegmentObject> {
        self.segments.iter().filter_map(|segment| segment.object_in(dir)).collect()
    }
}

/// A file that a [`LogDescription`] references. Its first `bytes` bytes do not change as long as it is referenced.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct DescribedFile {
    /// The path of the file.
    pub path: PathBuf,
    /// The length of the described part.
    pub bytes: u64,
    /// The time at which the segment was created. It distinguishes the file from an earlier one of the same name.
    pub created_ms: i64,
}
