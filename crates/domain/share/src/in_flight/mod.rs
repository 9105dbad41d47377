//! Tracks the records that a share group (KIP-932) has in flight, at the leader of a partition.
//!
//! ```text
//!   processed     │ available, acquired by a member, acknowledged, archived │ never delivered
//!               start                                                      end
//! ```
//!
//! The *window* is the offset range `start..end`. It begins at the first record that is neither acknowledged nor
//! archived. Consecutive records in the same state form one *run*. Locks exist only on the leader: after a leader
//! change, every acquired record is available again. `tests.rs` checks every order of events in a small model.
//!
//! A *deferred* record (delayed, or retried after a backoff) is marked as archived in the window, and is tracked and
//! delivered from outside the window (`deferred`). Acquired records are *set aside* in the same way when they keep a
//! full window from advancing. So an unfinished record takes one of the group's slots
//! (`share.partition.max.record.locks`), however old it is.
//!
//! Usually members acquire batches in log order ([`InFlight::acquire`]). If the group delivers by key, by priority or
//! with delays, the caller first reads ahead and reports the [`Traits`] of each record ([`InFlight::learn`]). Then
//! members acquire single records ([`InFlight::choose`], [`InFlight::acquire_one`]).
//!
//! The caller is `crates/services/queues/src/shares`. It also persists the changes: it calls [`InFlight::stored`], writes the
//! result, and then calls [`InFlight::saved`].
//!
//! | module | job |
//! |---|---|
//! | `limits` | the limits of a group |
//! | `acknowledge` | acknowledgements, and their effects |
//! | `failures` | failed deliveries: retries, backoff, and dead-lettering |
//! | `runs` | the window |
//! | `deferred` | the deferred records, which are outside the window |
//! | `due` | the deferred records whose time has come, with indexes |
//! | `overflow` | the delayed records beyond the limit |
//! | `capacity` | decides if more records may be in flight; sets held records aside |
//! | `choice` | delivers records by key or by priority |
//! | `locks` | lists which member holds which records |

mod acknowledge;
mod capacity;
mod choice;
mod deferred;
mod due;
mod failures;
mod limits;
mod locks;
#[cfg(test)]
mod long_jobs;
mod overflow;
mod runs;
#[cfg(test)]
mod tests;

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::sync::Arc;

use crate::store::{Delivery, LaterRecord, ShareState, StateBatch};
pub use acknowledge::{AcknowledgedBatch, Acknowledgement};
pub use choice::Order;
use deferred::DeferredRecords;
pub use failures::Failures;
pub use limits::{Pause, ShareLimits};
pub use locks::Lock;
use overflow::{OVERFLOW_OFFSET, Overflow};
pub use runs::Failure;
use runs::{Run, Runs, State};

/// The maximum number of deferred records per partition. The partition's leader and the group's coordinator keep them
/// in memory, about 150 bytes per record in total. Further delayed records may be
/// delivered late (see `overflow`). Tests use a lower limit.
pub const MAX_LATER: usize = if cfg!(test) { 1_000 } else { 1_000_000 };

/// A point in time on two clocks.
#[derive(Debug, Clone, Copy)]
pub struct Now {
    /// Wall-clock milliseconds since 1970. Delays and backoffs use this clock, because they are persisted.
    pub wall_ms: i64,
    /// Milliseconds on a monotonic clock. Locks use this clock.
    pub steady_ms: i64,
}

/// A permanently failed record that is waiting to be written to the dead-letter topic.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Undeliverable {
    /// The record's offset.
    pub offset: i64,
    /// The number of its deliveries.
    pub deliveries: i16,
    /// The reason.
    pub failure: Failure,
}

/// The properties of a record that decide when, and in which order, it is delivered.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Traits {
    /// The time before which the record is not delivered, in milliseconds since 1970.
    pub due_ms: i64,
    /// The hash of the record's key, or the record's priority, depending on the group's [`Order`]. 0 if the record has
    /// none. The hash is persisted with deferred records, so the hash function must not change.
    pub rank: u32,
}

/// The state of one fetch: the fetching member, and how many more records it may acquire.
#[derive(Debug, Clone)]
pub struct Acquirer {
    /// The member's id.
    pub member: Arc<str>,
    /// The current time.
    pub now: Now,
    /// The group's limits.
    pub limits: ShareLimits,
    /// The number of records that the member may still acquire. It drops to 0 early when the fetch reaches a record
    /// that has failed often, because such a record must not be delivered together with others.
    pub remaining: i64,
    /// True if this fetch has already acquired records.
    pub has_some: bool,
}

/// A range of consecutive records that a member has acquired.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Acquired {
    /// The first offset.
    pub first: i64,
    /// The last offset.
    pub last: i64,
    /// The delivery count, including this delivery.
    pub deliveries: i16,
}

/// The records of one partition that a share group has in flight.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct InFlight {
    runs: Runs,
    later: DeferredRecords,
    overflow: Option<Overflow>,
    /// The ranks of the unfinished records in the window that have one.
    ranks: BTreeMap<i64, u32>,
    /// The offset up to which the caller has read ahead. The traits of all records before it are known.
    known: i64,
    /// The number of records acquired through `acquire_one` since priority order last picked the oldest record (see
    /// `choice`).
    turn: usize,
    failures: Failures,
    /// The last observed difference between the wall clock and the monotonic clock. Initially `i64::MAX`.
    clock_offset_ms: i64,
}

/// The state of the records in flight, in the form that is persisted.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Stored {
    /// The start offset.
    pub start: i64,
    /// The records in flight.
    pub batches: Vec<StateBatch>,
    /// The number of acknowledged and archived records among them.
    pub complete: i32,
    /// The unsaved changes to deferred records, by offset. `None` removes a record.
    pub later: Vec<(i64, Option<LaterRecord>)>,
}

impl InFlight {
    /// Creates an empty window that begins at an offset.
    pub fn begin(offset: i64) -> Self {
        let later = DeferredRecords::default();
        let (ranks, failures) = (BTreeMap::new(), Failures::default());
        InFlight {
            runs: Runs::new(offset),
            later,
            overflow: None,
            ranks,
            known: offset,
            turn: 0,
            failures,
            clock_offset_ms: i64::MAX,
        }
    }

    /// Creates the window from a stored state, after a leader change. All records that are neither acknowledged nor
    /// archived are available. The leader may have changed during a record's last allowed delivery, so each record
    /// keeps at least one attempt.
    pub fn restore(
        state: &ShareState,
        later: impl IntoIterator<Item = (i64, LaterRecord)>,
        limits: &ShareLimits,
    ) -> Self {
        let restored = |delivery: Delivery, deliveries: i16| {
            // The reason is not stored, so it is guessed from the number of deliveries.
            let failure = if deliveries >= limits.deliveries { Failure::DeliveredTooOften } else { Failure::Rejected };
            match delivery {
                Delivery::Available => (State::Available, deliveries.min(limits.deliveries - 1)),
                Delivery::Acknowledged => (State::Acknowledged, deliveries),
                Delivery::Archiving => (State::Archiving(failure), deliveries),
                Delivery::Archived => (State::Archived, deliveries),
            }
        };
        let mut flight = InFlight::begin(state.start_offset);
        for batch in &state.batches {
            flight.runs.extend(batch.last);
            flight.runs.change(batch.first, batch.last, |run| {
                (run.state, run.deliveries) = restored(batch.delivery, batch.deliveries);
            });
        }
        for (offset, mut record) in later {
            if offset == OVERFLOW_OFFSET {
                flight.overflow = Some(Overflow::restore(&record));
                continue;
            }
            let (state, deliveries) = restored(record.delivery, record.deliveries);
            record.deliveries = deliveries;
            let waits = record.delivery == Delivery::Available && record.due_ms > 0;
            flight.later.restore(offset, &record, (!waits).then_some(state));
        }
        flight
    }

    /// Forgets the deferred records from `end` on, which were lost. The window must end before them.
    pub fn forget_lost(&mut self, end: i64) {
        self.later.remove_from(end);
        if self.overflow.is_some_and(|overflow| overflow.next >= end) {
            self.set_overflow(None);
        }
    }

    /// Returns the start offset.
    pub fn start(&self) -> i64 {
        self.runs.start()
    }

    /// Returns the first unfinished offset. Delayed records may be before the start offset.
    pub fn first_unfinished(&self) -> i64 {
        self.later.first().into_iter().chain(self.overflow.map(|overflow| overflow.next)).fold(self.start(), i64::min)
    }

    /// Returns the first unfinished offset, apart from records that are not due yet.
    pub fn first_due(&self) -> i64 {
        self.later.due().range(i64::MIN, i64::MAX).next().map_or(self.start(), |(offset, _)| offset.min(self.start()))
    }

    /// Returns the state to persist; this writes nothing. `written` lists the records whose dead letters are written
    /// together with this state. The returned state already shows them as archived.
    pub fn stored(&self, written: &[Undeliverable]) -> Stored {
        // Only the changes are copied, because there may be very many deferred records.
        let (mut runs, mut later) = (Cow::Borrowed(&self.runs), self.later.unsaved().clone());
        for &Undeliverable { offset, .. } in written {
            match self.later.due().get(offset) {
                Some(_) => drop(later.insert(offset, None)),
                None => runs.to_mut().change(offset, offset, |run| run.state = State::Archived),
            }
        }
        let batch = |(first, run): (i64, &Run)| StateBatch {
            first,
            last: run.last,
            delivery: run.state.stored(),
            deliveries: run.deliveries,
        };
        let finished = runs.iter().filter(|(_, run)| run.state.is_terminal());
        let complete: i64 = finished.map(|(first, run)| run.last - first + 1).sum();
        Stored {
            start: runs.start(),
            batches: runs.iter().map(batch).collect(),
            complete: i32::try_from(complete).unwrap_or(i32::MAX),
            later: later.into_iter().collect(),
        }
    }

    /// Returns four record counts: available, acquired, not due yet, and waiting to be dead-lettered. A record whose time
    /// has come is available, even if it still waits for a slot.
    pub fn count(&self, now: Now) -> [i64; 4] {
        let [available, acquired, archiving] = self.later.due().counts();
        let delayed = self.later.waiting() as i64 + self.count_passed_over().map_or(0, i64::from);
        let overdue = self.later.overdue(now.wall_ms) as i64;
        let mut count = [available + overdue, acquired, delayed - overdue, archiving];
        for (first, run) in self.runs.iter() {
            let state = match run.state {
                State::Available => 0,
                State::Acquired { .. } => 1,
                State::Archiving(_) => 3,
                State::Acknowledged | State::Archived => continue,
            };
            count[state] += run.last - first + 1;
        }
        count
    }

    /// Returns the offset that follows the records in flight.
    pub fn end(&self) -> i64 {
        self.runs.end()
    }

    /// Notes that these changes, which came from [`InFlight::stored`], are stored now.
    pub fn saved(&mut self, later: &[(i64, Option<LaterRecord>)]) {
        self.later.saved(later);
    }

    /// Returns the number of changes to deferred records that are not persisted yet.
    pub fn unsaved(&self) -> usize {
        self.later.unsaved().len()
    }

    /// Returns true if records outside the window are available, or are waiting to become due. Members must then
    /// acquire single records ([`InFlight::choose`]), because [`InFlight::acquire`] looks only at the window.
    pub fn has_later(&self) -> bool {
        self.later.waiting() > 0 || self.overflow.is_some() || self.later.due().available().next().is_some()
    }

    /// Returns up to `max` records that are waiting to be dead-lettered.
    pub fn undeliverable(&self, max: usize) -> Vec<Undeliverable> {
        let failed = self.later.due().archiving().chain(self.runs.iter()).filter_map(|(first, run)| match run.state {
            State::Archiving(failure) => Some((first..=run.last, run.deliveries, failure)),
            _ => None,
        });
        let each = failed.flat_map(|(offsets, deliveries, failure)| {
            offsets.map(move |offset| Undeliverable { offset, deliveries, failure })
        });
        each.take(max).collect()
    }

    /// Archives records whose dead letters are written.
    pub fn archive(&mut self, written: &[Undeliverable]) {
        for &Undeliverable { offset, .. } in written {
            self.change(offset, offset, |run| run.state = State::Archived);
        }
    }

    /// Returns the offset from which the caller must read ahead. The traits of all unfinished records before it are known.
    pub fn known(&self) -> i64 {
        let mut unknown = self.runs.overlapping(self.known, i64::MAX).filter(|(_, run)| !run.state.is_terminal());
        unknown.next().map_or(self.runs.end(), |(first, _)| first).max(self.known)
    }

    /// Notes that the caller has read ahead up to an offset, and has reported all records before it.
    pub fn learned(&mut self, offset: i64) {
        self.known = self.known.max(offset);
    }

    /// Extends the window through offset `last`. The new records are available.
    pub fn extend(&mut self, last: i64) {
        self.runs.extend(last);
    }

    /// Archives a record that is no longer in the log, or that is deferred again.
    pub fn give_up(&mut self, offset: i64) {
        self.change(offset, offset, |run| run.state = State::Archived);
    }

    /// Registers a record that the caller has read ahead, with its traits. Call it in offset order.
    pub fn learn(&mut self, offset: i64, traits: Traits, now: Now) {
        self.runs.extend(offset);
        self.learned(offset + 1);
        let run = self.runs.overlapping(offset, offset).next().map(|(_, run)| run);
        // A new leader reads the window again, to get the ranks. Only a record that was never delivered is delayed.
        let is_new = run.is_some_and(|run| run.state == State::Available && run.deliveries == 0);
        if is_new && traits.due_ms > now.wall_ms {
            self.later.add(offset, traits.due_ms, 0, traits.rank);
            self.runs.change(offset, offset, |run| run.state = State::Archived);
        } else if traits.rank != 0 && run.is_some_and(|run| !run.state.is_terminal()) {
            self.ranks.insert(offset, traits.rank);
        }
    }

    /// Returns the rank of a record in the window, or 0 if it has none.
    fn rank(&self, offset: i64) -> u32 {
        self.ranks.get(&offset).copied().unwrap_or(0)
    }

    /// Forgets the ranks of the records in a range that are no longer unfinished in the window.
    fn forget_ranks(&mut self, first: i64, last: i64) {
        let is_unfinished = |at: i64| self.runs.overlapping(at, at).any(|(_, run)| !run.state.is_terminal());
        self.ranks.extract_if(first..=last, |offset, _| !is_unfinished(*offset)).for_each(drop);
    }

    /// Returns the first offset at which a member may find records, or `None` if too many records are in flight. First
    /// expires locks, and makes the records that are now due available.
    pub fn next(&mut self, now: Now, limits: &ShareLimits) -> Option<i64> {
        self.follow_clock(now, limits);
        self.expire(now, limits);
        self.later.move_due(now.wall_ms, usize::try_from(limits.records).unwrap_or(0), limits.by_key);
        self.set_aside_if_stalled(limits);
        self.first_available().or_else(|| self.may_grow(limits).then_some(self.runs.end()))
    }

    fn first_available(&self) -> Option<i64> {
        let in_window = || self.runs.iter().find(|(_, run)| run.state == State::Available).map(|(first, _)| first);
        self.later.due().available().next().map(|(offset, _)| offset).or_else(in_window)
    }

    /// Returns the milliseconds until the next lock expires or the next deferred record is due, whichever is sooner.
    pub fn next_expiry_in(&self, now: Now) -> Option<i64> {
        let deadlines = self.runs.iter().filter_map(|(_, run)| match run.state {
            State::Acquired { until_ms, .. } => Some(until_ms),
            _ => None,
        });
        let locks = deadlines.chain(self.later.due().first_deadline()).map(|until_ms| until_ms - now.steady_ms);
        locks.chain(self.later.next_due().map(|due_ms| due_ms.saturating_sub(now.wall_ms))).min()
    }

    /// Gives a member one record, which [`InFlight::choose`] has returned. Returns `None` if the member must not get it now.
    pub fn acquire_one(&mut self, offset: i64, to: &mut Acquirer) -> Option<Acquired> {
        let acquired = self.acquire_at(offset, to)?;
        self.turn = (self.turn + 1) % choice::OLDEST_EVERY;
        Some(acquired)
    }

    fn acquire_at(&mut self, offset: i64, to: &mut Acquirer) -> Option<Acquired> {
        let Some(run) = self.later.due().get(offset) else {
            return self.acquire(offset, offset, to).pop();
        };
        let has_failed = to.limits.is_isolated(run.deliveries + 1);
        if run.state != State::Available || to.remaining <= 0 {
            return None;
        }
        if has_failed && to.has_some {
            to.remaining = 0;
            return None;
        }
        let (deliveries, until_ms) = (run.deliveries + 1, to.now.steady_ms.saturating_add(to.limits.lock_ms));
        self.later.change(offset, |run| {
            (run.state, run.deliveries) = (State::Acquired { member: to.member.clone(), until_ms }, deliveries);
        });
        to.remaining = if has_failed { 0 } else { to.remaining - 1 };
        to.has_some = true;
        Some(Acquired { first: offset, last: offset, deliveries })
    }

    /// Acquires the available records in `first..=last` for a member, up to `to.left` of them. Extends the window
    /// through `last`.
    ///
    /// A record that has failed often may be crashing its consumers. So such records are delivered apart from others,
    /// and fewer of them with each attempt. On the last attempt, each record is delivered alone.
    pub fn acquire(&mut self, first: i64, last: i64, to: &mut Acquirer) -> Vec<Acquired> {
        self.runs.extend(last);
        self.runs.split(first);
        self.runs.split(last + 1);
        let available = self.runs.range(first, last).filter(|(_, run)| run.state == State::Available);
        let available: Vec<Acquired> =
            available.map(|(first, run)| Acquired { first, last: run.last, deliveries: run.deliveries + 1 }).collect();
        let until_ms = to.now.steady_ms.saturating_add(to.limits.lock_ms);
        let mut acquired = Vec::with_capacity(available.len());
        for mut run in available {
            let has_failed = to.limits.is_isolated(run.deliveries);
            if to.remaining <= 0 || (has_failed && to.has_some) {
                to.remaining = 0;
                break;
            }
            let length = run.last - run.first + 1;
            let max = match run.deliveries {
                _ if !has_failed => length,
                deliveries if deliveries >= to.limits.deliveries => 1,
                deliveries => (length >> (deliveries - to.limits.deliveries / 2)).max(1),
            };
            run.last = run.first + max.min(to.remaining) - 1;
            self.runs.change(run.first, run.last, |changed| {
                changed.state = State::Acquired { member: to.member.clone(), until_ms };
                changed.deliveries = run.deliveries;
            });
            to.remaining = if has_failed { 0 } else { to.remaining - (run.last - run.first + 1) };
            to.has_some = true;
            acquired.push(run);
        }
        self.runs.join(first);
        self.runs.join(last + 1);
        acquired
    }

    /// Archives records that are not meant for consumers or do not exist, unless a member holds them.
    pub fn skip(&mut self, first: i64, last: i64) {
        if first > last {
            return;
        }
        self.runs.extend(last);
        self.runs.change(first, last, |run| {
            if run.state == State::Available {
                run.state = State::Archived;
            }
        });
        self.forget_ranks(first, last);
    }

    /// Changes records that are all in the window, or one due record outside the window.
    fn change(&mut self, first: i64, last: i64, change: impl FnMut(&mut Run)) {
        if self.later.due().get(first).is_some() {
            return self.later.change(first, change);
        }
        self.runs.change(first, last, change);
        self.forget_ranks(first, last);
    }
}
