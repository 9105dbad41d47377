//! The response bodies of the schema registry. Fields are in the same order as in Confluent's registry.

use schemas::{Format, Json, Reference, Version};
use serde::Serialize;

/// A version of a subject.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct VersionResponse<'a> {
    subject: &'a str,
    version: i32,
    id: i32,
    guid: &'a str,
    #[serde(skip_serializing_if = "Option::is_none")]
    schema_type: Option<Format>,
    #[serde(skip_serializing_if = "<[_]>::is_empty")]
    references: &'a [Reference],
    #[serde(skip_serializing_if = "Option::is_none")]
    metadata: Option<&'a Json>,
    #[serde(skip_serializing_if = "Option::is_none")]
    rule_set: Option<&'a Json>,
    schema: String,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    deleted: bool,
}

/// A schema by its id.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct SchemaResponse<'a> {
    subject: &'a str,
    version: i32,
    guid: &'a str,
    #[serde(skip_serializing_if = "Option::is_none")]
    schema_type: Option<Format>,
    #[serde(skip_serializing_if = "<[_]>::is_empty")]
    references: &'a [Reference],
    #[serde(skip_serializing_if = "Option::is_none")]
    metadata: Option<&'a Json>,
    #[serde(skip_serializing_if = "Option::is_none")]
    rule_set: Option<&'a Json>,
    schema: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    max_id: Option<i32>,
}

/// A schema that was registered.
#[derive(Serialize)]
pub(crate) struct RegisterResponse<'a> {
    id: i32,
    version: i32,
    guid: &'a str,
    /// Present if the schema has metadata or rules. It may have inherited them, and the serializer must apply them.
    #[serde(flatten)]
    contract: Option<Contract<'a>>,
}

/// A schema with its metadata and rules.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct Contract<'a> {
    schema_type: Format,
    #[serde(skip_serializing_if = "<[_]>::is_empty")]
    references: &'a [Reference],
    #[serde(skip_serializing_if = "Option::is_none")]
    metadata: Option<&'a Json>,
    #[serde(skip_serializing_if = "Option::is_none")]
    rule_set: Option<&'a Json>,
    schema: &'a str,
}

/// A subject version that uses a schema id.
#[derive(Serialize)]
pub(crate) struct Use<'a> {
    pub(crate) subject: &'a str,
    pub(crate) version: i32,
}

/// The id of a schema in a context.
#[derive(Serialize)]
pub(crate) struct ContextId<'a> {
    pub(crate) context: &'a str,
    pub(crate) id: i32,
}

/// The result of a compatibility check.
#[derive(Serialize)]
pub(crate) struct Comparison {
    pub(crate) is_compatible: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) messages: Option<Vec<String>>,
}

/// Returns the value of `schemaType`. It is omitted for Avro, because old clients know only Avro and do not expect the
/// field.
fn named(format: Format) -> Option<Format> {
    Some(format).filter(|format| *format != Format::Avro)
}

impl<'a> VersionResponse<'a> {
    /// Describes a version with its text in the form that the client wants.
    pub(crate) fn new(version: &'a Version, schema: String) -> Self {
        VersionResponse {
            subject: &version.subject,
            version: version.version,
            id: version.id,
            guid: &version.guid,
            schema_type: named(version.format),
            references: &version.references,
            metadata: version.metadata.as_ref(),
            rule_set: version.rule_set.as_ref(),
            schema,
            deleted: version.is_deleted,
        }
    }
}

impl<'a> SchemaResponse<'a> {
    /// Describes the schema of a version with its text in the form that the client wants.
    pub(crate) fn new(version: &'a Version, schema: String, max_id: Option<i32>) -> Self {
        SchemaResponse {
            subject: &version.subject,
            version: version.version,
            guid: &version.guid,
            schema_type: named(version.format),
            references: &version.references,
            metadata: version.metadata.as_ref(),
            rule_set: version.rule_set.as_ref(),
            schema,
            max_id,
        }
    }
}

impl<'a> RegisterResponse<'a> {
    pub(crate) fn new(version: &'a Version) -> Self {
        let contract = (version.metadata.is_some() || version.rule_set.is_some()).then(|| Contract {
            schema_type: version.format,
            references: &version.references,
            metadata: version.metadata.as_ref(),
            rule_set: version.rule_set.as_ref(),
            schema: &version.schema,
        });
        RegisterResponse { id: version.id, version: version.version, guid: &version.guid, contract }
    }
}
