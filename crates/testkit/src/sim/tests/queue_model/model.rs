//! The reference model of a queue. It knows no protocol, and no order.

use std::time::Duration;

use tokio::time::Instant;

/// A rule of all queues.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Rule {
    /// No protocol calls a queue empty or missing while it has a ready message.
    ReadyIsDelivered,
    /// A message that is held, finished or removed, or was never sent, is not delivered.
    FinishedStaysFinished,
    /// A count is that of the ready messages.
    CountIsRight,
    /// A message that a rule removes is counted as dropped.
    DropIsCounted,
    /// A healthy cluster executes a valid request.
    ValidSucceeds,
    /// What an ACL or a fence denies, each protocol denies at each broker.
    DeniedIsDenied,
    /// A lasting refusal is not reported as a temporary one.
    RefusalIsClear,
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

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum State {
    Ready,
    /// The manual allows the message to be ready or gone.
    Uncertain,
    Held,
    /// Only a replay brings the message back.
    Finished,
}

/// A record of the queue's log. A redrive adds another with the same number.
struct Record {
    number: u64,
    state: State,
    /// The time from which its TTL counts, at the earliest.
    since: Instant,
}

/// The messages of a queue.
#[derive(Default)]
pub(super) struct Model {
    log: Vec<Record>,
    dead_letters: Vec<u64>,
}

impl Model {
    pub(super) fn with(&self, state: State) -> Vec<u64> {
        self.log.iter().filter(|it| it.state == state).map(|it| it.number).collect()
    }

    pub(super) fn has_ready(&self) -> bool {
        !self.with(State::Ready).is_empty()
    }

    /// Adds a message. One without a confirmation may be stored too.
    pub(super) fn sent(&mut self, number: u64, is_confirmed: bool, since: Instant) {
        self.log.push(Record { number, state: if is_confirmed { State::Ready } else { State::Uncertain }, since });
    }

    /// Checks the answer to a receive, after which the message is held.
    pub(super) fn received(&mut self, number: Option<u64>) -> Result<(), Broken> {
        let Some(number) = number else {
            let ready = self.with(State::Ready);
            return expect(ready.is_empty(), Rule::ReadyIsDelivered, || format!("none of {ready:?} was delivered"));
        };
        let copies = self.log.iter_mut().filter(|it| it.number == number);
        let before = copies.min_by_key(|it| it.state).map(|it| std::mem::replace(&mut it.state, State::Held));
        let may_come = matches!(before, Some(State::Ready | State::Uncertain));
        expect(may_come, Rule::FinishedStaysFinished, || format!("{number} was delivered, but is {before:?}"))
    }

    /// Ends the hold on a message, if the model still has it.
    pub(super) fn settled(&mut self, number: u64, state: State) {
        if let Some(held) = self.log.iter_mut().find(|it| it.number == number && it.state == State::Held) {
            held.state = state;
        }
    }

    pub(super) fn counted(&self, count: usize) -> Result<(), Broken> {
        let ready = self.with(State::Ready).len();
        let allowed = ready..=ready + self.with(State::Uncertain).len();
        expect(allowed.contains(&count), Rule::CountIsRight, || format!("the count is {count}, not in {allowed:?}"))
    }

    /// Gives all messages in one state another.
    pub(super) fn change(&mut self, from: State, to: State) {
        self.log.iter_mut().filter(|it| it.state == from).for_each(|it| it.state = to);
    }

    /// Finishes the waiting messages. Protocols differ in whether a purge also removes the held ones.
    pub(super) fn purge(&mut self) {
        self.change(State::Ready, State::Finished);
        self.change(State::Uncertain, State::Finished);
    }

    /// Lets the ready messages expire that may have reached this age.
    pub(super) fn age(&mut self, ttl: Duration) {
        let old = self.log.iter_mut().filter(|it| it.state == State::Ready && it.since.elapsed() >= ttl);
        old.for_each(|it| it.state = State::Uncertain);
    }

    pub(super) fn add_dead_letter(&mut self, number: u64) {
        self.dead_letters.push(number);
    }

    /// Returns the dead letters to the queue, and checks their number.
    pub(super) fn redriven(&mut self, count: u64) -> Result<(), Broken> {
        let letters = std::mem::take(&mut self.dead_letters);
        letters.iter().for_each(|number| self.sent(*number, true, Instant::now()));
        expect(count == letters.len() as u64, Rule::CountIsRight, || format!("{count} of {letters:?} were redriven"))
    }

    /// Forgets all messages, since the log was deleted.
    pub(super) fn delete_log(&mut self) {
        self.log.clear();
    }
}
