//! The rules of a push queue, and its stored form.

use amqp_routing::{Attributes, QueueDefinition, Table};
use push_queue::{Deduplication, Options, Overflow};

use crate::{DeadLetterRoute, Kind, Order, QueueSpec};

/// The rules that only a push queue has.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct PushSpec {
    /// True if the messages must survive a restart.
    pub is_durable: bool,
    /// The number of the only connection that may use the queue. The queue ends with it.
    pub exclusive_to: Option<u64>,
    /// True if the queue is deleted when its last consumer leaves.
    pub is_auto_delete: bool,
    /// The time without consumers and requests after which the queue is deleted.
    pub idle_timeout_ms: Option<i64>,
    /// The minimum time for which the queue must be empty and unused to be deleted. Only a creation sets it. It is
    /// not read back, and ends when a client declares or alters the queue, because that client expects the queue to stay.
    pub empty_timeout_ms: Option<i64>,
    /// The maximum time that a message waits for a consumer.
    pub ttl_ms: Option<i64>,
    /// The maximum number of ready messages.
    pub max_messages: Option<u64>,
    /// The maximum size of the bodies of all ready messages.
    pub max_bytes: Option<u64>,
    /// The action at either maximum.
    pub overflow: Overflow,
    /// True if only the oldest consumer gets messages.
    pub has_single_active_consumer: bool,
    /// True if expired messages don't become dead letters.
    pub drops_expired: bool,
    /// True if dead letters wait, and the limit of attempts does not apply, while the dead-letter queue is missing.
    pub needs_dead_letter_queue: bool,
    /// The rule for repeated messages.
    pub deduplication: Option<Deduplication>,
    /// Settings and labels that only a front end interprets.
    pub attributes: Attributes,
    /// The definition in the front end's own terms. It is stored for that front end, and has no effect.
    pub arguments: Table,
}

impl QueueSpec {
    /// Returns the stored form of a push queue that has no id and no storage yet.
    ///
    /// # Errors
    /// Names the rule that a push queue does not have.
    pub fn to_definition(&self) -> Result<QueueDefinition, String> {
        let Kind::Push(push) = &self.kind else {
            return Err("a push queue can't become the queue of a share group".to_owned());
        };
        let order = match self.order {
            Order::Arrival => push_queue::Order::Arrival,
            Order::Priority(max) => push_queue::Order::Priority(max),
            Order::Expiry => push_queue::Order::Expiry,
            Order::Key => push_queue::Order::Key,
        };
        let (dead_letter_exchange, dead_letter_key) = match self.dead_letters.clone() {
            None => (None, None),
            Some(DeadLetterRoute::Queue(queue)) => (Some("".into()), Some(queue)),
            Some(DeadLetterRoute::Exchange { name, key }) => (Some(name), key),
            Some(DeadLetterRoute::Topic(_)) => {
                return Err("the dead letters of a push queue go to a queue or an exchange".to_owned());
            }
        };
        let releases = self.max_attempts.map(|attempts| attempts.checked_sub(1).ok_or("a message needs an attempt"));
        let options = Options {
            order,
            ttl_ms: push.ttl_ms,
            policy_ttl_ms: None,
            stores_replay: false,
            max_messages: push.max_messages,
            max_bytes: push.max_bytes,
            overflow: push.overflow,
            max_releases: releases.transpose()?.and_then(|releases| releases.try_into().ok()),
            has_dead_letters: self.dead_letters.is_some(),
            has_single_active_consumer: push.has_single_active_consumer,
            is_auto_delete: push.is_auto_delete,
            idle_timeout_ms: push.idle_timeout_ms,
            empty_timeout_ms: push.empty_timeout_ms,
            drops_expired: push.drops_expired,
            needs_dead_letter_queue: push.needs_dead_letter_queue,
            deduplication: push.deduplication,
        };
        Ok(QueueDefinition {
            is_durable: push.is_durable,
            exclusive_to: push.exclusive_to,
            options,
            dead_letter_exchange,
            dead_letter_key,
            arguments: push.arguments.clone(),
            attributes: push.attributes.clone(),
            ..QueueDefinition::durable(self.name.clone())
        })
    }
}

impl From<&QueueDefinition> for QueueSpec {
    fn from(queue: &QueueDefinition) -> Self {
        let options = &queue.options;
        let through = |exchange| DeadLetterRoute::through(exchange, queue.dead_letter_key.clone());
        QueueSpec {
            name: queue.name.clone(),
            order: match options.order {
                push_queue::Order::Arrival => Order::Arrival,
                push_queue::Order::Priority(max) => Order::Priority(max),
                push_queue::Order::Expiry => Order::Expiry,
                push_queue::Order::Key => Order::Key,
            },
            max_attempts: options.max_releases.map(|releases| u64::from(releases) + 1),
            dead_letters: queue.dead_letter_exchange.clone().map(through),
            kind: Kind::Push(PushSpec {
                is_durable: queue.is_durable,
                exclusive_to: queue.exclusive_to,
                is_auto_delete: options.is_auto_delete,
                idle_timeout_ms: options.idle_timeout_ms,
                empty_timeout_ms: None,
                ttl_ms: options.ttl_ms,
                max_messages: options.max_messages,
                max_bytes: options.max_bytes,
                overflow: options.overflow,
                has_single_active_consumer: options.has_single_active_consumer,
                arguments: queue.arguments.clone(),
                drops_expired: options.drops_expired,
                needs_dead_letter_queue: options.needs_dead_letter_queue,
                deduplication: options.deduplication,
                attributes: queue.attributes.clone(),
            }),
        }
    }
}
