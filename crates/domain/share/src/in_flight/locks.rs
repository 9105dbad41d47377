//! Lists the record locks that members hold, for describing a group.

use std::sync::Arc;

use super::runs::{Run, State};
use super::{Acquired, InFlight};

/// A range of consecutive records that one member holds.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Lock {
    /// The records, with the number of their deliveries.
    pub records: Acquired,
    /// The member's id.
    pub member: Arc<str>,
    /// The time at which the lock expires, on the [steady clock](super::Now::steady_ms).
    pub until_ms: i64,
}

impl InFlight {
    /// Returns up to `most` locks, those of the oldest records first.
    pub fn locks(&self, most: usize) -> Vec<Lock> {
        let lock = |(first, run): (i64, &Run)| match &run.state {
            State::Acquired { member, until_ms } => Some(Lock {
                records: Acquired { first, last: run.last, deliveries: run.deliveries },
                member: member.clone(),
                until_ms: *until_ms,
            }),
            _ => None,
        };
        let mut locks: Vec<Lock> = self.later.due().range(i64::MIN, i64::MAX).filter_map(lock).take(most).collect();
        locks.extend(self.runs.iter().filter_map(lock).take(most));
        locks.sort_by_key(|lock| lock.records.first);
        locks.truncate(most);
        locks
    }
}
