//! Replaces segments of the log by compacted ones, in one step.

use std::sync::atomic::Ordering;

use crate::log_state::SharedLog;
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
        let before = old.iter().map(|segment| segment.info.log_bytes).sum();
        let after = new.iter().map(|info| info.log_bytes).sum();
        state.segments.splice(places, new.iter().map(|info| Segment::new(*info)));
        state.dropped.extend(old.iter().map(Segment::name));
        state.changed = true;
        state.new_names = true;
        self.size_bytes.fetch_add(after, Ordering::Relaxed);
        self.size_bytes.fetch_sub(before, Ordering::Relaxed);
        true
    }
}
