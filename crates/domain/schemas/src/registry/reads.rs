//! Queries of a registry.

use std::sync::Arc;

use super::{Registry, Version};
use crate::rejection::Rejection;
use crate::schema::{Reference, Schema};
use crate::subject;

/// The maximum number of references of a schema, including transitive ones.
const MAX_REFERENCES: usize = 1_000;

/// Selects a version of a subject.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Selector {
    /// The latest version that is not deleted.
    Latest,
    /// The version with this number.
    Number(i32),
}

impl Selector {
    /// Parses `latest`, `-1` or a positive number.
    ///
    /// # Errors
    /// Returns error 42202 for any other string.
    pub fn parse(text: &str) -> Result<Self, Rejection> {
        match text.parse::<i32>() {
            Ok(-1) => Ok(Selector::Latest),
            Ok(number) if number > 0 => Ok(Selector::Number(number)),
            _ if text.eq_ignore_ascii_case("latest") => Ok(Selector::Latest),
            _ => Err(Rejection::new(
                42202,
                format!(
                    "The specified version '{text}' is not a valid version id. Allowed values are between [1, 2^31-1] and \
                     the string \"latest\""
                ),
            )),
        }
    }
}

/// A filter on the deletion state of versions.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Shown {
    /// Versions that are not deleted.
    #[default]
    Live,
    /// Both live and soft-deleted versions.
    All,
    /// Only soft-deleted versions.
    Deleted,
}

impl Shown {
    fn shows(self, version: &Version) -> bool {
        match self {
            Shown::Live => !version.is_deleted,
            Shown::All => true,
            Shown::Deleted => version.is_deleted,
        }
    }
}

impl Registry {
    /// Returns the subjects whose names start with `prefix`. An empty prefix, or one that starts with `:*:`, searches
    /// all contexts, and `:.eu` searches those that start with `.eu`. Any other prefix without a context searches the
    /// default context.
    pub fn subjects(&self, prefix: &str, shown: Shown) -> Vec<&str> {
        let matches = |name: &str| {
            let ((context, name), (requested, start)) = (subject::split(name), subject::split(prefix));
            match (prefix.strip_prefix(":*:"), prefix.strip_prefix(':')) {
                (Some(start), _) => name.starts_with(start),
                (_, Some(partial)) if partial.starts_with('.') && !partial.contains(':') => {
                    context.starts_with(partial)
                }
                _ => prefix.is_empty() || context == requested && name.starts_with(start),
            }
        };
        let is_shown = |versions: &std::collections::BTreeMap<i32, Arc<Version>>| match shown {
            // A subject counts as deleted if all of its versions are.
            Shown::Deleted => versions.values().all(|version| version.is_deleted),
            shown => versions.values().any(|version| shown.shows(version)),
        };
        let found = self.subjects.iter().filter(|(name, versions)| matches(name) && is_shown(versions));
        found.map(|(name, _)| name.as_str()).collect()
    }

    /// Returns the versions of a subject.
    ///
    /// # Errors
    /// Fails if there are none.
    pub fn versions(&self, subject: &str, shown: Shown) -> Result<Vec<&Arc<Version>>, Rejection> {
        let versions = self.subjects.get(&subject::normal(subject)).into_iter().flat_map(|all| all.values());
        let versions: Vec<_> = versions.filter(|version| shown.shows(version)).collect();
        if versions.is_empty() { Err(Rejection::no_subject(subject)) } else { Ok(versions) }
    }

    /// Returns one version.
    ///
    /// # Errors
    /// Fails if there is no such subject or version.
    pub fn version(&self, subject: &str, requested: Selector, shown: Shown) -> Result<&Arc<Version>, Rejection> {
        let versions = self.versions(subject, shown)?;
        match requested {
            // `latest` prefers the newest live version, even if deleted versions are included.
            Selector::Latest => {
                let live = versions.iter().rev().find(|version| !version.is_deleted);
                live.or(versions.last()).copied().ok_or_else(|| Rejection::no_subject(subject))
            }
            Selector::Number(number) => {
                versions.into_iter().find(|it| it.version == number).ok_or_else(|| Rejection::no_version(number))
            }
        }
    }

    /// Returns the versions of all subjects in a scope, including soft-deleted ones.
    pub(super) fn versions_in(&self, scope: &str) -> impl Iterator<Item = &Arc<Version>> {
        let subjects = self.subjects.iter().filter(move |(name, _)| subject::is_in_scope(scope, name));
        subjects.flat_map(|(_, versions)| versions.values())
    }

    /// Returns a version with this id. Ids are per context. The lookup prefers a version of `subject`, then one of a
    /// subject with the same name in [another context](Self::in_any_context), then any in the context of `subject`.
    pub fn by_id(&self, id: i32, subject: &str) -> Option<&Arc<Version>> {
        let uses = |subject: &str| self.by_id.get(&(subject::split(subject).0.to_owned(), id));
        let of_subject = |subject: &str| {
            let name = subject::normal(subject);
            let found = uses(subject).and_then(|uses| uses.range((name.clone(), i32::MIN)..=(name, i32::MAX)).next());
            found.ok_or_else(|| Rejection::no_schema(None))
        };
        let named = (!subject::split(subject).1.is_empty()).then(|| self.in_any_context(subject, of_subject).ok());
        let (subject, version) = named.flatten().or_else(|| uses(subject)?.first())?;
        self.subjects.get(subject)?.get(version)
    }

    /// Returns all versions that use this id.
    ///
    /// # Errors
    /// Fails if there is no such id.
    pub fn uses(&self, id: i32, subject: &str, shown: Shown) -> Result<Vec<&Arc<Version>>, Rejection> {
        let one = self.by_id(id, subject).ok_or_else(|| Rejection::no_schema(None))?;
        let context = subject::split(&one.subject).0.to_owned();
        let uses = self.by_id.get(&(context, id)).into_iter().flatten();
        let uses = uses.filter_map(|(subject, version)| self.subjects.get(subject)?.get(version));
        Ok(uses.filter(|version| shown.shows(version)).collect())
    }

    /// Returns the contexts and ids of a guid.
    pub fn ids_of(&self, guid: &str) -> Vec<&(String, i32)> {
        self.by_guid.get(&guid.to_lowercase()).into_iter().flatten().collect()
    }

    /// Returns a version with this guid.
    pub fn by_guid(&self, guid: &str) -> Option<&Arc<Version>> {
        let (context, id) = self.ids_of(guid).first().copied()?;
        self.by_id(*id, &format!(":{context}:"))
    }

    /// Returns the highest id assigned in a context, or 0.
    pub fn highest_id(&self, context: &str) -> i32 {
        self.highest_ids.get(context).copied().unwrap_or(0)
    }

    /// Returns the versions that reference the given version.
    pub fn referring(&self, subject: &str, version: i32, shown: Shown) -> Vec<&Arc<Version>> {
        let subject = subject::normal(subject);
        let all = self.versions_in("").filter(|it| shown.shows(it));
        let refers = |it: &&Arc<Version>| {
            it.references
                .iter()
                .any(|reference| reference.version == version && beside(&it.subject, &reference.subject) == subject)
        };
        all.filter(refers).collect()
    }

    /// Parses the schema of a version.
    ///
    /// # Errors
    /// Fails if a referenced schema is missing, or if the schema is invalid.
    pub fn parsed(&self, version: &Version) -> Result<Schema, Rejection> {
        let references = self.needed(&version.subject, &version.references, Shown::All)?;
        let parsed = Schema::parse(version.format, &version.schema, &references, false);
        parsed.map_err(|err| Rejection::invalid_schema(&err))
    }

    /// Replaces the version -1 with the current latest version, so that the meaning of a schema can't change later.
    pub(super) fn pinned(&self, subject: &str, references: &[Reference]) -> Vec<Reference> {
        let mut references = references.to_vec();
        for reference in references.iter_mut().filter(|reference| reference.version == -1) {
            let latest = self.version(&beside(subject, &reference.subject), Selector::Latest, Shown::All);
            reference.version = latest.map_or(-1, |latest| latest.version);
        }
        references
    }

    /// Resolves the references of a schema under `subject`, transitively. Returns their names and texts in dependency
    /// order. The direct references must be among the versions in `shown`.
    pub(super) fn needed(
        &self,
        subject: &str,
        references: &[Reference],
        shown: Shown,
    ) -> Result<Vec<(String, String)>, Rejection> {
        for reference in references {
            self.referenced(subject, reference, shown)?;
        }
        let mut found = Vec::new();
        self.add_needed(subject, references, &mut found, &mut Vec::new())?;
        Ok(found)
    }

    fn add_needed(
        &self,
        subject: &str,
        references: &[Reference],
        found: &mut Vec<(String, String)>,
        path: &mut Vec<(String, i32)>,
    ) -> Result<(), Rejection> {
        for reference in references {
            if found.iter().any(|(name, _)| *name == reference.name) {
                continue;
            }
            if found.len() + path.len() >= MAX_REFERENCES {
                return Err(Rejection::invalid_schema("it needs too many other schemas"));
            }
            let version = self.referenced(subject, reference, Shown::All)?;
            let step = (version.subject.clone(), version.version);
            if path.contains(&step) {
                return Err(Rejection::invalid_schema("the references form a cycle"));
            }
            path.push(step);
            self.add_needed(&version.subject, &version.references, found, path)?;
            path.pop();
            found.push((reference.name.clone(), version.schema.clone()));
        }
        Ok(())
    }

    fn referenced(&self, from: &str, reference: &Reference, shown: Shown) -> Result<&Arc<Version>, Rejection> {
        let Reference { name, subject, version } = reference;
        let requested = if *version == -1 { Selector::Latest } else { Selector::Number(*version) };
        let problem = match self.version(&beside(from, subject), requested, Shown::All) {
            Ok(found) if shown.shows(found) => return Ok(found),
            Ok(_) => "is deleted; register that schema again, and refer to its new version",
            Err(_) => "does not exist",
        };
        Err(Rejection::invalid_schema(&format!(
            "the reference {name} points to version {version} of '{subject}', which {problem}"
        )))
    }
}

/// Returns the qualified name of the subject `named`, as referenced from the subject `own`. An unqualified name is in
/// the same context as `own`.
pub(super) fn beside(own: &str, named: &str) -> String {
    if named.starts_with(":.") { subject::normal(named) } else { subject::join(subject::split(own).0, named) }
}
