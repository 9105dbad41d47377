//! Compatibility rules for numbers and strings, and for the bounds of all types.

use std::cmp::Ordering;

use super::check::{Check, Path};
use super::shape::View;

/// Each bound with the kinds of differences for adding and for tightening it.
const BOUNDS: [(&str, &str, &str); 12] = [
    ("maximum", "MAXIMUM_ADDED", "MAXIMUM_DECREASED"),
    ("minimum", "MINIMUM_ADDED", "MINIMUM_INCREASED"),
    ("exclusiveMaximum", "EXCLUSIVE_MAXIMUM_ADDED", "EXCLUSIVE_MAXIMUM_DECREASED"),
    ("exclusiveMinimum", "EXCLUSIVE_MINIMUM_ADDED", "EXCLUSIVE_MINIMUM_INCREASED"),
    ("maxLength", "MAX_LENGTH_ADDED", "MAX_LENGTH_DECREASED"),
    ("minLength", "MIN_LENGTH_ADDED", "MIN_LENGTH_INCREASED"),
    ("maxProperties", "MAX_PROPERTIES_ADDED", "MAX_PROPERTIES_DECREASED"),
    ("minProperties", "MIN_PROPERTIES_ADDED", "MIN_PROPERTIES_INCREASED"),
    ("maxItems", "MAX_ITEMS_ADDED", "MAX_ITEMS_DECREASED"),
    ("minItems", "MIN_ITEMS_ADDED", "MIN_ITEMS_INCREASED"),
    ("maxContains", "MAX_CONTAINS_ADDED", "MAX_CONTAINS_DECREASED"),
    ("minContains", "MIN_CONTAINS_ADDED", "MIN_CONTAINS_INCREASED"),
];

impl Check<'_> {
    pub(super) fn numbers(&mut self, old: View<'_>, new: View<'_>, path: &Path<'_>) {
        self.bounds("number", old, new, path);
        let kind = match (old.node.number("multipleOf"), new.node.number("multipleOf")) {
            (None, Some(_)) => "MULTIPLE_OF_ADDED",
            (Some(old), Some(new)) if old.is_multiple_of(new) != Some(true) => "MULTIPLE_OF_CHANGED",
            _ => return,
        };
        let reason = "the {reader} schema rejects numbers that the {writer} schema accepts";
        self.report(kind, &path.join(&"multipleOf"), reason);
    }

    pub(super) fn strings(&mut self, old: View<'_>, new: View<'_>, path: &Path<'_>) {
        self.bounds("string", old, new, path);
        match (old.node.names("pattern"), new.node.names("pattern")) {
            ([], [_]) => self.report_added("PATTERN_ADDED", &path.join(&"pattern")),
            ([old], [new]) if old != new => {
                let reason = "the pattern of the {reader} schema differs from that of the {writer} schema";
                self.report("PATTERN_CHANGED", &path.join(&"pattern"), reason);
            }
            _ => {}
        }
    }

    /// Compares the bounds that constrain a type.
    pub(super) fn bounds(&mut self, of_type: &str, old: View<'_>, new: View<'_>, path: &Path<'_>) {
        for (name, added, tightened) in BOUNDS {
            let is_relevant = new.node.get(name).is_some_and(|keyword| keyword.of_type == of_type);
            let Some(limit) = new.node.number(name).filter(|_| is_relevant) else { continue };
            let tighter = if tightened.ends_with("DECREASED") { Ordering::Less } else { Ordering::Greater };
            // An exclusive bound implies the inclusive one.
            let exclusive = match name {
                "maximum" => old.node.number("exclusiveMaximum"),
                "minimum" => old.node.number("exclusiveMinimum"),
                _ => None,
            };
            match old.node.number(name) {
                _ if exclusive.is_some_and(|before| limit.cmp(before) != tighter) => {}
                None => self.report_added(added, &path.join(&name)),
                Some(before) if limit.cmp(before) == tighter => {
                    let reason = format_args!(
                        "{name} is {limit} in the {{reader}} schema, and {before} in the {{writer}} schema"
                    );
                    self.report(tightened, &path.join(&name), reason);
                }
                Some(_) => {}
            }
        }
    }
}
