//! JSON Schema compatibility rules: whether a schema accepts all values that an older one accepts. The rules are those
//! of Confluent's registry in strict mode, and differences are named as they are there. Keywords that Confluent's
//! registry ignores, such as `if`, are compared too. `docs/schemas.md` lists the changes that are accepted by
//! convention.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::fmt;
use std::mem::{discriminant, replace};

use regex::Regex;

use super::candidates::Candidates;
use super::equivalence;
use super::graph::{Graph, Operand, ROOT};
use super::shape::{Key, Parts, Shape, View};
use super::value::abridged;
use crate::difference::Difference;

/// The limit on the work of a check is `BASE_STEPS`, plus `STEPS_PER_NODE` for each subschema. Matching alternatives
/// could otherwise take quadratic time.
const BASE_STEPS: usize = 200_000;
const STEPS_PER_NODE: usize = 20;

/// The maximum nesting depth to compare. Following references could otherwise overflow the stack.
const MAX_DEPTH: usize = 200;

/// The maximum number of differences to report.
const MAX_DIFFERENCES: usize = 100;

/// The maximum number of differences to report for one `oneOf` or `anyOf`. Each costs a search of all alternatives.
const MAX_MISSING_ALTERNATIVES: usize = 3;

/// Returns the reasons why `new` may reject values that `old` accepts. Empty if they are compatible.
pub(super) fn differences(old: &Graph, new: &Graph) -> Vec<Difference> {
    let classes = equivalence::classes([old, new]);
    let (old_classes, new_classes) = classes.split_at(old.nodes.len());
    let mut check =
        Check { remaining_steps: BASE_STEPS + STEPS_PER_NODE * (size(old) + size(new)), ..Check::default() };
    check.compare(View::new(old, old_classes, ROOT), View::new(new, new_classes, ROOT), &Path::Root);
    if check.is_incomplete && check.failures > 0 {
        let reason = "the schemas are too large or too deep to compare; change fewer parts in one version";
        check.found.push(Difference::new("TYPE_CHANGED", "#", reason));
    }
    check.found
}

/// Returns the number of nodes, edges, names and values in a graph.
fn size(graph: &Graph) -> usize {
    let sizes = graph.nodes.iter().flat_map(|node| &node.keywords).map(|keyword| match &keyword.operand {
        Operand::Values(values) => values.len(),
        _ => keyword.children.len().max(keyword.names().len()),
    });
    graph.nodes.len() + sizes.sum::<usize>()
}

/// A path in a schema. It is formatted only when a difference is reported.
pub(super) enum Path<'p> {
    Root,
    Child(&'p Path<'p>, &'p dyn fmt::Display),
}

impl<'p> Path<'p> {
    pub(super) fn join(&'p self, segment: &'p dyn fmt::Display) -> Self {
        Path::Child(self, segment)
    }
}

impl fmt::Display for Path<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Path::Root => f.write_str("#"),
            Path::Child(parent, segment) => write!(f, "{parent}/{segment}"),
        }
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Verdict {
    /// The pair is still being compared.
    Pending,
    /// The pair is still being compared, and a recursive reference has assumed that it is compatible.
    Assumed,
    Compatible,
    Incompatible {
        is_reported: bool,
    },
}

/// The old and the new schema, and true if they are compared under `not`.
type Pair<'a> = (Key<'a>, Key<'a>, bool);

#[derive(Default)]
pub(super) struct Check<'a> {
    verdicts: BTreeMap<Pair<'a>, Verdict>,
    /// The compatible pairs in the order of their verdicts, so that those based on a wrong assumption can be revoked.
    compatible: Vec<Pair<'a>>,
    pub(super) candidates: BTreeMap<Key<'a>, Candidates<'a>>,
    pub(super) patterns: BTreeMap<&'a str, Option<Regex>>,
    found: Vec<Difference>,
    /// The number of differences, including those that are not in `found`.
    failures: usize,
    /// True while only a yes or no is needed: differences are not reported, and the first one ends the comparison.
    is_probing: bool,
    /// True under `not`, where no convention applies. A value that a convention overlooks would be rejected there.
    pub(super) is_strict: bool,
    /// True if a limit was reached. Whatever was not compared counts as incompatible.
    is_incomplete: bool,
    remaining_steps: usize,
    depth: usize,
}

impl<'a> Check<'a> {
    /// Reports the reasons why `new` may reject values that `old` accepts.
    pub(super) fn compare(&mut self, old: View<'a>, new: View<'a>, path: &Path<'_>) {
        let is_decided = if self.is_probing { self.failures > 0 } else { self.found.len() == MAX_DIFFERENCES };
        if is_decided || old.class() == new.class() || !self.spend(1) {
            return;
        }
        let key = (old.key(), new.key(), self.is_strict);
        match self.verdicts.get_mut(&key) {
            Some(Verdict::Compatible) => return,
            Some(verdict @ (Verdict::Pending | Verdict::Assumed)) => return *verdict = Verdict::Assumed,
            Some(Verdict::Incompatible { is_reported }) if *is_reported || self.is_probing => {
                return self.failures += 1;
            }
            _ if self.depth == MAX_DEPTH => return self.give_up(),
            _ => {}
        }
        let (failures, compatible) = (self.failures, self.compatible.len());
        self.verdicts.insert(key, Verdict::Pending);
        self.depth += 1;
        self.shapes(old, new, path);
        self.depth -= 1;
        if self.failures == failures {
            self.verdicts.insert(key, Verdict::Compatible);
            self.compatible.push(key);
        } else if self.verdicts.insert(key, Verdict::Incompatible { is_reported: !self.is_probing })
            == Some(Verdict::Assumed)
        {
            for revoked in self.compatible.drain(compatible..) {
                self.verdicts.remove(&revoked);
            }
        }
    }

    /// Returns true if `new` accepts all values of `old`.
    pub(super) fn accepts(&mut self, old: View<'a>, new: View<'a>) -> bool {
        let (failures, was_probing) = (replace(&mut self.failures, 0), replace(&mut self.is_probing, true));
        self.compare(old, new, &Path::Root);
        self.is_probing = was_probing;
        replace(&mut self.failures, failures) == 0
    }

    pub(super) fn report(&mut self, kind: &'static str, path: &Path<'_>, reason: impl fmt::Display) {
        self.failures += 1;
        // Without any steps left, every probe fails, so the difference may not be real.
        if !self.is_probing && self.found.len() < MAX_DIFFERENCES && self.remaining_steps > 0 {
            self.found.push(Difference::new(kind, &path.to_string(), reason.to_string()));
        }
    }

    pub(super) fn report_added(&mut self, kind: &'static str, path: &Path<'_>) {
        self.report(kind, path, "the {reader} schema has a constraint that the {writer} schema lacks");
    }

    /// Accounts for work. Returns false, and fails the current comparison, if the limit is reached.
    pub(super) fn spend(&mut self, steps: usize) -> bool {
        self.remaining_steps = self.remaining_steps.saturating_sub(steps);
        if self.remaining_steps == 0 {
            self.give_up();
        }
        self.remaining_steps > 0
    }

    fn give_up(&mut self) {
        self.is_incomplete = true;
        self.failures += 1;
    }

    fn shapes(&mut self, old: View<'a>, new: View<'a>, path: &Path<'_>) {
        if old.counterpart(new).is_some_and(|part| self.accepts(part, new)) {
            return;
        }
        match (old.shape(), new.shape()) {
            (Shape::Never, _) | (_, Shape::Any) => {}
            (_, Shape::All(parts)) => {
                if self.spend(parts.len()) {
                    parts.iter().for_each(|part| self.compare(old, part, path));
                }
            }
            (before, Shape::Some { parts: news, exactly_one: true }) if self.is_strict && news.len() > 1 => {
                let is_same = matches!(before, Shape::Some { parts: olds, exactly_one: true }
                    if olds.iter().map(|it| it.class()).eq(news.iter().map(|it| it.class())));
                if self.spend(news.len()) && !is_same {
                    self.report("COMBINED_TYPE_CHANGED", path, "the alternatives of the {reader} schema may overlap");
                }
            }
            (Shape::Some { parts: olds, exactly_one: false }, Shape::Some { parts: news, exactly_one: true })
                if olds.len() > 1 && news.len() > 1 =>
            {
                let reason = "the {reader} schema requires exactly one of several alternatives, and the {writer} schema \
                           any of them";
                if !self.any(&news, old, |check, part| check.accepts(old, part)) {
                    self.report("COMBINED_TYPE_CHANGED", path, reason);
                }
            }
            (Shape::Some { parts, .. }, _) => self.alternatives(&parts, new, path),
            (_, Shape::Some { parts, .. }) if self.any(&parts, old, |check, part| check.accepts(old, part)) => {}
            (Shape::All(parts), _) => self.conjunction(&parts, new, path),
            (_, Shape::Some { .. }) => {
                let reason = "the {reader} schema has no alternative for the type in the {writer} schema";
                self.report("TYPE_CHANGED", path, reason);
            }
            (Shape::Typed(one), Shape::Typed(other)) => self.types((one, old), (other, new), path),
            _ => self.keywords(old, new, path),
        }
    }

    /// Checks that `new` accepts each alternative of the old schema.
    fn alternatives(&mut self, olds: &Parts<'a>, new: View<'a>, path: &Path<'_>) {
        let is_sum = matches!(new.shape(), Shape::Some { .. });
        let limit = self.failures + if self.is_probing { 1 } else { MAX_MISSING_ALTERNATIVES };
        for (index, old) in olds.iter().enumerate() {
            if self.failures >= limit || !self.spend(1) {
                return;
            }
            if !is_sum {
                self.compare(old, new, &path.join(&index));
            } else if !self.accepts(old, new) {
                let reason = "the {reader} schema has no alternative for one of the {writer} schema";
                self.report("SUM_TYPE_NARROWED", &path.join(&index), reason);
            }
        }
    }

    /// Checks that `new` accepts one part of the old schema. The other parts only restrict the old schema further.
    fn conjunction(&mut self, olds: &Parts<'a>, new: View<'a>, path: &Path<'_>) {
        if self.any(olds, new, |check, old| check.accepts(old, new)) {
            return;
        }
        // Report the differences of the most similar part.
        let failures = self.failures;
        let similarity = |old: &View<'a>| {
            let shared = old.entries("properties").filter(|(name, _)| new.named("properties", name).is_some());
            Reverse((shared.count(), discriminant(&old.shape()) == discriminant(&new.shape())))
        };
        if !self.is_probing
            && self.spend(olds.iter().map(|old| old.node.names("properties").len()).sum())
            && let Some(old) = olds.iter().min_by_key(similarity)
        {
            self.compare(old, new, path);
        }
        if self.failures == failures {
            self.report("TYPE_CHANGED", path, "the {reader} schema allows less than the {writer} schema");
        }
    }

    fn types(&mut self, (one, old): (&str, View<'a>), (other, new): (&str, View<'a>), path: &Path<'_>) {
        match (one, other) {
            _ if self.is_strict && old.node.get("type").is_none() && new.node.get("type").is_some() => {
                self.report_added("TYPE_CHANGED", path);
            }
            ("object", "object") => self.objects(old, new, path),
            ("array", "array") => self.arrays(old, new, path),
            ("string", "string") => self.strings(old, new, path),
            ("integer", "integer" | "number") | ("number", "number") => self.numbers(old, new, path),
            ("number", "integer") => self.report("TYPE_NARROWED", path, "the {reader} schema only accepts integers"),
            _ if one == other => {}
            // Kafka Connect used to write decimals as numbers, and now writes them as strings.
            _ if !self.is_strict && old.node.is_connect_bytes && new.node.is_connect_bytes => {}
            _ => {
                let reason =
                    format_args!("the type is {other} in the {{reader}} schema, and {one} in the {{writer}} schema");
                self.report("TYPE_CHANGED", path, reason);
            }
        }
    }

    /// Compares parts that are neither types nor combinations.
    fn keywords(&mut self, old: View<'a>, new: View<'a>, path: &Path<'_>) {
        match (old.shape(), new.shape()) {
            (Shape::Unresolved(old), Shape::Unresolved(new)) if old == new => {}
            (Shape::Not(old), Shape::Not(new)) => {
                let was_strict = replace(&mut self.is_strict, true);
                let forbids_less = self.accepts(new, old);
                self.is_strict = was_strict;
                if !forbids_less {
                    let reason = "the {reader} schema forbids more than the {writer} schema";
                    self.report("NOT_TYPE_EXTENDED", &path.join(&"not"), reason);
                }
            }
            (Shape::If(one), Shape::If(other)) if one.class() == other.class() => {
                for branch in ["then", "else"] {
                    self.constraint(old.child(branch), new.child(branch), "CONDITION_CHANGED", &path.join(&branch));
                }
            }
            (_, Shape::If(_)) => self.report_added("CONDITION_CHANGED", &path.join(&"if")),
            (Shape::Values(old), Shape::Values(new)) => {
                if !self.spend(old.len().min(new.len())) || old.is_subset(new) {
                    return;
                }
                let kind = if new.is_subset(old) { "ENUM_ARRAY_NARROWED" } else { "ENUM_ARRAY_CHANGED" };
                let missing = fmt::from_fn(|f| f.write_str(&abridged(old.difference(new))));
                let reason = format_args!("the {{reader}} schema lacks the values {missing} of the {{writer}} schema");
                self.report(kind, &path.join(&"enum"), reason);
            }
            _ => self.report("TYPE_CHANGED", path, "the {reader} schema allows less than the {writer} schema"),
        }
    }

    /// Compares the subschemas of an optional keyword. `added` is the kind to report if only the new schema has one.
    pub(super) fn constraint(
        &mut self,
        old: Option<View<'a>>,
        new: Option<View<'a>>,
        added: &'static str,
        path: &Path<'_>,
    ) {
        match (old, new) {
            (Some(old), Some(new)) => self.compare(old, new, path),
            (None, Some(new)) if !new.is_any() => self.report_added(added, path),
            _ => {}
        }
    }
}
