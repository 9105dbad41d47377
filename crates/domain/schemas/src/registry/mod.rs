//! The state of a registry, built by applying the records of its topic.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use base64::Engine;
use base64::engine::general_purpose::STANDARD as BASE64;
use md5::{Digest, Md5};

use crate::json::Json;
use crate::record::{DeletedSubject, Key, Record, SchemaValue};
use crate::schema::{Format, Reference};
use crate::subject;

mod changes;
mod compatibility;
mod contexts;
mod deletions;
mod import;
mod lookup;
mod metadata;
mod reads;
mod settings;

pub use changes::{Change, NewSchema, Registered};
pub use compatibility::{Level, Verdict};
pub use reads::{Selector, Shown};
pub use settings::Mode;

/// A version of a subject.
#[derive(Clone, Debug, PartialEq)]
pub struct Version {
    /// The subject, with its context.
    pub subject: String,
    /// The version number, starting at 1.
    pub version: i32,
    /// The id, which all versions with the same schema in a context share.
    pub id: i32,
    /// The globally unique id: a hash of the schema, and therefore the same in all registries.
    pub guid: String,
    /// The format.
    pub format: Format,
    /// The schemas that it refers to.
    pub references: Vec<Reference>,
    /// The text.
    pub schema: String,
    /// Client-supplied metadata, such as tags and properties.
    pub metadata: Option<Json>,
    /// The rules that serializers apply.
    pub rule_set: Option<Json>,
    /// True if the version is soft-deleted. It can still be read by id.
    pub is_deleted: bool,
    /// The hash in the record, if it has one.
    md5: Option<String>,
}

impl Version {
    fn new(subject: String, number: i32, value: SchemaValue) -> Self {
        let SchemaValue { id, md5, schema_type, references, metadata, rule_set, schema, deleted, .. } = value;
        let given = md5.as_ref().and_then(|md5| BASE64.decode(md5).ok()).and_then(|md5| <[u8; 16]>::try_from(md5).ok());
        let hash = given.unwrap_or_else(|| hash(&schema, &references, metadata.as_ref(), rule_set.as_ref()));
        Version {
            subject,
            version: number,
            id,
            guid: guid(&hash),
            format: schema_type,
            references,
            schema,
            metadata,
            rule_set,
            is_deleted: deleted,
            md5,
        }
    }

    /// Returns the record that soft-deletes this version. The record still contains the schema text.
    fn deletion(&self) -> Record {
        Record::schema(&SchemaValue {
            subject: self.subject.clone(),
            version: self.version,
            id: self.id,
            md5: self.md5.clone(),
            schema_type: self.format,
            references: self.references.clone(),
            metadata: self.metadata.clone(),
            rule_set: self.rule_set.clone(),
            schema: self.schema.clone(),
            deleted: true,
        })
    }
}

/// The schemas and settings of a registry.
#[derive(Clone, Debug, Default)]
pub struct Registry {
    subjects: BTreeMap<String, BTreeMap<i32, Arc<Version>>>,
    /// Maps a context and id to the subjects and versions that use that id.
    by_id: BTreeMap<(String, i32), BTreeSet<(String, i32)>>,
    /// Maps a guid to the contexts and ids that have it.
    by_guid: BTreeMap<String, BTreeSet<(String, i32)>>,
    contexts: BTreeSet<String>,
    /// The settings by subject or context. The global settings are under the empty name.
    settings: BTreeMap<String, Json>,
    modes: BTreeMap<String, Mode>,
    /// The highest id ever assigned in each context.
    highest_ids: BTreeMap<String, i32>,
}

impl Registry {
    /// Applies the next record of the topic.
    ///
    /// # Errors
    /// Returns a message if the record can't be parsed. The state is then unchanged.
    pub fn apply(&mut self, key: &[u8], value: Option<&[u8]>) -> Result<(), String> {
        let key: Key =
            serde_json::from_slice(key).map_err(|err| format!("a key that does not belong to the registry: {err}"))?;
        let json =
            || value.map(|value| serde_json::from_slice::<Json>(value).map_err(|err| err.to_string())).transpose();
        let subject = key.subject.as_deref().map(subject::normal).unwrap_or_default();
        match key.keytype.as_str() {
            "SCHEMA" => {
                let number = key.version.ok_or("a schema without a version")?;
                match value {
                    None => self.remove(&subject, number),
                    Some(value) => {
                        let value =
                            serde_json::from_slice(value).map_err(|err| format!("{subject} {number}: {err}"))?;
                        self.insert(subject, number, value);
                    }
                }
            }
            "DELETE_SUBJECT" => {
                let Some(value) = value else { return Ok(()) };
                let deleted: DeletedSubject = serde_json::from_slice(value).map_err(|err| err.to_string())?;
                let versions = self.subjects.get_mut(&subject).into_iter();
                for (_, version) in versions.flat_map(|all| all.range_mut(..=deleted.version)) {
                    Arc::make_mut(version).is_deleted = true;
                }
            }
            "CLEAR_SUBJECT" => {
                let deleted: Vec<_> = self.versions_in(&subject).filter(|it| it.is_deleted).cloned().collect();
                deleted.iter().for_each(|version| self.remove(&version.subject, version.version));
            }
            "CONFIG" => match json()? {
                Some(value) => drop(self.settings.insert(subject, value)),
                None => drop(self.settings.remove(&subject)),
            },
            "MODE" => match json()?.as_ref().and_then(|value| Mode::parse(value.get("mode")?.as_str()?)) {
                Some(mode) => drop(self.modes.insert(subject, mode)),
                None => drop(self.modes.remove(&subject)),
            },
            "CONTEXT" => {
                let context = key.context.ok_or("a context without a name")?;
                match value {
                    Some(_) => drop(self.contexts.insert(context)),
                    None => drop(self.contexts.remove(&context)),
                }
            }
            "NOOP" => {
                for (context, id) in json()?.iter().flat_map(|value| value.get("highestIds")).flat_map(Json::fields) {
                    self.note_id(context, id.as_i64().and_then(|id| i32::try_from(id).ok()).unwrap_or(0));
                }
            }
            _ => {} // such as the association records of newer registries, which no schema depends on
        }
        Ok(())
    }

    fn note_id(&mut self, context: &str, id: i32) {
        let highest = self.highest_ids.entry(context.to_owned()).or_insert(0);
        *highest = id.max(*highest);
    }

    fn insert(&mut self, subject: String, number: i32, value: SchemaValue) {
        self.remove(&subject, number);
        let (id, version) = (value.id, Version::new(subject.clone(), number, value));
        let context = subject::split(&subject).0.to_owned();
        self.note_id(&context, id);
        self.by_guid.entry(version.guid.clone()).or_default().insert((context.clone(), id));
        self.by_id.entry((context, id)).or_default().insert((subject.clone(), number));
        self.subjects.entry(subject).or_default().insert(number, Arc::new(version));
    }

    fn remove(&mut self, subject: &str, number: i32) {
        let Some(versions) = self.subjects.get_mut(subject) else { return };
        let Some(version) = versions.remove(&number) else { return };
        if versions.is_empty() {
            self.subjects.remove(subject);
        }
        let place = (subject::split(subject).0.to_owned(), version.id);
        let is_last = self.by_id.get_mut(&place).is_none_or(|uses| {
            uses.remove(&(subject.to_owned(), number));
            uses.is_empty()
        });
        if is_last {
            self.by_id.remove(&place);
            if let Some(ids) = self.by_guid.get_mut(&version.guid) {
                ids.remove(&place);
                if ids.is_empty() {
                    self.by_guid.remove(&version.guid);
                }
            }
        }
    }
}

/// Returns the hash of a schema. For schemas without metadata or rules, it matches the hash in Confluent's registry.
fn hash(schema: &str, references: &[Reference], metadata: Option<&Json>, rules: Option<&Json>) -> [u8; 16] {
    let mut hash = Md5::new();
    hash.update(schema);
    for reference in references {
        hash.update(&reference.name);
        hash.update(&reference.subject);
        hash.update(reference.version.to_be_bytes());
    }
    for extra in [metadata, rules].into_iter().flatten() {
        hash.update([1]);
        hash.update(extra.sorted().to_string());
    }
    hash.finalize().into()
}

/// Formats a hash as a UUID.
fn guid(hash: &[u8; 16]) -> String {
    let hex = hex::encode(hash);
    [&hex[..8], &hex[8..12], &hex[12..16], &hex[16..20], &hex[20..]].join("-")
}

#[cfg(test)]
mod tests;
