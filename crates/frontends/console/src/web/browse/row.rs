//! A record as pages show it: decoded with its schemas, and with the outcome of its transaction.

use std::cell::OnceCell;

use admin::Encoded;
use client::Outcome;
use maud::{Html, html};
use record::{Header, RecordView};
use serde::{Serialize, Serializer};
use serde_json::value::RawValue;

use super::content::Content;
use super::reader::TopicReader;
use super::reading::Reading;
use super::summary::Summary;

/// The key or the value of a record.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Part {
    Key,
    Value,
}

impl Part {
    /// The name in forms, and at the end of a subject's name.
    pub(crate) fn name(self) -> &'static str {
        ["key", "value"][self as usize]
    }

    pub(crate) fn label(self) -> &'static str {
        ["Key", "Value"][self as usize]
    }
}

/// A record in a fetch response. Its key and value are decoded on first use.
pub(crate) struct Decoded<'a> {
    reader: &'a TopicReader,
    partition: i32,
    pub(crate) record: RecordView<'a>,
    pub(crate) outcome: Option<Outcome>,
    converted: [OnceCell<Option<String>>; 2],
}

/// A record that a page keeps.
#[derive(Clone, Debug, Serialize)]
pub(crate) struct Row {
    pub(crate) partition: i32,
    pub(crate) offset: i64,
    pub(crate) timestamp: i64,
    pub(crate) key: Option<Content>,
    pub(crate) value: Option<Content>,
    pub(crate) headers: Vec<RowHeader>,
    key_schema: Option<UsedSchema>,
    value_schema: Option<UsedSchema>,
    #[serde(serialize_with = "serialize_outcome")]
    pub(crate) transaction: Option<Outcome>,
    /// The stored key and value, if others are shown.
    #[serde(skip)]
    stored: [Option<Content>; 2],
    #[serde(skip)]
    readings: [Reading; 2],
    #[serde(flatten)]
    pub(crate) summary: Summary,
}

/// A header of a record.
#[derive(Clone, Debug, Serialize)]
pub(crate) struct RowHeader {
    pub(crate) key: Content,
    pub(crate) value: Option<Content>,
}

impl RowHeader {
    pub(crate) fn borrowed(&self) -> Header<'_> {
        Header { key: &self.key.bytes, value: self.value.as_ref().map(|value| &value.bytes[..]) }
    }
}

/// The schema with which a key or a value was decoded.
#[derive(Clone, Debug, Serialize)]
pub(crate) struct UsedSchema {
    pub(crate) format: &'static str,
    pub(crate) id: i32,
    pub(crate) subject: String,
    pub(crate) version: i32,
}

impl<'a> Decoded<'a> {
    pub(super) fn new(
        reader: &'a TopicReader,
        partition: i32,
        record: RecordView<'a>,
        outcome: Option<Outcome>,
    ) -> Self {
        Decoded { reader, partition, record, outcome, converted: Default::default() }
    }

    /// Returns the bytes that a page shows.
    pub(crate) fn shown(&self, part: Part) -> Option<&[u8]> {
        self.converted(part).map(str::as_bytes).or(self.raw(part))
    }

    /// Returns the key or the value in the chosen reading, or as JSON if it has a known schema.
    pub(super) fn converted(&self, part: Part) -> Option<&str> {
        let convert = || match self.reader.readings[part as usize] {
            Reading::Auto => {
                Some(self.reader.decoder.decode(&self.reader.topic.name, &self.encoded(part)?)?.to_string())
            }
            reading => reading.convert(self.raw(part)?),
        };
        self.converted[part as usize].get_or_init(convert).as_deref()
    }

    /// Returns the value if it is JSON.
    pub(super) fn json_value(&self) -> Option<&RawValue> {
        let value = self.shown(Part::Value)?;
        serde_json::from_slice(value.strip_prefix("\u{feff}".as_bytes()).unwrap_or(value)).ok()
    }

    /// Returns true if a key or a value was looked at that has a schema id, and was not decoded.
    pub(crate) fn has_missed_a_schema(&self) -> bool {
        let is_missed = |part: Part| self.converted[part as usize].get() == Some(&None) && self.encoded(part).is_some();
        is_missed(Part::Key) || is_missed(Part::Value)
    }

    fn raw(&self, part: Part) -> Option<&[u8]> {
        [self.record.key, self.record.value][part as usize]
    }

    fn encoded(&self, part: Part) -> Option<Encoded<'a>> {
        Encoded::in_record(&self.record)[part as usize]
            .take()
            .filter(|_| self.reader.readings[part as usize] == Reading::Auto)
    }

    /// Creates a row that keeps up to `max_bytes` of the key, the value and each header.
    pub(crate) fn to_row(&self, max_bytes: usize) -> Row {
        let content = |bytes: &[u8]| Content::of(bytes, max_bytes);
        let schema = |part: Part| {
            let used =
                self.converted(part).and(self.reader.decoder.version(&self.reader.topic.name, &self.encoded(part)?))?;
            let (format, subject) = (used.format.name(), used.subject.clone());
            Some(UsedSchema { format, id: used.id, subject, version: used.version })
        };
        let headers = self.record.headers.iter();
        Row {
            partition: self.partition,
            offset: self.record.offset,
            timestamp: self.record.timestamp,
            key: self.shown(Part::Key).map(content),
            value: self.shown(Part::Value).map(content),
            headers: headers.map(|it| RowHeader { key: content(it.key), value: it.value.map(content) }).collect(),
            key_schema: schema(Part::Key),
            value_schema: schema(Part::Value),
            transaction: self.outcome,
            stored: [Part::Key, Part::Value].map(|part| self.converted(part).and(self.raw(part)).map(content)),
            readings: self.reader.readings,
            summary: Summary::default(),
        }
    }
}

impl Row {
    /// Returns the key or the value, decoded if it has a schema.
    pub(crate) fn shown(&self, part: Part) -> Option<&Content> {
        [&self.key, &self.value][part as usize].as_ref()
    }

    pub(crate) fn schema(&self, part: Part) -> Option<&UsedSchema> {
        [&self.key_schema, &self.value_schema][part as usize].as_ref()
    }

    /// Returns the key or the value as it is stored.
    pub(crate) fn raw(&self, part: Part) -> Option<&Content> {
        self.stored[part as usize].as_ref().or(self.shown(part))
    }

    /// Returns the chosen reading, if it has changed the key or the value.
    pub(crate) fn reading(&self, part: Part) -> Option<Reading> {
        Some(self.readings[part as usize]).filter(|it| *it != Reading::Auto && self.stored[part as usize].is_some())
    }

    /// Keeps only the beginning of long keys, values and headers.
    pub(crate) fn truncate(&mut self, max_bytes: usize) {
        let headers = self.headers.iter_mut().map(|header| &mut header.value);
        for content in [&mut self.key, &mut self.value].into_iter().chain(headers).flatten() {
            *content = Content { size: content.size, ..Content::of(&content.bytes, max_bytes) };
        }
    }

    /// Returns the key or the value for a list, with the format of its schema.
    pub(crate) fn line(&self, part: Part) -> Html {
        let is_no_number =
            self.readings[part as usize].is_number() && self.shown(part).is_some() && self.reading(part).is_none();
        html! {
            @if let Some(schema) = self.schema(part) { span.badge { (format_label(schema.format)) } " " }
            @if is_no_number { span.badge.notice { "no " (self.readings[part as usize].label()) } " " }
            @match (self.summary.excerpt(part), self.shown(part)) {
                (Some(excerpt), _) => (excerpt.view()),
                (None, Some(content)) => (content.line()),
                (None, None) => span.none { "none" },
            }
        }
    }

    /// Returns a warning if the record's transaction is not committed.
    pub(crate) fn transaction_warning(&self) -> Option<&'static str> {
        match self.transaction? {
            Outcome::Committed => None,
            Outcome::Aborted => {
                Some("This record's transaction was aborted, so read_committed consumers never get it.")
            }
            Outcome::Open => Some("This record's transaction is still open, and may be aborted."),
        }
    }
}

/// Returns the usual spelling of a registry's name for a schema format.
pub(crate) fn format_label(format: &str) -> &'static str {
    match format {
        "AVRO" => "Avro",
        "PROTOBUF" => "Protobuf",
        _ => "JSON Schema",
    }
}

pub(crate) fn outcome_name(outcome: Outcome) -> &'static str {
    match outcome {
        Outcome::Committed => "committed",
        Outcome::Aborted => "aborted",
        Outcome::Open => "open",
    }
}

fn serialize_outcome<S: Serializer>(outcome: &Option<Outcome>, serializer: S) -> Result<S::Ok, S::Error> {
    outcome.map(outcome_name).serialize(serializer)
}
