//! `ReceiveMessage`.

use amqp_routing::History;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use push_queue::{DEDUPLICATION_HEADER, Leased};
use queues::Poll;
use serde_json::{Value, json};
use uuid::Uuid;

use super::attribute::{Attribute, Attributes, checksum};
use super::content::{TRACE, read_id};
use super::record::{SENDER_HEADER, TOPIC_HEADER, TRACE_HEADER, as_text, attributes_of};
use super::{handle, md5, sequence_number};
use crate::context::Context;
use crate::error::Result;
use crate::names::{ACCOUNT, uuid_of};
use crate::protocol::Params;
use crate::queue::settings::{self, VISIBILITY_SECONDS, WAIT_SECONDS};
use crate::queue::{Queue, is_fifo};

/// The attribute that marks a body from another protocol that is not text. It is returned without being requested.
const ENCODING: &str = "tidelog.encoding";

/// The parts of messages that a client has requested.
struct View<'a> {
    context: &'a Context,
    queue: &'a Queue,
    system_attributes: Vec<&'a str>,
    attributes: Vec<&'a str>,
}

pub(crate) async fn receive(context: &Context, params: Params<'_>) -> Result<Value> {
    let queue = Queue::of(context, params)?;
    let visibility = params.number("VisibilityTimeout", VISIBILITY_SECONDS)?;
    let wait = params.number("WaitTimeSeconds", WAIT_SECONDS)?;
    let poll = Poll {
        max_messages: params.number("MaxNumberOfMessages", 1..=10)?.unwrap_or(1) as usize,
        duration_ms: 1000 * visibility.unwrap_or_else(|| settings::number(&queue, "VisibilityTimeout")),
        wait_ms: 1000 * wait.unwrap_or_else(|| settings::number(&queue, "ReceiveMessageWaitTimeSeconds")),
        attempt: if is_fifo(&queue) { read_id(params, "ReceiveRequestAttemptId")? } else { None },
    };
    let system_attributes = [params.texts("AttributeNames")?, params.texts("MessageSystemAttributeNames")?].concat();
    let view = View { context, queue: &queue, system_attributes, attributes: params.texts("MessageAttributeNames")? };
    let leased = context.queues.lease(&context.queues.find_readable(&queue.name)?, poll).await?;
    Ok([("Messages", leased.iter().map(|leased| view.describe(leased)).collect::<Value>())].into_iter().collect())
}

impl View<'_> {
    fn describe(&self, leased: &Leased) -> Value {
        let message = &leased.message;
        let mut attributes = if self.attributes.is_empty() { Attributes::new() } else { attributes_of(message) };
        attributes.retain(|name, _| self.attributes.iter().any(|pattern| matches(pattern, name)));
        let body = as_text(message.body()).map(str::to_owned).unwrap_or_else(|| {
            attributes.insert(ENCODING, Attribute { data_type: "String".into(), value: b"base64".into() });
            STANDARD.encode(message.body())
        });
        json!({
            "MessageId": self.id_of(leased),
            "ReceiptHandle": handle::encode(self.queue.id, leased.receipt),
            "MD5OfBody": md5(body.as_bytes()),
            "Body": body,
            "Attributes": (!self.system_attributes.is_empty()).then(|| self.system_attributes_of(leased)),
            "MD5OfMessageAttributes": checksum(&attributes),
            "MessageAttributes": attributes.iter().map(|(name, attribute)| (*name, attribute.to_json())).collect::<Value>(),
        })
    }

    fn id_of(&self, Leased { receipt, message, .. }: &Leased) -> Uuid {
        match message.id() {
            // The copies of a notification may meet in one dead-letter queue, so each has an id of its own.
            Some(id) if message.header(TOPIC_HEADER).is_some() => {
                uuid_of(&format!("{id} {}", History::of(message).first_source.unwrap_or(&self.queue.name.name)))
            }
            Some(id) => id,
            None => uuid_of(&format!("{} {} {}", self.queue.id.0, receipt.offset, message.timestamp_ms())),
        }
    }

    fn system_attributes_of(&self, leased: &Leased) -> Value {
        let message = &leased.message;
        let history = History::of(message);
        let is_fifo = is_fifo(self.queue);
        let header = |name| message.header(name).and_then(as_text).map(str::to_owned);
        let deduplication_id = header(DEDUPLICATION_HEADER).filter(|_| history.source.is_none());
        let group = match message.key() {
            [] => is_fifo.then(|| "-".to_owned()),
            key => Some(as_text(key).map_or_else(|| STANDARD.encode(key), str::to_owned)),
        };
        let all = [
            ("SenderId", Some(header(SENDER_HEADER).unwrap_or_else(|| ACCOUNT.to_owned()))),
            ("SentTimestamp", Some(if is_fifo { message.timestamp_ms() } else { history.sent_ms }.to_string())),
            ("ApproximateFirstReceiveTimestamp", Some(leased.first_leased_ms.to_string())),
            ("ApproximateReceiveCount", Some(history.deliveries.saturating_add(leased.deliveries).to_string())),
            (TRACE, header(TRACE_HEADER)),
            ("MessageGroupId", group),
            (
                "MessageDeduplicationId",
                is_fifo.then(|| deduplication_id.unwrap_or_else(|| self.id_of(leased).to_string())),
            ),
            ("SequenceNumber", is_fifo.then(|| sequence_number(leased.receipt.offset))),
            ("DeadLetterQueueSourceArn", history.source.map(|name| self.context.site.arn("sqs", name))),
        ];
        all.into_iter()
            .filter(|(name, _)| self.system_attributes.iter().any(|pattern| matches(pattern, name)))
            .collect()
    }
}

fn matches(pattern: &str, name: &str) -> bool {
    ["All", "*", name].contains(&pattern) || pattern.strip_suffix(".*").is_some_and(|prefix| name.starts_with(prefix))
}
