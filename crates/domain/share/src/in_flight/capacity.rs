//! Decides whether more records may be in flight, and unblocks a full window by moving its unfinished records out.

use super::runs::{Run, State};
use super::{InFlight, MAX_LATER, Order, ShareLimits};

/// The caller stops reading ahead once the window has this many unfinished records. Choosing by key or priority scans
/// all of them.
const MAX_READ_AHEAD: i64 = 10_000;

impl InFlight {
    /// Returns true if the window may grow: it is not full, and the group has a free slot.
    pub fn may_grow(&self, limits: &ShareLimits) -> bool {
        self.has_free_slot(limits) && !self.runs.is_full()
    }

    /// Returns true if the caller may read ahead. Rereading records that are already in the window, to learn their
    /// traits, is always allowed.
    pub fn has_space(&self, limits: &ShareLimits) -> bool {
        let has_space = self.may_grow(limits) && self.runs.unfinished() < MAX_READ_AHEAD && !self.is_later_full(limits);
        has_space || self.known() < self.runs.end()
    }

    /// Returns true if there are so many deferred records that those further on in the log must wait, even if they are due.
    /// A group that passes over delayed records has further room for the backoff of failed ones.
    pub fn is_later_full(&self, limits: &ShareLimits) -> bool {
        if limits.may_pass_over {
            return self.later.len() >= MAX_LATER + MAX_LATER / 2;
        }
        self.later.len() >= MAX_LATER || self.overflow.is_some()
    }

    /// Returns true if the number of unfinished records is below the group's limit. Records that are not due yet don't
    /// count.
    pub fn has_free_slot(&self, limits: &ShareLimits) -> bool {
        self.runs.unfinished() + (self.later.due().len() as i64) < limits.records
    }

    /// Moves all unfinished records out of the window, if none can be delivered and only the window's size limit keeps
    /// it from growing. The records keep their states and locks.
    pub(super) fn set_aside_if_stalled(&mut self, limits: &ShareLimits) {
        let is_full = self.runs.is_full() || self.runs.unfinished() >= MAX_READ_AHEAD;
        if !(is_full && limits.may_set_aside && self.has_free_slot(limits)) || self.may_have_deliverable(limits) {
            return;
        }
        for (first, run) in self.runs.iter().filter(|(_, run)| !run.state.is_terminal()) {
            for offset in first..=run.last {
                self.later.add_due(Run { last: offset, ..run.clone() }, self.ranks.remove(&offset).unwrap_or(0));
            }
        }
        self.runs.change(self.runs.start(), self.runs.end() - 1, |run| run.state = State::Archived);
    }

    /// Returns false if no record in flight can be delivered now.
    pub fn may_have_deliverable(&self, limits: &ShareLimits) -> bool {
        if limits.by_key {
            self.known() < self.runs.end() || !self.choose(Order::Key, 1).is_empty()
        } else {
            self.first_available().is_some()
        }
    }
}
