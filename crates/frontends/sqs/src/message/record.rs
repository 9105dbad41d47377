//! The stored form of a message. The body is the record's value, the group is its key, and each attribute is a header with the
//! plain value. The names of the headers here are stored, so they can't change.

use std::borrow::Cow;
use std::collections::BTreeMap;

use amqp_routing::{Value, is_broker_header, typed_headers};
use push_queue::{DEDUPLICATION_HEADER, DUE_HEADER, ID_HEADER, Message};

use super::attribute::{Attribute, Attributes, is_valid_type};
use super::content::{Content, MAX_TRACE_BYTES, TRACE};
use super::is_allowed;
use crate::context::Context;

/// The header with the types of the attributes that are not `String`, as a JSON object.
const TYPES_HEADER: &[u8] = b"sqs.types";
pub(super) const SENDER_HEADER: &[u8] = b"sqs.sender";
pub(super) const TOPIC_HEADER: &[u8] = b"sqs.topic";
pub(super) const TRACE_HEADER: &[u8] = b"sqs.trace";

/// The prefix for an attribute whose name would otherwise have a meaning as a header.
const ESCAPE: &str = "sqs.attribute.";

impl Content<'_> {
    pub(crate) fn to_message(&self, context: &Context, delay_seconds: i64) -> Message {
        let now_ms = context.queues.now_ms();
        let id = self.id.to_string();
        let due_ms = (delay_seconds > 0).then(|| (now_ms + 1000 * delay_seconds).to_string());
        let typed = self.attributes.iter().filter(|(_, attribute)| attribute.data_type != "String");
        let types: BTreeMap<_, _> = typed.map(|(name, attribute)| (name, &attribute.data_type)).collect();
        let types = (!types.is_empty()).then(|| serde_json::json!(types).to_string());
        let trace = self.system_attributes.get(TRACE).map(Attribute::text);
        let own = [
            (ID_HEADER, Some(id.as_str())),
            (DEDUPLICATION_HEADER, self.deduplication_id.as_deref()),
            (DUE_HEADER, due_ms.as_deref()),
            (TYPES_HEADER, types.as_deref()),
            (SENDER_HEADER, context.user()),
            (TOPIC_HEADER, self.topic),
            (TRACE_HEADER, trace.as_deref().or(context.trace.as_deref()).filter(|it| it.len() <= MAX_TRACE_BYTES)),
        ];
        let own = own.into_iter().filter_map(|(name, value)| Some((name, value?.as_bytes())));
        let names = self
            .attributes
            .keys()
            .map(|name| if has_meaning(name) { format!("{ESCAPE}{name}").into() } else { Cow::from(*name) });
        let names: Vec<Cow<'_, str>> = names.collect();
        let attributes = names.iter().zip(self.attributes.values()).map(|(name, it)| (name.as_bytes(), &*it.value));
        Message::new(now_ms, self.group.unwrap_or_default().as_bytes(), self.body.as_bytes(), attributes.chain(own))
    }
}

/// Returns the headers of a message from any protocol as attributes. SQS has no empty values.
pub(super) fn attributes_of(message: &Message) -> Attributes<'_> {
    let types = message.header(TYPES_HEADER).and_then(|types| serde_json::from_slice(types).ok());
    let types: BTreeMap<String, String> = types.unwrap_or_default();
    let amqp_values: BTreeMap<&[u8], Value<'_>> =
        typed_headers(message).map(|field| (field.name, field.value)).collect();
    let mut attributes = Attributes::new();
    for (header, value) in message.headers().filter(|(name, value)| !name.is_empty() && !value.is_empty()) {
        let name =
            as_text(header).and_then(|name| if has_meaning(name) { name.strip_prefix(ESCAPE) } else { Some(name) });
        let Some(name) = name else { continue };
        let is_text = as_text(value).is_some();
        // Kafka's clients can write any header, so the type is checked.
        let stored = types.get(name).filter(|it| is_valid_type(it) && (is_text || it.starts_with("Binary")));
        let guessed = match amqp_values.get(header) {
            _ if !is_text => "Binary",
            Some(Value::Binary(_)) => "Binary",
            Some(Value::Int(_) | Value::Float(_) | Value::Decimal(..) | Value::Timestamp(_)) => "Number",
            _ => "String",
        };
        attributes.insert(
            name,
            Attribute { data_type: stored.cloned().map_or(guessed.into(), Cow::from), value: value.into() },
        );
    }
    attributes
}

/// Returns bytes as a text, if SQS can carry it.
pub(super) fn as_text(bytes: &[u8]) -> Option<&str> {
    std::str::from_utf8(bytes).ok().filter(|text| is_allowed(text))
}

fn has_meaning(name: &str) -> bool {
    name.starts_with("sqs.") || is_broker_header(name.as_bytes())
}
