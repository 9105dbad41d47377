//! Checks and routes the messages that a client publishes.

use amqp_routing::{ChangeError, Name, Topology, Value};
use push_queue::{Message, QueueId};

use super::{Channel, Shared};
use crate::backend::{Permission, Traffic};
use crate::codec::{Properties, Property, Publish, Response, Route};
use crate::context::Context;
use crate::dead_letter::copies;
use crate::exception::{Code, Exception};
use crate::limits::{MAX_EXTRA_KEYS, OVERHEAD_BYTES};
use crate::record::{Content, keys_in, without};

impl Channel {
    pub(super) fn publish(&mut self, shared: &mut Shared, publish: Publish) -> Result<(), Exception> {
        shared.traffic[Traffic::Published as usize] += publish.size_bytes();
        let Some(transaction) = &mut self.transaction else { return self.route(shared, &publish) };
        check(&shared.context, &shared.topology(), &publish)?;
        shared.reserve_incomplete(publish.size_bytes() + OVERHEAD_BYTES)?;
        transaction.publishes.push(publish);
        Ok(())
    }

    /// Sends a message to its queues.
    pub(super) fn route(&mut self, shared: &mut Shared, publish: &Publish) -> Result<(), Exception> {
        let topology = shared.topology();
        let (exchange, mut properties) = check(&shared.context, &topology, publish)?;
        let headers = properties.headers();
        let blind_keys: Vec<_> = keys_in(headers, "BCC").map(Into::into).collect();
        let visible = headers.get("BCC").map(|_| without(headers, |name| name == b"BCC").build());
        visible.iter().for_each(|visible| properties.set_headers(visible.fields()));
        let reply_to = self.reply_address(properties.get(Property::ReplyTo))?;
        reply_to.iter().for_each(|address| properties.set(Property::ReplyTo, Some(address.as_bytes())));
        let route = Route { exchange: &publish.exchange, key: &publish.key };
        let content =
            Content { route, blind_keys: &blind_keys, properties, body: &publish.body, is_dead_letter: false };

        let is_reply = shared.send_reply(content);
        let copies: Vec<(QueueId, Message)> = copies(&topology, &exchange, content, shared.now_ms);
        if copies.is_empty() && exchange.name.is_empty() {
            shared.context.check_not_kafka_queue(&exchange.sibling(publish.key.clone()))?;
        }
        if copies.is_empty() && !is_reply && publish.is_mandatory {
            shared.output.method(self.number, Response::Return(route));
            shared.output.content(self.number, &publish.properties, &publish.body);
        }
        let bytes = copies.first().map_or(0, |(_, message)| message.size_bytes()).max(publish.size_bytes());
        let ticket = self.await_confirm(shared, copies.len(), bytes);
        for (queue, message) in copies {
            shared.queues().publish(queue, message, &shared.context.inbox, ticket);
        }
        Ok(())
    }
}

/// Checks that a message may be published, and returns its exchange and its properties.
fn check<'a>(
    context: &Context,
    topology: &Topology,
    publish: &'a Publish,
) -> Result<(Name, Properties<'a>), Exception> {
    if publish.is_immediate {
        return Err(Code::NotImplemented.because("immediate=true"));
    }
    let (name, properties) = (context.name(publish.exchange.clone()), Properties::decode(&publish.properties)?);
    check_properties(context, &properties)?;
    if name.name.is_empty() {
        // The default exchange reaches every queue, so it needs the same permission as a Kafka producer.
        let extra_keys = ["CC", "BCC"].into_iter().flat_map(|header| keys_in(properties.headers(), header));
        let keys = [publish.key.clone()].into_iter().chain(extra_keys.map(Into::into));
        let mut queues = keys.filter(|key| !key.starts_with(super::REPLY_QUEUE));
        queues.try_for_each(|key| context.check_queue(Permission::Write, &context.name(key)))?;
        return Ok((name, properties));
    }
    context.check_exchange(Permission::Write, &name)?;
    match topology.exchange(&name) {
        None => Err(ChangeError::NoExchange(name).into()),
        Some(exchange) if exchange.is_internal => {
            Err(Code::AccessRefused.because(format!("cannot publish to internal exchange {name}")))
        }
        Some(_) => Ok((name, properties)),
    }
}

fn check_properties(context: &Context, properties: &Properties<'_>) -> Result<(), Exception> {
    let failed = |reason: String| Err(Code::PreconditionFailed.because(reason));
    let text = |property| properties.get(property).map(String::from_utf8_lossy);
    if let Some(user) = text(Property::UserId).filter(|user| *user != context.user) {
        return failed(format!("user_id property set to '{user}' but authenticated user was '{}'", context.user));
    }
    if let Some(expiration) = text(Property::Expiration).filter(|text| !text.parse().is_ok_and(|ms: i64| ms >= 0)) {
        return failed(format!("invalid expiration '{expiration}': it must be a number of milliseconds"));
    }
    for header in ["CC", "BCC"] {
        match properties.headers().get(header) {
            Some(Value::Array(keys)) if keys.count() <= MAX_EXTRA_KEYS => {}
            Some(_) => {
                return failed(format!("invalid message: {header} must be an array of up to {MAX_EXTRA_KEYS} keys"));
            }
            None => {}
        }
    }
    Ok(())
}
