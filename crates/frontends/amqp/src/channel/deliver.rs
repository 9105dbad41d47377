//! Sends messages to consumers, and grants their queues credit within the prefetch limits.
//!
//! A queue gets credit for what a consumer may still take. The channel's limit covers several queues, which may all use
//! their credit at once. So each of them gets credit for one message, which waits here if another was first.

use amqp_routing::{Stored, Value};
use push_queue::{ConsumerId, Credit, Delivery, Held};

use super::close::Phase;
use super::consume::Source;
use super::{Channel, Shared};
use crate::codec::{MethodId, Response};
use crate::limits::{MAX_UNACKNOWLEDGED, WINDOW_MESSAGES};

impl Source {
    /// Returns a message as the client gets it.
    pub(super) fn read<'a>(&'a self, delivery: &'a Delivery) -> Stored<'a> {
        let queue = self.readable.queue();
        let mut stored = Stored::read(&delivery.message, &queue.name().name);
        let has_delivery_limit = queue.definition().is_some_and(|queue| queue.options.max_releases.is_some());
        let requeues = delivery.releases.saturating_add(delivery.returns);
        for (header, count) in [("x-delivery-count", delivery.releases), ("x-acquired-count", requeues)] {
            if has_delivery_limit && count > 0 {
                stored.set_header(header, Value::Int(count.into()));
            }
        }
        stored
    }
}

impl Shared {
    pub(super) fn send_message(&mut self, channel: u16, method: Response<'_>, properties: &[u8], body: &[u8]) {
        self.output.method(channel, method);
        self.output.content(channel, properties, body);
    }
}

impl Channel {
    pub(crate) fn has_waiting_deliveries(&self) -> bool {
        !self.waiting.is_empty()
    }

    /// Returns the number of messages that the channel's prefetch limit still allows.
    fn spare_prefetch(&self) -> usize {
        let limit = if self.channel_prefetch == 0 { MAX_UNACKNOWLEDGED } else { self.channel_prefetch.into() };
        limit.saturating_sub(self.prefetched)
    }

    /// Sends the waiting deliveries, and the cancellations of consumers whose queues were deleted.
    pub(super) fn deliver(&mut self, shared: &mut Shared) {
        if !matches!(self.phase, Phase::Open) {
            return;
        }
        while shared.may_deliver() {
            let may_send = |(id, _): &(ConsumerId, Held)| self.spare_prefetch() > 0 || self.consumers[id].source.no_ack;
            let next = self.waiting.iter().position(may_send);
            let Some((id, held)) = next.and_then(|position| self.waiting.remove(position)) else { break };
            let source = &self.consumers[&id].source;
            let delivery = match shared.queues().receive(&source.readable, &held) {
                Ok(delivery) => delivery,
                Err(error) => {
                    self.waiting.push_front((id, held)); // it returns to its queue with the earlier messages
                    return self.fail(shared, error.into(), MethodId::default());
                }
            };
            let no_ack = source.no_ack;
            let tag = self.hold(source.readable.clone(), delivery.offset, no_ack, Some(id));
            let is_redelivered = delivery.is_redelivered;
            let consumer = self.consumers.get_mut(&id).expect("a consumer takes its waiting deliveries along");
            consumer.delivered.add(&delivery.message);
            consumer.unacknowledged += u64::from(!no_ack);
            let stored = consumer.source.read(delivery);
            let response = Response::Deliver { consumer: &consumer.tag, tag, is_redelivered, route: stored.route };
            shared.send_message(self.number, response, &stored.encoded, delivery.message.body());
        }
        let cancelled = self.consumers.iter().filter(|(_, it)| it.is_cancelled && it.is_started && !it.is_leaving);
        for id in cancelled.map(|(id, _)| *id).collect::<Vec<ConsumerId>>() {
            if let Some(consumer) = self.remove_consumer(shared, id).filter(|_| shared.client.takes_cancel) {
                shared.output.method(self.number, Response::Cancel { consumer: &consumer.tag });
            }
        }
    }

    /// Tells the queues how many messages each consumer may get.
    pub(super) fn grant_credit(&mut self, shared: &mut Shared) {
        let is_open = matches!(self.phase, Phase::Open) && !shared.is_closing;
        if is_open && !self.consumers.is_empty() && !shared.has_space() {
            self.needs_space = true;
            return;
        }
        let window_bytes = shared.window_bytes();
        let is_shared = self.channel_prefetch > 0 && self.consumers.len() > 1;
        let of_channel = (self.spare_prefetch() as u64).min(if is_shared { 1 } else { WINDOW_MESSAGES });
        for (id, consumer) in self.consumers.iter_mut().filter(|(_, it)| it.is_started && !it.is_leaving) {
            let spare = match consumer.prefetch {
                _ if !is_open => 0,
                _ if consumer.source.no_ack => WINDOW_MESSAGES,
                0 => of_channel,
                prefetch => of_channel.min(u64::from(prefetch).saturating_sub(consumer.unacknowledged)),
            };
            let Credit { messages, bytes } = consumer.delivered;
            let limit = Credit { messages: messages + spare, bytes: bytes + window_bytes };
            // More bytes can wait until half of their window is used.
            if limit.messages != consumer.limit.messages || limit.bytes >= consumer.limit.bytes + window_bytes / 2 {
                consumer.limit = limit;
                shared.queues().grant(consumer.source.id(), *id, limit);
            }
        }
    }
}
