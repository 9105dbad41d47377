//! Finding the version that has a submitted schema. Lookups never validate: a schema that is stored must be found, even
//! if it would be rejected as a new one.

use std::cell::LazyCell;
use std::collections::BTreeSet;
use std::sync::Arc;

use super::{NewSchema, Registry, Shown, Version, metadata};
use crate::rejection::Rejection;
use crate::schema::{Reference, Schema};

impl Registry {
    /// Finds the version of a subject with this schema.
    ///
    /// # Errors
    /// Fails if no version of the subject matches, or if the schema is invalid.
    pub fn find(&self, subject: &str, new: &NewSchema, normalize: bool, shown: Shown) -> Result<&Version, Rejection> {
        let (versions, normalize) = (self.versions(subject, shown)?, normalize || self.normalizes(subject));
        if let Some(version) = self.matching(subject, &versions, new, normalize) {
            return Ok(version);
        }
        let parsed = self.parse_new(subject, new, false)?;
        let found = self.matching_rounded(subject, &versions, new, &parsed, normalize);
        found.map(|version| &**version).ok_or_else(|| Rejection::no_schema(None))
    }

    /// Returns the version that has the submitted schema with rounded numbers, as another registry may have stored it.
    pub(super) fn matching_rounded<'a>(
        &self,
        subject: &str,
        versions: &[&'a Arc<Version>],
        new: &NewSchema,
        parsed: &Schema,
        normalize: bool,
    ) -> Option<&'a Arc<Version>> {
        let rounded = parsed.rounded_identities(normalize);
        let is_rounded = |version: &Version| {
            !rounded.is_empty()
                && self.has_references(version, subject, &new.references)
                && self.parsed(version).is_ok_and(|old| rounded.contains(&old.identity(normalize)))
        };
        closest(versions, new).into_iter().map(|(_, version)| version).find(|version| is_rounded(version))
    }

    /// Returns the version with the submitted schema. Among several, the one with the closest metadata wins.
    pub(super) fn matching<'a>(
        &self,
        subject: &str,
        versions: &[&'a Arc<Version>],
        new: &NewSchema,
        normalize: bool,
    ) -> Option<&'a Arc<Version>> {
        let parsed = self.parse_new(subject, new, false).ok();
        let text = parsed.as_ref().map(|parsed| stored_text(parsed, normalize));
        let has_references = |version: &Version| self.has_references(version, subject, &new.references);
        let has_text = |version: &Version| {
            (Some(&version.schema) == text.as_ref() || version.schema == new.schema) && has_references(version)
        };
        let legacy_text = LazyCell::new(|| parsed.as_ref()?.legacy_text());
        let has_legacy_text =
            |version: &Version| legacy_text.as_ref() == Some(&version.schema) && has_references(version);
        let has_meaning = |version: &Version| {
            let Some(parsed) = &parsed else { return false };
            if has_references(version) {
                return self.parsed(version).is_ok_and(|old| old.identity(normalize) == parsed.identity(normalize));
            }
            // Java serializers send the schema with all referenced types inlined, and without references.
            new.references.is_empty()
                && self
                    .parsed(version)
                    .is_ok_and(|old| old.complete().is_some_and(|old| Some(old) == parsed.complete()))
        };
        // Compare texts first, so that the common case parses no stored version.
        closest(versions, new).chunk_by(|one, other| one.0 == other.0).find_map(|group| {
            let find = |test: &dyn Fn(&Version) -> bool| group.iter().map(|(_, it)| *it).find(|it| test(it));
            find(&has_text).or_else(|| find(&has_legacy_text)).or_else(|| find(&has_meaning))
        })
    }

    fn has_references(&self, version: &Version, subject: &str, references: &[Reference]) -> bool {
        let pinned = |references: &[Reference]| self.pinned(subject, references).into_iter().collect::<BTreeSet<_>>();
        pinned(&version.references) == pinned(references)
    }

    /// Parses a submitted schema. With `is_strict`, it must be valid, and its references must not be deleted.
    pub(super) fn parse_new(&self, subject: &str, new: &NewSchema, is_strict: bool) -> Result<Schema, Rejection> {
        let references = self.needed(subject, &new.references, if is_strict { Shown::Live } else { Shown::All })?;
        Schema::parse(new.format, &new.schema, &references, is_strict).map_err(|err| Rejection::invalid_schema(&err))
    }
}

pub(super) fn stored_text(schema: &Schema, normalize: bool) -> String {
    if normalize { schema.normalized() } else { schema.canonical() }
}

/// Returns the versions whose format and metadata match, with their distances: the closest first, then the newest.
fn closest<'a>(versions: &[&'a Arc<Version>], new: &NewSchema) -> Vec<(u8, &'a Arc<Version>)> {
    let versions = versions.iter().rev().filter(|version| version.format == new.format);
    let mut found: Vec<_> = versions.filter_map(|it| Some((metadata::distance(it, new)?, *it))).collect();
    found.sort_by_key(|(distance, _)| *distance);
    found
}
