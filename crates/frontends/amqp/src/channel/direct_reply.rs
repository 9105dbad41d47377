//! Direct reply-to: replies that go straight to the requester's channel, without a queue.
//!
//! The requester consumes [`REPLY_QUEUE`], and uses that name as `reply-to`. The server replaces it by
//! `amq.rabbitmq.reply-to.BROKER.ADDRESS`, where the address is random.

use std::collections::BTreeSet;
use std::sync::Arc;

use amqp_routing::{Content, Stored};
use model::BrokerId;
use push_queue::Message;
use queues::{Routed, Traffic};

use super::close::Phase;
use super::consume::{REPLY_QUEUE, ReplyConsumer};
use super::{Channel, Shared};
use crate::codec::Response;
use crate::exception::{Code, Exception};
use crate::limits::MAX_OUTPUT_BYTES;

impl Channel {
    pub(super) fn consume_replies(
        &mut self,
        shared: &mut Shared,
        tag: Arc<str>,
        no_ack: bool,
    ) -> Result<(), Exception> {
        if self.reply_consumer.is_some() {
            return Err(Code::PreconditionFailed.because("reply consumer already set"));
        }
        if !no_ack {
            return Err(Code::PreconditionFailed.because("reply consumer cannot acknowledge"));
        }
        let address = shared.queues().listen();
        let name = format!("{REPLY_QUEUE}.{}.{address:016x}", shared.context.amqp.id()).into();
        shared.receivers.insert(address, self.number);
        self.reply_consumer = Some(ReplyConsumer { tag, address, name });
        Ok(())
    }

    pub(super) fn stop_consuming_replies(&mut self, shared: &mut Shared) {
        if let Some(ReplyConsumer { address, .. }) = self.reply_consumer.take() {
            shared.queues().stop_listening(address);
            shared.receivers.remove(&address);
        }
    }

    /// Returns the name that replaces a message's `reply-to`, if that asks for a direct reply.
    pub(super) fn reply_address(&self, reply_to: Option<&[u8]>) -> Result<Option<Arc<str>>, Exception> {
        if reply_to != Some(REPLY_QUEUE.as_bytes()) {
            return Ok(None);
        }
        let name = self.reply_consumer.as_ref().map(|consumer| Some(consumer.name.clone()));
        name.ok_or_else(|| Code::PreconditionFailed.because("fast reply consumer does not exist"))
    }

    pub(super) fn deliver_reply(&mut self, shared: &mut Shared, message: &Message) {
        let is_open = matches!(self.phase, Phase::Open) && shared.output.bytes.len() < MAX_OUTPUT_BYTES;
        let Some(consumer) = self.reply_consumer.as_ref().filter(|_| is_open) else {
            return shared.queues().drop_direct();
        };
        shared.queues().charge(Traffic::Received, message.size_bytes());
        self.last_tag += 1;
        let (stored, tag) = (Stored::read(message, &consumer.name), self.last_tag);
        let response = Response::Deliver { consumer: &consumer.tag, tag, is_redelivered: false, route: stored.route };
        shared.send_message(self.number, response, &stored.encoded, message.body());
    }
}

impl Shared {
    /// Sends a message to those of its routing keys that are reply addresses. Returns true if there was one.
    pub(super) fn send_reply(&self, routed: &Routed, content: Content<'_>) -> bool {
        let parse = |key: &str| {
            let suffix = key.strip_prefix(REPLY_QUEUE).filter(|_| content.route.exchange.is_empty())?;
            let (broker, address) = suffix.strip_prefix('.')?.split_once('.')?;
            Some((BrokerId(broker.parse().ok()?), u64::from_str_radix(address, 16).ok()?))
        };
        let addresses: BTreeSet<(BrokerId, u64)> = content.keys().filter_map(parse).collect();
        for &(broker, address) in &addresses {
            self.queues().send_direct(routed, broker, address, content.to_message(self.now_ms, None));
        }
        !addresses.is_empty()
    }
}
