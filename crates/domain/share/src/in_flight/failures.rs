//! Handles failed deliveries. The record is redelivered, immediately or after a backoff (a "pause"), or it is
//! dead-lettered.

use std::ops::Range;

use super::runs::{Run, State};
use super::{Failure, InFlight, Now, ShareLimits, Traits};

/// The largest backward jump of the wall clock that does not cause retry backoffs to be adjusted.
const MAX_CLOCK_NOISE_MS: i64 = 1000;

/// The time after which a record that can't be read is tried again.
const UNREADABLE_BACKOFF_MS: i64 = 10_000;

/// The longest range of unreadable records that is deferred. Each of them is stored, and tried again after each backoff.
const MAX_UNREADABLE: i64 = 10_000;

/// The rank of a record whose headers could not be trusted. It is above all priorities, so they are read again first.
const UNREAD: u32 = u32::MAX;

/// A range of consecutive records: (first offset, last offset, delivery count).
pub(super) type Selected = (i64, i64, i16);

/// The failed deliveries since the last call of [`take_failures`](InFlight::take_failures).
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default)]
pub struct Failures {
    /// True if any delivery has failed. The caller should then persist the delivery counts, so that a record that
    /// crashes its consumers eventually reaches the delivery limit.
    pub any: bool,
    /// The number of records that were dropped: they failed permanently, and the group has no dead-letter topic.
    pub dropped: i64,
    /// The offset of the last dropped record.
    pub last_dropped: Option<i64>,
    /// The number of offsets that were deleted from the log before they were acknowledged or archived.
    pub deleted: i64,
}

impl InFlight {
    /// Returns the failures since the last call.
    pub fn take_failures(&mut self) -> Failures {
        std::mem::take(&mut self.failures)
    }

    /// Releases all records held by a member that has left. Returns false if the member held none.
    pub fn release(&mut self, member: &str, now: Now, limits: &ShareLimits) -> bool {
        let in_window = self.runs.iter().filter(|(_, run)| run.is_acquired_by(member));
        let held: Vec<Selected> = in_window.chain(self.later.due().acquired_by(member)).map(whole_run).collect();
        self.give_back(&held, now, limits);
        !held.is_empty()
    }

    /// Shortens retry backoffs that would last too long because the wall clock was set back, either on this broker or
    /// before this broker became the leader.
    pub(super) fn follow_clock(&mut self, now: Now, limits: &ShareLimits) {
        let offset_ms = now.wall_ms.saturating_sub(now.steady_ms);
        if std::mem::replace(&mut self.clock_offset_ms, offset_ms).saturating_sub(offset_ms) > MAX_CLOCK_NOISE_MS {
            self.later.shorten_pauses(|deliveries| now.wall_ms.saturating_add(limits.pause.after(deliveries)));
        }
    }

    /// Releases the records whose locks have expired.
    pub(super) fn expire(&mut self, now: Now, limits: &ShareLimits) {
        let is_over = |run: &Run| matches!(run.state, State::Acquired { until_ms, .. } if until_ms <= now.steady_ms);
        let in_window = self.runs.iter().filter(|(_, run)| is_over(run));
        let expired: Vec<Selected> = in_window.chain(self.later.due().expired(now.steady_ms)).map(whole_run).collect();
        self.give_back(&expired, now, limits);
    }

    /// Releases records that were not processed. They are redelivered, after a backoff if one is configured, unless
    /// they have reached the delivery limit.
    pub(super) fn give_back(&mut self, records: &[Selected], now: Now, limits: &ShareLimits) {
        for &(first, last, deliveries) in records {
            let pause_ms = limits.pause.after(deliveries);
            self.failures.any = true;
            if deliveries >= limits.deliveries {
                self.fail(first, last, Failure::DeliveredTooOften, limits);
            } else if pause_ms > 0 {
                self.postpone(first, last, deliveries, now.wall_ms.saturating_add(pause_ms));
            } else {
                self.change(first, last, |run| run.state = State::Available);
            }
        }
    }

    /// Defers an available record that can't be read, without using up an attempt. Returns false if it stays available:
    /// its key is unknown, so an order by key allows no record to overtake it.
    pub fn put_off(&mut self, offset: i64, now: Now, limits: &ShareLimits) -> bool {
        let runs = self.later.due().range(offset, offset).chain(self.runs.overlapping(offset, offset));
        let deliveries = runs.filter(|(_, run)| run.state == State::Available).map(|(_, run)| run.deliveries).next();
        let Some(deliveries) = deliveries.filter(|_| limits.may_set_aside && !limits.by_key) else { return false };
        self.give_up(offset);
        self.later.add(offset, now.wall_ms.saturating_add(UNREADABLE_BACKOFF_MS), deliveries, UNREAD);
        true
    }

    /// Returns true if a record was [put off](Self::put_off), and is available again. Its traits must be
    /// [learned again](Self::relearn) before it is delivered.
    pub fn is_unread(&self, offset: i64, limits: &ShareLimits) -> bool {
        // The hash of a key can have any value.
        limits.may_set_aside && !limits.by_key && self.later.due().rank_if_available(offset) == Some(UNREAD)
    }

    /// Puts off the [unread](Self::is_unread) records of a range again.
    pub fn put_off_unread(&mut self, offsets: Range<i64>, now: Now, limits: &ShareLimits) {
        let due = self.later.due().range(offsets.start, offsets.end - 1).map(|(offset, _)| offset);
        for offset in due.filter(|offset| self.is_unread(*offset, limits)).collect::<Vec<_>>() {
            self.put_off(offset, now, limits);
        }
    }

    /// Gives a record its delay and its rank, if it is [unread](Self::is_unread).
    pub fn relearn(&mut self, offset: i64, traits: Traits, now: Now, limits: &ShareLimits) {
        let run = self.later.due().get(offset).filter(|_| self.is_unread(offset, limits));
        let Some(&Run { deliveries, .. }) = run else { return };
        self.give_up(offset);
        self.later.add(offset, traits.due_ms.max(1), deliveries, traits.rank);
        if traits.due_ms <= now.wall_ms {
            self.later.end_wait(offset);
        }
    }

    /// Defers a range of records that can't be read, even if they are not in the window yet. Returns false if they stay.
    pub fn put_off_range(&mut self, offsets: Range<i64>, now: Now, limits: &ShareLimits) -> bool {
        let is_new = offsets.contains(&self.known());
        // The second pass over an overflow would defer the delayed ones among them once more.
        let may_defer = limits.may_set_aside && !limits.by_key && !(is_new && self.overflow.is_some());
        if !may_defer || offsets.end - offsets.start > MAX_UNREADABLE {
            return false;
        }
        if is_new {
            self.extend(offsets.end - 1);
            self.learned(offsets.end);
        }
        for offset in offsets {
            self.put_off(offset, now, limits);
        }
        true
    }

    /// Returns the subranges of `first..=last` that a member holds.
    pub(super) fn held_by(&self, member: &str, first: i64, last: i64) -> Vec<Selected> {
        let all = self.runs.overlapping(first, last).chain(self.later.due().range(first, last));
        let held = all.filter(|(_, run)| run.is_acquired_by(member));
        held.map(|(at, run)| (at.max(first), run.last.min(last), run.deliveries)).collect()
    }

    /// Forgets the records before `offset`, which were deleted from the log.
    pub fn forget_before(&mut self, offset: i64) {
        let deleted = self.runs.forget_before(offset) + self.later.forget_before(offset);
        self.failures.deleted += deleted;
        self.failures.any |= deleted > 0;
        self.forget_ranks(i64::MIN, offset - 1);
        self.took_back_to(offset);
    }

    /// Fails records permanently: they wait to be dead-lettered, or are dropped if there is no dead-letter topic. The
    /// range is either entirely in the window, or one due record outside the window.
    pub(super) fn fail(&mut self, first: i64, last: i64, reason: Failure, limits: &ShareLimits) {
        self.failures.any = true;
        if limits.has_dead_letters {
            return self.change(first, last, |run| run.state = State::Archiving(reason));
        }
        self.failures.dropped += last - first + 1;
        self.failures.last_dropped = Some(last);
        self.change(first, last, |run| run.state = State::Archived);
    }

    /// Moves records out of the window, to wait in `later` until `due_ms`.
    fn postpone(&mut self, first: i64, last: i64, deliveries: i16, due_ms: i64) {
        if self.later.due().get(first).is_some() {
            return self.later.postpone(first, due_ms);
        }
        for offset in first..=last {
            self.later.add(offset, due_ms, deliveries, self.rank(offset));
        }
        self.change(first, last, |run| run.state = State::Archived);
    }
}

fn whole_run((first, run): (i64, &Run)) -> Selected {
    (first, run.last, run.deliveries)
}
