//! Declares and deletes exchanges and bindings.

use std::sync::Arc;

use amqp_routing::{
    Binding, Change, ChangeError, Definition, Destination, Exchange, ExchangeKind, Name, QueueDefinition,
};
use push_queue::{Options, Order, QueueId};

use super::arguments::Arguments;
use super::check_not_reserved;
use super::queues::{SUPPORTED, template};
use crate::backend::Permission;
use crate::codec::{Bind, DeclareExchange};
use crate::context::Context;
use crate::exception::{Code, Exception};

const ALTERNATE: &str = "alternate-exchange";
const DELAYED: &str = "x-delayed-message";
const DELAYED_TYPE: &str = "x-delayed-type";

const KINDS: [(&str, ExchangeKind); 4] = [
    ("direct", ExchangeKind::Direct),
    ("fanout", ExchangeKind::Fanout),
    ("topic", ExchangeKind::Topic),
    ("headers", ExchangeKind::Headers),
];

pub(super) async fn declare(context: &Context, declare: DeclareExchange) -> Result<(), Exception> {
    let DeclareExchange { name, kind, is_passive, is_durable, is_auto_delete, is_internal, arguments: table } = declare;
    let name = context.name(name);
    check_not_default(&name)?;
    let existing = || context.backend.topology().exchange(&name).cloned();
    if is_passive {
        context.check_exchange(Permission::Describe, &name)?;
        return existing().map(drop).ok_or_else(|| ChangeError::NoExchange(name.clone()).into());
    }
    let arguments = Arguments::new(&table, "exchange", &name)?;
    arguments.check_supported(&[&[DELAYED_TYPE], SUPPORTED].concat())?; // some programs pass their queue's arguments
    let (is_delayed, alternate) = (&*kind == DELAYED, arguments.text(ALTERNATE)?);
    let routing = if is_delayed {
        arguments.choice(DELAYED_TYPE, &KINDS)?.ok_or_else(|| arguments.invalid(DELAYED_TYPE, "it is missing"))
    } else {
        KINDS.iter().find(|(known, _)| **known == *kind).map(|(_, kind)| *kind).ok_or_else(|| {
            let reason = format!("unknown exchange type '{kind}'; use direct, fanout, topic, headers or {DELAYED}");
            Code::PreconditionFailed.because(reason)
        })
    }?;
    if existing().is_some() {
        context.check_exchange(Permission::Describe, &name)?;
    } else {
        check_not_reserved("exchange", &name)?;
        context.check_exchange(Permission::Create, &name)?;
        if let Some(alternate) = &alternate {
            context.check_exchange(Permission::Read, &name)?;
            context.check_exchange(Permission::Write, &context.name(alternate.clone()))?;
        }
        let delay_queue = if is_delayed { Some(create_delay_queue(context, &name).await?) } else { None };
        let arguments = table.clone();
        let new =
            Exchange { kind: routing, is_durable, is_auto_delete, is_internal, alternate, delay_queue, arguments };
        context.backend.change(Change::Declare(Definition::Exchange(name.clone(), Arc::new(new)))).await?;
    }
    // Another client may have declared it first, or deleted it already.
    let Some(current) = existing() else { return Ok(()) };
    let current_kind = KINDS.iter().find(|(_, kind)| *kind == current.kind).filter(|_| current.delay_queue.is_none());
    arguments.check_same("type", kind, current_kind.map_or(DELAYED, |(name, _)| name))?;
    arguments.check_same("durable", is_durable, current.is_durable)?;
    arguments.check_same("auto_delete", is_auto_delete, current.is_auto_delete)?;
    arguments.check_same("internal", is_internal, current.is_internal)?;
    arguments
        .check_same_arguments(if is_delayed { &[ALTERNATE, DELAYED_TYPE] } else { &[ALTERNATE] }, &current.arguments)
}

/// Creates the queue in which the messages of a delayed exchange wait. They expire when they are due, and return to the
/// exchange like dead letters.
async fn create_delay_queue(context: &Context, exchange: &Name) -> Result<QueueId, Exception> {
    let name = delay_queue_name(exchange);
    let options = Options { order: Order::Expiry, has_dead_letters: true, ..Options::default() };
    let queue =
        QueueDefinition { options, dead_letter_exchange: Some(exchange.name.clone()), ..template(name.clone()) };
    context.backend.create_queue(queue, false).await?;
    Ok(context.backend.topology().queue(&name).ok_or(ChangeError::NoQueue)?.id)
}

fn delay_queue_name(exchange: &Name) -> Name {
    exchange.sibling(format!("amq.delayed.{}", exchange.name))
}

pub(super) async fn delete(context: &Context, name: Name, if_unused: bool) -> Result<(), Exception> {
    check_not_default(&name)?;
    if name.name.starts_with("amq.") {
        return Err(Code::AccessRefused.because(format!("deletion of system exchange {name} not allowed")));
    }
    context.check_exchange(Permission::Delete, &name)?;
    if context.backend.topology().exchange(&name).is_none() {
        return Ok(());
    }
    context.backend.change(Change::DeleteExchange { name, if_unused }).await
}

pub(super) async fn bind(context: &Context, bind: Bind) -> Result<(), Exception> {
    let Bind { destination, source, key, arguments: table, is_to_queue, is_removal } = bind;
    let (source, to) = (context.name(source), context.name(destination));
    check_not_default(&source)?;
    context.check_exchange(Permission::Read, &source)?;
    let destination = if is_to_queue {
        match context.queue(&to, Permission::Write) {
            Err(missing) if missing.code == Code::NotFound && is_removal => return Ok(()),
            queue => Destination::Queue(queue?.id),
        }
    } else {
        check_not_default(&to)?;
        context.check_exchange(Permission::Write, &to)?;
        Destination::Exchange(to)
    };
    let arguments = Arguments::new(&table, "exchange", &source)?;
    let topology = context.backend.topology();
    if !is_removal
        && topology.exchange(&source).ok_or(ChangeError::NoExchange(source.clone()))?.kind == ExchangeKind::Headers
    {
        arguments.choice("x-match", &["all", "any", "all-with-x", "any-with-x"].map(|mode| (mode, ())))?;
    }
    let binding = Binding { source, key, destination, arguments: table.sorted() };
    match (is_removal, topology.has_binding(&binding)) {
        (false, false) => context.backend.change(Change::Declare(Definition::Binding(binding))).await,
        (true, true) => context.backend.change(Change::Unbind(binding)).await,
        // Another client may have made the same change a moment ago.
        _ => {
            context.backend.spread().await;
            Ok(())
        }
    }
}

fn check_not_default(exchange: &Name) -> Result<(), Exception> {
    let reason = "operation not permitted on the default exchange";
    if exchange.name.is_empty() { Err(Code::AccessRefused.because(reason)) } else { Ok(()) }
}
