//! The delayed records for which a partition has no room. They must not keep back the records without a delay.
//!
//! From the first such record on, the group *passes over* every record with a delay: it is archived in the window, and only
//! counted. When there is room again, the caller reads the log a second time from that offset, and *takes back* these
//! records as deferred ones. The record alone decides if it has a delay, so both passes agree.

use std::ops::Range;

use super::runs::State;
use super::{InFlight, MAX_LATER, ShareLimits, Traits};
use crate::store::{Delivery, LaterRecord};

/// The overflow is stored like a deferred record with this offset, so that it is written together with the window. Its
/// `due_ms` is the next offset, and its `rank` the count.
pub(super) const OVERFLOW_OFFSET: i64 = i64::MAX - 1;

/// The records that were passed over.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Overflow {
    /// The offset from which they are not taken back yet.
    pub(super) next: i64,
    pub(super) count: u32,
}

impl Overflow {
    pub(super) fn restore(stored: &LaterRecord) -> Self {
        Overflow { next: stored.due_ms, count: stored.rank }
    }

    fn stored(self) -> LaterRecord {
        LaterRecord { due_ms: self.next, deliveries: 0, rank: self.count, delivery: Delivery::Available }
    }
}

impl InFlight {
    /// Passes over a record with a delay that is new to the window, if it can't be deferred now. Otherwise returns false.
    pub fn pass_over(&mut self, offset: i64, limits: &ShareLimits) -> bool {
        if self.overflow.is_none() && !(limits.may_pass_over && self.later.len() >= MAX_LATER) {
            return false;
        }
        let Overflow { next, count } = self.overflow.unwrap_or(Overflow { next: offset, count: 0 });
        self.set_overflow(Some(Overflow { next, count: count.saturating_add(1) }));
        self.runs.extend(offset);
        self.runs.change(offset, offset, |run| run.state = State::Archived);
        true
    }

    /// Returns the number of records that were passed over, or `None` if the second pass is complete.
    pub fn count_passed_over(&self) -> Option<u32> {
        self.overflow.map(|overflow| overflow.count)
    }

    /// Returns the offsets that the caller must read a second time, if there is room for their records.
    pub fn passed_over(&self) -> Option<Range<i64>> {
        self.overflow.filter(|_| self.later.len() < MAX_LATER).map(|overflow| overflow.next..self.runs.end())
    }

    /// Defers a record with a delay that the second pass has found.
    pub fn take_back(&mut self, offset: i64, traits: Traits) {
        if let Some(Overflow { count, .. }) = self.overflow.filter(|overflow| overflow.next <= offset) {
            self.later.add(offset, traits.due_ms.max(1), 0, traits.rank);
            self.set_overflow(Some(Overflow { next: offset + 1, count: count.saturating_sub(1) }));
        }
    }

    /// Notes that the second pass has reached an offset. Records that are still missing at its end were deleted.
    pub fn took_back_to(&mut self, offset: i64) {
        let Some(Overflow { count, .. }) = self.overflow.filter(|it| it.next <= offset) else { return };
        if offset >= self.runs.end() {
            self.failures.deleted += i64::from(count);
            self.failures.any |= count > 0;
            self.set_overflow(None);
        } else if self.overflow.is_some_and(|overflow| overflow.next < offset) {
            self.set_overflow(Some(Overflow { next: offset, count }));
        }
    }

    pub(super) fn set_overflow(&mut self, overflow: Option<Overflow>) {
        self.overflow = overflow;
        self.later.store_only(OVERFLOW_OFFSET, overflow.map(Overflow::stored));
    }
}
