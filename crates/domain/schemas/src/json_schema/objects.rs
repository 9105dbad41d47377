//! Compatibility rules for objects: which properties may be added or removed.

use super::check::{Check, Path};
use super::content::{Content, applicators};
use super::pattern;
use super::shape::View;

/// The maximum number of patterns that one check compiles, and the maximum size of each. A short pattern can compile to
/// megabytes. Any other pattern is assumed to possibly match.
const MAX_PATTERNS: usize = 256;
const MAX_PATTERN_BYTES: usize = 256 << 10;

/// An object schema, with the content model for properties that match neither a name nor a pattern.
#[derive(Clone, Copy)]
struct Object<'a> {
    view: View<'a>,
    rest: Content<'a>,
}

impl Object<'_> {
    fn requires(&self, name: &str) -> bool {
        self.view.node.names("required").binary_search_by(|other| other.as_str().cmp(name)).is_ok()
    }

    fn has_default(&self, name: &str) -> bool {
        self.view.node.named("properties", name).is_some_and(|id| self.view.graph.nodes[id].has_default)
    }
}

impl<'a> Check<'a> {
    pub(super) fn objects(&mut self, old: View<'a>, new: View<'a>, path: &Path<'_>) {
        let keywords = old.node.keywords.iter().chain(&new.node.keywords);
        if !self.spend(keywords.map(|keyword| keyword.names().len()).sum()) {
            return;
        }
        let rest =
            |view: View<'a>| Content::of(view.child("additionalProperties").or(view.child("unevaluatedProperties")));
        let old_rest = if self.is_rest_comparable(old, new) { rest(old) } else { Content::Open };
        let (old, new) = (Object { view: old, rest: old_rest }, Object { view: new, rest: rest(new) });
        let properties = path.join(&"properties");
        for (name, property) in old.view.entries("properties") {
            self.old_property(name, property, new, &properties.join(&name));
        }
        for (name, property) in new.view.entries("properties") {
            if old.view.named("properties", name).is_none() {
                self.added_property(name, property, old, new, &properties.join(&name));
            }
        }
        for name in new.view.node.names("required") {
            let is_added = new.view.named("properties", name).is_some() && old.view.named("properties", name).is_none();
            if !is_added && !old.requires(name) && (self.is_strict || !new.has_default(name)) {
                let reason = "the {reader} schema requires a property that the {writer} schema does not";
                self.report("REQUIRED_ATTRIBUTE_ADDED", &properties.join(name), reason);
            }
        }
        self.patterns(old, new, &path.join(&"patternProperties"));
        self.dependencies(old.view, new.view, path);
        self.additional_properties(old.rest, new.rest, &path.join(&"additionalProperties"));
        let names = "propertyNames";
        self.constraint(old.view.child(names), new.view.child(names), "PROPERTY_NAMES_ADDED", &path.join(&names));
        self.bounds("object", old.view, new.view, path);
    }

    /// Returns false if the old schema's `unevaluatedProperties` can't be treated as `additionalProperties`, because
    /// its applicators may allow further properties that the new schema restricts.
    fn is_rest_comparable(&mut self, old: View<'a>, new: View<'a>) -> bool {
        let has = |view: View<'a>, keyword: &str| view.node.get(keyword).is_some();
        if has(old, "additionalProperties") || !has(old, "unevaluatedProperties") || applicators(old).next().is_none() {
            return true;
        }
        let added = |keyword| new.entries(keyword).filter(move |(name, _)| old.named(keyword, name).is_none());
        if has(new, "additionalProperties")
            || added("patternProperties").next().is_some()
            || has(new, "unevaluatedProperties") && !self.have_same_applicators(old, new)
        {
            return false;
        }
        let added: Vec<&str> = added("properties").map(|(name, _)| name).collect();
        let may_evaluate = |view: &View<'a>| {
            ["patternProperties", "additionalProperties", "unevaluatedProperties"].iter().any(|it| has(*view, it))
                || added.iter().any(|name| view.named("properties", name).is_some())
        };
        added.is_empty()
            || self.applied(old).is_some_and(|all| self.spend(all.len() * added.len()) && !all.iter().any(may_evaluate))
    }

    /// Returns true if the pattern matches, or `None` if the result is unknown.
    fn is_match(&mut self, pattern: &'a str, name: &str) -> Option<bool> {
        if !self.spend(1) || self.patterns.len() == MAX_PATTERNS && !self.patterns.contains_key(pattern) {
            return None;
        }
        let regex = self.patterns.entry(pattern).or_insert_with(|| pattern::compile(pattern, MAX_PATTERN_BYTES));
        Some(regex.as_ref()?.is_match(name))
    }

    /// Returns all content models that may apply to a property that the schema does not declare.
    fn undeclared(&mut self, object: Object<'a>, name: &str) -> Vec<Content<'a>> {
        let (mut models, mut is_matched) = (Vec::new(), false);
        if !self.spend(object.view.node.names("patternProperties").len()) {
            return models;
        }
        for (pattern, schema) in object.view.entries("patternProperties") {
            let is_match = self.is_match(pattern, name);
            is_matched |= is_match == Some(true);
            models.extend((is_match != Some(false)).then_some(Content::Like(schema)));
        }
        models.extend((!is_matched).then_some(object.rest));
        models
    }

    fn old_property(&mut self, name: &str, property: View<'a>, new: Object<'a>, path: &Path<'_>) {
        if let Some(successor) = new.view.named("properties", name) {
            return self.compare(property, successor, path);
        }
        for model in self.undeclared(new, name) {
            match model {
                Content::Like(like) if !self.accepts(property, like) => {
                    self.report_uncovered("PROPERTY_REMOVED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL", path);
                }
                Content::Closed if !self.covers(Content::of(Some(property)), model) => {
                    let reason =
                        "the {reader} schema rejects additional properties, and lacks this part of the {writer} schema";
                    self.report("PROPERTY_REMOVED_FROM_CLOSED_CONTENT_MODEL", path, reason);
                }
                _ => {}
            }
        }
    }

    fn added_property(&mut self, name: &str, property: View<'a>, old: Object<'a>, new: Object<'a>, path: &Path<'_>) {
        let needs_value = new.requires(name) && (self.is_strict || !new.has_default(name));
        for model in self.undeclared(old, name) {
            match model {
                Content::Open if !property.is_any() => {
                    let kind = match (new.requires(name), needs_value) {
                        (true, true) => "REQUIRED_PROPERTY_ADDED_TO_OPEN_CONTENT_MODEL",
                        (true, false) => "REQUIRED_PROPERTY_WITH_DEFAULT_ADDED_TO_OPEN_CONTENT_MODEL",
                        _ => "OPTIONAL_PROPERTY_ADDED_TO_OPEN_CONTENT_MODEL",
                    };
                    let reason = "the {writer} schema allows any value for a property that the {reader} schema adds; \
                               set additionalProperties to false before the first version with data";
                    return self.report(kind, path, reason);
                }
                Content::Like(like) if !self.accepts(like, property) => {
                    self.report_uncovered("PROPERTY_ADDED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL", path);
                }
                _ => {}
            }
        }
        if needs_value && !old.requires(name) {
            let kind = match old.rest {
                Content::Open => "REQUIRED_PROPERTY_ADDED_TO_OPEN_CONTENT_MODEL",
                _ => "REQUIRED_PROPERTY_ADDED_TO_UNOPEN_CONTENT_MODEL",
            };
            self.report(kind, path, "the {reader} schema requires a property that is missing in the {writer} schema");
        }
    }

    fn patterns(&mut self, old: Object<'a>, new: Object<'a>, path: &Path<'_>) {
        for (pattern, schema) in new.view.entries("patternProperties") {
            match old.view.named("patternProperties", pattern) {
                Some(before) => self.compare(before, schema, &path.join(&pattern)),
                None if self.may_add_pattern(pattern, schema, old) => {}
                None => self.report_uncovered("PATTERN_PROPERTY_ADDED", &path.join(&pattern)),
            }
        }
        for (pattern, schema) in old.view.entries("patternProperties") {
            let is_removed = new.view.named("patternProperties", pattern).is_none();
            if is_removed && !self.covers(Content::of(Some(schema)), new.rest) {
                self.report_uncovered("PATTERN_PROPERTY_REMOVED", &path.join(&pattern));
            }
        }
    }

    /// Returns true if `schema` accepts all values that the old schema allows for the names that match `pattern`.
    fn may_add_pattern(&mut self, pattern: &'a str, schema: View<'a>, old: Object<'a>) -> bool {
        self.covers(old.rest, Content::of(Some(schema)))
            && old.view.entries("patternProperties").all(|(other, before)| {
                self.spend(1) && (pattern::are_disjoint(pattern, other) || self.accepts(before, schema))
            })
            && old.view.entries("properties").all(|(name, before)| {
                self.is_match(pattern, name) == Some(false) || self.accepts(before, schema) && self.spend(1)
            })
    }

    fn additional_properties(&mut self, old: Content<'a>, new: Content<'a>, path: &Path<'_>) {
        match (old, new) {
            (Content::Closed, _) | (_, Content::Open) => {}
            (_, Content::Closed) => {
                let reason = "the {reader} schema rejects additional properties, and the {writer} schema does not";
                self.report("ADDITIONAL_PROPERTIES_REMOVED", path, reason);
            }
            (Content::Open, Content::Like(_)) => {
                let reason =
                    "the {reader} schema has a constraint on additional properties, and the {writer} schema has none";
                self.report("ADDITIONAL_PROPERTIES_NARROWED", path, reason);
            }
            (Content::Like(old), Content::Like(new)) => self.compare(old, new, path),
        }
    }

    fn dependencies(&mut self, old: View<'a>, new: View<'a>, path: &Path<'_>) {
        const KEYWORDS: [&str; 3] = ["dependencies", "dependentRequired", "dependentSchemas"];
        let as_list = |view: View<'a>| match &view.node.keywords[..] {
            [only] if only.name == "required" => Some(only.names()),
            _ => None,
        };
        let includes = |all: &[String], some: &[String]| some.iter().all(|name| all.binary_search(name).is_ok());
        for keyword in KEYWORDS {
            for (name, now) in new.entries(keyword) {
                let path = path.join(&keyword);
                let path = path.join(&name);
                let before = old.named(keyword, name).or_else(|| KEYWORDS.iter().find_map(|it| old.named(it, name)));
                match (before.map(as_list), as_list(now)) {
                    (None, Some(_)) => self.report_added("DEPENDENCY_ARRAY_ADDED", &path),
                    (Some(Some(before)), Some(now)) if self.spend(now.len()) && !includes(before, now) => {
                        let is_wider = includes(now, before);
                        let kind = if is_wider { "DEPENDENCY_ARRAY_EXTENDED" } else { "DEPENDENCY_ARRAY_CHANGED" };
                        self.report(kind, &path, "the {reader} schema requires other properties beside this one");
                    }
                    _ => self.constraint(before, Some(now), "DEPENDENCY_SCHEMA_ADDED", &path),
                }
            }
        }
    }
}
