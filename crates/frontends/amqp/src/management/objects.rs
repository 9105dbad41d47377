//! The JSON of a queue, an exchange, a binding, a connection and a consumer. The keys are RabbitMQ's, except `topic`,
//! `messages_unreadable`, `dead_letter_queues`, `named_dead_letter_queue`, `dead_letter_problem`, `attributes`, and the
//! `protocol` of a consumer.

use amqp_routing::{Attributes, Binding, Destination, Exchange, Name, Policy, QUEUE_TYPE, QueueDefinition, Topology};
use model::BrokerId;
use serde_json::{Value, json};

use crate::definitions::type_of;
use crate::management::json::object_of;
use crate::reports::{ConnectionReport, ConsumerInfo, QueueReport, SessionReport};

/// Returns the declaration of a queue, as in a definitions file.
pub(crate) fn queue(queue: &QueueDefinition) -> Value {
    let mut object = json!({
        "name": queue.name.name,
        "vhost": queue.name.vhost,
        "durable": queue.is_durable,
        "auto_delete": queue.options.is_auto_delete,
        "arguments": object_of(queue.arguments.fields()),
    });
    if let Some(timeout_ms) = queue.options.empty_timeout_ms {
        object["empty_timeout_ms"] = timeout_ms.into();
    }
    with_attributes(object, &queue.attributes)
}

/// Adds the attributes of another protocol, which tell an import that the declaration is incomplete.
fn with_attributes(mut object: Value, attributes: &Attributes) -> Value {
    if !attributes.is_empty() {
        object["attributes"] = json!(attributes);
    }
    object
}

/// Returns a queue with its figures. They are missing if its owner has not reported them.
pub(crate) fn live_queue(definition: &QueueDefinition, topic: Option<String>, report: Option<&QueueReport>) -> Value {
    let mut object = queue(definition);
    object["type"] = object["arguments"].get(QUEUE_TYPE).cloned().unwrap_or("classic".into());
    object["exclusive"] = definition.exclusive_to.is_some().into();
    object["topic"] = topic.into();
    object["state"] = if report.is_some() { "running" } else { "down" }.into();
    if let Some(report @ QueueReport { broker, stats, .. }) = report {
        object["node"] = node(*broker).into();
        object["consumers"] = stats.consumers.into();
        object["messages"] = stats.messages().into();
        object["messages_delayed"] = stats.delayed.into();
        object["messages_dlx"] = stats.dead.into();
        object["messages_ready"] = stats.ready.into();
        object["messages_unreadable"] = stats.unreadable.into();
        object["messages_unacknowledged"] = stats.held.into();
        object["message_stats"] = message_stats(&[report]);
    }
    object
}

/// Adds the policy that applies to a queue or an exchange.
pub(crate) fn with_policy(mut object: Value, policy: Option<(&Name, &Policy)>) -> Value {
    if let Some((name, policy)) = policy {
        object["policy"] = json!(name.name);
        object["effective_policy_definition"] = object_of(policy.settings.fields());
    }
    object
}

/// Returns the totals and rates of queues.
pub(crate) fn message_stats(queues: &[&QueueReport]) -> Value {
    let mut object = json!({});
    for (index, key) in ["publish", "deliver_get", "ack"].into_iter().enumerate() {
        let totals = queues.iter().map(|it| [it.stats.published, it.stats.delivered, it.stats.accepted][index]);
        object[key] = totals.sum::<u64>().into();
        object[format!("{key}_details")] = json!({ "rate": queues.iter().fold(0.0, |sum, it| sum + it.rates[index]) });
    }
    object
}

pub(crate) fn exchange(name: &Name, exchange: &Exchange) -> Value {
    let object = json!({
        "name": name.name,
        "vhost": name.vhost,
        "type": type_of(exchange),
        "durable": exchange.is_durable,
        "auto_delete": exchange.is_auto_delete,
        "internal": exchange.is_internal,
        "arguments": object_of(exchange.arguments.fields()),
    });
    with_attributes(object, &exchange.attributes)
}

pub(crate) fn binding(binding: &Binding, topology: &Topology) -> Value {
    json!({
        "source": binding.source.name,
        "vhost": binding.source.vhost,
        "destination": topology.destination_of(binding).map(|name| &name.name),
        "destination_type": if matches!(binding.destination, Destination::Queue(_)) { "queue" } else { "exchange" },
        "routing_key": binding.key,
        "arguments": object_of(binding.arguments.fields()),
    })
}

pub(crate) fn connection(it: &ConnectionReport) -> Value {
    json!({
        "name": it.name,
        "node": node(it.broker),
        "vhost": it.client.vhost,
        "user": it.client.user,
        "state": "running",
        "protocol": "AMQP 0-9-1",
        "peer_host": it.peer.0,
        "peer_port": it.peer.1,
        "connected_at": it.opened_ms,
        "client_properties": object_of(it.client.properties.fields()),
    })
}

pub(crate) fn consumer(connection: &ConnectionReport, consumer: &ConsumerInfo, is_active: bool) -> Value {
    json!({
        "queue": { "name": consumer.queue, "vhost": connection.client.vhost },
        "consumer_tag": consumer.tag,
        "ack_required": !consumer.no_ack,
        "prefetch_count": consumer.prefetch,
        "active": is_active,
        "exclusive": consumer.is_exclusive,
        "arguments": if consumer.priority == 0 { json!({}) } else { json!({ "x-priority": consumer.priority }) },
        "consumer_timeout": 0,
        "channel_details": {
            "name": format!("{} ({})", connection.name, consumer.channel),
            "node": node(connection.broker),
            "connection_name": connection.name,
            "number": consumer.channel,
            "user": connection.client.user,
            "peer_host": connection.peer.0,
            "peer_port": connection.peer.1,
        },
    })
}

/// Returns a consumer that does not use AMQP.
pub(crate) fn session(SessionReport { queue, peer, member }: &SessionReport) -> Value {
    json!({
        "queue": { "name": queue.name, "vhost": queue.vhost },
        "consumer_tag": member,
        "ack_required": true,
        "prefetch_count": 1,
        "active": true,
        "exclusive": false,
        "arguments": {},
        "consumer_timeout": 0,
        "protocol": "Tidelog",
        "channel_details": {
            "name": member,
            "node": "",
            "connection_name": "tidelog queue",
            "number": 0,
            "user": "",
            "peer_host": peer.0,
            "peer_port": peer.1,
        },
    })
}

pub(crate) fn node(broker: BrokerId) -> String {
    format!("broker-{broker}")
}
