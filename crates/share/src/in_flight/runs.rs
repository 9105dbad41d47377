//! The window of a share group in one partition, as runs: neighbouring records in the same state are one entry of a map,
//! without gaps between the entries. Records that are due later are not in the window (see `later`).

use std::collections::BTreeMap;
use std::sync::Arc;

use crate::store::Delivery;

/// The maximum number of runs, and of offsets, at which the window still grows. Each acknowledgement stores all runs.
/// Tests reach lower limits sooner.
const MAX_RUNS: usize = if cfg!(test) { 40 } else { 2_000 };
const MAX_SPAN: i64 = 1 << 20;

/// The reason why a record is given up.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Failure {
    /// A member has rejected the record.
    Rejected,
    /// The record was delivered as often as the group allows.
    DeliveredTooOften,
}

/// The state of a record in flight.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum State {
    /// The record waits for a member.
    Available,
    /// A member has the record, for a while.
    Acquired { member: Arc<str>, until_ms: i64 },
    /// A member has accepted the record.
    Acknowledged,
    /// The record is not delivered any more, and waits until its dead letter is written.
    Archiving(Failure),
    /// The record is not delivered any more.
    Archived,
}

impl State {
    /// Returns true if the state of a record can't change any more.
    pub(super) fn is_terminal(&self) -> bool {
        matches!(self, State::Acknowledged | State::Archived)
    }

    /// Returns the state as it is stored. An acquired record is stored as available, since only the leader knows who has
    /// it. The reason of a failure is not stored.
    pub(super) fn stored(&self) -> Delivery {
        match self {
            State::Available | State::Acquired { .. } => Delivery::Available,
            State::Acknowledged => Delivery::Acknowledged,
            State::Archiving(_) => Delivery::Archiving,
            State::Archived => Delivery::Archived,
        }
    }
}

/// Neighbouring records in the same state. The offset of the first is the key of the map that has the run.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Run {
    /// The offset of the last record.
    pub(super) last: i64,
    pub(super) state: State,
    /// The number of times that the records were delivered.
    pub(super) deliveries: i16,
}

impl Run {
    /// Returns the number of records in a run that begins at `first`, or 0 if their state is terminal.
    fn unfinished(&self, first: i64) -> i64 {
        if self.state.is_terminal() { 0 } else { self.last + 1 - first }
    }

    pub(super) fn is_acquired_by(&self, id: &str) -> bool {
        matches!(&self.state, State::Acquired { member, .. } if **member == *id)
    }
}

/// The runs of the window. The state of the first one is never terminal, and neighbouring runs differ in more than their offsets.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Runs {
    /// The start offset.
    start: i64,
    /// The offset after the last record of the window.
    end: i64,
    /// The runs by their first offsets.
    runs: BTreeMap<i64, Run>,
    /// The number of records whose state is not terminal.
    unfinished: i64,
}

impl Runs {
    pub(super) fn new(offset: i64) -> Self {
        Runs { start: offset, end: offset, runs: BTreeMap::new(), unfinished: 0 }
    }

    pub(super) fn start(&self) -> i64 {
        self.start
    }

    pub(super) fn end(&self) -> i64 {
        self.end
    }

    pub(super) fn unfinished(&self) -> i64 {
        self.unfinished
    }

    /// Returns true if the window must not grow before its start has moved.
    pub(super) fn is_full(&self) -> bool {
        self.runs.len() >= MAX_RUNS || self.end - self.start >= MAX_SPAN
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = (i64, &Run)> {
        self.runs.iter().map(|(&first, run)| (first, run))
    }

    /// Returns the runs that begin in a range of offsets, both ends included.
    pub(super) fn range(&self, first: i64, last: i64) -> impl Iterator<Item = (i64, &Run)> {
        let range = (first <= last).then(|| self.runs.range(first..=last));
        range.into_iter().flatten().map(|(&first, run)| (first, run))
    }

    /// Returns the runs with a record in a range of offsets, both ends included. The first and the last one may reach
    /// beyond the range.
    pub(super) fn overlapping(&self, first: i64, last: i64) -> impl Iterator<Item = (i64, &Run)> {
        let begins = self.runs.range(..=first).next_back().filter(|(_, run)| run.last >= first);
        self.range(begins.map_or(first, |(&begins, _)| begins), last)
    }

    /// Makes the window reach up to `last`, included. The new records are available.
    pub(super) fn extend(&mut self, last: i64) {
        if last >= self.end {
            let first = std::mem::replace(&mut self.end, last + 1);
            self.runs.insert(first, Run { last, state: State::Available, deliveries: 0 });
            self.unfinished += last + 1 - first;
            self.join(first);
        }
    }

    /// Changes the records of a range of offsets, both ends included, as far as they are in the window. Then moves the
    /// start behind records in a terminal state. `change` must not touch `last`.
    pub(super) fn change(&mut self, first: i64, last: i64, mut change: impl FnMut(&mut Run)) {
        let (first, last) = (first.max(self.start), last.min(self.end - 1));
        if first > last {
            return;
        }
        self.split(first);
        self.split(last + 1);
        let mut borders = vec![last + 1];
        for (&first, run) in self.runs.range_mut(first..=last) {
            self.unfinished -= run.unfinished(first);
            change(run);
            self.unfinished += run.unfinished(first);
            borders.push(first);
        }
        borders.into_iter().for_each(|border| self.join(border));
        self.move_start();
    }

    /// Moves the start behind the records whose state is terminal.
    fn move_start(&mut self) {
        while let Some(run) = self.runs.first_entry().filter(|run| run.get().state.is_terminal()) {
            self.start = run.remove().last + 1;
        }
    }

    /// Splits the run that contains `at`, so that a run begins there. Afterwards the caller must [`join`](Runs::join) at
    /// the same offset.
    pub(super) fn split(&mut self, at: i64) {
        let Some((&first, run)) = self.runs.range_mut(..at).next_back() else { return };
        if first < at && at <= run.last {
            let rest = run.clone();
            run.last = at - 1;
            self.runs.insert(at, rest);
        }
    }

    /// Joins the run that begins at `at` with the one before it, if both are in the same state and have as many
    /// deliveries. In a terminal state, the deliveries do not matter.
    pub(super) fn join(&mut self, at: i64) {
        let Some(run) = self.runs.get(&at) else { return };
        let before = self.runs.range(..at).next_back();
        let is_same = |before: &Run| {
            before.state == run.state && (run.state.is_terminal() || before.deliveries == run.deliveries)
        };
        if let Some((&first, _)) = before.filter(|(_, before)| is_same(before)) {
            let last = run.last;
            self.runs.remove(&at);
            self.runs.get_mut(&first).expect("it was just found").last = last;
        }
    }

    /// Removes the records before an offset. Returns the number of unfinished ones, with the offsets that were never in the
    /// window.
    pub(super) fn forget_before(&mut self, offset: i64) -> i64 {
        if offset <= self.start {
            return 0;
        }
        self.extend(offset - 1);
        let before = self.unfinished;
        self.change(self.start, offset - 1, |run| run.state = State::Archived);
        before - self.unfinished
    }
}
