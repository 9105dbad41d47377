//! The consumers of a queue, and the choice of the one that gets the next message.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use model::BrokerId;

use crate::message::Message;
use crate::protocol::{Consumer, ConsumerId, Credit, QueueError};

/// A consumer's gateway and id.
pub(super) type Key = (BrokerId, ConsumerId);

/// The consumers of a queue. Those with credit take turns, the highest priority first.
#[derive(Default)]
pub(super) struct Consumers {
    /// Each consumer, with its turn.
    all: BTreeMap<Key, (Consumer, u64)>,
    with_credit: BTreeSet<(Reverse<i32>, u64, Key)>,
    by_seniority: BTreeSet<(u64, Key)>,
    /// The sum of all [`Consumer::spare_messages`].
    spare_messages: u64,
    turns: u64,
}

impl Consumers {
    pub(super) fn len(&self) -> usize {
        self.all.len()
    }

    pub(super) fn is_empty(&self) -> bool {
        self.all.is_empty()
    }

    /// Adds a new consumer, and returns its seniority.
    pub(super) fn subscribe(&mut self, gateway: BrokerId, consumer: Consumer) -> Result<u64, QueueError> {
        if self.all.values().next().is_some_and(|(other, _)| other.is_exclusive || consumer.is_exclusive) {
            return Err(QueueError::Exclusive);
        }
        let seniority = self.by_seniority.last().map_or(0, |(last, _)| last + 1);
        self.insert(gateway, Consumer { seniority, ..consumer });
        Ok(seniority)
    }

    /// Adds a consumer that has subscribed before.
    pub(super) fn insert(&mut self, gateway: BrokerId, consumer: Consumer) {
        let key = (gateway, consumer.id);
        self.by_seniority.insert((consumer.seniority, key));
        let limit = consumer.limit;
        self.all.insert(key, (Consumer { limit: Credit::default(), ..consumer }, 0));
        self.grant(key, limit);
    }

    pub(super) fn remove(&mut self, key: Key) {
        self.grant(key, Credit::default());
        if let Some((consumer, _)) = self.all.remove(&key) {
            self.by_seniority.remove(&(consumer.seniority, key));
        }
    }

    pub(super) fn remove_all_of(&mut self, gateway: BrokerId) {
        while let Some((&key, _)) = self.all.range((gateway, ConsumerId(0))..=(gateway, ConsumerId(u64::MAX))).next() {
            self.remove(key);
        }
    }

    pub(super) fn grant(&mut self, key: Key, limit: Credit) {
        self.change(key, false, |consumer| consumer.limit = limit);
    }

    pub(super) fn count_delivery(&mut self, key: Key, message: &Message) {
        self.change(key, true, |consumer| consumer.delivered.add(message));
    }

    /// Changes the credit of a consumer. It goes to the end of the line if it has had its turn, or had no credit.
    fn change(&mut self, key: Key, ends_turn: bool, change: impl FnOnce(&mut Consumer)) {
        let Some((consumer, turn)) = self.all.get_mut(&key) else { return };
        let before = consumer.spare_messages();
        change(consumer);
        let after = consumer.spare_messages();
        self.spare_messages = self.spare_messages - before + after;
        if before > 0 && (after == 0 || ends_turn) {
            self.with_credit.remove(&(Reverse(consumer.priority), *turn, key));
        }
        if after > 0 && (before == 0 || ends_turn) {
            self.turns += 1;
            *turn = self.turns;
            self.with_credit.insert((Reverse(consumer.priority), *turn, key));
        }
    }

    /// Returns the consumer for the next message. With `only_oldest`, no other consumer is considered.
    pub(super) fn next(&self, only_oldest: bool) -> Option<Key> {
        if only_oldest {
            self.by_seniority.first().map(|(_, key)| *key).filter(|_| self.spare_messages(true) > 0)
        } else {
            self.with_credit.first().map(|(_, _, key)| *key)
        }
    }

    /// Returns a place at the end of the line, for a poll.
    pub(super) fn take_turn(&mut self) -> u64 {
        self.turns += 1;
        self.turns
    }

    /// Returns true if a consumer comes before a poll, which has the default priority.
    pub(super) fn is_before(&self, key: Key, poll_turn: u64) -> bool {
        let (consumer, turn) = &self.all[&key];
        consumer.is_exclusive || (Reverse(consumer.priority), *turn) < (Reverse(0), poll_turn)
    }

    /// Returns the number of messages that could be delivered immediately.
    pub(super) fn spare_messages(&self, only_oldest: bool) -> u64 {
        if only_oldest {
            self.by_seniority.first().map_or(0, |(_, key)| self.all[key].0.spare_messages())
        } else {
            self.spare_messages
        }
    }
}
