//! A record as the fields of a form, and back.
//!
//! A form can't carry every record: browsers change line ends, an empty field looks like a missing one, and encoding
//! a decoded value may give other bytes. So each field that the user has not edited is taken from the original record.

use admin::Encoded;
use http_common::Failure;
use schemas::{Json, Registry, Schema, Selector, Shown, payload};
use serde::Deserialize;

use super::content::{Content, hex, parse_hex};
use super::reader::TopicReader;
use super::reading::Reading;
use super::row::{Part, Row, RowHeader};

/// The formats of a key or a value. The format of a registered schema is `schema:VERSION:SUBJECT`, and that of a number
/// is the name of its [`Reading`].
pub(crate) const TEXT: &str = "text";
pub(crate) const HEX: &str = "hex";
pub(crate) const ORIGINAL_SCHEMA: &str = "original";
pub(crate) const SCHEMA_PREFIX: &str = "schema:";

/// The fields of the form that sends a record.
#[derive(Default, Deserialize)]
#[serde(default)]
pub(crate) struct Draft {
    pub(crate) partition: String,
    key: String,
    key_format: String,
    value: String,
    value_format: String,
    /// A header in each line: `name: value`.
    pub(crate) headers: String,
    /// Set for a record without a value.
    pub(crate) tombstone: Option<String>,
    /// The original record, as PARTITION:OFFSET, or as TOPIC:PARTITION:OFFSET if it is in another topic.
    pub(crate) like: String,
    /// The dead letter that this record replaces, as TOPIC:PARTITION:OFFSET.
    pub(crate) letter: String,
}

/// The record that a draft is a copy of.
pub(crate) struct Original {
    pub(crate) reader: TopicReader,
    pub(crate) row: Row,
}

impl Draft {
    /// Returns the fields for an unedited copy of a record. `readings` can make its key and its value numbers.
    pub(crate) fn of(row: &Row, readings: [Reading; 2]) -> Self {
        let [(key, key_format), (value, value_format)] = [Part::Key, Part::Value]
            .map(|part| number_of(row, part, readings[part as usize]).unwrap_or_else(|| field_of(row, part)));
        Draft {
            key,
            key_format: key_format.to_owned(),
            value,
            value_format: value_format.to_owned(),
            headers: row.headers.iter().map(|header| header_line(header) + "\n").collect(),
            tombstone: row.value.is_none().then(String::new),
            ..Draft::default()
        }
    }

    /// Restores line breaks, which browsers submit as CRLF. The key of a script stays as it is.
    pub(crate) fn normalize(&mut self, is_browser: bool) {
        self.value = self.value.replace("\r\n", "\n");
        if is_browser {
            self.key = self.key.replace("\r\n", "\n");
        }
    }

    /// Returns the text and the format of the key or the value.
    pub(crate) fn field(&self, part: Part) -> (&str, &str) {
        match part {
            Part::Key => (&self.key, &self.key_format),
            Part::Value => (&self.value, &self.value_format),
        }
    }

    /// Returns the bytes of the key or the value.
    pub(crate) fn bytes(
        &self,
        part: Part,
        original: Option<&Original>,
        registry: &Registry,
    ) -> Result<Option<Vec<u8>>, Failure> {
        let (text, format) = self.field(part);
        let stored = original.and_then(|it| it.row.raw(part));
        if part == Part::Value && self.tombstone.is_some() {
            return Ok(None);
        }
        if let Some((original, stored)) = original.zip(stored)
            && let (unedited, original_format) = field_of(&original.row, part)
            && (unedited, original_format) == (text.replace("\r\n", "\n"), format)
        {
            return Ok(Some(stored.bytes.clone()));
        }
        if part == Part::Key && text.is_empty() {
            return Ok(None);
        }
        let json = || Json::parse(text).map_err(|reason| format!("a schema needs JSON as input: {reason}"));
        let bytes = match (format, original) {
            ("" | TEXT, _) if stored.and_then(Content::text).is_some_and(uses_crlf) => {
                Ok(text.replace("\r\n", "\n").replace('\n', "\r\n").into())
            }
            ("" | TEXT, _) => Ok(text.into()),
            (HEX, _) => parse_hex(text).ok_or_else(|| "enter pairs of hex digits, such as 00 ff".to_owned()),
            _ if let Some(number) = Reading::number(format) => number.parse_number(text.trim()),
            (ORIGINAL_SCHEMA, Some(original)) => json().and_then(|json| original.encode(part, &json)),
            _ => json().and_then(|json| encode(registry, format, &json)),
        };
        bytes
            .map(Some)
            .map_err(|reason| Failure::Field(part.name(), format!("the {} can't be encoded: {reason}", part.name())))
    }

    /// Returns the headers. Each unedited line stands for the original's header.
    pub(crate) fn parse_headers(&self, original: Option<&Row>) -> Result<Vec<RowHeader>, Failure> {
        let mut unused: Vec<_> = original.iter().flat_map(|row| &row.headers).map(|it| (header_line(it), it)).collect();
        let mut headers = Vec::new();
        for line in self.headers.lines().filter(|line| !line.trim().is_empty()) {
            let invalid = |reason: &str| Failure::Field("headers", format!("the header '{line}' {reason}"));
            headers.push(match unused.iter().position(|(unedited, _)| unedited == line) {
                Some(index) => unused.remove(index).1.clone(),
                None => parse_header(line, original.is_some()).map_err(invalid)?,
            });
        }
        // The original's schema id would make consumers misread a key or a value in another format.
        for part in [Part::Key, Part::Value] {
            let (format, had_schema) = (self.field(part).1, original.is_some_and(|row| row.schema(part).is_some()));
            let is_null = if part == Part::Key { self.key.is_empty() } else { self.tombstone.is_some() };
            if !is_null && (format.starts_with(SCHEMA_PREFIX) || had_schema && format != ORIGINAL_SCHEMA) {
                headers.retain(|header| header.key.bytes != format!("__{}_schema_id", part.name()).as_bytes());
            }
        }
        Ok(headers)
    }
}

impl Original {
    /// Returns true if an edit would lose bytes that the form does not show: Protobuf fields that the schema lacks.
    pub(crate) fn has_hidden_data(&self, part: Part) -> bool {
        let shown = self.row.schema(part).filter(|it| it.format == "PROTOBUF").and(self.row.shown(part));
        let encoded = shown.and_then(|it| self.encode(part, &serde_json::from_slice(&it.bytes).ok()?).ok());
        encoded.zip(self.row.raw(part)).is_some_and(|(encoded, stored)| encoded.len() < stored.size)
    }

    fn encode(&self, part: Part, json: &Json) -> Result<Vec<u8>, String> {
        let raw = |part| self.row.raw(part).map(|content| &content.bytes[..]);
        let encoded = Encoded::find(raw(Part::Key), raw(Part::Value), self.row.headers.iter().map(RowHeader::borrowed));
        let encoded = encoded[part as usize].as_ref().ok_or("the original record has no schema")?;
        self.reader.decoder.encode_like(&self.reader.topic.name, encoded, json)
    }
}

/// Encodes a value with the registered schema that `format` selects.
fn encode(registry: &Registry, format: &str, json: &Json) -> Result<Vec<u8>, String> {
    let (id, schema) = schema_of(registry, format)?;
    Ok(payload::join(id, &schema.encode(json)?))
}

/// Returns the registered schema that a format selects, with its id.
pub(crate) fn schema_of(registry: &Registry, format: &str) -> Result<(i32, Schema), String> {
    let selected = format.strip_prefix(SCHEMA_PREFIX).and_then(|rest| rest.split_once(':'));
    let (version, subject) =
        selected.ok_or("the format must be text, hex, int32, int64, float, double or schema:VERSION:SUBJECT")?;
    let version = Selector::parse(version).and_then(|version| registry.version(subject, version, Shown::Live));
    version.and_then(|it| Ok((it.id, registry.parsed(it)?))).map_err(|error| error.message)
}

/// Returns the text and the format with which a form shows a record's key or value.
fn field_of(row: &Row, part: Part) -> (String, &'static str) {
    let Some(content) = row.shown(part) else { return (String::new(), "") };
    if row.schema(part).is_some() {
        let pretty =
            serde_json::from_slice::<Json>(&content.bytes).and_then(|json| serde_json::to_string_pretty(&json));
        return (pretty.unwrap_or_else(|_| String::from_utf8_lossy(&content.bytes).into_owned()), ORIGINAL_SCHEMA);
    }
    match content.text() {
        Some(text) => (text.replace("\r\n", "\n").replace('\r', "\n"), TEXT),
        None => (hex(&content.bytes), HEX),
    }
}

/// Returns a key or a value as a number with its format, if that gives the same bytes again.
fn number_of(row: &Row, part: Part, reading: Reading) -> Option<(String, &'static str)> {
    let bytes = &row.raw(part)?.bytes;
    let text = reading.convert(bytes).filter(|text| reading.parse_number(text).as_ref() == Ok(bytes))?;
    Some((text, reading.name()))
}

fn header_line(header: &RowHeader) -> String {
    let text = |content: &Content| match content.text() {
        Some(text) if text.contains(['\r', '\n']) => format!("(text {})", Json::from(text)),
        Some(text) => text.to_owned(),
        None => format!("(binary {})", hex(&content.bytes)),
    };
    format!("{}: {}", text(&header.key), header.value.as_ref().map_or("(null)".to_owned(), text))
}

/// Parses `name: value`. In a copy of a record, the notations of [`header_line`] apply too.
fn parse_header(line: &str, is_copy: bool) -> Result<RowHeader, &'static str> {
    let content = |text: &str| {
        let bytes = match text.strip_suffix(')').and_then(|text| text.split_once(' ')).filter(|_| is_copy) {
            Some(("(binary", digits)) => parse_hex(digits).ok_or("needs pairs of hex digits")?,
            Some(("(text", json)) => serde_json::from_str::<String>(json).or(Err("needs a JSON string"))?.into(),
            _ => text.into(),
        };
        Ok::<_, &'static str>(Content { size: bytes.len(), bytes })
    };
    let (name, value) = line.split_once(": ").filter(|_| is_copy).or(line.split_once(':')).ok_or("has no colon")?;
    let value = Some(value.trim()).filter(|value| !is_copy || *value != "(null)");
    Ok(RowHeader { key: content(name.trim())?, value: value.map(content).transpose()? })
}

/// Returns true if all lines of a text end with CRLF.
fn uses_crlf(text: &str) -> bool {
    text.contains('\n') && text.matches('\n').count() == text.matches("\r\n").count()
}
