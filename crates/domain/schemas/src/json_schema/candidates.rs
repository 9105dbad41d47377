//! Finding the counterpart of a subschema among the operands of `oneOf`, `anyOf` or `allOf`. Trying each pair would
//! take quadratic time, so likely matches are tried first.

use std::collections::BTreeMap;

use super::check::Check;
use super::shape::{Key, Parts, View};

/// Up to this number of operands, an index costs more than it saves.
const MAX_UNINDEXED: usize = 8;

/// The classes of a schema's properties that have fixed values, or else the names of its properties. Tagged unions use
/// such properties to tell their alternatives apart.
type Tag<'a> = Vec<(&'a str, Option<Key<'a>>)>;

/// An index of the operands of one keyword.
#[derive(Default)]
pub(super) struct Candidates<'a> {
    by_class: BTreeMap<Key<'a>, usize>,
    by_tag: BTreeMap<Tag<'a>, usize>,
    /// The position of the last match. Most changes keep the order of the operands.
    cursor: usize,
}

fn tag(schema: View<'_>) -> Tag<'_> {
    let is_fixed = |property: &View<'_>| property.node.get("const").or(property.node.get("enum")).is_some();
    let fixed = schema.entries("properties").filter(|(_, property)| is_fixed(property));
    let tag: Tag<'_> = fixed.map(|(name, property)| (name, Some(property.class()))).collect();
    if tag.is_empty() { schema.entries("properties").map(|(name, _)| (name, None)).collect() } else { tag }
}

impl<'a> Check<'a> {
    /// Returns true if `test` holds for one of `parts`. Parts that resemble `other` are tried first.
    pub(super) fn any(
        &mut self,
        parts: &Parts<'a>,
        other: View<'a>,
        test: impl Fn(&mut Self, View<'a>) -> bool,
    ) -> bool {
        if parts.len() <= MAX_UNINDEXED {
            return parts.iter().any(|part| part.class() == other.class()) || parts.iter().any(|part| test(self, part));
        }
        let key = parts.owner.key();
        if !self.candidates.contains_key(&key) {
            let mut index = Candidates::default();
            for (position, part) in parts.iter().enumerate() {
                if index.by_class.insert(part.class(), position).is_none() && self.spend_on_tag(part) {
                    index.by_tag.insert(tag(part), position);
                }
            }
            self.candidates.insert(key, index);
        }
        if self.candidates[&key].by_class.contains_key(&other.class()) {
            return true;
        }
        if !self.spend_on_tag(other) {
            return false;
        }
        let index = &self.candidates[&key];
        let order = index.by_tag.get(&tag(other)).copied().into_iter().chain(index.cursor..parts.len());
        for position in order.chain(0..index.cursor) {
            if test(self, parts.get(position)) {
                self.candidates.entry(key).or_default().cursor = position;
                return true;
            }
            if !self.spend(1) {
                break;
            }
        }
        false
    }

    fn spend_on_tag(&mut self, schema: View<'a>) -> bool {
        self.spend(schema.node.names("properties").len())
    }
}
