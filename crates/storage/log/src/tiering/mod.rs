//! Tiered storage: tracks which segments are in the bucket (object storage), decides which local files may be deleted,
//! and reads segments from the bucket.
//!
//! An uploaded segment stays in the list of segments, and keeps its metadata. Only the location of its bytes changes:
//! once its local files are [released](PartitionLog::release_files) for deletion, readers get [files](remote_file)
//! whose bytes come from the bucket. So offset and timestamp lookups, and verified reads, work as usual.
//!
//! Entries of the Raft log record what is in the bucket, so all replicas agree on that. Each replica decides for itself
//! how long it keeps its local files. Only the leader compacts segments in the bucket: it uploads the new segments, and
//! an entry replaces the old ones with them.

mod blocks;
mod object;
mod remote_file;
mod stored_range;
mod upload;
mod verify;

use std::collections::BTreeSet;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use uuid::Uuid;

pub(crate) use blocks::RemoteBlocks;
pub use object::ObjectLabels;
pub(crate) use remote_file::RemoteFile;
pub use stored_range::StoredRange;
pub use upload::{NextObject, Upload};
pub use verify::{SegmentObject, Trailer};

use crate::files::open_segment::OpenSegment;
use crate::log_state::{LogState, SharedLog};
use crate::segments::name::Kind;
use crate::segments::segment::{Segment, SegmentInfo};
use crate::{LogError, PartitionLog};

/// Limits that keep newer records on the disk. -1 means no limit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LocalRetention {
    /// The age, in milliseconds, up to which segments stay.
    pub ms: i64,
    /// The size up to which segments stay.
    pub bytes: i64,
}

/// The boundaries of the local part and of the uploaded part of a log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Tiers {
    /// The offset from which on all segments have files on this disk.
    pub local_start: i64,
    /// The offset after the last segment in the bucket, if there is one.
    pub stored_end: Option<i64>,
}

impl PartitionLog {
    /// Returns true if [`releasable`](Self::releasable) may return something. Does not block.
    pub fn has_files_to_release(&self, now_ms: i64, retained: LocalRetention) -> bool {
        let state = self.shared.state();
        let mut here = state.here();
        let Some(oldest) = here.next().filter(|oldest| oldest.info.object.is_some()) else { return false };
        is_beyond(&oldest.info, now_ms, here.map(|segment| segment.info.log_bytes).sum(), retained)
    }

    /// Returns the objects of the uploaded segments whose local files are beyond the local retention `retained`. Blocks.
    ///
    /// # Errors
    /// Errors of the disk.
    pub fn releasable(&self, now_ms: i64, retained: LocalRetention) -> Result<Vec<SegmentObject>, LogError> {
        self.shared.prepare_once()?;
        let state = self.shared.state();
        let mut newer_bytes: u64 = state.here().map(|segment| segment.info.log_bytes).sum();
        let due = state.here().map_while(|segment| {
            newer_bytes -= segment.info.log_bytes;
            segment.info.object_in(&self.shared.dir).filter(|_| is_beyond(&segment.info, now_ms, newer_bytes, retained))
        });
        Ok(due.collect())
    }

    /// Releases the local files of the oldest segments, up to the first segment whose object is not in `verified`: the
    /// objects that this broker has [read](SegmentObject::probe). Readers use the bucket from then on, and
    /// [`take_dropped`](Self::take_dropped) returns the files. Segments that no checkpoint has synced keep their files.
    /// Returns true if any file was released.
    pub fn release_files(&self, verified: &BTreeSet<SegmentObject>) -> bool {
        let _write_lock = self.shared.write_lock();
        let mut state = self.shared.state();
        let mut released = Vec::new();
        for segment in state.segments.iter_mut().filter(|segment| segment.is_here) {
            let is_verified = segment.info.object_in(&self.shared.dir).is_some_and(|it| verified.contains(&it));
            // A dirty segment must keep its files until a checkpoint has synced them.
            if !is_verified || segment.dirty != [false; 3] {
                break;
            }
            segment.is_here = false;
            segment.needs_indexes = false;
            segment.open = std::sync::Weak::new();
            released.push(segment.name());
        }
        self.shared.cool_remote_segments(&state);
        let any = !released.is_empty();
        state.dropped.extend(released);
        any
    }

    /// Returns true if a read from this offset may have to wait for the bucket.
    pub fn is_remote(&self, offset: i64) -> bool {
        if !self.shared.warmth.is_cold(offset) || offset < self.log_start() {
            return false;
        }
        // It is unknown which files are here until the log is prepared.
        let (is_prepared, state) = (self.shared.prepared.load(Ordering::Acquire), self.shared.state());
        let first = state.segments.partition_point(|segment| segment.info.base_offset <= offset).saturating_sub(1);
        let mut stored = state.segments.iter().skip(first).take_while(|segment| segment.info.object.is_some());
        stored.any(|segment| !segment.is_here || !is_prepared)
    }

    /// Returns where the local part of the log begins and where the uploaded part ends.
    pub fn tiers(&self) -> Tiers {
        let state = self.shared.state();
        let end_of = |place: usize| self.shared.segment_ends(&state).nth(place);
        let remote_end = state.segments.iter().rposition(|segment| !segment.is_here).and_then(end_of);
        let stored_end = state.stored().checked_sub(1).and_then(end_of);
        Tiers { local_start: remote_end.unwrap_or(0).max(self.log_start()), stored_end }
    }

    /// Returns true if the bucket has segments of the log.
    pub fn is_in_bucket(&self) -> bool {
        self.shared.state().segments.first().is_some_and(|segment| segment.info.object.is_some())
    }

    /// Returns the bytes of batches that are on this disk.
    pub fn local_bytes(&self) -> u64 {
        self.shared.state().here().map(|segment| segment.info.log_bytes).sum()
    }

    /// Returns the bytes of batches in closed segments: those that are in the bucket, and those that are not.
    pub fn closed_bytes_by_tier(&self) -> (u64, u64) {
        let state = self.shared.state();
        let (uploaded, local) = state.segments.split_at(state.stored());
        let bytes = |segment: &Segment| segment.info.log_bytes;
        (uploaded.iter().map(bytes).sum(), local.iter().rev().skip(1).map(bytes).sum())
    }

    /// Returns the names of all objects of the log.
    pub fn objects(&self) -> Vec<String> {
        let state = self.shared.state();
        state.segments.iter().filter_map(|segment| segment.info.object_name(&self.shared.dir)).collect()
    }

    /// Returns all objects of the log with their lengths.
    pub fn segment_objects(&self) -> Vec<SegmentObject> {
        let state = self.shared.state();
        state.segments.iter().filter_map(|segment| segment.info.object_in(&self.shared.dir)).collect()
    }

    /// Returns the object of the oldest segment that has no files here. Blocks.
    ///
    /// # Errors
    /// Errors of the disk.
    pub fn oldest_remote_object(&self) -> Result<Option<SegmentObject>, LogError> {
        self.shared.prepare_once()?;
        let state = self.shared.state();
        Ok(state.segments.iter().find(|segment| !segment.is_here).and_then(|it| it.info.object_in(&self.shared.dir)))
    }

    /// Returns the objects of segments that were dropped since the last call. The caller deletes them once no replica
    /// needs them.
    pub fn take_dropped_objects(&self) -> Vec<String> {
        std::mem::take(&mut self.shared.state().dropped_objects)
    }
}

/// Returns true if a segment exceeds `retained` by age or by size. `newer_bytes` is the size of the segments after it.
fn is_beyond(info: &SegmentInfo, now_ms: i64, newer_bytes: u64, retained: LocalRetention) -> bool {
    let is_old = retained.ms == 0 || retained.ms > 0 && now_ms.saturating_sub(info.newest_ms()) > retained.ms;
    is_old || u64::try_from(retained.bytes).is_ok_and(|max| newer_bytes >= max)
}

/// Returns the name of a segment's object. It begins with the name of the partition's directory, so that users find it.
fn object_name(dir: &Path, base_offset: i64, object: Uuid) -> String {
    let part = |dir: Option<&Path>| dir.and_then(Path::file_name).unwrap_or_default().to_string_lossy().into_owned();
    let (topic, partition) = (part(dir.parent()), part(Some(dir)));
    format!("topics/{topic}/{partition}/{base_offset:020}-{object}.segment")
}

impl SegmentInfo {
    pub(crate) fn object_name(&self, dir: &Path) -> Option<String> {
        self.object.map(|object| object_name(dir, self.base_offset, object))
    }

    pub(crate) fn object_in(&self, dir: &Path) -> Option<SegmentObject> {
        let content_bytes = Kind::ALL.map(|kind| self.bytes_of(kind)).iter().sum();
        Some(SegmentObject { name: self.object_name(dir)?, content_bytes })
    }
}

impl LogState {
    /// Returns the number of segments that are in the bucket. These are always the oldest segments.
    pub(crate) fn stored(&self) -> usize {
        self.segments.partition_point(|segment| segment.info.object.is_some())
    }
}

impl SharedLog {
    /// Marks the segments without local files as cold, however recent they are, so that no network thread reads them.
    fn cool_remote_segments(&self, state: &LogState) {
        let after_last = state.segments.iter().rposition(|segment| !segment.is_here).map(|last| last + 1);
        if let Some(next) = after_last.and_then(|next| state.segments.get(next)) {
            self.warmth.cool_below(next.info.base_offset);
        }
    }

    /// Opens a segment whose files are not here.
    pub(crate) fn open_remote(&self, segment: &Segment) -> Result<Arc<OpenSegment>, LogError> {
        let (info, path) = (&segment.info, Kind::Log.path(&self.dir, segment.name()));
        let missing = || std::io::Error::other("the segment is in the object store: set remote.storage.url");
        let blocks = self.files.remote.get().ok_or_else(|| LogError::io(&path)(missing()))?;
        let object: Arc<str> = info.object_name(&self.dir).unwrap_or_default().into();
        let object_bytes = Kind::ALL.map(|kind| info.bytes_of(kind)).iter().sum();
        let mut start = 0;
        let files = Kind::ALL.map(|kind| {
            let range = start..start + info.bytes_of(kind);
            start = range.end;
            RemoteFile::new(blocks.clone(), object.clone(), object_bytes, range)
        });
        Ok(self.files.add_remote(&self.dir, segment.name(), files, &self.sync_failed))
    }
}

#[cfg(test)]
mod tests;
