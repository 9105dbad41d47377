//! Replaces segments of the log by compacted ones, in one step.

use std::ops::Range;
use std::sync::atomic::Ordering;

use crate::log_state::{LogState, SharedLog};
use crate::segments::segment::{Segment, SegmentInfo};

impl SharedLog {
    /// Replaces the segments `old` by the segments `new`. Changes nothing and returns false unless all old segments are
    /// still in the log, adjacent and closed, and no segment of the log is in the bucket. The old files stay, since the
    /// durable manifest references them: `take_dropped` returns them to the caller.
    pub(super) fn replace(&self, old: &[Segment], new: &[SegmentInfo]) -> bool {
        let _write_lock = self.write_lock();
        let mut state = self.state();
        let Some(first) = old.first().and_then(|first| state.place_of(first.name())) else { return false };
        let places = first..first + old.len();
        let is_closed = places.end < state.segments.len();
        let are_there = || state.segments[places.clone()].iter().zip(old).all(|(now, then)| now.name() == then.name());
        if !is_closed || !are_there() || state.stored() > 0 {
            return false;
        }
        self.swap_segments(&mut state, places, new);
        true
    }

    /// Puts the segments `new`, whose files are synced, at these places. The caller holds the `write_lock`.
    pub(super) fn swap_segments(&self, state: &mut LogState, places: Range<usize>, new: &[SegmentInfo]) {
        self.size_bytes.fetch_add(new.iter().map(|info| info.log_bytes).sum(), Ordering::Relaxed);
        for old in state.segments.splice(places, new.iter().map(|info| Segment::new(*info))) {
            self.size_bytes.fetch_sub(old.info.log_bytes, Ordering::Relaxed);
            state.dropped.push(old.name());
        }
        state.changed = true;
        state.new_names = true;
    }
}
