//! The due records: records tracked outside the window that are not waiting for a delay or backoff. Either their wait
//! is over, or they were set aside because members hold them for a long time. There may be very many, so no operation
//! scans all of them.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::runs::{Run, State};

/// The due records by offset, each with its rank (key hash or priority), and an index for each state.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct DueRecords {
    records: BTreeMap<i64, (Run, u32)>,
    available: BTreeSet<i64>,
    archiving: BTreeSet<i64>,
    /// The acquired records, indexed by lock expiry, by member, and by rank.
    by_deadline: BTreeSet<(i64, i64)>,
    by_member: BTreeSet<(Arc<str>, i64)>,
    by_rank: BTreeSet<(u32, i64)>,
}

impl DueRecords {
    pub(super) fn len(&self) -> usize {
        self.records.len()
    }

    /// Adds a record that is not in the set yet. `run` must cover only this record.
    pub(super) fn insert(&mut self, run: Run, rank: u32) {
        self.update_indexes(&run, rank, true);
        self.records.insert(run.last, (run, rank));
    }

    pub(super) fn remove(&mut self, offset: i64) -> Option<(Run, u32)> {
        self.records.remove(&offset).inspect(|(run, rank)| self.update_indexes(run, *rank, false))
    }

    fn update_indexes(&mut self, run: &Run, rank: u32, is_present: bool) {
        fn update<T: Ord>(index: &mut BTreeSet<T>, entry: T, is_present: bool) {
            let has_changed = if is_present { index.insert(entry) } else { index.remove(&entry) };
            debug_assert!(has_changed, "the indexes match the records");
        }
        match &run.state {
            State::Available => update(&mut self.available, run.last, is_present),
            State::Archiving(_) => update(&mut self.archiving, run.last, is_present),
            State::Acquired { member, until_ms } => {
                update(&mut self.by_deadline, (*until_ms, run.last), is_present);
                update(&mut self.by_member, (member.clone(), run.last), is_present);
                update(&mut self.by_rank, (rank, run.last), is_present);
            }
            State::Acknowledged | State::Archived => {}
        }
    }

    pub(super) fn get(&self, offset: i64) -> Option<&Run> {
        self.records.get(&offset).map(|(run, _)| run)
    }

    pub(super) fn rank_if_available(&self, offset: i64) -> Option<u32> {
        self.records.get(&offset).filter(|(run, _)| run.state == State::Available).map(|(_, rank)| *rank)
    }

    /// Returns the records in a range of offsets, both ends included.
    pub(super) fn range(&self, first: i64, last: i64) -> impl Iterator<Item = (i64, &Run)> {
        let range = (first <= last).then(|| self.records.range(first..=last));
        range.into_iter().flatten().map(|(&offset, (run, _))| (offset, run))
    }

    /// Returns the available records with their ranks, the oldest first.
    pub(super) fn available(&self) -> impl Iterator<Item = (i64, u32)> {
        self.available.iter().map(|offset| (*offset, self.records[offset].1))
    }

    /// Returns the records that are waiting to be written to the dead-letter topic.
    pub(super) fn archiving(&self) -> impl Iterator<Item = (i64, &Run)> {
        self.archiving.iter().map(|offset| self.entry(*offset))
    }

    pub(super) fn acquired_by(&self, member: &str) -> impl Iterator<Item = (i64, &Run)> {
        let member: Arc<str> = member.into();
        self.by_member.range((member.clone(), i64::MIN)..=(member, i64::MAX)).map(|(_, offset)| self.entry(*offset))
    }

    /// Returns the records whose locks have expired at `now_ms`.
    pub(super) fn expired(&self, now_ms: i64) -> impl Iterator<Item = (i64, &Run)> {
        self.by_deadline.range(..=(now_ms, i64::MAX)).map(|(_, offset)| self.entry(*offset))
    }

    pub(super) fn first_deadline(&self) -> Option<i64> {
        self.by_deadline.first().map(|(until_ms, _)| *until_ms)
    }

    /// Returns true if any member holds a record with this rank.
    pub(super) fn has_acquired_rank(&self, rank: u32) -> bool {
        self.by_rank.range((rank, i64::MIN)..=(rank, i64::MAX)).next().is_some()
    }

    /// Returns three record counts: available, acquired, and waiting to be dead-lettered.
    pub(super) fn counts(&self) -> [i64; 3] {
        [self.available.len(), self.by_deadline.len(), self.archiving.len()].map(|count| count as i64)
    }

    fn entry(&self, offset: i64) -> (i64, &Run) {
        (offset, &self.records[&offset].0)
    }
}
