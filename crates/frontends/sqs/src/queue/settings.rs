//! The attributes of a queue, and their effects. All are stored as they were set, and some also as the queue's options.

use std::ops::RangeInclusive;

use amqp_routing::{Name, QueueDefinition};
use push_queue::{Deduplication, Order};

use super::{is_fifo, redrive};
use crate::attributes::{self, Rule, invalid_value, unknown};
use crate::context::Context;
use crate::error::Result;

pub(crate) const DELAY_SECONDS: RangeInclusive<i64> = 0..=900;
pub(crate) const VISIBILITY_SECONDS: RangeInclusive<i64> = 0..=43_200;
pub(crate) const WAIT_SECONDS: RangeInclusive<i64> = 0..=20;

/// The maximum size of a message, and of all messages in a batch.
pub(crate) const MAX_MESSAGE_BYTES: usize = 1 << 20;

const DEFAULT_RETENTION_SECONDS: i64 = 4 * 86_400;
const DEDUPLICATION_MS: i64 = 5 * 60 * 1000;

/// An attribute's name, its valid values, and its default. Without a default, it is absent.
type Attribute = (&'static str, Rule, &'static str);

static OF_ALL: [Attribute; 11] = [
    ("DelaySeconds", Rule::Number(DELAY_SECONDS), "0"),
    ("KmsDataKeyReusePeriodSeconds", Rule::Number(60..=86_400), ""),
    ("KmsMasterKeyId", Rule::Text, ""),
    ("MaximumMessageSize", Rule::Number(1024..=MAX_MESSAGE_BYTES as i64), "1048576"),
    // It is set at the creation, because a queue from another protocol keeps its messages indefinitely.
    ("MessageRetentionPeriod", Rule::Number(60..=14 * 86_400), ""),
    ("Policy", Rule::JsonObject, ""),
    ("ReceiveMessageWaitTimeSeconds", Rule::Number(WAIT_SECONDS), "0"),
    ("RedriveAllowPolicy", Rule::JsonObject, ""),
    ("RedrivePolicy", Rule::Text, ""),
    ("SqsManagedSseEnabled", Rule::Flag, "true"),
    ("VisibilityTimeout", Rule::Number(VISIBILITY_SECONDS), "30"),
];

static OF_FIFO: [Attribute; 4] = [
    ("ContentBasedDeduplication", Rule::Flag, "false"),
    ("DeduplicationScope", Rule::OneOf(&["queue", "messageGroup"]), "queue"),
    ("FifoQueue", Rule::Flag, "true"),
    ("FifoThroughputLimit", Rule::OneOf(&["perQueue", "perMessageGroupId"]), "perQueue"),
];

fn of(queue: &QueueDefinition) -> impl Iterator<Item = &'static Attribute> + use<> {
    OF_ALL.iter().chain(if is_fifo(queue) { &OF_FIFO[..] } else { &[] })
}

/// Returns the names of all attributes that [`get`] can return for some queue.
pub(super) fn names() -> impl Iterator<Item = &'static str> {
    OF_ALL.iter().chain(&OF_FIFO).map(|(name, ..)| *name).chain(["CreatedTimestamp", "LastModifiedTimestamp"])
}

pub(crate) fn get<'a>(queue: &'a QueueDefinition, name: &str) -> Option<&'a str> {
    let default = || of(queue).find(|(found, ..)| *found == name).map(|(.., default)| *default);
    attributes::get(&queue.attributes, name).or_else(default).filter(|value| !value.is_empty())
}

/// Returns a numeric attribute, or 0 if it is absent.
pub(crate) fn number(queue: &QueueDefinition, name: &str) -> i64 {
    get(queue, name).and_then(|value| value.parse().ok()).unwrap_or(0)
}

/// Returns a new queue with the default attributes.
pub(super) fn new_queue(context: &Context, name: Name, is_fifo: bool) -> Result<QueueDefinition> {
    let mut queue = QueueDefinition::durable(name);
    if is_fifo {
        queue.options.order = Order::Key;
        set(context, &mut queue, "DeduplicationScope", "queue")?;
    }
    attributes::set(&mut queue.attributes, "CreatedTimestamp", context.queues.now_ms() / 1000);
    set(context, &mut queue, "MessageRetentionPeriod", &DEFAULT_RETENTION_SECONDS.to_string())?;
    Ok(queue)
}

/// Checks and sets an attribute.
pub(super) fn set(context: &Context, queue: &mut QueueDefinition, name: &str, value: &str) -> Result<()> {
    let Some((_, rule, _)) = of(queue).find(|(found, ..)| *found == name) else {
        let is_redundant = name == "FifoQueue" && value.eq_ignore_ascii_case("false");
        return if is_redundant { Ok(()) } else { Err(unknown(name)) };
    };
    let mut value = rule.normalize(name, value)?;
    match name {
        "FifoQueue" if value == "false" => return Err(invalid_value(name, "Modifying queue type is not supported")),
        "DeduplicationScope" => {
            queue.options.deduplication =
                Some(Deduplication { window_ms: DEDUPLICATION_MS, is_per_key: value != "queue" });
        }
        "KmsMasterKeyId" if !value.is_empty() => {
            attributes::set(&mut queue.attributes, "SqsManagedSseEnabled", false);
            if get(queue, "KmsDataKeyReusePeriodSeconds").is_none() {
                attributes::set(&mut queue.attributes, "KmsDataKeyReusePeriodSeconds", 300);
            }
        }
        "KmsMasterKeyId" => attributes::set(&mut queue.attributes, "KmsDataKeyReusePeriodSeconds", ""),
        "MessageRetentionPeriod" => {
            queue.options.ttl_ms = value.parse().ok().map(|seconds: i64| 1000 * seconds);
            queue.options.drops_expired = true;
        }
        "Policy" if !value.is_empty() => context.warn_of_policy(&queue.name.name),
        "RedriveAllowPolicy" if !value.is_empty() => drop(redrive::AllowPolicy::parse(&value)?),
        "RedrivePolicy" => value = redrive::set_policy(context, queue, &value)?,
        _ => {}
    }
    attributes::set(&mut queue.attributes, name, value);
    attributes::set(&mut queue.attributes, "LastModifiedTimestamp", context.queues.now_ms() / 1000);
    Ok(())
}
