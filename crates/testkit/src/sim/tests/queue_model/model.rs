//! The reference model of a queue. It knows no protocol, and no order.

use std::collections::BTreeMap;

/// A rule of all queues.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Rule {
    /// No protocol calls a queue empty or missing while it has a ready message.
    ReadyIsDelivered,
    /// A message that was finished, removed or never sent is not delivered.
    FinishedStaysFinished,
    /// A count is that of the ready messages.
    CountIsRight,
    /// A healthy cluster executes a valid request.
    ValidSucceeds,
}

/// A broken rule, with the details.
#[derive(Debug)]
pub(super) struct Broken {
    pub(super) rule: Rule,
    pub(super) what: String,
}

pub(super) fn expect(holds: bool, rule: Rule, what: impl FnOnce() -> String) -> Result<(), Broken> {
    if holds { Ok(()) } else { Err(Broken { rule, what: what() }) }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum State {
    Ready,
    /// The manual allows the message to be ready or gone.
    Uncertain,
    /// Only a replay brings the message back.
    Finished,
}

/// The messages that the queue's log may have, by their numbers.
#[derive(Default)]
pub(super) struct Model {
    messages: BTreeMap<u64, State>,
}

impl Model {
    fn with(&self, state: State) -> Vec<u64> {
        self.messages.iter().filter(|(_, it)| **it == state).map(|(number, _)| *number).collect()
    }

    pub(super) fn has_ready(&self) -> bool {
        !self.with(State::Ready).is_empty()
    }

    /// Adds a message. One without a confirmation may be stored too.
    pub(super) fn sent(&mut self, number: u64, is_confirmed: bool) {
        self.messages.insert(number, if is_confirmed { State::Ready } else { State::Uncertain });
    }

    /// Checks the answer to a receive, after which the message was finished or released.
    pub(super) fn received(&mut self, number: Option<u64>, is_finished: bool) -> Result<(), Broken> {
        let Some(number) = number else {
            let ready = self.with(State::Ready);
            return expect(ready.is_empty(), Rule::ReadyIsDelivered, || format!("none of {ready:?} was delivered"));
        };
        let before = self.messages.insert(number, if is_finished { State::Finished } else { State::Ready });
        let may_come = matches!(before, Some(State::Ready | State::Uncertain));
        expect(may_come, Rule::FinishedStaysFinished, || format!("{number} was delivered, but is {before:?}"))
    }

    pub(super) fn counted(&self, count: usize) -> Result<(), Broken> {
        let ready = self.with(State::Ready).len();
        let allowed = ready..=ready + self.with(State::Uncertain).len();
        expect(allowed.contains(&count), Rule::CountIsRight, || format!("the count is {count}, not in {allowed:?}"))
    }

    pub(super) fn purge(&mut self) {
        self.messages.values_mut().for_each(|state| *state = State::Finished);
    }

    /// Replays the whole log. Retention may have deleted finished messages from it.
    pub(super) fn replay(&mut self, may_have_deleted: bool) {
        let replayed = if may_have_deleted { State::Uncertain } else { State::Ready };
        self.messages.values_mut().filter(|state| **state == State::Finished).for_each(|state| *state = replayed);
    }

    /// Forgets all messages, since the log was deleted.
    pub(super) fn delete_log(&mut self) {
        self.messages.clear();
    }
}
