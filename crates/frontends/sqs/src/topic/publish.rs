//! `Publish` and its batch. A message is confirmed when the queues of all matching subscriptions have stored it.

use std::cell::LazyCell;
use std::collections::BTreeMap;

use amqp_routing::{Binding, Destination, Table};
use jiff::Timestamp;
use queues::{Routed, Traffic};
use serde_json::{Value, json};
use uuid::{Uuid, Version};

use super::Topic;
use super::filter::{Filter, nested_form};
use super::subscription::{attribute, filter, filters_body};
use crate::attributes;
use crate::batch::Batch;
use crate::context::Context;
use crate::error::{Result, Service, invalid};
use crate::message::attribute::Attributes;
use crate::message::content::{Content, Rules};
use crate::message::sequence_number;
use crate::protocol::{Params, json};
use crate::queue::settings::{self, MAX_MESSAGE_BYTES};

const MAX_SUBJECT_LENGTH: usize = 100;

/// The filters that a request has parsed, by the arguments of their subscriptions.
type Filters = BTreeMap<Table, Option<Filter>>;

pub(crate) async fn publish(context: &mut Context, params: Params<'_>, batch: Batch<'_>) -> Result<Value> {
    context.queues.wait_for_quota(Traffic::Sent).await?;
    let topic = Topic::of(context, params, if params.text("TargetArn")?.is_some() { "TargetArn" } else { "TopicArn" })?;
    let rules = Rules {
        body: "Message",
        is_fifo: topic.is_fifo(),
        is_content_based: attributes::get(&topic.exchange.attributes, "ContentBasedDeduplication") == Some("true"),
        max_bytes: MAX_MESSAGE_BYTES,
        max_attributes: usize::MAX,
    };
    // Unlike in SQS, an invalid entry fails the whole batch.
    let notifications = (rules.read(context, &batch)?.into_iter().zip(&batch.entries).zip(0..))
        .map(|((content, entry), index)| Notification::new(context, &topic, content?, *entry, index))
        .collect::<Result<Vec<_>>>()?;
    let mut messages = Vec::new();
    let mut filters = Filters::new();
    for notification in notifications {
        messages.push(Ok((notification.content.id, notification.route(context, &mut filters)?)));
    }
    let results = context.store(messages).await.into_iter().map(|result| {
        let (id, position) = result?;
        let sequence = position.duplicate_of.and_then(sequence_in).or_else(|| sequence_in(id));
        Ok(json!({ "MessageId": position.duplicate_of.unwrap_or(id), "SequenceNumber": sequence }))
    });
    batch.respond(Service::Sns, results.collect())
}

/// A valid message for a topic.
struct Notification<'a> {
    topic: &'a Topic,
    content: Content<'a>,
    subject: Option<&'a str>,
}

impl<'a> Notification<'a> {
    fn new(
        context: &Context,
        topic: &'a Topic,
        mut content: Content<'a>,
        entry: Params<'a>,
        index: i64,
    ) -> Result<Self> {
        let subject = entry.text("Subject")?;
        if subject
            .is_some_and(|it| !(1..=MAX_SUBJECT_LENGTH).contains(&it.chars().count()) || it.contains(char::is_control))
        {
            return Err(invalid("Subject", format!("It has 1 to {MAX_SUBJECT_LENGTH} characters on one line")));
        }
        if entry.text("MessageStructure")? == Some("json") {
            let bodies = Value::from(json::decode(content.body.as_bytes()).unwrap_or_default());
            let default = bodies["default"]
                .as_str()
                .ok_or_else(|| invalid("Message", "No default entry in JSON message body"))?;
            content.body = bodies["sqs"].as_str().unwrap_or(default).to_owned().into();
        }
        content.topic = Some(&topic.name.name);
        if topic.is_fifo() {
            // A topic has no log, so this number comes from the clock.
            content.id = with_sequence(content.id, 1000 * context.queues.now_ms() + index);
        }
        Ok(Notification { topic, content, subject })
    }

    fn route(&self, context: &Context, filters: &mut Filters) -> Result<Routed> {
        let topology = context.queues.topology();
        let envelope = LazyCell::new(|| self.envelope(context));
        let body = LazyCell::new(|| nested_form(serde_json::from_str(&self.content.body).unwrap_or_default(), 0));
        let attributes = LazyCell::new(|| nested_form(filtered_form(&self.content.attributes), 0));
        let raw = self.content.to_message(context, 0);
        // Subscriptions with the same form and delay share the memory of one copy.
        let mut copies = BTreeMap::from([((true, 0), raw.clone())]);
        let copy_for = |Binding { arguments, destination, .. }: &Binding| {
            if let Some(filter) =
                filters.entry(arguments.clone()).or_insert_with(|| filter(arguments).unwrap_or_default())
                && !filter.accepts(if filters_body(arguments) { &body } else { &attributes })
            {
                return None;
            }
            let is_raw = attribute(arguments, "RawMessageDelivery") != Some("false");
            let queue = if let Destination::Queue(id) = destination { topology.queue_by_id(*id) } else { None };
            let delay = queue.map_or(0, |queue| settings::number(queue, "DelaySeconds"));
            let build = || if is_raw { &self.content } else { &envelope }.to_message(context, delay);
            Some(copies.entry((is_raw, delay)).or_insert_with(build).clone())
        };
        Ok(context.queues.fan_out(&self.topic.name, &raw, copy_for)?)
    }

    /// Returns the message for a subscription without raw delivery. Only Amazon can sign it, but parsers expect the members.
    fn envelope(&self, context: &Context) -> Content<'a> {
        let time = Timestamp::from_millisecond(context.queues.now_ms()).unwrap_or_default();
        let mut content = self.content.clone();
        let attributes = std::mem::take(&mut content.attributes).into_iter();
        let attributes = attributes.map(|(name, it)| (name, json!({ "Type": it.data_type, "Value": it.text() })));
        let body = json::encode(json!({
            "Type": "Notification",
            "MessageId": content.id,
            "SequenceNumber": sequence_in(content.id),
            "TopicArn": self.topic.arn(context),
            "Subject": self.subject,
            "Message": content.body,
            "Timestamp": format!("{time:.3}"),
            "MessageAttributes": attributes.collect::<Value>(),
            "SignatureVersion": "1",
            "Signature": "unsigned",
            // The SDK for .NET rejects any other host, even if it verifies nothing.
            "SigningCertURL": format!("https://sns.{}.amazonaws.com/unsigned.pem", context.site.region),
            "UnsubscribeURL": "https://sns.invalid/",
        }));
        content.body = String::from_utf8(body).expect("JSON is UTF-8").into();
        content
    }
}

/// Returns an id that ends with a sequence number. A queue remembers only the id of a message that may be repeated.
fn with_sequence(id: Uuid, sequence: i64) -> Uuid {
    let (random, _) = id.as_u64_pair();
    uuid::Builder::from_custom_bytes(Uuid::from_u64_pair(random, sequence.cast_unsigned()).into_bytes()).into_uuid()
}

fn sequence_in(id: Uuid) -> Option<String> {
    let (_, low) = id.as_u64_pair();
    let without_variant = low & (u64::MAX >> 2);
    (id.get_version() == Some(Version::Custom)).then(|| sequence_number(without_variant.cast_signed()))
}

/// Returns attributes as the JSON object that filters see. They ignore binary ones, and reject a message without any.
fn filtered_form(attributes: &Attributes<'_>) -> Value {
    if attributes.is_empty() {
        return Value::Null;
    }
    let visible = attributes.iter().filter(|(_, attribute)| attribute.base_type() != "Binary");
    let members = visible.map(|(name, attribute)| {
        let text = attribute.text();
        let parsed = match attribute.base_type() {
            "Number" => text.trim().parse::<f64>().ok().map(Value::from),
            _ if attribute.data_type == "String.Array" => serde_json::from_str(&text).ok(),
            _ => None,
        };
        (*name, parsed.unwrap_or_else(|| text.into()))
    });
    members.collect()
}
