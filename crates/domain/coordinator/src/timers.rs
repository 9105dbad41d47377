//! The timers of groups, the earliest first.
//!
//! If a timer is postponed, only its due time changes. The queue keeps the earlier entry, and corrects it when that
//! entry is reached. So a thousand commits between two wake-ups need a thousand look-ups, but no change to the queue.
//! Each timer has exactly one entry, and a cancelled timer has none.

use std::collections::{BTreeMap, BTreeSet};

/// The due time of a timer, and the time of its entry in the queue.
struct Dates {
    due_ms: i64,
    /// The time of the queue's entry, which is never after `due_ms`.
    queued_ms: i64,
}

/// A set of timers. `T` identifies a timer by its purpose, such as the end of a member's session.
pub(crate) struct Timers<T> {
    armed: BTreeMap<T, Dates>,
    queue: BTreeSet<(i64, T)>,
}

impl<T> Default for Timers<T> {
    fn default() -> Self {
        Timers { armed: BTreeMap::new(), queue: BTreeSet::new() }
    }
}

impl<T: Ord + Clone> Timers<T> {
    /// Sets a timer, or changes its due time.
    pub(crate) fn arm(&mut self, timer: T, due_ms: i64) {
        match self.armed.get_mut(&timer) {
            Some(dates) if dates.queued_ms <= due_ms => dates.due_ms = due_ms,
            Some(dates) => {
                let queued_ms = std::mem::replace(&mut dates.queued_ms, due_ms);
                dates.due_ms = due_ms;
                let mut entry = (queued_ms, timer);
                self.queue.remove(&entry);
                entry.0 = due_ms;
                self.queue.insert(entry);
            }
            None => {
                self.armed.insert(timer.clone(), Dates { due_ms, queued_ms: due_ms });
                self.queue.insert((due_ms, timer));
            }
        }
    }

    pub(crate) fn cancel(&mut self, timer: T) {
        if let Some(dates) = self.armed.remove(&timer) {
            self.queue.remove(&(dates.queued_ms, timer));
        }
    }

    /// Returns the time of the first entry in the queue, which is never after the earliest due time.
    pub(crate) fn next_ms(&self) -> Option<i64> {
        self.queue.first().map(|&(queued_ms, _)| queued_ms)
    }

    /// Removes and returns the first timer that is due.
    pub(crate) fn pop_due(&mut self, now_ms: i64) -> Option<T> {
        while self.next_ms()? <= now_ms {
            let (queued_ms, timer) = self.queue.pop_first()?;
            let dates = self.armed.get_mut(&timer).expect("every entry of the queue belongs to an armed timer");
            if dates.due_ms > queued_ms {
                dates.queued_ms = dates.due_ms;
                self.queue.insert((dates.due_ms, timer));
                continue;
            }
            self.armed.remove(&timer);
            return Some(timer);
        }
        None
    }

    pub(crate) fn clear(&mut self) {
        self.armed.clear();
        self.queue.clear();
    }

    #[cfg(test)]
    pub(crate) fn is_armed(&self, timer: &T) -> bool {
        self.armed.contains_key(timer)
    }

    #[cfg(test)]
    pub(crate) fn len(&self) -> usize {
        assert_eq!(self.armed.len(), self.queue.len(), "one entry a timer");
        self.armed.len()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn timer(name: &str) -> String {
        name.to_owned()
    }

    #[test]
    fn timers_run_out_in_the_order_of_their_dates() {
        let mut timers = Timers::default();
        timers.arm(timer("a"), 10);
        timers.arm(timer("b"), 20);
        timers.arm(timer("a"), 30);
        assert_eq!(timers.pop_due(100), Some(timer("b")));
        assert_eq!(timers.pop_due(100), Some(timer("a")));
        assert_eq!(timers.pop_due(100), None);
    }

    #[test]
    fn a_timer_moved_ahead_runs_out_ahead() {
        let mut timers = Timers::default();
        timers.arm(timer("a"), 30);
        timers.arm(timer("a"), 10);
        assert_eq!(timers.next_ms(), Some(10));
        assert_eq!(timers.pop_due(10), Some(timer("a")));
        assert_eq!(timers.len(), 0);
    }

    #[test]
    fn a_postponed_timer_does_not_run_out_at_its_old_date() {
        let mut timers = Timers::default();
        timers.arm(timer("a"), 10);
        timers.arm(timer("a"), 30);
        assert_eq!(timers.pop_due(29), None);
        assert_eq!(timers.next_ms(), Some(30));
        assert_eq!(timers.pop_due(30), Some(timer("a")));
    }

    #[test]
    fn a_cancelled_timer_leaves_nothing_behind() {
        let mut timers = Timers::default();
        timers.arm(timer("a"), 10);
        timers.arm(timer("a"), 30);
        timers.cancel(timer("a"));
        timers.cancel(timer("a"));
        assert_eq!((timers.len(), timers.next_ms()), (0, None));
    }
}
