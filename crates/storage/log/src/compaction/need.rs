//! Decides if a log needs compaction, and which segments may be compacted, like Kafka's `LogCleanerManager`.

use crate::PartitionLog;
use crate::log_state::SharedLog;
use crate::segments::segment::{Segment, SegmentInfo};

/// The settings of a topic for compaction.
#[derive(Clone, Copy, PartialEq, Debug)]
pub struct CompactionRules {
    /// `min.compaction.lag.ms`: records younger than this are not compacted.
    pub min_lag_ms: i64,
    /// `max.compaction.lag.ms`: compaction is urgent if a dirty record is older than this.
    pub max_lag_ms: i64,
    /// `min.cleanable.dirty.ratio`: compaction is due if more than this share of the log is dirty.
    pub min_dirty_ratio: f64,
    /// `delete.retention.ms`: time for which a tombstone stays after the first pass that reads it.
    pub delete_retention_ms: i64,
    /// True if tombstones stay for now, even after that time. So do abort markers.
    pub keeps_tombstones: bool,
}

/// How urgently a log needs compaction. A greater value is more urgent.
#[derive(Clone, Copy, PartialEq, PartialOrd, Debug)]
pub struct CompactionNeed {
    /// True if a dirty record is older than `max.compaction.lag.ms`.
    pub is_urgent: bool,
    /// The share of dirty bytes in the segments that may be compacted. 0 if there are only tombstones to remove.
    pub dirty_ratio: f64,
}

impl PartitionLog {
    /// Returns the need for a pass over the records below the offset `below`, or `None` if no pass is due.
    pub fn compaction_need(&self, rules: &CompactionRules, below: i64, now_ms: i64) -> Option<CompactionNeed> {
        let plan = self.shared.compactable(rules, below, now_ms, self.log_start());
        let total: u64 = plan.segments.iter().map(|segment| segment.info.log_bytes).sum();
        let dirty: u64 = plan.dirty().map(|segment| segment.info.log_bytes).sum();
        if total == 0 {
            return None;
        }
        let oldest_ms = plan.dirty().map(|segment| segment.info.oldest_ms()).min();
        let is_urgent = oldest_ms.is_some_and(|oldest| oldest < now_ms.saturating_sub(rules.max_lag_ms));
        let dirty_ratio = dirty as f64 / total as f64;
        let is_due = is_urgent || dirty_ratio > rules.min_dirty_ratio;
        let has_due_tombstones =
            || !rules.keeps_tombstones && plan.segments.iter().any(|segment| segment.info.has_due_tombstones(now_ms));
        if is_due {
            Some(CompactionNeed { is_urgent, dirty_ratio })
        } else {
            has_due_tombstones().then_some(CompactionNeed { is_urgent, dirty_ratio: 0.0 })
        }
    }
}

/// The segments that may be compacted, from the log start on.
pub(super) struct CompactableSegments {
    pub(super) segments: Vec<Segment>,
    /// The first dirty offset: from here on a key may have more than one record.
    pub(super) first_dirty: i64,
    /// The offset after the last of these segments.
    pub(super) end: i64,
    /// The position in `segments` of the first segment with dirty records.
    dirty_from: usize,
}

impl CompactableSegments {
    /// Returns the segments with dirty records.
    pub(super) fn dirty(&self) -> impl Iterator<Item = &Segment> {
        self.segments[self.dirty_from..].iter()
    }
}

impl SharedLog {
    /// Returns the closed segments below the offset `below` that may be compacted at `now_ms`.
    pub(super) fn compactable(
        &self,
        rules: &CompactionRules,
        below: i64,
        now_ms: i64,
        log_start: i64,
    ) -> CompactableSegments {
        let state = self.state();
        let first_dirty = state.cleaned_to.max(log_start);
        let mut plan = CompactableSegments { segments: Vec::new(), first_dirty, end: first_dirty, dirty_from: 0 };
        let youngest_ms = now_ms.saturating_sub(rules.min_lag_ms);
        // Once part of the log is in the bucket, only that part is compacted, because replicas must agree on what is
        // uploaded.
        let closed =
            Some(state.stored()).filter(|stored| *stored > 0).unwrap_or(state.segments.len().saturating_sub(1));
        for (segment, end) in state.segments.iter().zip(self.segment_ends(&state)).take(closed) {
            let is_dirty = end > first_dirty;
            // Without a minimum lag, a timestamp in the future does not delay compaction.
            let is_young = is_dirty && rules.min_lag_ms > 0 && segment.info.newest_ms() > youngest_ms;
            if end > below || is_young {
                break;
            }
            plan.dirty_from += usize::from(!is_dirty);
            plan.end = end;
            plan.segments.push(segment.clone());
        }
        // If no segment is dirty, the dirty part begins at the end.
        plan.first_dirty = first_dirty.min(plan.end);
        plan
    }

    /// Records the offset below which each key has at most one record. Does nothing if uploaded segments have replaced
    /// the compacted ones meanwhile.
    pub(super) fn set_cleaned_to(&self, offset: i64) {
        let mut state = self.state();
        if offset > state.cleaned_to && state.stored() == 0 {
            state.cleaned_to = offset;
            state.changed = true;
        }
    }
}

impl SegmentInfo {
    /// Returns the time of the first batch: its timestamp, or the time when the segment was created.
    fn oldest_ms(&self) -> i64 {
        if self.first_timestamp >= 0 { self.first_timestamp } else { self.created_ms }
    }

    pub(super) fn has_due_tombstones(&self, now_ms: i64) -> bool {
        self.delete_horizon_ms != record::NONE && self.delete_horizon_ms <= now_ms
    }
}
