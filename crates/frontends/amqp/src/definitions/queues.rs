//! Declares queues.

use amqp_routing::{GENERATED_PREFIX, Name, OVERFLOWS, QUEUE_TYPE, TableBuilder, Value};
use queue_spec::{DeadLetterRoute, Kind, Order, PushSpec, QueueSpec};
use queues::{ClientError, Queue, QueueCounts};

use super::arguments::Arguments;
use super::{Defined, check_not_reserved};
use crate::channel::REPLY_QUEUE;
use crate::codec::DeclareQueue;
use crate::context::Context;
use crate::exception::Exception;

/// Some versions of RabbitMQ export this type.
const NO_TYPE: &str = "undefined";
const DEAD_LETTER_EXCHANGE: &str = "x-dead-letter-exchange";
const DEAD_LETTER_KEY: &str = "x-dead-letter-routing-key";

/// The supported arguments. Only the first one has a default, so that its absence is no difference.
pub(super) const SUPPORTED: &[&str] = &[
    QUEUE_TYPE,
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

/// The default `x-delivery-limit` of a quorum queue in RabbitMQ 4.
const QUORUM_DELIVERY_LIMIT: i64 = 20;

/// The number of attempts to declare a queue that others keep deleting.
const MAX_ATTEMPTS: usize = 10;

pub(super) async fn declare(context: &Context, mut declare: DeclareQueue) -> Result<Defined, Exception> {
    // Spring AMQP declares this name to find out if direct replies work.
    if declare.name.starts_with(REPLY_QUEUE) {
        return Ok(Defined::Queue { name: declare.name, ready: 0, consumers: 1 });
    }
    let is_generated = declare.name.is_empty() && !declare.is_passive;
    let name =
        context.name(if is_generated { context.generate_name(GENERATED_PREFIX).into() } else { declare.name.clone() });
    add_default_type(context, &name, &mut declare);
    let declared = if declare.is_passive { None } else { Some(define(context, &name, &declare)?) };
    if declared.is_some() && !is_generated && context.queues.topology().queue(&name).is_none() {
        check_not_reserved("queue", &name)?;
    }
    for _ in 0..MAX_ATTEMPTS {
        let queue = match &declared {
            None => context.queues.find(&name)?,
            Some(declared) => match context.queues.declare(declared).await {
                Err(ClientError::NoQueue(_)) => continue,
                queue => queue?,
            },
        };
        if let Some(declared) = &declared {
            check_equivalent(declared, &queue)?;
        }
        match context.queues.describe(&queue).await {
            Ok(QueueCounts { ready, consumers, .. }) => {
                return Ok(Defined::Queue { name: name.name, ready, consumers });
            }
            Err(ClientError::NoQueue(_)) => {}
            Err(error) => return Err(error.into()),
        }
    }
    Err(ClientError::NoQueue(name).into())
}

/// Gives a new queue the default type of its virtual host, if it can have that type.
fn add_default_type(context: &Context, name: &Name, declare: &mut DeclareQueue) {
    let (topology, fields) = (context.queues.topology(), declare.arguments.fields());
    let has_default = context.queues.vhost(&name.vhost).has_quorum_default;
    let fits = declare.is_durable && !declare.is_exclusive && !declare.is_auto_delete;
    if has_default && fits && fields.get(QUEUE_TYPE).is_none() && topology.queue(name).is_none() {
        declare.arguments = fields.fold(TableBuilder::default(), TableBuilder::copy).text(QUEUE_TYPE, "quorum").build();
    }
}

/// Checks a declaration, and returns the queue that it asks for.
fn define(context: &Context, name: &Name, declare: &DeclareQueue) -> Result<QueueSpec, Exception> {
    let arguments = Arguments::new(&declare.arguments, "queue", name)?;
    if declare.arguments.fields().get(QUEUE_TYPE) == Some(Value::Text(b"stream")) {
        return Err(
            arguments.invalid(QUEUE_TYPE, "streams are not supported; read a queue's topic with a Kafka client")
        );
    }
    arguments.check_supported(&context.amqp, SUPPORTED)?;
    let is_quorum =
        arguments.choice(QUEUE_TYPE, &[("classic", false), ("quorum", true), (NO_TYPE, false)])? == Some(true);
    if is_quorum && (declare.is_exclusive || declare.is_auto_delete || !declare.is_durable) {
        return Err(
            arguments.invalid(QUEUE_TYPE, "a quorum queue must be durable, and neither exclusive nor auto-delete")
        );
    }
    let (dead_letter_exchange, dead_letter_key) =
        (arguments.text(DEAD_LETTER_EXCHANGE)?, arguments.text(DEAD_LETTER_KEY)?);
    if dead_letter_key.is_some() && dead_letter_exchange.is_none() {
        return Err(arguments.invalid(DEAD_LETTER_KEY, "it needs x-dead-letter-exchange"));
    }
    let count = |name| Ok::<_, Exception>(arguments.integer(name, 0..=i64::MAX)?.map(i64::unsigned_abs));
    let delivery_limit = arguments.integer("x-delivery-limit", i64::MIN..=i64::MAX)?; // a negative one means none
    let delivery_limit = delivery_limit.or(is_quorum.then_some(QUORUM_DELIVERY_LIMIT));
    let order = match arguments.integer("x-max-priority", 0..=255)? {
        None | Some(0) => Order::Arrival,
        Some(max) => Order::Priority(max as u8),
    };
    let push = PushSpec {
        is_durable: declare.is_durable && !declare.is_exclusive,
        exclusive_to: context.queues.connection_number().filter(|_| declare.is_exclusive),
        is_auto_delete: declare.is_auto_delete,
        ttl_ms: arguments.integer("x-message-ttl", 0..=i64::MAX)?,
        max_messages: count("x-max-length")?,
        max_bytes: count("x-max-length-bytes")?,
        overflow: arguments.choice("x-overflow", &OVERFLOWS)?.unwrap_or_default(),
        has_single_active_consumer: arguments.flag("x-single-active-consumer")?,
        idle_timeout_ms: arguments.integer("x-expires", 1..=i64::MAX)?,
        arguments: declare.arguments.clone(),
        ..PushSpec::default()
    };
    Ok(QueueSpec {
        name: name.clone(),
        order,
        // The first delivery does not count towards the limit.
        max_attempts: delivery_limit.and_then(|limit| u64::try_from(limit).ok()).map(|limit| limit + 1),
        dead_letters: dead_letter_exchange.map(|exchange| DeadLetterRoute::through(exchange, dead_letter_key)),
        kind: Kind::Push(push),
    })
}

/// Checks a declaration against an existing queue. The queue of a share group has no arguments to compare.
fn check_equivalent(QueueSpec { name, kind, .. }: &QueueSpec, queue: &Queue) -> Result<(), Exception> {
    let (Kind::Push(declared), Some(current)) = (kind, queue.definition()) else { return Ok(()) };
    if declared.exclusive_to != current.exclusive_to {
        return Err(ClientError::Locked(name.clone()).into());
    }
    let arguments = Arguments::new(&declared.arguments, "queue", name)?;
    arguments.check_same("durable", declared.is_durable, current.is_durable)?;
    arguments.check_same("auto_delete", declared.is_auto_delete, current.options.is_auto_delete)?;
    // An imported queue may have its type from the default of its virtual host, which its clients don't repeat.
    let [declared_type, current_type] = [&declared.arguments, &current.arguments]
        .map(|it| it.fields().get(QUEUE_TYPE).and_then(Value::as_str).filter(|it| *it != NO_TYPE));
    declared_type
        .map_or(Ok(()), |declared| arguments.check_same(QUEUE_TYPE, declared, current_type.unwrap_or("classic")))?;
    arguments.check_same_arguments(&SUPPORTED[1..], &current.arguments)
}
