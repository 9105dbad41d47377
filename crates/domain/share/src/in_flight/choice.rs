//! The order in which a share group gets the records of a partition: by the log, by key, or by priority. A record's
//! rank is the hash of its key, or its priority.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use super::InFlight;
use super::runs::State;

/// The order in which records are delivered. A setting of the group.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Order {
    /// The order of the log.
    Log,
    /// The records of a key are held by one member at a time, and are delivered in log order.
    Key,
    /// Records with a higher priority come first.
    Priority,
}

/// In priority order, every eighth delivery is the oldest available record, so that no record starves.
pub(super) const OLDEST_EVERY: usize = 8;

impl InFlight {
    /// Returns the offsets of up to `most` records to deliver next, in delivery order.
    pub fn choose(&self, order: Order, most: usize) -> Vec<i64> {
        match order {
            Order::Log => self.available().map(|(offset, _)| offset).take(most).collect(),
            Order::Key => self.by_key(most),
            Order::Priority => self.by_priority(most),
        }
    }

    /// Returns (offset, rank) for each available record whose rank is known.
    fn available(&self) -> impl Iterator<Item = (i64, u32)> {
        let runs = self.runs.iter().filter(|(_, run)| run.state == State::Available);
        let offsets = runs.flat_map(|(first, run)| first..=run.last).take_while(|offset| *offset < self.known);
        self.later.due().available().chain(offsets.map(|offset| (offset, self.rank(offset))))
    }

    /// Returns the available records whose keys are free. A key is busy while a member holds a record with that key. A
    /// record that is not due yet also blocks the later records with its key.
    fn by_key(&self, most: usize) -> Vec<i64> {
        let acquired = self.runs.iter().filter(|(_, run)| matches!(run.state, State::Acquired { .. }));
        let offsets = acquired.flat_map(|(first, run)| first..=run.last);
        let busy: BTreeSet<u32> = offsets.map(|offset| self.rank(offset)).collect();
        let is_busy = |key: u32| key != 0 && (busy.contains(&key) || self.later.due().has_acquired_rank(key));
        let is_free = |(offset, key): &(i64, u32)| !is_busy(*key) && !self.later.waits_before(*key, *offset);
        let mut free: Vec<i64> = self.available().filter(is_free).map(|(offset, _)| offset).collect();
        free.sort_unstable();
        free.truncate(most);
        free
    }

    /// Returns the available records by descending priority, except that every eighth choice is the oldest record.
    fn by_priority(&self, most: usize) -> Vec<i64> {
        let mut oldest: Vec<(i64, u32)> = self.available().collect();
        oldest.sort_unstable();
        let mut highest = oldest.clone();
        highest.sort_by_key(|(_, priority)| Reverse(*priority));
        let (mut oldest, mut highest) = (oldest.into_iter(), highest.into_iter());
        let mut chosen = BTreeSet::new();
        let mut in_order = Vec::new();
        while in_order.len() < most {
            let is_turn_of_oldest = (self.turn + in_order.len() + 1).is_multiple_of(OLDEST_EVERY);
            let next = if is_turn_of_oldest { &mut oldest } else { &mut highest };
            let Some((offset, _)) = next.find(|(offset, _)| !chosen.contains(offset)) else { break };
            chosen.insert(offset);
            in_order.push(offset);
        }
        in_order
    }
}
