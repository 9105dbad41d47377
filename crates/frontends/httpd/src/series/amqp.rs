//! The metrics of AMQP. Those that RabbitMQ has too have its names and labels. Each broker reports its own queues.

use metrics::{AmqpQueue, Snapshot};

use super::definition::{Series, counter, gauge};
use crate::samples::Label::Text;
use crate::samples::Samples;

pub(super) const SERIES: &[Series] = &[
    gauge(
        "rabbitmq_queue_messages",
        "Messages in the queue, including those whose dead letters are not stored yet. The queue `amq.gen-*` is the sum \
         of the queues that the server has named.",
        |now, out| queues(now, out, |queue| Some(queue.messages)),
    )
    .by_partition(),
    gauge("rabbitmq_queue_messages_ready", "Messages that wait for a consumer.", |now, out| {
        queues(now, out, |queue| Some(queue.ready));
    })
    .by_partition(),
    gauge("rabbitmq_queue_messages_unacked", "Messages that are delivered, and not acknowledged yet.", |now, out| {
        queues(now, out, |queue| Some(queue.unacknowledged));
    })
    .by_partition(),
    counter("rabbitmq_queue_messages_acked_total", "Acknowledged messages, since this broker became the queue's leader.", |now, out| {
        queues(now, out, |queue| queue.acknowledged);
    })
    .by_partition(),
    gauge("rabbitmq_queue_consumers", "Consumers of the queue, on all brokers.", |now, out| {
        queues(now, out, |queue| Some(queue.consumers));
    })
    .by_partition(),
    gauge("rabbitmq_connections", "Open AMQP connections.", |now, out| out.one(now.amqp.connections as f64)),
    gauge("tidelog_amqp_memory_bytes", "Size of the messages of all queues in memory.", |now, out| {
        out.one(now.amqp.memory_bytes as f64);
    }),
    gauge("tidelog_amqp_memory_limit_bytes", "The limit of that size. One queue may use a quarter of it.", |now, out| {
        out.one(now.amqp.max_memory_bytes as f64);
    }),
];

/// Writes a value for each queue that has one.
fn queues(now: &Snapshot, out: &mut dyn Samples, value: fn(&AmqpQueue) -> Option<u64>) {
    for queue in &now.amqp.queues {
        if let Some(value) = value(queue) {
            out.add(&[("vhost", Text(&queue.vhost)), ("queue", Text(&queue.name))], value as f64);
        }
    }
}
