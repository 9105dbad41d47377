//! Applies the acknowledgements of members to the records in flight. Most of these records are in the window, a
//! contiguous range of offsets. Delayed records and records in a retry backoff are tracked outside the window
//! (`deferred`), even after they become due.

use model::{ErrorCode, Verdict};

use super::runs::State;
use super::{Failure, InFlight, Now, ShareLimits};

/// The result of a member's attempt to process a record. The numbers are those of ShareAcknowledge and ShareFetch.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Acknowledgement {
    /// No record has this offset, or the record is not meant for consumers.
    Gap = 0,
    /// The record is processed.
    Accept = 1,
    /// Another attempt may succeed.
    Release = 2,
    /// No attempt will succeed.
    Reject = 3,
    /// The member needs more time.
    Renew = 4,
}

impl Acknowledgement {
    /// Returns the acknowledgement with this number on the wire.
    pub fn from_code(code: i8) -> Option<Self> {
        use Acknowledgement::{Accept, Gap, Reject, Release, Renew};
        [Gap, Accept, Release, Reject, Renew].into_iter().find(|known| *known as i8 == code)
    }
}

/// A range of consecutive records that a member acknowledges.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AcknowledgedBatch {
    /// The first offset.
    pub first: i64,
    /// The last offset.
    pub last: i64,
    /// One acknowledgement for all records, or one for each.
    pub each: Vec<Acknowledgement>,
}

impl InFlight {
    /// Acknowledges records of a member. Either all batches take effect, or none.
    ///
    /// # Errors
    /// INVALID_RECORD_STATE if the member does not hold one of the records, and INVALID_REQUEST if a record was never
    /// acquired by any member.
    pub fn acknowledge(
        &mut self,
        member: &str,
        batches: &[AcknowledgedBatch],
        now: Now,
        limits: &ShareLimits,
    ) -> Result<(), ErrorCode> {
        self.expire(now, limits);
        for batch in batches {
            if batch.last >= self.runs.end() {
                // Nothing is in flight after a leader change, and the member may have acquired the record from the old
                // leader.
                let is_empty = self.runs.start() == self.runs.end();
                return Err(if is_empty { ErrorCode::InvalidRecordState } else { ErrorCode::InvalidRequest });
            }
            for (first, last) in self.window_parts(batch.first, batch.last) {
                let mut next = first.max(self.runs.start()); // earlier records were acknowledged or archived, and may be named again
                for (_, run) in self.runs.overlapping(next, last) {
                    if !run.is_acquired_by(member) {
                        return Err(ErrorCode::InvalidRecordState);
                    }
                    next = run.last + 1;
                }
                if next <= last {
                    return Err(ErrorCode::InvalidRecordState);
                }
            }
            let mut due = self.later.due().range(batch.first, batch.last);
            if self.later.waits_in(batch.first, batch.last) || due.any(|(_, run)| !run.is_acquired_by(member)) {
                return Err(ErrorCode::InvalidRecordState);
            }
        }
        for batch in batches {
            for (first, last, acknowledgement) in batch.runs() {
                let due: Vec<i64> = self.later.due().range(first, last).map(|(offset, _)| offset).collect();
                let window = self.window_parts(first, last);
                for (first, last) in due.into_iter().map(|offset| (offset, offset)).chain(window) {
                    self.settle(member, first, last, acknowledgement, now, limits);
                }
            }
        }
        Ok(())
    }

    /// Applies a verdict to one record, unless another member holds the record. This is for queues, which track their
    /// consumers' records themselves. So a record can be accepted or rejected even after its lock has ended.
    pub fn settle_one(&mut self, member: &str, offset: i64, verdict: Verdict, now: Now, limits: &ShareLimits) {
        self.expire(now, limits);
        match verdict {
            Verdict::Accept | Verdict::Reject if !self.may_finish(member, offset) => {}
            Verdict::Accept => {
                self.later.end_wait(offset);
                self.change(offset, offset, |run| run.state = State::Acknowledged);
            }
            Verdict::Reject => {
                self.later.end_wait(offset);
                // An earlier leader may not have saved the delivery.
                self.change(offset, offset, |run| run.deliveries = run.deliveries.max(1));
                self.fail(offset, offset, Failure::Rejected, limits);
            }
            Verdict::Release | Verdict::Return => self.give_back(&self.held_by(member, offset, offset), now, limits),
            Verdict::Undelivered => self.change(offset, offset, |run| {
                if run.is_acquired_by(member) {
                    run.state = State::Available;
                    run.deliveries -= 1;
                }
            }),
            Verdict::Gap => self.change(offset, offset, |run| {
                if run.is_acquired_by(member) {
                    run.state = State::Archived;
                }
            }),
        }
    }

    /// Returns true if a record waits for its next delivery, or if this member holds it.
    fn may_finish(&self, member: &str, offset: i64) -> bool {
        let mut runs = self.runs.overlapping(offset, offset).chain(self.later.due().range(offset, offset));
        self.later.waits_in(offset, offset)
            || runs.any(|(_, run)| run.state == State::Available || run.is_acquired_by(member))
    }

    /// Returns the subranges of `first..=last` that remain after excluding the due records tracked outside the window.
    fn window_parts(&self, first: i64, last: i64) -> Vec<(i64, i64)> {
        let mut parts = Vec::new();
        let mut next = first;
        for (due, _) in self.later.due().range(first, last) {
            parts.extend((next < due).then_some((next, due - 1)));
            next = due + 1;
        }
        parts.extend((next <= last).then_some((next, last)));
        parts
    }

    /// Applies an acknowledgement to records that are all in the window, or to one due record outside the window.
    fn settle(
        &mut self,
        member: &str,
        first: i64,
        last: i64,
        acknowledgement: Acknowledgement,
        now: Now,
        limits: &ShareLimits,
    ) {
        let until_ms = now.steady_ms.saturating_add(limits.lock_ms);
        let state = match acknowledgement {
            Acknowledgement::Accept => State::Acknowledged,
            Acknowledgement::Gap => State::Archived,
            Acknowledgement::Renew => State::Acquired { member: member.into(), until_ms },
            Acknowledgement::Release => return self.give_back(&self.held_by(member, first, last), now, limits),
            Acknowledgement::Reject => {
                for (first, last, _) in self.held_by(member, first, last) {
                    self.fail(first, last, Failure::Rejected, limits);
                }
                return;
            }
        };
        self.change(first, last, |run| {
            // Not true if an earlier batch of the same request has acknowledged the record already.
            if run.is_acquired_by(member) {
                run.state = state.clone();
            }
        });
    }
}

impl AcknowledgedBatch {
    /// Splits the batch into ranges of consecutive records with the same acknowledgement: (first, last,
    /// acknowledgement).
    fn runs(&self) -> Vec<(i64, i64, Acknowledgement)> {
        if let [all] = self.each[..] {
            return vec![(self.first, self.last, all)];
        }
        let mut runs: Vec<(i64, i64, Acknowledgement)> = Vec::new();
        for (offset, &acknowledgement) in (self.first..=self.last).zip(&self.each) {
            match runs.last_mut() {
                Some((_, last, same)) if *same == acknowledgement => *last = offset,
                _ => runs.push((offset, offset, acknowledgement)),
            }
        }
        runs
    }
}
