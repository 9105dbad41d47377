//! Registering schemas: validates a new schema and returns the records to write, or an error.

use std::sync::Arc;

use base64::Engine;
use base64::engine::general_purpose::STANDARD as BASE64;

use super::lookup::stored_text;
use super::{Mode, Registry, Selector, Shown, Verdict, Version, guid, hash, metadata};
use crate::json::Json;
use crate::record::{Record, SchemaValue};
use crate::rejection::Rejection;
use crate::schema::{Format, Reference};
use crate::subject::{self, DEFAULT_CONTEXT};

/// The result of a write operation: the records to write, and the response to send once they are written.
#[derive(Clone, Debug, PartialEq)]
pub struct Change<T> {
    /// The records. There are none if nothing changes.
    pub records: Vec<Record>,
    /// The response.
    pub answer: T,
}

/// A schema that a client submits.
#[derive(Clone, Debug, Default)]
pub struct NewSchema {
    /// The format.
    pub format: Format,
    /// The text. If it is empty, a registration reuses the schema of the latest version.
    pub schema: String,
    /// The schemas that it refers to.
    pub references: Vec<Reference>,
    /// The id, when importing from another registry.
    pub id: Option<i32>,
    /// The version, when importing from another registry, or to guard against a concurrent registration. -1 requests a
    /// new version unless the latest one has this schema.
    pub version: Option<i32>,
    /// Client-supplied metadata. If omitted, it is inherited from the latest version.
    pub metadata: Option<Json>,
    /// The rule set. If omitted, it is inherited from the latest version.
    pub rule_set: Option<Json>,
    /// Registers the schema without a compatibility check.
    pub force: bool,
}

/// The identifiers of a schema that is registered under a subject.
#[derive(Clone, Debug, PartialEq)]
pub struct Registered {
    /// The id.
    pub id: i32,
    /// The version.
    pub version: i32,
    /// The hash.
    pub guid: String,
    /// The version as it is stored, including what it has inherited.
    pub stored: Arc<Version>,
}

impl From<Arc<Version>> for Registered {
    fn from(stored: Arc<Version>) -> Self {
        Registered { id: stored.id, version: stored.version, guid: stored.guid.clone(), stored }
    }
}

impl Registry {
    /// Prepares the registration of a schema. If it is already registered, returns the existing version and no records.
    /// With `normalize`, the schema is normalized first, so the order of its attributes does not matter.
    ///
    /// # Errors
    /// Rejects a schema that is invalid, or that violates the subject's compatibility level.
    pub fn register(&self, subject: &str, new: &NewSchema, normalize: bool) -> Result<Change<Registered>, Rejection> {
        if !subject::is_valid(subject) {
            return Err(Rejection::new(42208, format!("The specified subject '{subject}' is not valid.")));
        }
        let subject = subject::normal(subject);
        let id = new.id.filter(|id| *id >= 0);
        let is_import = self.check_mode(&subject, id)? == Mode::Import;
        // An imported schema must keep its text, because its producers look it up by that text.
        let normalize = !is_import && (normalize || self.normalizes(&subject));
        let live = self.versions(&subject, Shown::Live).unwrap_or_default();
        let latest = live.last().filter(|_| !is_import).map(|latest| &***latest);
        let mut new = self.completed(&subject, new, latest)?;
        if normalize && new.format == Format::Protobuf {
            // The references follow the imports, and are part of the hash that selects the id.
            new.references.sort();
        }
        let new = &new;
        let is_asked = |it: &&Arc<Version>| match new.version {
            _ if id.is_some_and(|id| id != it.id) => false,
            Some(number @ 1..) => number == it.version,
            Some(-1) => live.last().is_some_and(|last| last.version == it.version),
            _ => true,
        };
        let asked: Vec<_> = live.iter().copied().filter(is_asked).collect();
        if let Some(version) = self.matching(&subject, &asked, new, normalize) {
            return Ok(Change { records: Vec::new(), answer: Arc::clone(version).into() });
        }
        let parsed = self.parse_new(&subject, new, !is_import && self.validates(&subject))?;
        if !is_import && !new.force {
            let verdict = self.compare(&parsed, &live, self.level(&subject))?;
            if !verdict.is_compatible() {
                // The producer of a schema that is stored with rounded numbers must not be locked out.
                if let Some(version) = self.matching_rounded(&subject, &asked, new, &parsed, normalize) {
                    return Ok(Change { records: Vec::new(), answer: Arc::clone(version).into() });
                }
                let reason = format!(
                    "Schema being registered is incompatible with an earlier schema for subject \"{subject}\", details: [{}]",
                    verdict.messages().join(", ")
                );
                return Err(Rejection::new(40901, reason));
            }
        }
        let version = self.next_version(&subject, new.version, is_import)?;
        let metadata = if is_import { new.metadata.clone() } else { metadata::for_version(new, latest, version) };
        let rule_set = new.rule_set.clone().or_else(|| latest?.rule_set.clone());
        let schema = stored_text(&parsed, normalize);
        let hash = hash(&schema, &new.references, metadata.as_ref(), rule_set.as_ref());
        let value = SchemaValue {
            id: self.id_for(subject::split(&subject).0, id, &guid(&hash))?,
            subject: subject.clone(),
            version,
            md5: (metadata.is_some() || rule_set.is_some()).then(|| BASE64.encode(hash)),
            schema_type: new.format,
            references: new.references.clone(),
            metadata,
            rule_set,
            schema,
            deleted: false,
        };
        Ok(Change { records: self.records_for(&value), answer: Arc::new(Version::new(subject, version, value)).into() })
    }

    /// Returns the mode of a subject if it allows a registration. An id is required in import mode, and only there.
    fn check_mode(&self, subject: &str, id: Option<i32>) -> Result<Mode, Rejection> {
        self.check_writable(subject)?;
        let problem = match (self.mode(subject), id) {
            (Mode::ReadWrite, Some(_)) => "is not in import mode",
            (Mode::Import, None) => "is in import mode",
            (mode, _) => return Ok(mode),
        };
        let context = subject::split(subject).0;
        Err(Rejection::not_permitted(format!("Subject {subject} in context {context} {problem}")))
    }

    /// Pins the references of a submitted schema. If it has no text, uses the schema of the latest version.
    fn completed(&self, subject: &str, new: &NewSchema, latest: Option<&Version>) -> Result<NewSchema, Rejection> {
        let (format, schema, references) = match latest {
            _ if !new.schema.trim().is_empty() => (new.format, &new.schema, &new.references),
            Some(latest) => (latest.format, &latest.schema, &latest.references),
            None => return Err(Rejection::invalid_schema("the field schema is missing or empty")),
        };
        Ok(NewSchema { format, schema: schema.clone(), references: self.pinned(subject, references), ..new.clone() })
    }

    fn next_version(&self, subject: &str, wanted: Option<i32>, is_import: bool) -> Result<i32, Rejection> {
        let last = self.subjects.get(subject).and_then(|all| all.keys().next_back());
        let next = last.map_or(1, |last| last.saturating_add(1));
        match wanted.filter(|version| *version > 0) {
            Some(version) if version != next && !is_import => {
                Err(Rejection::invalid_schema(&format!("the next version of {subject} is {next}, and not {version}")))
            }
            version => Ok(version.unwrap_or(next)),
        }
    }

    /// Returns the records that add a version.
    fn records_for(&self, value: &SchemaValue) -> Vec<Record> {
        let (subject, context) = (&value.subject, subject::split(&value.subject).0);
        let mut records = Vec::new();
        if context != DEFAULT_CONTEXT && !self.contexts.contains(context) {
            records.push(Record::context(context));
        }
        // Tombstone soft-deleted versions with the same id. Otherwise the new version would resurrect them in
        // registries that look up by id.
        let deleted = self.versions(subject, Shown::Deleted).unwrap_or_default();
        let replaced = deleted.iter().filter(|old| old.id == value.id && old.version < value.version);
        let replaced = replaced.filter(|old| self.referring(subject, old.version, Shown::All).is_empty());
        records.extend(replaced.map(|old| Record::no_schema(subject, old.version)));
        records.push(Record::schema(value));
        records
    }

    /// Returns the id for a schema: the requested one when importing, else its existing id in this context, else the
    /// next unused one.
    fn id_for(&self, context: &str, wanted: Option<i32>, guid: &str) -> Result<i32, Rejection> {
        let known = self.by_guid.get(guid).and_then(|ids| ids.iter().find(|(other, _)| other == context));
        match (wanted, known) {
            (Some(id), _) => match self.by_id(id, &format!(":{context}:")) {
                Some(other) if other.guid != guid => {
                    Err(Rejection::not_permitted(format!("Overwrite new schema with id {id} is not permitted.")))
                }
                _ => Ok(id),
            },
            (None, Some((_, id))) => Ok(*id),
            (None, None) => {
                let next = self.highest_id(context).checked_add(1);
                next.ok_or_else(|| {
                    Rejection::new(50001, "this context has no ids left; register the schema in another one")
                })
            }
        }
    }

    /// Compares a schema with the version `against` or, if that is `None`, with all versions that the subject's
    /// compatibility level covers.
    ///
    /// # Errors
    /// Fails if there is no such version, or if the schema is invalid.
    pub fn check(
        &self,
        subject: &str,
        against: Option<Selector>,
        new: &NewSchema,
        normalize: bool,
    ) -> Result<Verdict, Rejection> {
        let live = self.versions(subject, Shown::Live).unwrap_or_default();
        let earlier = match against {
            None => live.clone(),
            Some(Selector::Latest) => live.last().copied().into_iter().collect(),
            Some(Selector::Number(number)) => {
                let found = self.version(subject, Selector::Number(number), Shown::Live);
                vec![found.map_err(|_| Rejection::no_version(number))?]
            }
        };
        let is_new = self.matching(subject, &live, new, normalize || self.normalizes(subject)).is_none();
        let parsed = match self.parse_new(subject, new, is_new && self.validates(subject)) {
            Ok(parsed) => parsed,
            // Build tools submit arbitrary text here and display the messages in the response. So when checking against
            // all versions of an existing subject, a parse error becomes one of those messages.
            Err(err) if against.is_some() || earlier.is_empty() => return Err(err),
            Err(err) => return Ok(Verdict::Invalid(err.message)),
        };
        self.compare(&parsed, &earlier, self.level(subject))
    }

    /// Returns a record with the highest id of each context, so that ids are not reused after their schemas are
    /// permanently deleted.
    pub(super) fn highest_ids_record(&self) -> Record {
        let ids = self.highest_ids.iter().map(|(context, id)| (context.clone(), Json::from(i64::from(*id))));
        Record::highest_ids(Json::Object(ids.collect()))
    }
}
