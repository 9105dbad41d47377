//! The window: the contiguous offset range that a share group has in flight in one partition. It is stored as a map of
//! runs, without gaps. A run is a range of consecutive records in the same state. Deferred records are tracked outside
//! the window (see `deferred`).

use std::collections::BTreeMap;
use std::sync::Arc;

use crate::store::Delivery;

/// The window stops growing at `MAX_RUNS` runs or `MAX_SPAN` offsets, since each acknowledgement persists all runs.
/// Tests use a lower run limit.
const MAX_RUNS: usize = if cfg!(test) { 40 } else { 2_000 };
const MAX_SPAN: i64 = 1 << 20;

/// The reason why a record has failed permanently.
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
    /// A member holds the record until its lock expires at `until_ms`.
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

    /// Returns the state to persist. An acquired record is stored as available, since only the leader knows which
    /// member holds it. The failure reason is not stored.
    pub(super) fn stored(&self) -> Delivery {
        match self {
            State::Available | State::Acquired { .. } => Delivery::Available,
            State::Acknowledged => Delivery::Acknowledged,
            State::Archiving(_) => Delivery::Archiving,
            State::Archived => Delivery::Archived,
        }
    }
}

/// Consecutive records in the same state. The first offset is the run's key in the map that holds it.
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

/// The runs of the window. Invariants: the first run is never in a terminal state, and adjacent runs differ in state or
/// delivery count.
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

    /// Returns true if the window is at its size limit, and must not grow until its start advances.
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

    /// Extends the window through offset `last`. The new records are available.
    pub(super) fn extend(&mut self, last: i64) {
        if last >= self.end {
            let first = std::mem::replace(&mut self.end, last + 1);
            self.runs.insert(first, Run { last, state: State::Available, deliveries: 0 });
            self.unfinished += last + 1 - first;
            self.join(first);
        }
    }

    /// Applies `change` to the records of `first..=last` that are in the window. Then advances the start past records
    /// in a terminal state. `change` must not modify `Run::last`.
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

    /// Advances the start offset past the leading records that are in a terminal state.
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

    /// Merges the run that begins at `at` into the previous run, if both have the same state and delivery count. In a
    /// terminal state, the delivery count is ignored.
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

    /// Removes the records before `offset`. Returns how many of them were unfinished, including offsets that never
    /// entered the window.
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
