//! Policies, which give settings to the queues and exchanges whose names match.
//!
//! A queue is stored as it was declared. Its policy is looked up when it is used, so the controller runs no regular expression.
//! The rules for a setting that both have are those of RabbitMQ 4.

use std::borrow::Cow;
use std::sync::Arc;

use push_queue::{Order, Overflow};
use serde::{Deserialize, Serialize};

use crate::definitions::{Exchange, Name, QueueDefinition};
use crate::pattern::Pattern;
use crate::table::{Table, Value};
use crate::topology::Topology;

/// The values of the setting `overflow`.
pub const OVERFLOWS: [(&str, Overflow); 3] = [
    ("drop-head", Overflow::DiscardNext),
    ("reject-publish", Overflow::Reject),
    ("reject-publish-dlx", Overflow::RejectToDeadLetters),
];

/// The prefixes of the settings that only one type of queue has. A policy with one of them does not apply to other types at all.
const OF_CLASSIC_QUEUES: &[&str] = &["ha-", "queue-master-locator", "queue-mode"];
const OF_QUORUM_QUEUES: &[&str] = &["dead-letter-strategy", "delivery-limit", "max-in-memory-", "target-group-size"];
const OF_STREAMS: &[&str] = &["initial-cluster-size", "max-age", "stream-max-segment-size-bytes"];

/// A policy, without its name. It is stored in the cluster image, so its fields must keep their names.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Policy {
    /// The names to which it applies.
    pub pattern: Pattern,
    /// The kinds of things to which it applies.
    pub apply_to: ApplyTo,
    /// Of all policies that match, only the one with the highest priority applies.
    pub priority: i64,
    /// The settings, which are named like arguments without `x-`.
    pub settings: Table,
}

/// The kinds of things to which a policy applies.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[expect(missing_docs, reason = "the names are RabbitMQ's")]
pub enum ApplyTo {
    #[default]
    All,
    Exchanges,
    Queues,
    ClassicQueues,
    QuorumQueues,
    Streams,
}

impl Topology {
    /// Returns a queue with the settings of its policy.
    pub fn with_policy<'a>(&self, queue: &'a QueueDefinition) -> Cow<'a, QueueDefinition> {
        self.policy_of_queue(queue).map_or(Cow::Borrowed(queue), |(_, policy)| Cow::Owned(policy.applied_to(queue)))
    }

    /// Returns the policy of a queue. The queues of SQS and those of delayed exchanges have none.
    pub fn policy_of_queue(&self, queue: &QueueDefinition) -> Option<(&Name, &Policy)> {
        if !queue.attributes.is_empty() || queue.options.order == Order::Expiry {
            return None;
        }
        self.best_policy(&queue.name, |policy| {
            let (own, of_other) = if queue.is_quorum() {
                (ApplyTo::QuorumQueues, OF_CLASSIC_QUEUES)
            } else {
                (ApplyTo::ClassicQueues, OF_QUORUM_QUEUES)
            };
            [ApplyTo::All, ApplyTo::Queues, own].contains(&policy.apply_to)
                && !policy.has(of_other)
                && !policy.has(OF_STREAMS)
        })
    }

    /// Returns the policy of an exchange. The default exchange and the topics of SNS have none.
    pub fn policy_of_exchange(&self, name: &Name, exchange: &Exchange) -> Option<(&Name, &Policy)> {
        if name.name.is_empty() || exchange.has_own_routing() {
            return None;
        }
        self.best_policy(name, |policy| matches!(policy.apply_to, ApplyTo::All | ApplyTo::Exchanges))
    }

    /// Returns the exchange that gets the messages for which no binding of an exchange matches.
    pub(crate) fn alternate_of(&self, name: &Name, exchange: &Exchange) -> Option<Name> {
        let of_policy = || self.policy_of_exchange(name, exchange)?.1.text("alternate-exchange");
        exchange.alternate.clone().or_else(of_policy).map(|alternate| name.sibling(alternate))
    }

    fn best_policy(&self, name: &Name, fits: impl Fn(&Policy) -> bool) -> Option<(&Name, &Policy)> {
        if self.policies.is_empty() {
            return None;
        }
        let matching = self
            .policies_of(name)
            .filter(|(_, policy)| fits(policy) && policy.pattern.is_match(&name.name) == Some(true));
        matching.max_by_key(|(_, policy)| policy.priority)
    }

    /// Returns the policies in the virtual host of a name.
    fn policies_of(&self, name: &Name) -> impl Iterator<Item = (&Name, &Policy)> + use<'_> {
        let vhost = name.vhost.clone();
        self.policies
            .range(name.sibling("")..)
            .take_while(move |(it, _)| it.vhost == vhost)
            .map(|(name, policy)| (name, &**policy))
    }
}

impl Policy {
    /// Returns the exchanges to which it lets queues and exchanges pass messages.
    pub(crate) fn next_exchanges(&self) -> impl Iterator<Item = Arc<str>> {
        ["alternate-exchange", "dead-letter-exchange"].into_iter().filter_map(|key| self.text(key))
    }

    pub(crate) fn dead_letter_key(&self) -> Option<Arc<str>> {
        self.text("dead-letter-routing-key")
    }

    /// The lower limit applies, and a queue's own dead-letter route has precedence.
    fn applied_to(&self, declared: &QueueDefinition) -> QueueDefinition {
        let mut queue = declared.clone();
        let is_declared = |argument: &str| declared.arguments.fields().get(argument).is_some();
        queue.dead_letter_exchange = queue.dead_letter_exchange.or_else(|| self.text("dead-letter-exchange"));
        queue.dead_letter_key = queue.dead_letter_key.or_else(|| self.dead_letter_key());
        let options = &mut queue.options;
        options.has_dead_letters = queue.dead_letter_exchange.is_some();
        options.policy_ttl_ms = self.number("message-ttl");
        options.idle_timeout_ms = lower(options.idle_timeout_ms, self.number("expires"));
        options.max_messages = lower(options.max_messages, self.number("max-length"));
        options.max_bytes = lower(options.max_bytes, self.number("max-length-bytes"));
        if self.number::<i64>("delivery-limit").is_some() {
            // A negative limit means none. Both replace the default.
            options.max_releases =
                lower(options.max_releases.filter(|_| is_declared("x-delivery-limit")), self.number("delivery-limit"));
        }
        let overflow = self.text("overflow").and_then(|text| OVERFLOWS.iter().find(|(name, _)| **name == *text));
        if let Some((_, overflow)) = overflow.filter(|_| declared.is_quorum() || !is_declared("x-overflow")) {
            options.overflow = *overflow;
        }
        queue
    }

    fn has(&self, prefixes: &[&str]) -> bool {
        self.settings.fields().any(|field| prefixes.iter().any(|prefix| field.name.starts_with(prefix.as_bytes())))
    }

    fn number<T: TryFrom<i64>>(&self, key: &str) -> Option<T> {
        let Value::Int(number) = self.settings.fields().get(key)? else { return None };
        number.try_into().ok()
    }

    fn text(&self, key: &str) -> Option<Arc<str>> {
        self.settings.fields().get(key)?.as_str().map(Arc::from)
    }
}

fn lower<T: Ord>(one: Option<T>, other: Option<T>) -> Option<T> {
    one.into_iter().chain(other).min()
}
