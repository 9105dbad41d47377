//! Writes a record as JSON.

use base64::Engine;
use base64::engine::general_purpose::STANDARD as BASE64;
use queue_api::{Message, Received};
use record::{Header, RecordView};
use serde::ser::{Serialize, SerializeMap, SerializeSeq, SerializeStruct, Serializer};

/// A record as a JSON object. Scripts and `tidelog produce --input json` read it, so its keys can't change.
pub struct RecordJson<'a> {
    /// The topic's name.
    pub topic: &'a str,
    /// The partition's index.
    pub partition: i32,
    /// The record.
    pub record: &'a RecordView<'a>,
}

impl Serialize for RecordJson<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut object = serializer.serialize_struct("Record", 7)?;
        object.serialize_field("topic", self.topic)?;
        object.serialize_field("partition", &self.partition)?;
        object.serialize_field("offset", &self.record.offset)?;
        object.serialize_field("timestamp", &self.record.timestamp)?;
        object.serialize_field("key", &self.record.key.map(JsonBytes))?;
        object.serialize_field("value", &self.record.value.map(JsonBytes))?;
        object.serialize_field("headers", &JsonHeaders(self.record))?;
        object.end()
    }
}

/// A received message as a JSON object. Its content has the same keys as a record's.
pub struct MessageJson<'a> {
    /// The queue's name.
    pub queue: &'a str,
    /// The message.
    pub received: &'a Received,
}

impl Serialize for MessageJson<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let Message { key, body, headers } = &self.received.message;
        let headers: Vec<_> =
            headers.iter().map(|(key, value)| JsonHeader(Header { key, value: Some(value) })).collect();
        let mut object = serializer.serialize_struct("Message", 5)?;
        object.serialize_field("queue", self.queue)?;
        object.serialize_field("attempt", &self.received.attempt)?;
        object.serialize_field("key", &(!key.is_empty()).then(|| JsonBytes(key)))?;
        object.serialize_field("value", &JsonBytes(body))?;
        object.serialize_field("headers", &headers)?;
        object.end()
    }
}

/// The headers as a list, because keys may repeat.
struct JsonHeaders<'a>(&'a RecordView<'a>);

impl Serialize for JsonHeaders<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut list = serializer.serialize_seq(Some(self.0.headers.len()))?;
        for header in self.0.headers {
            list.serialize_element(&JsonHeader(header))?;
        }
        list.end()
    }
}

struct JsonHeader<'a>(Header<'a>);

impl Serialize for JsonHeader<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut object = serializer.serialize_struct("Header", 2)?;
        object.serialize_field("key", &JsonBytes(self.0.key))?;
        object.serialize_field("value", &self.0.value.map(JsonBytes))?;
        object.end()
    }
}

/// Bytes as a JSON string, or as `{"base64": "..."}` if they are not valid UTF-8. So no byte is lost, and the two forms
/// cannot be confused.
struct JsonBytes<'a>(&'a [u8]);

impl Serialize for JsonBytes<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match std::str::from_utf8(self.0) {
            Ok(text) => serializer.serialize_str(text),
            Err(_) => {
                let mut object = serializer.serialize_map(Some(1))?;
                object.serialize_entry("base64", &BASE64.encode(self.0))?;
                object.end()
            }
        }
    }
}
