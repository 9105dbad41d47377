//! Declares, purges and deletes queues.

use amqp_routing::{GENERATED_PREFIX, Name, QueueDefinition, Storage, Value};
use model::TopicId;
use push_queue::{Options, Order, Overflow, QueueError, Request};

use super::arguments::Arguments;
use super::{Defined, check_not_reserved};
use crate::backend::Permission;
use crate::channel::REPLY_QUEUE;
use crate::codec::DeclareQueue;
use crate::context::{Context, locked, queue_error};
use crate::exception::{Code, Exception};

const TYPE: &str = "x-queue-type";
/// Some versions of RabbitMQ export this type.
const NO_TYPE: &str = "undefined";
const DEAD_LETTER_EXCHANGE: &str = "x-dead-letter-exchange";
const DEAD_LETTER_KEY: &str = "x-dead-letter-routing-key";

/// The supported arguments. Only the first one has a default, so that its absence is no difference.
pub(super) const SUPPORTED: &[&str] = &[
    TYPE,
    DEAD_LETTER_EXCHANGE,
    DEAD_LETTER_KEY,
    "x-delivery-limit",
    "x-expires",
    "x-max-length",
    "x-max-length-bytes",
    "x-max-priority",
    "x-message-ttl",
    "x-overflow",
    "x-single-active-consumer",
];

const OVERFLOWS: [(&str, Overflow); 3] = [
    ("drop-head", Overflow::DiscardNext),
    ("reject-publish", Overflow::Reject),
    ("reject-publish-dlx", Overflow::RejectToDeadLetters),
];

/// The default `x-delivery-limit` of a quorum queue in RabbitMQ 4.
const QUORUM_DELIVERY_LIMIT: i64 = 20;

/// The number of attempts to declare a queue that others keep deleting.
const MAX_ATTEMPTS: usize = 10;

pub(super) async fn declare(context: &Context, declare: DeclareQueue) -> Result<Defined, Exception> {
    // Spring AMQP declares this name to find out if direct replies work.
    if declare.name.starts_with(REPLY_QUEUE) {
        return Ok(Defined::Queue { name: declare.name, ready: 0, consumers: 1 });
    }
    let is_generated = declare.name.is_empty() && !declare.is_passive;
    let name =
        context.name(if is_generated { context.generate_name(GENERATED_PREFIX).into() } else { declare.name.clone() });
    let wanted = if declare.is_passive { None } else { Some(define(context, &name, &declare)?) };
    if let Some((id, _)) = context.kafka_queue(&name) {
        context.check(Permission::Describe, "queue", &name)?;
        let reply =
            context.request(id, Request::Count { is_use: true }).await.map_err(|err| queue_error(&name, err))?;
        return Ok(Defined::Queue { name: name.name, ready: reply.ready, consumers: reply.consumers });
    }
    for _ in 0..MAX_ATTEMPTS {
        let queue = match (context.queue(&name, Permission::Describe), &wanted) {
            (Err(missing), Some(wanted)) if missing.code == Code::NotFound => {
                if !is_generated {
                    check_not_reserved("queue", &name)?;
                }
                create(context, wanted.clone()).await?;
                continue;
            }
            (queue, _) => queue?,
        };
        wanted.as_ref().map_or(Ok(()), |wanted| check_equivalent(wanted, &queue))?;
        match context.request(queue.id, Request::Count { is_use: true }).await {
            Ok(reply) => return Ok(Defined::Queue { name: name.name, ready: reply.ready, consumers: reply.consumers }),
            Err(QueueError::Deleted) => {}
            Err(error) => return Err(queue_error(&name, error)),
        }
    }
    Err(queue_error(&name, QueueError::Deleted))
}

/// Returns a durable queue without options. The backend sets its id and its storage.
pub(super) fn template(name: Name) -> QueueDefinition {
    QueueDefinition::plain(name, Storage::Topic { id: TopicId::NIL, is_owned: true })
}

/// Checks a declaration, and returns the queue that it asks for.
fn define(context: &Context, name: &Name, declare: &DeclareQueue) -> Result<QueueDefinition, Exception> {
    let arguments = Arguments::new(&declare.arguments, "queue", name)?;
    if declare.arguments.fields().get(TYPE) == Some(Value::Text(b"stream")) {
        return Err(arguments.invalid(TYPE, "streams are not supported; read a queue's topic with a Kafka client"));
    }
    arguments.check_supported(SUPPORTED)?;
    let is_quorum = arguments.choice(TYPE, &[("classic", false), ("quorum", true), (NO_TYPE, false)])? == Some(true);
    if is_quorum && (declare.is_exclusive || declare.is_auto_delete || !declare.is_durable) {
        return Err(arguments.invalid(TYPE, "a quorum queue must be durable, and neither exclusive nor auto-delete"));
    }
    let (dead_letter_exchange, dead_letter_key) =
        (arguments.text(DEAD_LETTER_EXCHANGE)?, arguments.text(DEAD_LETTER_KEY)?);
    if dead_letter_key.is_some() && dead_letter_exchange.is_none() {
        return Err(arguments.invalid(DEAD_LETTER_KEY, "it needs x-dead-letter-exchange"));
    }
    let count = |name| Ok::<_, Exception>(arguments.integer(name, 0..=i64::MAX)?.map(i64::unsigned_abs));
    let delivery_limit = arguments.integer("x-delivery-limit", i64::MIN..=i64::MAX)?; // a negative one means none
    let options = Options {
        order: match arguments.integer("x-max-priority", 0..=255)? {
            None | Some(0) => Order::Arrival,
            Some(max) => Order::Priority(max as u8),
        },
        ttl_ms: arguments.integer("x-message-ttl", 0..=i64::MAX)?,
        max_messages: count("x-max-length")?,
        max_bytes: count("x-max-length-bytes")?,
        overflow: arguments.choice("x-overflow", &OVERFLOWS)?.unwrap_or_default(),
        max_releases: delivery_limit.or(is_quorum.then_some(QUORUM_DELIVERY_LIMIT)).and_then(|it| it.try_into().ok()),
        has_dead_letters: dead_letter_exchange.is_some(),
        has_single_active_consumer: arguments.flag("x-single-active-consumer")?,
        is_auto_delete: declare.is_auto_delete,
        idle_timeout_ms: arguments.integer("x-expires", 1..=i64::MAX)?,
    };
    Ok(QueueDefinition {
        is_durable: declare.is_durable && !declare.is_exclusive,
        exclusive_to: declare.is_exclusive.then_some(context.backend.connection_number()),
        options,
        dead_letter_exchange,
        dead_letter_key,
        arguments: declare.arguments.clone(),
        ..template(name.clone())
    })
}

async fn create(context: &Context, queue: QueueDefinition) -> Result<(), Exception> {
    let is_in_memory = queue.exclusive_to.is_some() || (queue.options.is_auto_delete && !queue.is_durable);
    if is_in_memory {
        context.check_queue(Permission::Create, &queue.name)?
    } else {
        context.check(Permission::Create, "queue", &queue.name)? // a topic needs an ACL, whatever its name
    }
    if let Some(exchange) = &queue.dead_letter_exchange {
        context.check_queue(Permission::Read, &queue.name)?;
        match &queue.dead_letter_key {
            Some(key) if exchange.is_empty() => context.check_queue(Permission::Write, &context.name(key.clone()))?,
            _ => context.check_exchange(Permission::Write, &context.name(exchange.clone()))?,
        }
    }
    context.backend.create_queue(queue, is_in_memory).await
}

fn check_equivalent(wanted: &QueueDefinition, current: &QueueDefinition) -> Result<(), Exception> {
    if wanted.exclusive_to != current.exclusive_to {
        return Err(locked(&wanted.name));
    }
    let arguments = Arguments::new(&wanted.arguments, "queue", &wanted.name)?;
    arguments.check_same("durable", wanted.is_durable, current.is_durable)?;
    arguments.check_same("auto_delete", wanted.options.is_auto_delete, current.options.is_auto_delete)?;
    // An imported queue may have its type from the default of its virtual host, which its clients don't repeat.
    let [wanted_type, current_type] =
        [wanted, current].map(|it| it.arguments.fields().get(TYPE).and_then(Value::as_str).filter(|it| *it != NO_TYPE));
    wanted_type.map_or(Ok(()), |wanted| arguments.check_same(TYPE, wanted, current_type.unwrap_or("classic")))?;
    arguments.check_same_arguments(&SUPPORTED[1..], &current.arguments)
}

pub(super) async fn purge(context: &Context, name: &Name) -> Result<u64, Exception> {
    let queue = context.queue(name, Permission::Read)?.id;
    let (purged, saved) = (context.request(queue, Request::Purge), context.request(queue, Request::Flush));
    let (purged, saved) = (purged.await, saved.await);
    let purged = saved.and(purged).map_err(|error| queue_error(name, error))?;
    context.backend.log_change(&|| format!("purged queue {name}"));
    Ok(purged.ready)
}

pub(super) async fn delete(context: &Context, name: &Name, if_unused: bool, if_empty: bool) -> Result<u64, Exception> {
    let queue = match context.queue(name, Permission::Delete) {
        Err(missing) if missing.code == Code::NotFound => return Ok(0),
        queue => queue?,
    };
    match context.request(queue.id, Request::Delete { if_unused, if_empty }).await {
        Ok(reply) => {
            context.backend.log_change(&|| format!("deleted queue {name}"));
            Ok(reply.ready)
        }
        Err(QueueError::Deleted) => Ok(0),
        Err(error) => Err(queue_error(name, error)),
    }
}
