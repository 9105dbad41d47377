//! Converts between AMQP's messages and Kafka's records.
//!
//! The body is the record's value. Kafka's clients get the message's headers and main properties as text. AMQP's clients
//! get the properties byte for byte from one more header, since text would lose their types. The names of these headers
//! are stored, so they can't change.

use std::borrow::Cow;
use std::sync::Arc;

use push_queue::{
    DEDUPLICATION_HEADER, DUE_HEADER, END_HEADER, ID_HEADER, Message, POLICY_TTL_HEADER, PRIORITY_HEADER, TTL_HEADER,
};

use crate::properties::{Properties, Property};
use crate::table::{Fields, Table, TableBuilder, Value};

/// The maximum size of the properties of a delivered message, which must fit into a frame of 128 KiB.
const MAX_PROPERTY_BYTES: usize = (128 << 10) - 20;

const EXCHANGE: &[u8] = b"amqp.exchange";
const ROUTING_KEY: &[u8] = b"amqp.routing-key";
const PROPERTIES: &[u8] = b"amqp.properties";

/// A routing key from the header `BCC`, which consumers must not see. There is one for each key.
const BLIND_KEY: &[u8] = b"amqp.bcc";

/// Marks a message whose `x-death` header comes from the broker.
pub(crate) const DEAD_LETTER: &[u8] = b"amqp.dead-letter";

/// The headers of a dead letter with the timestamp of the original, and with the number of its failed deliveries.
pub(crate) const SENT_HEADER: &[u8] = b"queue.sent.ms";
pub(crate) const DELIVERIES_HEADER: &[u8] = b"queue.deliveries";

/// The properties that Kafka's clients can read and write as headers.
const TEXT_PROPERTIES: [(Property, &[u8]); 7] = [
    (Property::ContentType, b"amqp.content-type"),
    (Property::ContentEncoding, b"amqp.content-encoding"),
    (Property::CorrelationId, b"amqp.correlation-id"),
    (Property::ReplyTo, b"amqp.reply-to"),
    (Property::MessageId, b"amqp.message-id"),
    (Property::Type, b"amqp.type"),
    (Property::AppId, b"amqp.app-id"),
];

/// The header in which AMQP's clients get the key of a record.
pub(crate) const KEY_HEADER: &str = "x-kafka-key";

/// The header with the number of a record's headers that did not fit into a frame.
pub(crate) const OMITTED_HEADER: &str = "x-omitted-headers";

/// The part of a frame that is kept for other properties than the headers, and the size of a header without content.
const RESERVED_BYTES: usize = 4096;
const FIELD_BYTES: usize = 6;

const PERSISTENT: u8 = 2;

/// The exchange and the routing key with which a message was published.
#[derive(Clone, Copy)]
pub struct Route<'a> {
    /// The exchange's name.
    pub exchange: &'a str,
    /// The routing key.
    pub key: &'a str,
}

/// A message in AMQP's terms, ready to be stored.
#[derive(Clone, Copy)]
pub struct Content<'a> {
    /// The exchange and the routing key.
    pub route: Route<'a>,
    /// The routing keys from the header `BCC`.
    pub blind_keys: &'a [Arc<str>],
    /// The properties, without that header.
    pub properties: Properties<'a>,
    /// The body.
    pub body: &'a [u8],
    /// True if the header `x-death` comes from the broker.
    pub is_dead_letter: bool,
}

impl<'a> Content<'a> {
    /// Returns all routing keys.
    pub fn keys(self) -> impl Iterator<Item = &'a str> {
        let visible = [self.route.key].into_iter().chain(keys_in(self.properties.headers(), "CC"));
        visible.chain(self.blind_keys.iter().map(Arc::as_ref))
    }

    /// Returns the message to store. `delay_ms` replaces its expiration in the queue of a delayed exchange.
    pub fn to_message(self, now_ms: i64, delay_ms: Option<i64>) -> Message {
        let properties = &self.properties;
        let mut headers: Vec<(&[u8], Cow<'_, [u8]>)> = Vec::with_capacity(8);
        let own = properties.headers().filter(|field| !is_reserved(field.name));
        headers.extend(own.map(|field| (field.name, to_text(field.value))));
        headers.extend(
            [(EXCHANGE, self.route.exchange), (ROUTING_KEY, self.route.key)]
                .map(|(name, text)| (name, text.as_bytes().into())),
        );
        headers.extend(self.blind_keys.iter().map(|key| (BLIND_KEY, key.as_bytes().into())));
        headers.extend(TEXT_PROPERTIES.iter().filter_map(|(it, name)| Some((*name, properties.get(*it)?.into()))));
        let number = |number: i64| Cow::Owned(number.to_string().into_bytes());
        let priority = properties.get(Property::Priority).map(|priority| i64::from(priority[0]));
        headers.extend(priority.filter(|priority| *priority > 0).map(|priority| (PRIORITY_HEADER, number(priority))));
        let ttl = delay_ms.map(number).or(properties.get(Property::Expiration).map(Cow::Borrowed));
        headers.extend(ttl.map(|ttl| (TTL_HEADER, ttl)));
        headers.extend(self.is_dead_letter.then_some((DEAD_LETTER, Cow::Borrowed(&b"true"[..]))));
        headers.push((PROPERTIES, properties.encode().into()));
        Message::new(now_ms, &[], self.body, headers.iter().map(|(name, value)| (*name, &**value)))
    }
}

/// A stored message in AMQP's terms.
pub struct Stored<'a> {
    message: &'a Message,
    /// The exchange and the routing key.
    pub route: Route<'a>,
    /// The encoded properties, which are valid.
    pub encoded: Cow<'a, [u8]>,
}

impl<'a> Stored<'a> {
    /// Reads a message of a queue. A record from a Kafka client looks as if it was published to the default exchange.
    pub fn read(message: &'a Message, queue: &'a str) -> Self {
        let (mut route, mut encoded) = (Route { exchange: "", key: queue }, None);
        for (name, value) in message.headers() {
            match name {
                EXCHANGE => route.exchange = std::str::from_utf8(value).unwrap_or_default(),
                ROUTING_KEY => route.key = std::str::from_utf8(value).unwrap_or_default(),
                PROPERTIES => encoded = Some(value),
                _ => {}
            }
        }
        // Kafka's clients can write any header, so it is checked.
        let encoded =
            encoded.filter(|encoded| encoded.len() <= MAX_PROPERTY_BYTES && Properties::decode(encoded).is_ok());
        Stored { message, route, encoded: encoded.map_or_else(|| properties_of_record(message).into(), Cow::Borrowed) }
    }

    /// Returns the properties.
    pub fn properties(&self) -> Properties<'_> {
        Properties::decode(&self.encoded).unwrap_or_default()
    }

    /// Sets one header.
    pub fn set_header(&mut self, name: &str, value: Value<'_>) {
        let mut properties = self.properties();
        let headers = without(properties.headers(), |other| other == name.as_bytes()).put(name, value).build();
        properties.set_headers(headers.fields());
        self.encoded = properties.encode().into();
    }

    pub(crate) fn blind_keys(&self) -> Vec<Arc<str>> {
        let keys = self.message.headers().filter(|(name, _)| *name == BLIND_KEY);
        keys.filter_map(|(_, key)| std::str::from_utf8(key).ok().map(Arc::from)).collect()
    }

    pub(crate) fn is_dead_letter(&self) -> bool {
        self.message.header(DEAD_LETTER).is_some()
    }
}

/// Returns true for the headers that only AMQP's consumers need: the encoded properties, and the keys that they must not see.
pub fn is_encoded_header(name: &[u8]) -> bool {
    name == PROPERTIES || name == BLIND_KEY
}

/// Returns the headers with their types, if an AMQP client has sent the message.
pub fn typed_headers(message: &Message) -> Fields<'_> {
    message.header(PROPERTIES).and_then(|encoded| Properties::decode(encoded).ok()).unwrap_or_default().headers()
}

/// Returns true if a broker has built the message, and so has set its timestamp.
pub fn is_from_broker(message: &Message) -> bool {
    message.headers().any(|(name, _)| [PROPERTIES, ID_HEADER, END_HEADER].contains(&name))
}

/// Returns a builder with all headers except some.
pub fn without(headers: Fields<'_>, is_removed: impl Fn(&[u8]) -> bool) -> TableBuilder {
    headers.filter(|field| !is_removed(field.name)).fold(TableBuilder::default(), TableBuilder::copy)
}

/// Returns the routing keys in the header `CC` or `BCC`.
pub fn keys_in<'a>(headers: Fields<'a>, name: &str) -> impl Iterator<Item = &'a str> + use<'a> {
    let keys = headers.get(name).and_then(|value| if let Value::Array(keys) = value { Some(keys) } else { None });
    keys.into_iter().flatten().filter_map(Value::as_str)
}

/// Returns true for the headers of records that the broker interprets.
pub(crate) fn is_reserved(name: &[u8]) -> bool {
    let of_queues = [
        PRIORITY_HEADER,
        TTL_HEADER,
        POLICY_TTL_HEADER,
        DUE_HEADER,
        END_HEADER,
        ID_HEADER,
        DEDUPLICATION_HEADER,
        SENT_HEADER,
        DELIVERIES_HEADER,
    ];
    name.starts_with(b"amqp.") || of_queues.contains(&name)
}

fn properties_of_record(message: &Message) -> Vec<u8> {
    let typed = |bytes| if std::str::from_utf8(bytes).is_ok() { Value::Text(bytes) } else { Value::Binary(bytes) };
    let key = Some((KEY_HEADER.as_bytes(), message.key())).filter(|(_, key)| !key.is_empty());
    let headers = message.headers().filter(|(name, _)| !is_reserved(name)).chain(key);
    let mut table = TableBuilder::default();
    let mut free_bytes = MAX_PROPERTY_BYTES - RESERVED_BYTES;
    let mut omitted = 0;
    for (name, value) in headers {
        match free_bytes.checked_sub(FIELD_BYTES + name.len() + value.len()) {
            Some(remaining) => (table, free_bytes) = (table.put(name, typed(value)), remaining),
            None => omitted += 1,
        }
    }
    let headers: Table = if omitted > 0 { table.put(OMITTED_HEADER, Value::Int(omitted)) } else { table }.build();
    let seconds = (message.timestamp_ms().max(0) / 1000).to_be_bytes();
    let priority = message.header(PRIORITY_HEADER).and_then(|text| std::str::from_utf8(text).ok()?.parse::<u8>().ok());
    let mut properties = Properties::default();
    properties.set_headers(headers.fields());
    properties.set(Property::DeliveryMode, Some(&[PERSISTENT]));
    properties.set(Property::Timestamp, Some(&seconds));
    properties.set(Property::Priority, priority.as_ref().map(std::slice::from_ref));
    TEXT_PROPERTIES.into_iter().for_each(|(property, name)| properties.set(property, message.header(name)));
    properties.set(Property::MessageId, properties.get(Property::MessageId).or(message.header(ID_HEADER)));
    properties.encode()
}

/// Returns strings and bytes as they are, and other values as JSON.
pub fn to_text(value: Value<'_>) -> Cow<'_, [u8]> {
    match value {
        Value::Text(bytes) | Value::Binary(bytes) => bytes.into(),
        Value::Void => Cow::default(),
        other => to_json(other).into_bytes().into(),
    }
}

/// Returns a value as JSON. Bytes that are not UTF-8 are replaced.
pub fn to_json(value: Value<'_>) -> String {
    let quoted = |bytes| serde_json::Value::from(String::from_utf8_lossy(bytes)).to_string();
    match value {
        Value::Void => "null".to_owned(),
        Value::Bool(value) => value.to_string(),
        Value::Int(value) => value.to_string(),
        Value::Float(value) => serde_json::Value::from(value).to_string(),
        Value::Decimal(places @ 11.., digits) => format!("{digits}e-{places}"),
        Value::Decimal(places, digits) => {
            let (sign, places) = (if digits < 0 { "-" } else { "" }, usize::from(places));
            let digits = format!("{:0width$}", digits.unsigned_abs(), width = places + 1);
            let (whole, fraction) = digits.split_at(digits.len() - places);
            format!("{sign}{whole}{}{fraction}", if places > 0 { "." } else { "" })
        }
        Value::Timestamp(seconds) => seconds.to_string(),
        Value::Text(bytes) | Value::Binary(bytes) => quoted(bytes),
        Value::Array(values) => format!("[{}]", values.map(to_json).collect::<Vec<_>>().join(",")),
        Value::Table(fields) => {
            let fields = fields.map(|field| format!("{}:{}", quoted(field.name), to_json(field.value)));
            format!("{{{}}}", fields.collect::<Vec<_>>().join(","))
        }
    }
}
