//! Uploads the segments of a range, one after the other: closed segments of the log, or those that a compaction has written.

use std::collections::VecDeque;
use std::io;
use std::sync::Arc;

use bucket::Bucket;
use uuid::Uuid;

use super::object::{ObjectBytes, ObjectLabels};
use super::{LocalRetention, SegmentObject, StoredRange, is_beyond};
use crate::PartitionLog;
use crate::compaction::Rewrite;
use crate::log_state::SharedLog;
use crate::segments::segment::{Segment, SegmentInfo};

/// An upload of segments to the bucket. It has no effect on a replica until that replica [stores](PartitionLog::store)
/// the uploaded range.
pub struct Upload {
    shared: Arc<SharedLog>,
    /// The segments that are uploaded so far.
    range: StoredRange,
    source: Source,
}

/// The origin of the segments.
enum Source {
    /// The closed segments of the log that begin below an offset.
    Log { below: i64 },
    /// The segments that a compaction has written. Their files are removed when the `Rewrite` is dropped.
    Compaction { left: VecDeque<SegmentInfo>, _files: Option<Box<Rewrite>> },
}

/// The next segment of an upload, with the name of its object.
pub struct NextObject {
    /// The name in the bucket.
    pub name: String,
    id: Uuid,
    segment: Segment,
    /// The offset after the segment.
    end: i64,
}

impl PartitionLog {
    /// Begins the upload of the oldest closed segment that is not in the bucket, once that segment exceeds the age or
    /// size limit in `waits`.
    ///
    /// Until part of a log is in the bucket, each replica compacts the log independently. So the first upload includes
    /// all segments that may differ between replicas. The caller must keep compaction from running during that upload.
    pub fn next_upload(&self, now_ms: i64, waits: LocalRetention, is_compacted: bool) -> Option<Upload> {
        let state = self.shared.state();
        let (oldest, newer) = state.segments[state.stored()..].split_first()?;
        let newer_bytes: u64 = newer.iter().map(|segment| segment.info.log_bytes).sum();
        if newer.is_empty() || oldest.info.log_bytes == 0 || !is_beyond(&oldest.info, now_ms, newer_bytes, waits) {
            return None;
        }
        let to = oldest.info.base_offset;
        let (from, below) = match state.stored() {
            0 if is_compacted => (0, i64::MAX),
            0 => (0, state.cleaned_to.max(to + 1)),
            _ => (to, to + 1),
        };
        let range = StoredRange { from, to, segments: Vec::new(), replaced: Vec::new(), cleaned_to: state.cleaned_to };
        Some(Upload { shared: self.shared.clone(), range, source: Source::Log { below } })
    }

    /// Replaces a missing or corrupt object by uploading the segment's local files. Returns false if there are no local
    /// files. Blocks.
    ///
    /// # Errors
    /// Like [`Upload::put`].
    pub fn upload_again(&self, object: &SegmentObject, bucket: &Bucket, labels: ObjectLabels) -> io::Result<bool> {
        self.shared.prepare_once().map_err(io::Error::other)?;
        let is_meant = |info: &SegmentInfo| info.object_in(&self.shared.dir).as_ref() == Some(object);
        let found = self.shared.state().here().find(|segment| is_meant(&segment.info)).cloned();
        let Some(segment) = found else { return Ok(false) };
        let end = self.shared.end_of(&segment);
        let mut bytes = ObjectBytes::open(self.shared.clone(), &segment, end, labels).map_err(io::Error::other)?;
        if !is_meant(&bytes.info()) {
            return Ok(false); // its indexes were rebuilt with other lengths than the other replicas expect
        }
        bucket.put(&object.name, &mut bytes).map(|()| true)
    }
}

impl Upload {
    /// Returns the upload of the segments that a compaction has written in place of segments in the bucket.
    pub(crate) fn of_rewrite(shared: Arc<SharedLog>, rewrite: Box<Rewrite>) -> Option<Upload> {
        let (sources, written) = rewrite.segments();
        let range = StoredRange {
            from: sources.first()?.info.base_offset,
            to: shared.end_of(sources.last()?),
            segments: Vec::new(),
            replaced: sources.iter().filter_map(|old| Some((old.info.base_offset, old.info.object?))).collect(),
            cleaned_to: 0,
        };
        let left = written.iter().copied().collect();
        Some(Upload { shared, range, source: Source::Compaction { left, _files: Some(rewrite) } })
    }

    /// Returns an upload without segments. It only tells the replicas that a compaction of the segments below `end` has
    /// reached `cleaned_to`.
    pub(crate) fn of_progress(shared: Arc<SharedLog>, end: i64, cleaned_to: i64) -> Upload {
        let range = StoredRange { from: end, to: end, segments: Vec::new(), replaced: Vec::new(), cleaned_to };
        Upload { shared, range, source: Source::Compaction { left: VecDeque::new(), _files: None } }
    }

    /// Returns the segments that are uploaded so far.
    pub fn range(&self) -> &StoredRange {
        &self.range
    }

    /// Returns the next segment, whose object gets this id. Returns `None` if the range is complete.
    pub fn next_object(&mut self, id: Uuid) -> Option<NextObject> {
        let (segment, end) = match &mut self.source {
            Source::Log { below } => {
                let state = self.shared.state();
                // If retention has overtaken the upload, the range continues at the log start.
                let place = state.segments.partition_point(|segment| segment.info.base_offset < self.range.to);
                let [segment, next, ..] = &state.segments[place..] else { return None };
                (self.range.to < *below).then(|| (segment.clone(), next.info.base_offset))?
            }
            Source::Compaction { left, .. } => {
                let segment = Segment::new(left.pop_front()?);
                (segment, left.front().map_or(self.range.to, |next| next.base_offset))
            }
        };
        let name = super::object_name(&self.shared.dir, segment.info.base_offset, id);
        Some(NextObject { name, id, segment, end })
    }

    /// Uploads a segment, and returns the size of its batches in bytes. Blocks.
    ///
    /// # Errors
    /// Errors of the bucket. An error that wraps a [`LogError`](crate::LogError) comes from this replica's local files.
    pub fn put(&mut self, object: NextObject, bucket: &Bucket, labels: ObjectLabels) -> io::Result<u64> {
        let NextObject { name, id, segment, end } = object;
        let mut bytes = ObjectBytes::open(self.shared.clone(), &segment, end, labels).map_err(io::Error::other)?;
        bucket.put(&name, &mut bytes)?;
        self.range.segments.push(SegmentInfo { object: Some(id), ..bytes.info() });
        self.range.to = self.range.to.max(end);
        Ok(segment.info.log_bytes)
    }
}
