//! A schema in any of the three formats.

use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};

use crate::avro::Avro;
use crate::difference::Difference;
use crate::json::Json;
use crate::json_schema::JsonSchema;
use crate::protobuf::Protobuf;

/// The format of a schema.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "UPPERCASE")]
pub enum Format {
    /// Apache Avro.
    #[default]
    Avro,
    /// JSON Schema.
    Json,
    /// Protocol Buffers.
    Protobuf,
}

impl Format {
    /// All formats.
    pub const ALL: [Format; 3] = [Format::Json, Format::Protobuf, Format::Avro];

    /// The name in the registry's API.
    pub fn name(self) -> &'static str {
        match self {
            Format::Avro => "AVRO",
            Format::Json => "JSON",
            Format::Protobuf => "PROTOBUF",
        }
    }

    /// Returns the format with this name.
    pub fn parse(name: &str) -> Option<Format> {
        Format::ALL.into_iter().find(|format| format.name().eq_ignore_ascii_case(name))
    }
}

impl fmt::Display for Format {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

/// A reference to another schema.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Reference {
    /// The name that the referencing schema uses: an Avro type name, a Protobuf import path, or the URL in a `$ref`.
    pub name: String,
    /// The subject of the referenced schema.
    pub subject: String,
    /// The version within that subject. -1 means the latest.
    pub version: i32,
}

impl FromStr for Reference {
    type Err = &'static str;

    /// Parses `NAME=SUBJECT:VERSION`.
    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let parts = text.split_once('=').and_then(|(name, target)| Some((name, target.rsplit_once(':')?)));
        let reference = parts.and_then(|(name, (subject, version))| {
            Some(Reference { name: name.to_owned(), subject: subject.to_owned(), version: version.parse().ok()? })
        });
        reference.ok_or("use NAME=SUBJECT:VERSION, such as other.proto=other:1")
    }
}

/// A parsed schema, together with the schemas that it references.
#[derive(Clone, Debug)]
pub struct Schema(pub(crate) Parsed);

#[derive(Clone, Debug)]
pub(crate) enum Parsed {
    Avro(Avro),
    Json(JsonSchema),
    Protobuf(Protobuf),
}

impl Schema {
    /// Parses a schema. `references` holds the names and texts of all its direct and transitive references, in
    /// dependency order. With `is_new`, the defaults of Avro fields must match their types. Schemas that are already
    /// registered may violate this, so they are parsed without it.
    ///
    /// # Errors
    /// Returns a message if the schema is invalid.
    pub fn parse(format: Format, text: &str, references: &[(String, String)], is_new: bool) -> Result<Schema, String> {
        let named: Vec<(&str, &str)> = references.iter().map(|(name, text)| (name.as_str(), text.as_str())).collect();
        Ok(Schema(match format {
            Format::Avro => {
                let texts: Vec<&str> = named.iter().map(|(_, text)| *text).collect();
                Parsed::Avro(Avro::parse(text, &texts, is_new)?)
            }
            Format::Json => Parsed::Json(JsonSchema::parse(text, &named, is_new)?),
            Format::Protobuf => Parsed::Protobuf(Protobuf::parse(text, &named)?),
        }))
    }

    /// Returns the text that a registry stores.
    pub fn canonical(&self) -> String {
        match &self.0 {
            Parsed::Avro(avro) => avro.canonical().with_canonical_numbers().to_string(),
            Parsed::Json(json) => json.canonical().with_canonical_numbers().to_string(),
            Parsed::Protobuf(protobuf) => protobuf.canonical(),
        }
    }

    /// Returns a normalized text, which is identical for schemas that differ only in whitespace, in comments, or in
    /// ordering that has no meaning.
    pub fn normalized(&self) -> String {
        match &self.0 {
            Parsed::Avro(avro) => avro.normalized().with_canonical_numbers().to_string(),
            Parsed::Json(json) => json.canonical().sorted().with_canonical_numbers().to_string(),
            Parsed::Protobuf(protobuf) => protobuf.normalized(),
        }
    }

    /// Returns the normalized text with the referenced types inlined. Only Avro supports this; other formats return
    /// `None`.
    pub(crate) fn complete(&self) -> Option<String> {
        match &self.0 {
            Parsed::Avro(avro) => Some(avro.complete().with_canonical_numbers().to_string()),
            Parsed::Json(_) | Parsed::Protobuf(_) => None,
        }
    }

    /// Returns the text in the format that a client requested. Falls back to the canonical text for an unknown format.
    pub fn in_form(&self, form: &str) -> String {
        match &self.0 {
            Parsed::Protobuf(protobuf) if form == "serialized" => protobuf.serialized(),
            _ => self.canonical(),
        }
    }

    /// Returns the reasons why this schema can't read data written with `writer`. Empty if they are compatible.
    pub fn unreadable(&self, writer: &Schema) -> Vec<Difference> {
        match (&self.0, &writer.0) {
            (Parsed::Avro(reader), Parsed::Avro(writer)) => reader.unreadable(writer),
            (Parsed::Json(reader), Parsed::Json(writer)) => reader.unreadable(writer),
            (Parsed::Protobuf(reader), Parsed::Protobuf(writer)) => reader.unreadable(writer),
            _ => vec![Difference::new("SCHEMA_TYPE_CHANGED", "", "the two schemas have different formats")],
        }
    }

    /// Decodes a value to JSON. `bytes` is the payload after the schema id.
    ///
    /// # Errors
    /// Returns a message if the bytes are not a valid value of this schema.
    pub fn decode(&self, bytes: &[u8]) -> Result<Json, String> {
        match &self.0 {
            Parsed::Avro(avro) => avro.decode(bytes),
            Parsed::Json(_) => serde_json::from_slice(bytes).map_err(|err| err.to_string()),
            Parsed::Protobuf(protobuf) => protobuf.decode(bytes),
        }
    }

    /// Encodes a value. The result is the payload that follows the schema id.
    ///
    /// # Errors
    /// Returns a message about the first part of the value that does not match the schema.
    pub fn encode(&self, value: &Json) -> Result<Vec<u8>, String> {
        match &self.0 {
            Parsed::Avro(avro) => avro.encode(value),
            Parsed::Json(json) => json.validate(value).map(|()| value.to_string().into_bytes()),
            Parsed::Protobuf(protobuf) => protobuf.encode(value),
        }
    }

    /// Returns a payload without fields for a Protobuf message type. [`encode_like`](Self::encode_like) keeps that type.
    ///
    /// # Errors
    /// Returns a message if the schema has no such type.
    pub fn empty_message(&self, name: &str) -> Result<Vec<u8>, String> {
        match &self.0 {
            Parsed::Protobuf(protobuf) => protobuf.index_of(name),
            _ => Err("only a Protobuf schema has message types".to_owned()),
        }
    }

    /// Encodes an edited copy of the payload `original`. A Protobuf value keeps its message type.
    ///
    /// # Errors
    /// Returns the errors of [`encode`](Self::encode).
    pub fn encode_like(&self, value: &Json, original: &[u8]) -> Result<Vec<u8>, String> {
        match &self.0 {
            Parsed::Protobuf(protobuf) => protobuf.encode_like(value, original),
            _ => self.encode(value),
        }
    }
}
