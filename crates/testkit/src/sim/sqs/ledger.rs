//! Records what the SQS clients of a run see, and checks it. A body is a group and a growing number.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use tokio::time::Instant;

use super::{FIFO, VISIBILITY};
use crate::sim::promises::Rule;
use crate::sqs::Received;

/// The observations of all clients.
#[derive(Default)]
pub(super) struct Ledger {
    /// The bodies that were sent, or still are being sent, and that no client has begun to delete.
    pub(super) open: BTreeSet<String>,
    messages: BTreeMap<String, Seen>,
}

#[derive(Default)]
struct Seen {
    /// The times from the request to the response of each receive, with its count.
    receives: Vec<(Range<Instant>, u32)>,
    deleted: Option<Instant>,
}

impl Ledger {
    /// Notes the response to a receive, and returns the rules that it breaks.
    pub(super) fn received(
        &mut self,
        queue: &str,
        messages: &[Received],
        during: &Range<Instant>,
    ) -> Vec<(Rule, String)> {
        let mut found = Vec::new();
        for (index, message @ Received { body, count, .. }) in messages.iter().enumerate() {
            let group = body.split_inclusive('-').next().unwrap_or_default().to_owned();
            let mut earlier = self.open.range(group..body.clone());
            if queue == FIFO && earlier.any(|earlier| messages[..index].iter().all(|it| it.body != *earlier)) {
                found.push((Rule::OutOfOrder, format!("{body} has overtaken a message of its group")));
            }
            let seen = self.seen(queue, message);
            if seen.deleted.is_some_and(|deleted| deleted < during.start) {
                found.push((Rule::AcceptedAgain, format!("{body} was received after its deletion")));
            }
            let is_close =
                |other: &Range<Instant>| other.end.max(during.end) - other.start.min(during.start) < VISIBILITY;
            if seen.receives.iter().any(|(other, other_count)| is_close(other) || other_count == count) {
                found.push((
                    Rule::TwoHolders,
                    format!("{body} was received during its timeout, or twice with the count {count}"),
                ));
            }
            seen.receives.push((during.clone(), *count));
        }
        found
    }

    pub(super) fn deleted(&mut self, queue: &str, message: &Received) {
        self.seen(queue, message).deleted.get_or_insert_with(Instant::now);
    }

    /// A standard queue may store a body twice, so there the queue and the offset in the handle identify a message.
    fn seen(&mut self, queue: &str, message: &Received) -> &mut Seen {
        let key =
            if queue == FIFO { message.body.clone() } else { message.handle.split_inclusive('-').take(2).collect() };
        self.messages.entry(key).or_default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_broken_promise_is_noticed() {
        let mut ledger = Ledger { open: ["a-1".to_owned()].into(), ..Ledger::default() };
        let message = |count| Received { body: "a-2".to_owned(), handle: String::new(), count };
        ledger.deleted(FIFO, &message(1));
        let later = Instant::now() + VISIBILITY;
        ledger.received(FIFO, &[message(1)], &(later..later));
        let rules: Vec<Rule> = ledger.received(FIFO, &[message(2)], &(later..later)).iter().map(|it| it.0).collect();
        assert_eq!(rules, [Rule::OutOfOrder, Rule::AcceptedAgain, Rule::TwoHolders]);
    }
}
