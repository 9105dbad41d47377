//! Deliveries that end without success. The record is delivered again, at once or after a pause, or it is given up.

use super::runs::{Run, State};
use super::{Failure, InFlight, ShareLimits};

/// The deliveries that have ended without success since the caller last [took](InFlight::take_failures) this.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default)]
pub struct Failures {
    /// True if there are any. The numbers of deliveries should then be stored: a record that kills its members must reach
    /// its last attempt.
    pub any: bool,
    /// The number of records that were dropped: they are given up, and the group has no topic for dead letters.
    pub dropped: i64,
    /// The last one of these records.
    pub last_dropped: Option<i64>,
}

impl InFlight {
    /// Returns the failures since the last call.
    pub fn take_failures(&mut self) -> Failures {
        std::mem::take(&mut self.failures)
    }

    /// Gives the records back of a member that has gone. Returns false if it had none.
    pub fn release(&mut self, member: &str, now_ms: i64, limits: &ShareLimits) -> bool {
        self.release_if(i64::MIN, i64::MAX, now_ms, limits, |run| run.is_acquired_by(member))
    }

    /// Gives the records back whose locks have ended.
    pub(super) fn expire(&mut self, now_ms: i64, limits: &ShareLimits) {
        let is_over = |run: &Run| matches!(run.state, State::Acquired { until_ms, .. } if until_ms <= now_ms);
        self.release_if(i64::MIN, i64::MAX, now_ms, limits, is_over);
    }

    /// Gives records of a range back that were not processed. They are delivered again, some after a pause, unless they were
    /// delivered too often. Returns false if there are none.
    pub(super) fn release_if(
        &mut self,
        first: i64,
        last: i64,
        now_ms: i64,
        limits: &ShareLimits,
        is_wanted: impl Fn(&Run) -> bool,
    ) -> bool {
        let wanted = self.select(first, last, is_wanted);
        for &(first, last, deliveries) in &wanted {
            let pause_ms = limits.pause.after(deliveries);
            self.failures.any = true;
            if deliveries >= limits.deliveries {
                self.fail(first, last, Failure::DeliveredTooOften, limits);
            } else if pause_ms > 0 {
                self.postpone(first, last, deliveries, now_ms.saturating_add(pause_ms));
            } else {
                self.change(first, last, |run| run.state = State::Available);
            }
        }
        !wanted.is_empty()
    }

    /// Returns the parts of a range whose records are wanted, each with the number of its deliveries.
    pub(super) fn select(&self, first: i64, last: i64, is_wanted: impl Fn(&Run) -> bool) -> Vec<(i64, i64, i16)> {
        let due = self.later.due().map(|(offset, run, _)| (offset, run));
        let all = self.runs.overlapping(first, last).chain(due);
        let wanted = all.filter(|(at, run)| run.last >= first && *at <= last && is_wanted(run));
        wanted.map(|(at, run)| (at.max(first), run.last.min(last), run.deliveries)).collect()
    }

    /// Gives up records that are all in the window, or one due record beside it. They wait for their dead letters, or are
    /// dropped.
    pub(super) fn fail(&mut self, first: i64, last: i64, why: Failure, limits: &ShareLimits) {
        self.failures.any = true;
        if limits.has_dead_letters {
            return self.change(first, last, |run| run.state = State::Archiving(why));
        }
        self.failures.dropped += last - first + 1;
        self.failures.last_dropped = Some(last);
        self.change(first, last, |run| run.state = State::Archived);
    }

    /// Makes records wait beside the window until `due_ms`.
    fn postpone(&mut self, first: i64, last: i64, deliveries: i16, due_ms: i64) {
        if self.later.get_mut(first).is_some() {
            return self.later.postpone(first, due_ms);
        }
        for offset in first..=last {
            self.later.add(offset, due_ms, deliveries, self.rank(offset));
        }
        self.runs.change(first, last, |run| run.state = State::Archived);
    }
}
