//! Decodes Protobuf messages to JSON.

use base64::Engine;
use base64::engine::general_purpose::STANDARD as BASE64;
use prost_reflect::{DynamicMessage, Kind, MapKey, MessageDescriptor, ReflectMessage, Value};

use super::{Form, MAX_DEPTH, any_type, is_under_value};
use crate::json::Json;
use crate::numeric::{self, Float};

type Result<T> = std::result::Result<T, String>;

/// The maximum number of fields in all messages of one record. Two bytes can encode a message with any number of
/// fields that have their default values.
const MAX_FIELDS: usize = 1_000_000;

const NOT_GOOGLES_TYPE: &str = "a well-known type differs from Google's definition";

pub(in crate::protobuf) fn decode(kind: MessageDescriptor, bytes: &[u8]) -> Result<Json> {
    Decoder { remaining_fields: MAX_FIELDS }.bytes(kind, bytes, MAX_DEPTH)
}

struct Decoder {
    remaining_fields: usize,
}

impl Decoder {
    fn bytes(&mut self, kind: MessageDescriptor, bytes: &[u8], depth: usize) -> Result<Json> {
        self.message(&DynamicMessage::decode(kind, bytes).map_err(|error| error.to_string())?, depth)
    }

    /// Converts a message that may contain `depth` more levels of messages.
    fn message(&mut self, message: &DynamicMessage, depth: usize) -> Result<Json> {
        let kind = message.descriptor();
        match Form::of(&kind) {
            Form::Object => self.object(message, depth),
            Form::Unwrapped => {
                let field = kind.get_field(1).ok_or(NOT_GOOGLES_TYPE)?;
                self.value(&message.get_field(&field), &field.kind(), depth)
            }
            Form::Text => serde_json::to_value(message)
                .and_then(serde_json::from_value::<String>)
                .map(Json::String)
                .map_err(|error| error.to_string()),
            Form::Value => match message.fields().next() {
                Some((_, Value::F64(number))) if !number.is_finite() => Err(format!("a JSON value is {number}")),
                Some((field, value)) => self.value(value, &field.kind(), depth),
                None => Ok(Json::Null),
            },
            Form::Any => self.any(message, depth),
        }
    }

    fn object(&mut self, message: &DynamicMessage, depth: usize) -> Result<Json> {
        let (kind, mut fields) = (message.descriptor(), Vec::new());
        let remaining = self.remaining_fields.checked_sub(kind.fields().len());
        self.remaining_fields = remaining.ok_or("the value has too many parts")?;
        for field in kind.fields().filter(|field| !field.supports_presence() || message.has_field(field)) {
            fields.push((field.name().to_owned(), self.value(&message.get_field(&field), &field.kind(), depth)?));
        }
        for (extension, value) in message.extensions() {
            fields.push((extension.json_name().to_owned(), self.value(value, &extension.kind(), depth)?));
        }
        Ok(Json::Object(fields))
    }

    fn any(&mut self, any: &DynamicMessage, depth: usize) -> Result<Json> {
        let (url, content) = any.get_field_by_number(1).zip(any.get_field_by_number(2)).ok_or(NOT_GOOGLES_TYPE)?;
        let (url, content) = url.as_str().zip(content.as_bytes()).ok_or(NOT_GOOGLES_TYPE)?;
        if url.is_empty() && content.is_empty() {
            return Ok(Json::Object(Vec::new()));
        }
        let kind = any_type(&any.descriptor(), url).ok_or_else(|| format!("the type {url} is not in the schema"))?;
        let mut fields = vec![("@type".to_owned(), Json::from(url))];
        match self.bytes(kind.clone(), content, deeper(depth)?)? {
            Json::Object(own) if !is_under_value(&kind) => fields.extend(own),
            value => fields.push(("value".to_owned(), value)),
        }
        Ok(Json::Object(fields))
    }

    fn value(&mut self, value: &Value, kind: &Kind, depth: usize) -> Result<Json> {
        match (value, kind) {
            (Value::Message(message), _) => self.message(message, deeper(depth)?),
            (Value::List(items), _) => {
                items.iter().map(|item| self.value(item, kind, depth)).collect::<Result<_>>().map(Json::Array)
            }
            (Value::Map(entries), Kind::Message(entry)) => {
                let (kind, mut fields) = (entry.map_entry_value_field().kind(), Vec::new());
                let mut entries: Vec<_> = entries.iter().collect();
                entries.sort_by_key(|(key, _)| *key);
                for (key, value) in entries {
                    fields.push((key_text(key), self.value(value, &kind, deeper(depth)?)?));
                }
                Ok(Json::Object(fields))
            }
            _ => Ok(scalar(value, kind)),
        }
    }
}

fn scalar(value: &Value, kind: &Kind) -> Json {
    match value {
        Value::Bool(value) => Json::Bool(*value),
        Value::I32(value) => Json::from(i64::from(*value)),
        Value::I64(value) => Json::from(*value),
        Value::U32(value) => Json::from(i64::from(*value)),
        Value::U64(value) => Json::Number((*value).into()),
        Value::F32(value) => float(*value),
        Value::F64(value) => float(*value),
        Value::String(text) => Json::from(text.as_str()),
        Value::Bytes(bytes) => Json::String(BASE64.encode(bytes)),
        Value::EnumNumber(number) => match kind.as_enum().and_then(|kind| kind.get_value(*number)) {
            Some(value) if value.full_name() == "google.protobuf.NULL_VALUE" => Json::Null,
            Some(value) => Json::from(value.name()),
            None => Json::from(i64::from(*number)),
        },
        Value::Message(_) | Value::List(_) | Value::Map(_) => Json::Null,
    }
}

fn float<F: Float>(value: F) -> Json {
    let non_finite = || Json::from(value.into().to_string().replace("inf", "Infinity"));
    numeric::shortest(value).map_or_else(non_finite, Json::Number)
}

fn key_text(key: &MapKey) -> String {
    match key {
        MapKey::String(text) => text.clone(),
        other => scalar(&other.clone().into(), &Kind::Bool).to_string(),
    }
}

fn deeper(depth: usize) -> Result<usize> {
    depth.checked_sub(1).ok_or_else(|| format!("the value is nested more than {MAX_DEPTH} levels deep"))
}
