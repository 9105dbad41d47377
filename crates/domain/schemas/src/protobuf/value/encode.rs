//! Encodes JSON values as Protobuf messages.

use std::collections::{BTreeMap, BTreeSet};

use prost_reflect::prost::Message;
use prost_reflect::prost::encoding::{WireType, encode_key, encode_varint};
use prost_reflect::{DynamicMessage, ExtensionDescriptor, FieldDescriptor, Kind, MessageDescriptor};

use super::{Form, MAX_DEPTH, any_type, is_under_value, scalar};
use crate::json::Json;
use crate::mismatch::Mismatch;

type Result<T> = std::result::Result<T, Mismatch>;

/// The number of decimal places that a `Timestamp` or a `Duration` can hold.
const NANOSECOND_PLACES: usize = 9;

pub(in crate::protobuf) fn encode(kind: &MessageDescriptor, value: &Json) -> std::result::Result<Vec<u8>, String> {
    message(kind, value, MAX_DEPTH).map_err(|mismatch| mismatch.to_string())
}

/// A field or an extension.
struct Field {
    number: u32,
    kind: Kind,
    label: Label,
    is_group: bool,
}

#[derive(Clone, Copy, PartialEq)]
enum Label {
    /// A single value, which is omitted if it is the default.
    Implicit,
    /// A single value, which is always written.
    Explicit,
    Repeated,
    Packed,
    Map,
}

impl From<&FieldDescriptor> for Field {
    fn from(field: &FieldDescriptor) -> Self {
        let label = match field {
            _ if field.is_map() => Label::Map,
            _ if field.is_list() && field.is_packed() => Label::Packed,
            _ if field.is_list() => Label::Repeated,
            _ if field.supports_presence() => Label::Explicit,
            _ => Label::Implicit,
        };
        Field { number: field.number(), kind: field.kind(), label, is_group: field.is_group() }
    }
}

impl From<&ExtensionDescriptor> for Field {
    fn from(field: &ExtensionDescriptor) -> Self {
        let label = match field {
            _ if field.is_list() && field.is_packed() => Label::Packed,
            _ if field.is_list() => Label::Repeated,
            _ => Label::Explicit,
        };
        Field { number: field.number(), kind: field.kind(), label, is_group: field.is_group() }
    }
}

/// Encodes a message that may contain `depth` more levels of messages.
fn message(kind: &MessageDescriptor, value: &Json, depth: usize) -> Result<Vec<u8>> {
    let number = match (Form::of(kind), value) {
        (Form::Object, Json::Object(given)) => return object(kind, given.iter(), depth),
        (Form::Any, Json::Object(given)) if given.is_empty() => return Ok(Vec::new()),
        (Form::Any, Json::Object(_)) => return any(kind, value, depth),
        (Form::Text, Json::String(given)) => return text(kind, given),
        (Form::Unwrapped, _) | (Form::Value, Json::Null) => 1,
        (Form::Value, Json::Number(_)) => 2,
        (Form::Value, Json::String(_)) => 3,
        (Form::Value, Json::Bool(_)) => 4,
        (Form::Value, Json::Object(_)) => 5,
        (Form::Value, Json::Array(_)) => 6,
        (Form::Text, _) => return Err(Mismatch::expected("a string", value)),
        (Form::Object | Form::Any, _) => return Err(Mismatch::expected("an object", value)),
    };
    let field = kind.get_field(number).ok_or("has a type that differs from Google's definition")?;
    let mut out = Vec::new();
    Field::from(&field).write(value, depth, &mut out)?;
    Ok(out)
}

fn object<'a>(
    kind: &MessageDescriptor,
    given: impl Iterator<Item = &'a (String, Json)>,
    depth: usize,
) -> Result<Vec<u8>> {
    let (mut by_number, mut oneofs) = (BTreeMap::new(), BTreeSet::new());
    for (name, value) in given {
        let own = kind.get_field_by_json_name(name).or_else(|| kind.get_field_by_name(name));
        let field =
            own.as_ref().map(Field::from).or_else(|| kind.get_extension_by_json_name(name).as_ref().map(Field::from));
        let field = field.ok_or_else(|| Mismatch::unknown_field(kind.full_name(), name))?;
        if *value == Json::Null && !field.holds_null() {
            continue;
        }
        if let Some(oneof) = own.and_then(|own| own.containing_oneof())
            && !oneofs.insert(oneof.name().to_owned())
        {
            return Err(format!("has several fields of the oneof {}", oneof.name()).into());
        }
        if by_number.insert(field.number, (name, field, value)).is_some() {
            return Err(format!("has the field {name} twice, under different names").into());
        }
    }
    if let Some(field) = kind.fields().find(|field| field.is_required() && !by_number.contains_key(&field.number())) {
        return Err(Mismatch::from("is missing, and is required").in_field(field.name()));
    }
    let mut out = Vec::new();
    for (name, field, value) in by_number.into_values() {
        field.write(value, depth, &mut out).map_err(|error| error.in_field(name))?;
    }
    Ok(out)
}

fn any(kind: &MessageDescriptor, value: &Json, depth: usize) -> Result<Vec<u8>> {
    let url = value.get("@type").and_then(Json::as_str).ok_or("needs an @type such as \"type.googleapis.com/Name\"")?;
    let contained = any_type(kind, url).ok_or_else(|| format!("has the type {url}, which is not in the schema"))?;
    let content = if is_under_value(&contained) {
        let content = value.get("value").filter(|_| value.fields().len() == 2);
        message(&contained, content.ok_or("must have the keys @type and value")?, deeper(depth)?)?
    } else {
        object(&contained, value.fields().iter().filter(|(name, _)| name != "@type"), deeper(depth)?)?
    };
    Ok(prost_reflect::prost_types::Any { type_url: url.to_owned(), value: content }.encode_to_vec())
}

fn text(kind: &MessageDescriptor, text: &str) -> Result<Vec<u8>> {
    let fraction = text.split_once('.').unwrap_or_default().1;
    if fraction.bytes().take_while(u8::is_ascii_digit).skip(NANOSECOND_PLACES).any(|digit| digit != b'0') {
        return Err(format!("has more than {NANOSECOND_PLACES} decimal places").into());
    }
    // `prost-reflect` would store the second before it.
    if kind.name() == "Timestamp" && text.split(':').nth(2).is_some_and(|seconds| seconds.starts_with("60")) {
        return Err("is a leap second, which a Timestamp can't hold".into());
    }
    let parsed = DynamicMessage::deserialize(kind.clone(), serde_json::Value::from(text));
    Ok(parsed.map_err(|error| format!("is not a valid {}: {error}", kind.name()))?.encode_to_vec())
}

fn deeper(depth: usize) -> Result<usize> {
    depth.checked_sub(1).ok_or_else(|| format!("is nested more than {MAX_DEPTH} levels deep").into())
}

impl Field {
    /// Returns true if `null` is a value of this field. Otherwise `null` means that the field is absent.
    fn holds_null(&self) -> bool {
        matches!(self.label, Label::Implicit | Label::Explicit)
            && match &self.kind {
                Kind::Message(kind) => Form::of(kind) == Form::Value,
                Kind::Enum(kind) => kind.full_name() == "google.protobuf.NullValue",
                _ => false,
            }
    }

    fn write(&self, value: &Json, depth: usize, out: &mut Vec<u8>) -> Result<()> {
        match (self.label, value, &self.kind) {
            (Label::Explicit, ..) => self.frame(self.kind.wire_type(), &self.content(value, depth)?, out),
            (Label::Implicit, ..) => {
                let (content, wire_type) = (self.content(value, depth)?, self.kind.wire_type());
                let is_zero = wire_type != WireType::LengthDelimited && content.iter().all(|byte| *byte == 0);
                if !is_zero && !content.is_empty() {
                    self.frame(wire_type, &content, out);
                }
            }
            (Label::Repeated | Label::Packed, Json::Array(items), _) => self.write_list(items, depth, out)?,
            (Label::Map, Json::Object(entries), Kind::Message(kind)) => self.write_map(kind, entries, depth, out)?,
            (Label::Map, ..) => return Err(Mismatch::expected("an object", value)),
            (Label::Repeated | Label::Packed, ..) => return Err(Mismatch::expected("an array", value)),
        }
        Ok(())
    }

    fn write_list(&self, items: &[Json], depth: usize, out: &mut Vec<u8>) -> Result<()> {
        let mut packed = Vec::new();
        for (index, item) in items.iter().enumerate() {
            let content = self.content(item, depth).map_err(|error| error.in_item(index))?;
            match self.label {
                Label::Packed => packed.extend(content),
                _ => self.frame(self.kind.wire_type(), &content, out),
            }
        }
        if !packed.is_empty() {
            self.frame(WireType::LengthDelimited, &packed, out);
        }
        Ok(())
    }

    fn write_map(
        &self,
        kind: &MessageDescriptor,
        entries: &[(String, Json)],
        depth: usize,
        out: &mut Vec<u8>,
    ) -> Result<()> {
        let part = |number| kind.get_field(number).map(|field| Field { label: Label::Explicit, ..Field::from(&field) });
        let (key_field, value_field) = part(1).zip(part(2)).ok_or("has a map type without a key or a value")?;
        let mut keys = BTreeSet::new();
        for (name, value) in entries {
            let key = name.parse().ok().filter(|_| key_field.kind == Kind::Bool);
            let (key, depth, mut entry) =
                (key.map_or_else(|| name.as_str().into(), Json::Bool), deeper(depth)?, Vec::new());
            key_field.write(&key, depth, &mut entry).map_err(|error| error.in_field("key"))?;
            if !keys.insert(entry.clone()) {
                return Err(format!("has the key {name} twice, in different spellings").into());
            }
            value_field.write(value, depth, &mut entry).map_err(|error| error.in_field(name))?;
            self.frame(WireType::LengthDelimited, &entry, out);
        }
        Ok(())
    }

    /// Returns the bytes of one value, without a tag or a length.
    fn content(&self, value: &Json, depth: usize) -> Result<Vec<u8>> {
        match &self.kind {
            Kind::Message(kind) => message(kind, value, deeper(depth)?),
            kind => scalar::encode(kind, value),
        }
    }

    fn frame(&self, wire_type: WireType, content: &[u8], out: &mut Vec<u8>) {
        let wire_type = if self.is_group { WireType::StartGroup } else { wire_type };
        encode_key(self.number, wire_type, out);
        if wire_type == WireType::LengthDelimited {
            encode_varint(content.len() as u64, out);
        }
        out.extend_from_slice(content);
        if self.is_group {
            encode_key(self.number, WireType::EndGroup, out);
        }
    }
}
