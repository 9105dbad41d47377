//! The records of the `_schemas` topic, in the format of Confluent's registry, so that the topic can be copied between
//! the two registries in either direction.

use serde::{Deserialize, Serialize};

use crate::json::Json;
use crate::schema::{Format, Reference};

/// The topic that stores the schemas.
pub const TOPIC: &str = "_schemas";

/// The replication factor of [`TOPIC`], if the cluster has that many brokers.
pub const REPLICAS: usize = 3;

/// A record to write. Both the key and the value are JSON.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Record {
    /// The key.
    pub key: String,
    /// The value. `None` is a tombstone.
    pub value: Option<String>,
}

/// A record key. Some fields apply only to certain record types.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(default)]
pub(crate) struct Key {
    pub(crate) keytype: String,
    pub(crate) subject: Option<String>,
    pub(crate) version: Option<i32>,
    pub(crate) context: Option<String>,
}

#[derive(Serialize)]
struct WrittenKey<'a> {
    keytype: &'a str,
    #[serde(skip_serializing_if = "Option::is_none")]
    tenant: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    context: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    subject: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    version: Option<i32>,
    magic: u8,
}

/// The value of a `SCHEMA` record: one version of a subject.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct SchemaValue {
    pub(crate) subject: String,
    pub(crate) version: i32,
    pub(crate) id: i32,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) md5: Option<String>,
    #[serde(skip_serializing_if = "is_avro", deserialize_with = "or_default")]
    pub(crate) schema_type: Format,
    #[serde(skip_serializing_if = "Vec::is_empty", deserialize_with = "or_default")]
    pub(crate) references: Vec<Reference>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) metadata: Option<Json>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) rule_set: Option<Json>,
    pub(crate) schema: String,
    pub(crate) deleted: bool,
}

/// The value of a `DELETE_SUBJECT` record, which soft-deletes all versions up to and including `version`.
#[derive(Serialize, Deserialize)]
pub(crate) struct DeletedSubject {
    pub(crate) subject: String,
    pub(crate) version: i32,
}

fn is_avro(format: &Format) -> bool {
    *format == Format::Avro
}

/// Deserializes `null` as the default value.
fn or_default<'de, D: serde::Deserializer<'de>, T: Deserialize<'de> + Default>(value: D) -> Result<T, D::Error> {
    Ok(Option::deserialize(value)?.unwrap_or_default())
}

fn text(value: &impl Serialize) -> String {
    serde_json::to_string(value).expect("these values have no maps with other keys than texts")
}

impl Record {
    fn new(key: &WrittenKey<'_>, value: Option<String>) -> Self {
        Record { key: text(key), value }
    }

    pub(crate) fn schema(value: &SchemaValue) -> Self {
        Record::new(&schema_key(&value.subject, value.version), Some(text(value)))
    }

    pub(crate) fn no_schema(subject: &str, version: i32) -> Self {
        Record::new(&schema_key(subject, version), None)
    }

    pub(crate) fn deleted_subject(subject: &str, version: i32) -> Self {
        let value = DeletedSubject { subject: subject.to_owned(), version };
        Record::new(&key("DELETE_SUBJECT", Some(subject)), Some(text(&value)))
    }

    /// A `CONFIG` or `MODE` record for a subject, or the global one if `subject` is `None`.
    pub(crate) fn setting(keytype: &str, subject: Option<&str>, value: Option<&Json>) -> Self {
        Record::new(&key(keytype, subject), value.map(text))
    }

    pub(crate) fn context(context: &str) -> Self {
        let value = Json::Object(vec![("tenant".into(), "default".into()), ("context".into(), context.into())]);
        Record::new(&context_key(context), Some(text(&value)))
    }

    pub(crate) fn no_context(context: &str) -> Self {
        Record::new(&context_key(context), None)
    }

    /// A `NOOP` record, which other registries ignore. It stores the highest ids assigned so far, which may belong to
    /// permanently deleted schemas.
    pub(crate) fn highest_ids(ids: Json) -> Self {
        let value = Json::Object(vec![("highestIds".to_owned(), ids)]);
        Record::new(&key("NOOP", None), Some(text(&value)))
    }
}

fn key<'a>(keytype: &'a str, subject: Option<&'a str>) -> WrittenKey<'a> {
    WrittenKey { keytype, tenant: None, context: None, subject, version: None, magic: 0 }
}

fn context_key(context: &str) -> WrittenKey<'_> {
    WrittenKey { tenant: Some("default"), context: Some(context), ..key("CONTEXT", None) }
}

fn schema_key(subject: &str, version: i32) -> WrittenKey<'_> {
    WrittenKey { version: Some(version), magic: 1, ..key("SCHEMA", Some(subject)) }
}
