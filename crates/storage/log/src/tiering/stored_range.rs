//! Replaces a replica's local segments with those that the leader has uploaded.

use std::ops::Range;
use std::sync::Weak;
use std::sync::atomic::Ordering;

use serde::{Deserialize, Serialize};
use uuid::Uuid;

use crate::log_state::LogState;
use crate::segments::name::{Kind, Name};
use crate::segments::segment::{Segment, SegmentInfo};
use crate::{LogDescription, PartitionLog};

/// A range of offsets with the segments that the bucket has for it. An entry of the Raft log carries it to all replicas, so no
/// field may be renamed or change its meaning.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct StoredRange {
    /// The first offset, or 0 for the beginning of the log.
    pub(crate) from: i64,
    /// The base offset of the segment after the range.
    pub(crate) to: i64,
    /// The segments, each with its object. There are none if compaction has left no batch.
    pub(crate) segments: Vec<SegmentInfo>,
    /// The objects that held the range before, each with the base offset of its segment.
    pub(crate) replaced: Vec<(i64, Uuid)>,
    /// The offset below which each key has at most one record.
    pub(crate) cleaned_to: i64,
}

impl StoredRange {
    /// Returns the offset after the range.
    pub fn end(&self) -> i64 {
        self.to
    }

    /// Returns true if these are the first segments of their log in the bucket.
    pub fn is_first(&self) -> bool {
        self.from == 0 && self.replaced.is_empty()
    }

    /// Returns the segments that have offsets at or above `log_start`. Retention may have deleted the others during
    /// their upload.
    fn segments_from(&self, log_start: i64) -> impl Iterator<Item = &SegmentInfo> {
        let ends = self.segments.iter().skip(1).map(|info| info.base_offset).chain([self.to]);
        self.segments.iter().zip(ends).filter(move |(_, end)| *end > log_start).map(|(info, _)| info)
    }
}

impl PartitionLog {
    /// Returns the names of the range's objects that the log still needs. The result is the same on all replicas.
    pub fn objects_added_by(&self, range: &StoredRange) -> Vec<String> {
        range.segments_from(self.log_start()).filter_map(|info| info.object_name(self.dir())).collect()
    }

    /// Returns the names of the objects that a range replaces.
    pub fn objects_replaced_by(&self, range: &StoredRange) -> Vec<String> {
        let name = |(base_offset, object): &(i64, Uuid)| super::object_name(self.dir(), *base_offset, *object);
        range.replaced.iter().map(name).collect()
    }

    /// Replaces the local segments of a range by the uploaded ones. Local files with the same batches as their object
    /// stay, and [`take_dropped`](Self::take_dropped) returns the others.
    ///
    /// Returns false, and changes nothing, if the range does not fit: this replica has compacted further than the
    /// leader, or corruption has given its segments other boundaries. The replica then keeps its own files.
    pub fn store(&self, range: &StoredRange) -> bool {
        let shared = &*self.shared;
        let _write_lock = shared.write_lock();
        let mut state = shared.state();
        let Some(places) = state.places_of(range) else { return false };
        // The first uploaded segments are compacted as far as on the leader, which may be less far than on this
        // replica.
        state.cleaned_to = if range.is_first() { range.cleaned_to } else { state.cleaned_to.max(range.cleaned_to) };
        let own = &state.segments[places.clone()];
        let stored: Vec<Segment> = range.segments_from(self.log_start()).map(|info| in_bucket(info, own)).collect();
        shared.size_bytes.fetch_add(stored.iter().map(|segment| segment.info.log_bytes).sum(), Ordering::Relaxed);
        for old in state.segments.splice(places, stored).collect::<Vec<_>>() {
            shared.size_bytes.fetch_sub(old.info.log_bytes, Ordering::Relaxed);
            if state.place_of(old.name()).is_none() {
                state.dropped.push(old.name());
            }
        }
        shared.cool_remote_segments(&state);
        state.changed = true;
        true
    }

    /// Returns true if [`take_uploads_of`](Self::take_uploads_of) would change this log.
    pub fn lacks_uploads_of(&self, theirs: &LogDescription) -> bool {
        !self.shared.state().uploads_in(theirs).is_empty()
    }

    /// Records that the bucket has those closed segments that another replica has uploaded with the same content.
    pub fn take_uploads_of(&self, theirs: &LogDescription) {
        let _write_lock = self.shared.write_lock();
        let mut state = self.shared.state();
        for (place, object) in state.uploads_in(theirs) {
            state.segments[place].info.object = Some(object);
            state.changed = true;
        }
    }
}

impl LogState {
    /// Returns the indexes and the objects of the next segments that only `theirs` has in the bucket.
    fn uploads_in(&self, theirs: &LogDescription) -> Vec<(usize, Uuid)> {
        if self.cleaned_to > 0 || theirs.cleaned_to > 0 {
            return Vec::new(); // the aborted transactions may differ
        }
        let upload = |place: usize| {
            let own = &self.segments[place].info;
            let found = theirs.segments.binary_search_by_key(&own.base_offset, |info| info.base_offset).ok()?;
            Some((place, theirs.segments[found].object.filter(|_| has_same_content(own, &theirs.segments[found]))?))
        };
        (self.stored()..self.segments.len().saturating_sub(1)).map_while(upload).collect()
    }

    /// Returns the indexes of the segments that `range` replaces, or `None` if the range does not fit.
    fn places_of(&self, range: &StoredRange) -> Option<Range<usize>> {
        let place = |offset| self.segments.binary_search_by_key(&offset, |segment| segment.info.base_offset);
        let (Ok(start) | Err(start @ 0)) = place(range.from) else { return None };
        let end = place(range.to).ok()?;
        // If this replica has compacted further, the range would bring removed records back, but not the tombstones and
        // aborted transactions that belong to them.
        let has_compacted_further = if range.is_first() {
            self.cleaned_to > range.to
        } else {
            self.cleaned_to > range.from && self.stored() == 0
        };
        (start <= self.stored().min(end) && !has_compacted_further).then_some(start..end)
    }
}

fn has_same_content(own: &SegmentInfo, uploaded: &SegmentInfo) -> bool {
    own.has_same_batches(uploaded) && Kind::ALL.iter().all(|kind| own.bytes_of(*kind) == uploaded.bytes_of(*kind))
}

/// Returns the segment for an uploaded object. If one of the local segments in `own` has the same content, the result
/// keeps that segment's files.
fn in_bucket(info: &SegmentInfo, own: &[Segment]) -> Segment {
    let own = own.iter().find(|own| own.info.base_offset == info.base_offset);
    match own {
        Some(own) if has_same_content(&own.info, info) => Segment {
            info: SegmentInfo { object: info.object, ..own.info },
            open: if own.is_here { own.open.clone() } else { Weak::new() }, // it would read the object before
            ..own.clone()
        },
        _ => {
            let digits = Name::digits_without_files(own.map(Segment::name));
            Segment { is_here: false, ..Segment::new(SegmentInfo { digits, ..*info }) }
        }
    }
}
