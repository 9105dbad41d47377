//! Compatibility rules for arrays: which items may be added or removed.

use super::check::{Check, Path};
use super::content::{Content, applicators};
use super::shape::View;

impl<'a> Check<'a> {
    pub(super) fn arrays(&mut self, old: View<'a>, new: View<'a>, path: &Path<'_>) {
        let ((olds, old_keyword), (news, new_keyword)) = (old.node.items(), new.node.items());
        if !self.spend(olds.len() + news.len()) {
            return;
        }
        let explicit = (old_keyword.map(|it| old.at(it.children[0])), new_keyword.map(|it| new.at(it.children[0])));
        // Applicators may allow items beyond `unevaluatedItems`. The new schema must allow the same ones.
        let is_exact = applicators(old).next().is_none()
            || explicit.1.is_none() && news.len() <= olds.len() && self.have_same_applicators(old, new);
        let old_rest = Content::of(explicit.0.or(old.child("unevaluatedItems").filter(|_| is_exact)));
        let new_rest = Content::of(explicit.1.or(new.child("unevaluatedItems")));
        let items = path.join(&"items");
        for index in 0..olds.len().max(news.len()) {
            let path = items.join(&index);
            match (olds.get(index).map(|id| old.at(*id)), news.get(index).map(|id| new.at(*id))) {
                (Some(old), Some(new)) => self.compare(old, new, &path),
                (Some(old), None) => self.removed_item(old, new_rest, &path),
                (None, new) => self.added_item(old_rest, Content::of(new), &path),
            }
        }
        match (old_rest, new_rest) {
            (Content::Closed, _) | (_, Content::Open) => {}
            (Content::Like(old), Content::Like(new)) => self.compare(old, new, &items),
            (Content::Open, Content::Like(_)) => self.report_added("SCHEMA_ADDED", &items),
            (_, Content::Closed) => {
                let reason = "the {reader} schema rejects additional items, and the {writer} schema does not";
                self.report("ADDITIONAL_ITEMS_REMOVED", &items, reason);
            }
        }
        if new.node.get("items").is_none() {
            // The standard ignores the keyword in this case, but Confluent's registry compares it.
            let more = "additionalItems";
            self.constraint(old.child(more), new.child(more), "ADDITIONAL_ITEMS_NARROWED", &path.join(&more));
        }
        self.contains(old, new, &path.join(&"contains"));
        self.bounds("array", old, new, path);
        if new.node.get("uniqueItems").is_some() && old.node.get("uniqueItems").is_none() {
            self.report_added("UNIQUE_ITEMS_ADDED", &path.join(&"uniqueItems"));
        }
    }

    fn removed_item(&mut self, old: View<'a>, rest: Content<'a>, path: &Path<'_>) {
        match rest {
            Content::Like(like) if !self.accepts(old, like) => {
                self.report_uncovered("ITEM_REMOVED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL", path);
            }
            Content::Closed if !self.covers(Content::of(Some(old)), rest) => {
                let reason = "the {reader} schema rejects additional items, and lacks this item of the {writer} schema";
                self.report("ITEM_REMOVED_FROM_CLOSED_CONTENT_MODEL", path, reason);
            }
            _ => {}
        }
    }

    fn added_item(&mut self, rest: Content<'a>, new: Content<'a>, path: &Path<'_>) {
        match rest {
            _ if self.covers(rest, new) => {}
            Content::Open => {
                let reason = "the {writer} schema allows any value for an item that the {reader} schema adds";
                self.report("ITEM_ADDED_TO_OPEN_CONTENT_MODEL", path, reason);
            }
            _ => self.report_uncovered("ITEM_ADDED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL", path),
        }
    }

    fn contains(&mut self, old: View<'a>, new: View<'a>, path: &Path<'_>) {
        let Some(now) = new.child("contains") else { return };
        let Some(before) = old.child("contains") else { return self.report_added("CONTAINS_ADDED", path) };
        self.compare(before, now, path);
        // Without `minContains`, one item must match. With `maxContains`, a wider schema may match too many items.
        let was_optional = old.node.number("minContains").is_some_and(|count| count.sign() == 0);
        if was_optional && new.node.get("minContains").is_none()
            || new.node.get("maxContains").is_some() && before.class() != now.class()
        {
            self.report("CONTAINS_CHANGED", path, "the {reader} schema allows other numbers of matching items");
        }
    }
}
