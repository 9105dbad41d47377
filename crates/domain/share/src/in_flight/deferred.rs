//! Records with deferred delivery: delayed records, and failed records that are retried after a backoff (a "pause").
//!
//! These records are kept outside the window (`runs`), where they would block all later records. The store has an entry
//! for each one ([`LaterRecord`]). A record is *waiting* until its delivery time. Then it is *due*, and stays here
//! until it is acknowledged or archived.

use std::collections::{BTreeMap, BTreeSet};

use super::due::DueRecords;
use super::runs::{Run, State};
use crate::store::{Delivery, LaterRecord};

/// A record that is not due yet.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
struct Waiting {
    due_ms: i64,
    deliveries: i16,
    /// The hash of the record's key, or its priority. 0 if it has neither.
    rank: u32,
}

/// The deferred records of a partition, both waiting and due.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct DeferredRecords {
    /// The records that are not due yet, by offset, and their offsets by time.
    waiting: BTreeMap<i64, Waiting>,
    by_time: BTreeSet<(i64, i64)>,
    /// The waiting records that have a rank, by rank and offset.
    by_rank: BTreeSet<(u32, i64)>,
    due: DueRecords,
    /// True if the number of due records is at its limit. Waiting records then stay waiting, even past their due time,
    /// until a due record is acknowledged or archived.
    is_full: bool,
    /// The changes that the store does not have yet. `None` removes a record.
    unsaved: BTreeMap<i64, Option<LaterRecord>>,
}

impl DeferredRecords {
    pub(super) fn len(&self) -> usize {
        self.waiting.len() + self.due.len()
    }

    pub(super) fn waiting(&self) -> usize {
        self.waiting.len()
    }

    /// Returns the number of waiting records whose time has come.
    pub(super) fn overdue(&self, now_ms: i64) -> usize {
        self.by_time.range(..=(now_ms, i64::MAX)).count()
    }

    /// Returns the lowest offset.
    pub(super) fn first(&self) -> Option<i64> {
        let first_due = self.due.range(0, i64::MAX).next().map(|(offset, _)| offset);
        self.waiting.keys().next().copied().into_iter().chain(first_due).min()
    }

    /// Adds a waiting record, and marks it as unsaved.
    pub(super) fn add(&mut self, offset: i64, due_ms: i64, deliveries: i16, rank: u32) {
        self.unsaved.insert(offset, Some(LaterRecord { due_ms, deliveries, rank, delivery: Delivery::Available }));
        self.insert_waiting(offset, due_ms, deliveries, rank);
    }

    fn insert_waiting(&mut self, offset: i64, due_ms: i64, deliveries: i16, rank: u32) {
        self.waiting.insert(offset, Waiting { due_ms, deliveries, rank });
        self.by_time.insert((due_ms, offset));
        if rank != 0 {
            self.by_rank.insert((rank, offset));
        }
    }

    /// Adds a record loaded from the store: as a due record in `state`, or as a waiting record if `state` is `None`.
    pub(super) fn restore(&mut self, offset: i64, record: &LaterRecord, state: Option<State>) {
        match state {
            Some(state) => self.due.insert(Run { last: offset, state, deliveries: record.deliveries }, record.rank),
            None => self.insert_waiting(offset, record.due_ms, record.deliveries, record.rank),
        }
    }

    /// Makes the waiting record at `offset` due now, if there is one.
    pub(super) fn end_wait(&mut self, offset: i64) {
        if let Some(Waiting { due_ms, deliveries, rank }) = self.waiting.remove(&offset) {
            self.by_time.remove(&(due_ms, offset));
            self.by_rank.remove(&(rank, offset));
            self.due.insert(Run { last: offset, state: State::Available, deliveries }, rank);
        }
    }

    /// Forgets the waiting and available records before `offset`, which were deleted from the log. Returns their
    /// number.
    pub(super) fn forget_before(&mut self, offset: i64) -> i64 {
        let before = self.len();
        while let Some(&waiting) = self.waiting.keys().next().filter(|waiting| **waiting < offset) {
            self.end_wait(waiting);
        }
        let available: Vec<i64> = self.due.available().map(|(at, _)| at).take_while(|at| *at < offset).collect();
        for offset in available {
            self.change(offset, |run| run.state = State::Archived);
        }
        (before - self.len()) as i64
    }

    /// Forgets the records from `end` on.
    pub(super) fn remove_from(&mut self, end: i64) {
        while let Some((&waiting, _)) = self.waiting.range(end..).next() {
            self.end_wait(waiting);
        }
        for offset in self.due.range(end, i64::MAX).map(|(offset, _)| offset).collect::<Vec<i64>>() {
            self.due.remove(offset);
            self.store_only(offset, None);
        }
    }

    /// Makes waiting records due and available once their time has come, up to a total of `most` due records. With
    /// `by_key`, a record can't be delivered while an earlier record with the same key is waiting. Such a blocked
    /// record does not count towards `most`, and keeps waiting until the earlier record is due.
    pub(super) fn move_due(&mut self, now_ms: i64, most: usize, by_key: bool) {
        if by_key && self.due.len() >= most {
            self.take_back_blocked();
        }
        while self.due.len() < most
            && let Some(&(due_ms, offset)) = self.by_time.first().filter(|(due_ms, _)| *due_ms <= now_ms)
        {
            self.by_time.remove(&(due_ms, offset));
            if let Some(waiting) = self.waiting.get(&offset).filter(|_| by_key)
                && let Some(until_ms) = self.blocked_until(waiting.rank, offset).filter(|until_ms| *until_ms > due_ms)
            {
                self.wait_until(offset, until_ms);
                continue;
            }
            self.end_wait(offset);
        }
        self.is_full = self.due.len() >= most;
    }

    /// Moves available due records back to waiting if an earlier record with the same key is waiting.
    fn take_back_blocked(&mut self) {
        let blocked = self.due.available().filter_map(|(at, rank)| Some((at, self.blocked_until(rank, at)?)));
        for (offset, until_ms) in blocked.collect::<Vec<_>>() {
            if let Some((run, rank)) = self.due.remove(offset) {
                self.insert_waiting(offset, until_ms, run.deliveries, rank);
            }
        }
    }

    /// Returns the due time of the first waiting record with this rank that comes before `offset`.
    fn blocked_until(&self, rank: u32, offset: i64) -> Option<i64> {
        let (_, first) = self.by_rank.range((rank, i64::MIN)..(rank, offset)).next().filter(|_| rank != 0)?;
        self.waiting.get(first).map(|waiting| waiting.due_ms)
    }

    fn wait_until(&mut self, offset: i64, due_ms: i64) {
        if let Some(waiting) = self.waiting.get_mut(&offset) {
            waiting.due_ms = due_ms;
            self.by_time.insert((due_ms, offset));
        }
    }

    /// Caps the end of each retry backoff at `latest_end(deliveries)`. Records that are blocked behind a record in
    /// backoff get that record's new due time.
    pub(super) fn shorten_pauses(&mut self, latest_end: impl Fn(i16) -> i64) {
        // Maps (rank, old due time) to the new due time. A blocked record comes after its blocker, and has the same
        // rank and due time.
        let mut shortened: BTreeMap<(u32, i64), i64> = BTreeMap::new();
        let mut changes = Vec::new();
        for (offset, waiting) in &self.waiting {
            let key = (waiting.rank, waiting.due_ms);
            if waiting.deliveries > 0 && waiting.due_ms > latest_end(waiting.deliveries) {
                shortened.insert(key, latest_end(waiting.deliveries));
            }
            let due_ms = shortened.get(&key).filter(|_| waiting.deliveries > 0 || waiting.rank != 0);
            changes.extend(due_ms.map(|due_ms| (*offset, waiting.clone(), *due_ms)));
        }
        for (offset, waiting, due_ms) in changes {
            self.by_time.remove(&(waiting.due_ms, offset));
            self.wait_until(offset, due_ms);
        }
    }

    /// Returns the time at which the next record becomes due. `None` if there is none, or if too many are due already.
    pub(super) fn next_due(&self) -> Option<i64> {
        self.by_time.first().map(|(due_ms, _)| *due_ms).filter(|_| !self.is_full)
    }

    pub(super) fn due(&self) -> &DueRecords {
        &self.due
    }

    /// Returns true if a record of a range is not due yet.
    pub(super) fn waits_in(&self, first: i64, last: i64) -> bool {
        first <= last && self.waiting.range(first..=last).next().is_some()
    }

    /// Returns true if a waiting record with this rank comes before `offset`.
    pub(super) fn waits_before(&self, rank: u32, offset: i64) -> bool {
        self.blocked_until(rank, offset).is_some()
    }

    /// Makes a due record wait again.
    pub(super) fn postpone(&mut self, offset: i64, due_ms: i64) {
        if let Some((run, rank)) = self.due.remove(offset) {
            self.add(offset, due_ms, run.deliveries, rank);
        }
    }

    /// Changes a due record, if there is one at this offset. A record in a terminal state is removed.
    pub(super) fn change(&mut self, offset: i64, change: impl FnOnce(&mut Run)) {
        let Some((mut run, rank)) = self.due.remove(offset) else { return };
        let before = (run.state.stored(), run.deliveries);
        change(&mut run);
        if run.state.is_terminal() {
            self.unsaved.insert(offset, None);
        } else if (run.state.stored(), run.deliveries) == before {
            self.due.insert(run, rank);
        } else {
            self.add_due(run, rank);
        }
    }

    /// Adds a due record, and marks it as unsaved.
    pub(super) fn add_due(&mut self, run: Run, rank: u32) {
        let record = LaterRecord { due_ms: 0, deliveries: run.deliveries, rank, delivery: run.state.stored() };
        self.unsaved.insert(run.last, Some(record));
        self.due.insert(run, rank);
    }

    /// Adds a change for the store that stands for no record.
    pub(super) fn store_only(&mut self, offset: i64, entry: Option<LaterRecord>) {
        self.unsaved.insert(offset, entry);
    }

    pub(super) fn unsaved(&self) -> &BTreeMap<i64, Option<LaterRecord>> {
        &self.unsaved
    }

    /// Removes these changes from `unsaved`, unless the record has changed again meanwhile.
    pub(super) fn saved(&mut self, changes: &[(i64, Option<LaterRecord>)]) {
        for (offset, change) in changes {
            if self.unsaved.get(offset) == Some(change) {
                self.unsaved.remove(offset);
            }
        }
    }
}
