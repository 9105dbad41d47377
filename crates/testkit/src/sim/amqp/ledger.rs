//! Records what the AMQP clients of a run see, and checks it. Times are numbers of [`World::next_number`].
//!
//! [`World::next_number`]: crate::sim::world::World::next_number

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use super::{DEAD, ORDERED, WORK};
use crate::sim::promises::Rule;

/// Returns true for a message that the consumers of `work` reject.
pub(super) fn is_poison(number: u64) -> bool {
    number.is_multiple_of(7)
}

/// The observations of all clients. Messages are identified by their numbers.
#[derive(Default)]
pub(super) struct Ledger {
    /// The confirmed messages, each with the connection that has published it.
    pub(super) confirmed: BTreeMap<u64, u64>,
    /// The messages for which an acknowledgement was sent, by queue.
    pub(super) acknowledged: BTreeSet<(&'static str, u64)>,
    /// The deliveries from `ordered`.
    pub(super) in_order: Vec<u64>,
    /// The number of deliveries from `work` that were not marked as redelivered.
    pub(super) first_deliveries: BTreeMap<u64, usize>,
    /// The times during which a consumer of `work` has certainly held a message.
    pub(super) holds: BTreeMap<u64, Vec<Range<u64>>>,
    /// The time at which the acknowledgement of a message was committed.
    pub(super) committed: BTreeMap<u64, u64>,
}

impl Ledger {
    /// Returns the confirmed messages that have not reached their last consumer, each with its queue.
    pub(super) fn missing(&self) -> Vec<(&'static str, u64)> {
        let ends = |number: &u64| [(ORDERED, *number), (if is_poison(*number) { DEAD } else { WORK }, *number)];
        self.confirmed.keys().flat_map(ends).filter(|end| !self.acknowledged.contains(end)).collect()
    }

    /// Checks the deliveries. `is_unique` says if `work` has only one copy of a message.
    pub(super) fn findings(&self, is_unique: impl Fn(u64) -> bool) -> Vec<(Rule, String)> {
        let mut found = Vec::new();
        for (number, holds) in self.holds.iter().filter(|(number, _)| is_unique(**number)) {
            let overlaps =
                |(at, one): (usize, &Range<u64>)| holds[..at].iter().any(|it| it.start < one.end && one.start < it.end);
            if holds.iter().enumerate().any(overlaps) {
                found.push((Rule::TwoHolders, format!("message {number} was held during {holds:?}")));
            }
            if self.committed.get(number).is_some_and(|committed| holds.iter().any(|hold| hold.start > *committed)) {
                found.push((Rule::AcceptedAgain, format!("message {number} was delivered after its commit")));
            }
        }
        let repeated = self.first_deliveries.iter().filter(|(number, count)| **count > 1 && is_unique(**number));
        found.extend(repeated.map(|(number, _)| (Rule::NotMarkedRedelivered, format!("message {number}"))));
        let (mut seen, mut last_of) = (BTreeSet::new(), BTreeMap::new());
        for number in self.in_order.iter().filter(|number| seen.insert(**number)) {
            let last = self.confirmed.get(number).and_then(|publisher| last_of.insert(publisher, number));
            found.extend(
                last.filter(|last| *last > number).map(|last| (Rule::OutOfOrder, format!("{number} after {last}"))),
            );
        }
        found
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_broken_promise_is_noticed() {
        let ledger = Ledger {
            confirmed: [(1, 100), (2, 100), (7, 100)].into(),
            acknowledged: [(ORDERED, 1), (WORK, 1), (ORDERED, 2), (WORK, 2), (ORDERED, 7), (WORK, 7)].into(),
            in_order: vec![2, 1, 2, 7],
            first_deliveries: [(1, 2), (2, 2)].into(),
            holds: [(1, vec![10..20, 19..30]), (2, vec![10..20, 19..30]), (7, vec![10..20, 21..30])].into(),
            committed: [(7, 20)].into(),
        };
        assert_eq!(ledger.missing(), [(DEAD, 7)]);
        let rules: Vec<Rule> = ledger.findings(|number| number != 2).into_iter().map(|(rule, _)| rule).collect();
        assert_eq!(rules, [Rule::TwoHolders, Rule::AcceptedAgain, Rule::NotMarkedRedelivered, Rule::OutOfOrder]);
    }
}
