//! Checks and routes the messages that a client publishes.

use std::sync::Arc;

use amqp_routing::{Content, Properties, Property, Route, Table, Value, keys_in, without};
use push_queue::QueueError;

use super::{Channel, REPLY_QUEUE, Shared};
use crate::codec::{Publish, Response};
use crate::exception::{Code, Exception};
use crate::limits::{MAX_EXTRA_KEYS, OVERHEAD_BYTES};

impl Channel {
    pub(super) fn publish(&mut self, shared: &mut Shared, publish: Publish) -> Result<(), Exception> {
        let Some(transaction) = &mut self.transaction else { return self.route(shared, &publish) };
        let Outgoing { keys, .. } = Outgoing::check(&publish, Some(&shared.user))?;
        let queues = shared.queues();
        queues.check_route(&queues.topology(), &shared.context.name(publish.exchange.clone()), &keys)?;
        shared.reserve_incomplete(publish.size_bytes() + OVERHEAD_BYTES)?;
        transaction.publishes.push_back(publish);
        Ok(())
    }

    /// Sends a message to its queues.
    pub(super) fn route(&mut self, shared: &mut Shared, publish: &Publish) -> Result<(), Exception> {
        if shared.is_abandoned && shared.is_blocked && !shared.queues().has_room_for_abandoned() {
            shared.queues().drop_abandoned(&shared.context.name(publish.exchange.clone()));
            if let Some(transaction) = &mut self.transaction {
                transaction.error = Some(QueueError::Unavailable); // so that its acknowledgements don't count
            }
            return Ok(());
        }
        let outgoing = Outgoing::check(publish, Some(&shared.user))?;
        let mut content = outgoing.content();
        let reply_to = self.reply_address(content.properties.get(Property::ReplyTo))?;
        if let Some(address) = &reply_to {
            content.properties.set(Property::ReplyTo, Some(address.as_bytes()));
        }
        let exchange = shared.context.name(publish.exchange.clone());
        let build = |delay_ms| content.to_message(shared.now_ms, delay_ms);
        let routed = shared.queues().route(&exchange, &outgoing.keys, &content.properties, build)?;
        let is_reply = shared.send_reply(&routed, content);
        if routed.copies() == 0 && !is_reply {
            if publish.is_mandatory {
                shared.send_message(self.number, Response::Return(content.route), &publish.properties, &publish.body);
            } else {
                shared.queues().drop_unroutable(&exchange);
            }
        }
        let ticket = self.await_confirm(shared, &routed, routed.size_bytes().max(publish.size_bytes()));
        shared.queues().send(routed, ticket);
        Ok(())
    }
}

/// A message that a client may publish.
pub(crate) struct Outgoing<'a> {
    publish: &'a Publish,
    properties: Properties<'a>,
    /// Its own routing key and those in its headers, without the addresses of direct replies.
    pub(crate) keys: Vec<Arc<str>>,
    blind_keys: Vec<Arc<str>>,
    /// The other headers, if it has `BCC`.
    visible_headers: Option<Table>,
}

impl<'a> Outgoing<'a> {
    /// Checks a message. `user` is the name of the client's login, if it has one.
    pub(crate) fn check(publish: &'a Publish, user: Option<&str>) -> Result<Self, Exception> {
        let properties = checked_properties(publish, user)?;
        let headers = properties.headers();
        let extra_keys = ["CC", "BCC"].into_iter().flat_map(|header| keys_in(headers, header));
        let keys = [publish.key.clone()].into_iter().chain(extra_keys.map(Into::into));
        Ok(Outgoing {
            publish,
            properties,
            keys: keys.filter(|key| !(publish.exchange.is_empty() && key.starts_with(REPLY_QUEUE))).collect(),
            blind_keys: keys_in(headers, "BCC").map(Into::into).collect(),
            visible_headers: headers.get("BCC").map(|_| without(headers, |name| name == b"BCC").build()),
        })
    }

    pub(crate) fn content(&self) -> Content<'_> {
        let Publish { exchange, key, body, .. } = self.publish;
        let mut properties = self.properties;
        if let Some(visible) = &self.visible_headers {
            properties.set_headers(visible.fields());
        }
        Content {
            route: Route { exchange, key },
            blind_keys: &self.blind_keys,
            properties,
            body,
            is_dead_letter: false,
        }
    }
}

fn checked_properties<'a>(publish: &'a Publish, user: Option<&str>) -> Result<Properties<'a>, Exception> {
    if publish.is_immediate {
        return Err(Code::NotImplemented.because("immediate=true"));
    }
    let properties = Properties::decode(&publish.properties)?;
    let failed = |reason: String| Err(Code::PreconditionFailed.because(reason));
    let text = |property| properties.get(property).map(String::from_utf8_lossy);
    if let Some((claimed, user)) = text(Property::UserId).zip(user).filter(|(claimed, user)| claimed != user) {
        return failed(format!("user_id property set to '{claimed}' but authenticated user was '{user}'"));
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
    Ok(properties)
}
