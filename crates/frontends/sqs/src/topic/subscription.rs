//! A subscription, as a binding stores it: the key is its id, and the arguments are its attributes.

use amqp_routing::{Binding, Destination, Name, Table, Value, without};

use super::Topic;
use super::filter::Filter;
use crate::attributes::{Rule, unknown};
use crate::context::Context;
use crate::error::{Result, invalid};

/// The attribute that every subscription has, and no other binding. It has the ARN as the client has written it.
pub(super) const ENDPOINT: &str = "Endpoint";

/// The subscription of a queue.
pub(super) struct Subscription {
    pub(super) binding: Binding,
    pub(super) queue: Name,
}

impl Topic {
    pub(super) fn subscriptions(&self, context: &Context) -> Vec<Subscription> {
        let topology = context.queues.topology();
        let subscription = |binding: &Binding| {
            let Destination::Queue(id) = binding.destination else { return None };
            attribute(&binding.arguments, ENDPOINT)?;
            Some(Subscription { binding: binding.clone(), queue: topology.queue_by_id(id)?.name.clone() })
        };
        topology.bindings_of(&self.name).filter_map(subscription).collect()
    }
}

pub(super) fn arn(context: &Context, topic: &Name, id: &str) -> String {
    format!("{}:{id}", context.site.arn("sns", &topic.name))
}

pub(super) fn attribute<'a>(arguments: &'a Table, name: &str) -> Option<&'a str> {
    let stored = arguments.fields().get(name).and_then(Value::as_str);
    stored.or_else(|| {
        (name == "FilterPolicyScope" && arguments.fields().get("FilterPolicy").is_some()).then_some("MessageAttributes")
    })
}

/// Checks attributes, and returns the arguments with them.
pub(super) fn with_attributes(mut arguments: Table, attributes: &[(&str, &str)]) -> Result<Table> {
    for (name, value) in attributes {
        let rule = match *name {
            ENDPOINT if arguments == Table::EMPTY => Rule::Text,
            "RawMessageDelivery" => Rule::Flag,
            "FilterPolicyScope" => Rule::OneOf(&["MessageAttributes", "MessageBody"]),
            "FilterPolicy" | "DeliveryPolicy" | "RedrivePolicy" => Rule::JsonObject,
            _ => return Err(unknown(name)),
        };
        let value = rule.normalize(name, value)?;
        let others = without(arguments.fields(), |other| other == name.as_bytes());
        arguments = if value.is_empty() || value == "{}" { others } else { others.text(name, &value) }.build();
    }
    filter(&arguments).map_err(|reason| invalid("FilterPolicy", reason))?;
    Ok(arguments)
}

pub(super) fn filters_body(arguments: &Table) -> bool {
    attribute(arguments, "FilterPolicyScope") == Some("MessageBody")
}

pub(super) fn filter(arguments: &Table) -> std::result::Result<Option<Filter>, &'static str> {
    let Some(policy) = attribute(arguments, "FilterPolicy") else { return Ok(None) };
    Filter::parse(&serde_json::from_str(policy).unwrap_or_default(), filters_body(arguments)).map(Some)
}
