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
    gauge("tidelog_amqp_memory_bytes", "Size of the messages that temporary queues have in memory.", |now, out| {
        out.one(now.amqp.memory_bytes as f64);
    }),
    gauge("tidelog_amqp_memory_limit_bytes", "The limit of that size. One queue may use a quarter of it.", |now, out| {
        out.one(now.amqp.max_memory_bytes as f64);
    }),
    gauge("tidelog_amqp_buffer_bytes", "Size of the messages on their way to queues (`in`), and to consumers (`out`).", |now, out| {
        for (direction, bytes) in ["in", "out"].into_iter().zip(now.amqp.buffer_bytes) {
            out.add(&[("direction", Text(direction))], bytes as f64);
        }
    }),
    counter(
        "tidelog_amqp_dropped_messages_total",
        "Messages that were neither acknowledged nor kept as dead letters, by `reason`. The log lists their queues.",
        |now, out| now.amqp.dropped.iter().for_each(|(reason, total)| out.add(&[("reason", Text(reason))], *total as f64)),
    ),
];

/// Writes a value for each queue that has one.
fn queues(now: &Snapshot, out: &mut dyn Samples, value: fn(&AmqpQueue) -> Option<u64>) {
    for queue in &now.amqp.queues {
        if let Some(value) = value(queue) {
            out.add(&[("vhost", Text(&queue.vhost)), ("queue", Text(&queue.name))], value as f64);
        }
    }
}
