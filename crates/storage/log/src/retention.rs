//! Finds the segments that retention would delete. The leader then proposes the new log start offset as an entry.

use crate::PartitionLog;
use crate::segments::segment::SegmentInfo;

impl PartitionLog {
    /// Returns the log start offset that `retention.ms` and `retention.bytes` (-1: no limit) ask for, if it is above
    /// the current one.
    ///
    /// Whole segments are deleted, the oldest first, as in Kafka's `UnifiedLog.deleteOldSegments`. The oldest segment
    /// is deleted if all its records are older than `retention_ms`, or if the log still has `retention_bytes` without
    /// it. If all segments are deleted, the result is the log end offset.
    pub fn retention_start(&self, now_ms: i64, retention_ms: i64, retention_bytes: i64) -> Option<i64> {
        self.start_by(SegmentInfo::newest_ms, now_ms, retention_ms, retention_bytes)
    }

    /// Like [`retention_start`](Self::retention_start), for a topic with `LogAppendTime`. In such a topic a timestamp
    /// in the future comes from a broker's wrong clock, and must not block the deletion of all later segments.
    pub fn retention_start_by_append_time(&self, now_ms: i64, retention_ms: i64, retention_bytes: i64) -> Option<i64> {
        let newest_ms =
            |info: &SegmentInfo| if info.newest_ms() > now_ms { info.appended_ms } else { info.newest_ms() };
        self.start_by(newest_ms, now_ms, retention_ms, retention_bytes)
    }

    fn start_by(
        &self,
        newest_ms: impl Fn(&SegmentInfo) -> i64,
        now_ms: i64,
        retention_ms: i64,
        retention_bytes: i64,
    ) -> Option<i64> {
        let state = self.shared.state();
        let mut excess = match u64::try_from(retention_bytes) {
            Ok(limit) => self.size_bytes().saturating_sub(limit),
            Err(_) => 0,
        };
        let limited_by_size = retention_bytes >= 0;
        let mut start = self.log_start();
        for (segment, end) in state.segments.iter().zip(self.shared.segment_ends(&state)) {
            let info = &segment.info;
            let is_old = retention_ms >= 0 && now_ms.saturating_sub(newest_ms(info)) > retention_ms;
            let is_excess = limited_by_size && info.log_bytes <= excess;
            if info.log_bytes == 0 || !(is_old || is_excess) {
                break;
            }
            excess = excess.saturating_sub(info.log_bytes);
            start = end;
        }
        (start > self.log_start()).then_some(start)
    }

    /// Returns true if the active segment is so old by the clock that the next append would roll it. Retention and
    /// compaction cannot touch its records before the roll.
    pub fn roll_due(&self, now_ms: i64) -> bool {
        let state = self.shared.state();
        state.segments.last().is_some_and(|active| {
            let roll_after_ms = state.settings.roll_after_ms(&self.shared.dir, active.info.base_offset);
            let info = &active.info;
            info.log_bytes > 0 && !info.sealed && info.open_for_ms(now_ms, now_ms) > roll_after_ms
        })
    }

    /// Closes the active segment, so that the next append starts a new one. Only tests call this.
    pub fn roll(&self) {
        let _write_lock = self.shared.write_lock();
        let mut state = self.shared.state();
        if let Some(active) = state.segments.last_mut()
            && active.info.log_bytes > 0
            && !active.info.sealed
        {
            active.info.sealed = true;
            state.changed = true;
        }
    }
}
