//! Starts and cancels consumers, and `basic.get`.

use std::sync::Arc;

use model::Verdict;
use push_queue::{ConsumerId, Credit, QueueId, Reply};
use queues::Readable;

use super::{Channel, Done, Shared};
use crate::codec::{Consume, MethodId, Response};
use crate::definitions::Arguments;
use crate::exception::{Code, Exception};
use crate::limits::{MAX_CONSUMERS, MAX_UNACKNOWLEDGED};
use crate::reports::ConsumerInfo;

/// The name of the pseudo-queue for direct replies.
pub(crate) const REPLY_QUEUE: &str = "amq.rabbitmq.reply-to";

/// A queue from which a consumer or `basic.get` takes messages.
pub(crate) struct Source {
    pub(super) readable: Arc<Readable>,
    pub(super) no_ack: bool,
}

/// A consumer of a queue.
pub(super) struct Consumer {
    pub(super) tag: Arc<str>,
    pub(super) source: Source,
    /// The prefetch limit, or 0 for none.
    pub(super) prefetch: u16,
    pub(super) unacknowledged: u64,
    is_exclusive: bool,
    priority: i32,
    /// The totals that were sent to the client, and the limit that the queue knows.
    pub(super) delivered: Credit,
    pub(super) limit: Credit,
    /// False until the client is sent `consume-ok`.
    pub(super) is_started: bool,
    /// True once the client has sent `basic.cancel`.
    pub(super) is_leaving: bool,
    /// True if the queue was deleted.
    pub(super) is_cancelled: bool,
}

/// The consumer of a channel's direct replies.
pub(super) struct ReplyConsumer {
    pub(super) tag: Arc<str>,
    pub(super) address: u64,
    /// The routing key for replies.
    pub(super) name: Arc<str>,
}

impl Shared {
    fn source(&self, queue: Arc<str>, no_ack: bool) -> Result<Source, Exception> {
        Ok(Source { readable: Arc::new(self.queues().find_readable(&self.context.name(queue))?), no_ack })
    }
}

impl Source {
    pub(super) fn id(&self) -> QueueId {
        self.readable.queue().id()
    }
}

impl Channel {
    pub(super) fn consume(&mut self, shared: &mut Shared, id: MethodId, consume: Consume) -> Result<(), Exception> {
        let Consume { queue, tag, no_ack, is_exclusive, no_wait, arguments } = consume;
        let tag = if tag.is_empty() { shared.context.generate_name("amq.ctag-").into() } else { tag };
        if self.consumer_with(&tag).is_some() || self.reply_consumer.as_ref().is_some_and(|it| it.tag == tag) {
            return Err(Code::NotAllowed.because(format!("attempt to reuse consumer tag '{tag}'")));
        }
        if shared.receivers.len() >= MAX_CONSUMERS {
            let reason = format!("the connection has its maximum of {MAX_CONSUMERS} consumers; cancel some");
            return Err(Code::NotAllowed.because(reason));
        }
        if &*queue == REPLY_QUEUE {
            self.consume_replies(shared, tag.clone(), no_ack)?;
            self.respond(shared, (!no_wait).then_some(id), &tag);
            return Ok(());
        }
        let source = shared.source(self.queue_name(queue)?, no_ack)?;
        let readable = source.readable.clone();
        let arguments = Arguments::new(&arguments, "queue", readable.queue().name())?;
        arguments.check_supported(&shared.context.amqp, &["x-priority"])?;
        let priority = arguments.integer("x-priority", i32::MIN.into()..=i32::MAX.into())?.unwrap_or(0) as i32;

        let consumer_id = shared.queues().new_consumer_id();
        let consumer = Consumer {
            tag,
            source,
            prefetch: self.consumer_prefetch,
            unacknowledged: 0,
            is_exclusive,
            priority,
            delivered: Credit::default(),
            limit: Credit::default(),
            is_started: false,
            is_leaving: false,
            is_cancelled: false,
        };
        self.consumers.insert(consumer_id, consumer);
        shared.receivers.insert(consumer_id.0, self.number);
        let context = shared.context.clone();
        self.start(shared, id, no_wait, async move {
            context.queues.subscribe(&readable, push_queue::Consumer::new(consumer_id, priority, is_exclusive)).await?;
            Ok(Done::Subscribed(consumer_id))
        });
        Ok(())
    }

    pub(super) fn subscribed(&mut self, shared: &mut Shared, id: ConsumerId, method: Option<MethodId>) {
        let Some(consumer) = self.consumers.get_mut(&id) else { return };
        consumer.is_started = true;
        let info = ConsumerInfo {
            channel: self.number,
            tag: consumer.tag.clone(),
            queue: consumer.source.readable.queue().name().name.clone(),
            prefetch: if consumer.prefetch == 0 { self.channel_prefetch } else { consumer.prefetch },
            no_ack: consumer.source.no_ack,
            is_exclusive: consumer.is_exclusive,
            priority: consumer.priority,
            started_ms: shared.context.amqp.now_ms(),
        };
        shared.listed.set_consumer(id, Some(info));
        self.respond(shared, method, &self.consumers[&id].tag);
    }

    pub(super) fn cancel(
        &mut self,
        shared: &mut Shared,
        id: MethodId,
        tag: &str,
        no_wait: bool,
    ) -> Result<(), Exception> {
        let Some(consumer) = self.consumer_with(tag) else {
            if self.reply_consumer.as_ref().is_some_and(|consumer| *consumer.tag == *tag) {
                self.stop_consuming_replies(shared);
            }
            self.respond(shared, (!no_wait).then_some(id), tag);
            return Ok(());
        };
        let (context, queue) = (shared.context.clone(), self.consumers[&consumer].source.id());
        self.start(shared, id, no_wait, async move {
            context.queues.unsubscribe(queue, consumer).await.ok();
            Ok(Done::Unsubscribed(consumer))
        });
        self.consumers.entry(consumer).and_modify(|consumer| consumer.is_leaving = true);
        Ok(())
    }

    pub(super) fn unsubscribed(&mut self, shared: &mut Shared, id: ConsumerId, method: Option<MethodId>) {
        self.deliver(shared);
        if let Some(consumer) = self.remove_consumer(shared, id) {
            self.respond(shared, method, &consumer.tag);
        }
    }

    pub(super) fn note_cancellation(&mut self, id: ConsumerId) {
        self.consumers.entry(id).and_modify(|consumer| consumer.is_cancelled = true);
    }

    /// Removes a consumer, and returns its waiting deliveries to the queue.
    pub(super) fn remove_consumer(&mut self, shared: &mut Shared, id: ConsumerId) -> Option<Consumer> {
        let consumer = self.consumers.remove(&id)?;
        shared.receivers.remove(&id.0);
        shared.listed.set_consumer(id, None);
        let offsets: Vec<i64> =
            self.waiting.iter().filter(|(of, _)| *of == id).map(|(_, held)| held.offset()).collect();
        for offset in offsets {
            self.add_verdict(consumer.source.readable.clone(), offset, Verdict::Undelivered);
        }
        self.waiting.retain(|(of, _)| *of != id);
        Some(consumer)
    }

    fn consumer_with(&self, tag: &str) -> Option<ConsumerId> {
        self.consumers.iter().find(|(_, consumer)| *consumer.tag == *tag).map(|(id, _)| *id)
    }

    fn respond(&self, shared: &mut Shared, method: Option<MethodId>, tag: &str) {
        if let Some(method) = method {
            shared.output.method(self.number, Response::Consumer(method, tag));
        }
    }

    pub(super) fn get(
        &mut self,
        shared: &mut Shared,
        id: MethodId,
        queue: Arc<str>,
        no_ack: bool,
    ) -> Result<(), Exception> {
        let (source, context) = (shared.source(self.queue_name(queue)?, no_ack)?, shared.context.clone());
        if self.unacknowledged.len() >= MAX_UNACKNOWLEDGED {
            let reason = format!("the channel has its maximum of {MAX_UNACKNOWLEDGED} unacknowledged messages");
            return Err(Code::PreconditionFailed.because(reason));
        }
        shared.gets += 1;
        self.start(shared, id, false, async move {
            let reply = context.queues.take(&source.readable).await?;
            Ok(Done::Got { source, reply })
        });
        Ok(())
    }

    pub(super) fn got(&mut self, shared: &mut Shared, source: &Source, reply: Reply) {
        let Some(delivery) = reply.delivery else { return shared.output.method(self.number, Response::GotNothing) };
        if shared.output.is_closed {
            return self.add_verdict(source.readable.clone(), delivery.offset, Verdict::Undelivered);
        }
        let (tag, is_redelivered) =
            (self.hold(source.readable.clone(), delivery.offset, source.no_ack, None), delivery.is_redelivered);
        let stored = source.read(&delivery);
        let response = Response::Got { tag, is_redelivered, route: stored.route, ready: reply.ready };
        shared.send_message(self.number, response, &stored.encoded, delivery.message.body());
    }
}
