//! Content models: the values that a schema allows for the properties or items that it does not declare.

use std::collections::BTreeSet;

use super::check::{Check, Path};
use super::graph::Keyword;
use super::shape::{Shape, View};

#[derive(Clone, Copy)]
pub(super) enum Content<'a> {
    /// Any value is allowed.
    Open,
    /// Values must match this schema.
    Like(View<'a>),
    /// No value is allowed.
    Closed,
}

impl<'a> Content<'a> {
    pub(super) fn of(schema: Option<View<'a>>) -> Self {
        match schema.map(|schema| (schema, schema.shape())) {
            None | Some((_, Shape::Any)) => Content::Open,
            Some((_, Shape::Never)) => Content::Closed,
            Some((schema, _)) => Content::Like(schema),
        }
    }
}

/// Returns the keywords whose subschemas apply to the value itself. `unevaluatedProperties` and `unevaluatedItems` do
/// not apply to what these subschemas evaluate.
pub(super) fn applicators(schema: View<'_>) -> impl Iterator<Item = &Keyword> {
    schema.node.keywords.iter().filter(|keyword| {
        keyword.is_reference()
            || matches!(keyword.name, "allOf" | "anyOf" | "oneOf" | "if" | "then" | "else")
            || matches!(keyword.name, "dependencies" | "dependentSchemas" | "contains")
    })
}

impl<'a> Check<'a> {
    /// Returns true if `new` accepts every value that `old` allows.
    pub(super) fn covers(&mut self, old: Content<'a>, new: Content<'a>) -> bool {
        match (old, new) {
            (Content::Closed, _) | (_, Content::Open) => true,
            (Content::Like(old), Content::Like(new)) => self.accepts(old, new),
            _ => false,
        }
    }

    pub(super) fn report_uncovered(&mut self, kind: &'static str, path: &Path<'_>) {
        self.report(
            kind,
            path,
            "only one of the schemas defines this part, and the other allows different values for it",
        );
    }

    /// Returns true if both schemas have equivalent applicators, which therefore evaluate the same parts of a value.
    pub(super) fn have_same_applicators(&mut self, old: View<'a>, new: View<'a>) -> bool {
        let outline = |schema: View<'a>| -> Vec<_> {
            let classes = |keyword: &Keyword| keyword.children.iter().map(|id| schema.at(*id).class()).collect();
            applicators(schema).map(|it| (it.name, &it.operand, classes(it))).collect::<Vec<(_, _, Vec<_>)>>()
        };
        self.spend(applicators(old).chain(applicators(new)).map(|keyword| keyword.children.len()).sum())
            && outline(old) == outline(new)
    }

    /// Returns the subschemas that the applicators of a schema reach, transitively, or `None` if some are unknown.
    pub(super) fn applied(&mut self, schema: View<'a>) -> Option<Vec<View<'a>>> {
        let (mut found, mut seen, mut pending) = (Vec::new(), BTreeSet::new(), vec![schema]);
        while let Some(parent) = pending.pop() {
            for keyword in applicators(parent) {
                if keyword.is_reference() && keyword.children.is_empty() || !self.spend(keyword.children.len()) {
                    return None;
                }
                for child in keyword.children.iter().map(|id| schema.at(*id)).filter(|it| seen.insert(it.key())) {
                    pending.push(child);
                    found.push(child);
                }
            }
        }
        Some(found)
    }
}
