//! Segments in the bucket: which are there, which may leave the disk, and reading them.
//!
//! An uploaded segment stays in the list of segments, and keeps its facts. Only the place of its bytes changes: once its
//! files are [released](PartitionLog::release_files), readers get [files](remote_file) whose bytes come from the bucket. So
//! look-ups, searches by time and checked reads work on them as on any other segment.
//!
//! Entries of the Raft log say what is in the bucket, and all replicas agree on it. Each replica decides for itself how long
//! its own files stay. Only the leader compacts segments in the bucket: it uploads the new ones, and an entry puts them in the
//! place of the old ones.

mod blocks;
mod check_object;
mod object;
mod remote_file;
mod stored_range;
mod upload;

use std::path::Path;
use std::sync::Arc;

use uuid::Uuid;

pub(crate) use blocks::RemoteBlocks;
pub use check_object::check_object;
pub use object::ObjectLabels;
pub(crate) use remote_file::RemoteFile;
pub use stored_range::StoredRange;
pub use upload::{NextObject, Upload};

use crate::log_state::{LogState, SharedLog};
use crate::open_segment::OpenSegment;
use crate::segment::{Segment, SegmentFacts};
use crate::segment_name::Kind;
use crate::{LogError, PartitionLog};

/// Limits that keep newer records on the disk. -1 means no limit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct KeptHere {
    /// The age, in milliseconds, up to which segments stay.
    pub ms: i64,
    /// The size up to which segments stay.
    pub bytes: i64,
}

/// The offsets at which the parts of a log begin and end.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Tiers {
    /// The offset from which on all segments have files on this disk.
    pub local_start: i64,
    /// The offset after the last segment in the bucket, if there is one.
    pub stored_end: Option<i64>,
}

impl PartitionLog {
    /// Returns true if [`release_files`](Self::release_files) has something to do, perhaps after a checkpoint.
    pub fn has_files_to_release(&self, now_ms: i64, kept: KeptHere) -> bool {
        let state = self.shared.state();
        let mut here = state.here();
        let Some(oldest) = here.next().filter(|oldest| oldest.facts.object.is_some()) else { return false };
        is_beyond(&oldest.facts, now_ms, here.map(|segment| segment.facts.log_bytes).sum(), kept)
    }

    /// Releases the files of old segments that the bucket has. Readers get them from there at once, and
    /// [`take_dropped`](Self::take_dropped) returns the files. Segments that no checkpoint has synced stay.
    ///
    /// # Errors
    /// Errors of the disk.
    pub fn release_files(&self, now_ms: i64, kept: KeptHere) -> Result<bool, LogError> {
        self.shared.prepare_once()?;
        let _write_lock = self.shared.write_lock();
        let mut state = self.shared.state();
        let mut newer_bytes: u64 = state.here().map(|segment| segment.facts.log_bytes).sum();
        let mut released = Vec::new();
        for segment in state.segments.iter_mut().filter(|segment| segment.is_here) {
            newer_bytes -= segment.facts.log_bytes;
            let is_due = is_beyond(&segment.facts, now_ms, newer_bytes, kept);
            // A checkpoint syncs the dirty ones, for which it needs the files.
            if segment.facts.object.is_none() || !is_due || segment.dirty != [false; 3] {
                break;
            }
            segment.is_here = false;
            segment.needs_indexes = false;
            segment.open = std::sync::Weak::new();
            released.push(segment.name());
        }
        let any = !released.is_empty();
        state.dropped.extend(released);
        Ok(any)
    }

    /// Returns where the parts of the log begin and end.
    pub fn tiers(&self) -> Tiers {
        let state = self.shared.state();
        let end_of = |place: usize| self.shared.segment_ends(&state).nth(place);
        let remote_end = state.segments.iter().rposition(|segment| !segment.is_here).and_then(end_of);
        let stored_end = state.stored().checked_sub(1).and_then(end_of);
        Tiers { local_start: remote_end.unwrap_or(0).max(self.log_start()), stored_end }
    }

    /// Returns true if the bucket has segments of the log.
    pub fn is_in_bucket(&self) -> bool {
        self.shared.state().segments.first().is_some_and(|segment| segment.facts.object.is_some())
    }

    /// Returns the bytes of batches that are on this disk.
    pub fn local_bytes(&self) -> u64 {
        self.shared.state().here().map(|segment| segment.facts.log_bytes).sum()
    }

    /// Returns the names of all objects of the log.
    pub fn objects(&self) -> Vec<String> {
        let state = self.shared.state();
        state.segments.iter().filter_map(|segment| segment.facts.object_name(&self.shared.dir)).collect()
    }

    /// Returns the objects of segments that were dropped since the last call. The caller deletes them once no replica
    /// needs them.
    pub fn take_dropped_objects(&self) -> Vec<String> {
        std::mem::take(&mut self.shared.state().dropped_objects)
    }
}

fn is_beyond(facts: &SegmentFacts, now_ms: i64, newer_bytes: u64, kept: KeptHere) -> bool {
    let is_old = kept.ms == 0 || kept.ms > 0 && now_ms.saturating_sub(facts.newest_ms()) > kept.ms;
    is_old || u64::try_from(kept.bytes).is_ok_and(|most| newer_bytes >= most)
}

/// Returns the name of a segment's object. It begins with the name of the partition's directory, so that people find it.
fn object_name(dir: &Path, base_offset: i64, object: Uuid) -> String {
    let part = |dir: Option<&Path>| dir.and_then(Path::file_name).unwrap_or_default().to_string_lossy().into_owned();
    let (topic, partition) = (part(dir.parent()), part(Some(dir)));
    format!("topics/{topic}/{partition}/{base_offset:020}-{object}.segment")
}

impl SegmentFacts {
    pub(crate) fn object_name(&self, dir: &Path) -> Option<String> {
        self.object.map(|object| object_name(dir, self.base_offset, object))
    }
}

impl LogState {
    /// Returns the number of segments that the bucket has. They are the first ones.
    pub(crate) fn stored(&self) -> usize {
        self.segments.partition_point(|segment| segment.facts.object.is_some())
    }
}

impl SharedLog {
    /// Opens a segment whose files are not here.
    pub(crate) fn open_remote(&self, segment: &Segment) -> Result<Arc<OpenSegment>, LogError> {
        let (facts, path) = (&segment.facts, Kind::Log.path(&self.dir, segment.name()));
        let missing = || std::io::Error::other("the segment is in the object store: set remote.storage.url");
        let blocks = self.files.remote.get().ok_or_else(|| LogError::io(&path)(missing()))?;
        let object: Arc<str> = facts.object_name(&self.dir).unwrap_or_default().into();
        let object_bytes = Kind::ALL.map(|kind| facts.bytes_of(kind)).iter().sum();
        let mut start = 0;
        let files = Kind::ALL.map(|kind| {
            let range = start..start + facts.bytes_of(kind);
            start = range.end;
            RemoteFile::new(blocks.clone(), object.clone(), object_bytes, range)
        });
        Ok(self.files.add_remote(&self.dir, segment.name(), files, &self.sync_failed))
    }
}

#[cfg(test)]
mod tests;
