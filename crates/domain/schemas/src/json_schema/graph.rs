//! A compiled schema: a graph with one node per subschema. References are resolved, and annotations are dropped.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::OnceLock;

use super::pattern::Matcher;
use super::value::Value;
use crate::json::Decimal;

/// The maximum length of a `$ref` chain to skip in one step. A longer chain may be a cycle.
const MAX_HOPS: usize = 32;

/// The maximum size of a compiled pattern.
const MAX_PATTERN_BYTES: usize = 10 << 20;

/// The index of a node in its graph.
pub(super) type NodeId = usize;

pub(super) const ROOT: NodeId = 0;

#[derive(Clone, Debug, Default)]
pub(super) struct Graph {
    pub(super) nodes: Vec<Node>,
    /// The patterns of all nodes. Each is compiled when a value first reaches it.
    pub(super) patterns: BTreeMap<String, OnceLock<Option<Matcher>>>,
    /// True if any node has `unevaluatedProperties` or `unevaluatedItems`.
    pub(super) has_unevaluated: bool,
}

#[derive(Clone, Debug, Default)]
pub(super) struct Node {
    /// The keywords in the order of evaluation. The schema `true` has none, and `false` has the keyword `false`.
    pub(super) keywords: Vec<Keyword>,
    pub(super) has_default: bool,
    /// True if Kafka Connect has marked the schema as `bytes`.
    pub(super) is_connect_bytes: bool,
    /// The reason why the subschema is malformed. Only schemas that are already registered have such nodes.
    pub(super) defect: Option<String>,
}

#[derive(Clone, Debug)]
pub(super) struct Keyword {
    pub(super) name: &'static str,
    /// The only type that the keyword constrains, or an empty string.
    pub(super) of_type: &'static str,
    pub(super) operand: Operand,
    pub(super) children: Vec<NodeId>,
}

/// The value of a keyword, without its subschemas.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Operand {
    None,
    /// The subschemas are an array.
    List,
    Number(Decimal),
    /// Sorted property names, type names or patterns. If the keyword has subschemas, each name belongs to one.
    Names(Vec<String>),
    Values(BTreeSet<Value>),
    /// A reference whose target is not available.
    Unresolved(String),
}

impl Graph {
    /// Returns true if the pattern matches, or `None` if the pattern is invalid or too complex.
    pub(super) fn is_match(&self, pattern: &str, text: &str) -> Option<bool> {
        let regex = self.patterns.get(pattern)?.get_or_init(|| Matcher::new(pattern, MAX_PATTERN_BYTES));
        regex.as_ref()?.is_match(text)
    }

    /// Skips nodes that consist of only a reference.
    pub(super) fn target(&self, mut id: NodeId) -> NodeId {
        for _ in 0..MAX_HOPS {
            match &self.nodes[id].keywords[..] {
                [only] if only.is_reference() && !only.children.is_empty() => id = only.children[0],
                _ => break,
            }
        }
        id
    }

    /// Returns a path from one of `starts` into a cycle of subschemas that all apply to the same value.
    pub(super) fn endless_path(&self, starts: impl Iterator<Item = NodeId>) -> Option<Vec<NodeId>> {
        let (mut started, mut finished) = (vec![false; self.nodes.len()], vec![false; self.nodes.len()]);
        for start in starts {
            started[start] = true;
            let mut stack = vec![(start, self.nodes[start].in_place())];
            while let Some((id, remaining)) = stack.last_mut() {
                match remaining.find(|child| !finished[*child]) {
                    Some(child) if started[child] => return Some(stack.into_iter().map(|(id, _)| id).collect()),
                    Some(child) => {
                        started[child] = true;
                        stack.push((child, self.nodes[child].in_place()));
                    }
                    None => {
                        finished[*id] = true;
                        stack.pop();
                    }
                }
            }
        }
        None
    }
}

impl Node {
    /// Returns the subschemas that apply to the value itself, and not to its properties or items.
    fn in_place(&self) -> impl Iterator<Item = NodeId> {
        let applies = |keyword: &&Keyword| match keyword.name {
            "then" | "else" => self.get("if").is_some(),
            name => keyword.of_type.is_empty() || matches!(name, "dependencies" | "dependentSchemas"),
        };
        self.keywords.iter().filter(applies).flat_map(|keyword| &keyword.children).copied()
    }

    pub(super) fn get(&self, name: &str) -> Option<&Keyword> {
        self.keywords.iter().find(|keyword| keyword.name == name)
    }

    pub(super) fn child(&self, name: &str) -> Option<NodeId> {
        self.get(name)?.children.first().copied()
    }

    pub(super) fn number(&self, name: &str) -> Option<&Decimal> {
        if let Operand::Number(number) = &self.get(name)?.operand { Some(number) } else { None }
    }

    pub(super) fn names(&self, name: &str) -> &[String] {
        self.get(name).map(Keyword::names).unwrap_or_default()
    }

    /// Returns the subschema that a keyword such as `properties` has for a name.
    pub(super) fn named(&self, keyword: &str, name: &str) -> Option<NodeId> {
        let keyword = self.get(keyword)?;
        let index = keyword.names().binary_search_by(|other| other.as_str().cmp(name)).ok()?;
        keyword.children.get(index).copied()
    }

    /// Returns the schemas of the leading items of an array, and the keyword for the remaining items. Draft 2020-12 has
    /// `prefixItems` and `items` for them. Earlier drafts have `items` and `additionalItems`.
    pub(super) fn items(&self) -> (&[NodeId], Option<&Keyword>) {
        match self.get("items") {
            Some(tuple) if tuple.operand == Operand::List => (&tuple.children, self.get("additionalItems")),
            rest => (self.get("prefixItems").map_or(&[], |tuple| &tuple.children), rest),
        }
    }
}

impl Keyword {
    pub(super) fn is_reference(&self) -> bool {
        self.name.starts_with('$')
    }

    pub(super) fn names(&self) -> &[String] {
        if let Operand::Names(names) = &self.operand { names } else { &[] }
    }

    /// Returns the names with their subschemas.
    pub(super) fn entries(&self) -> impl Iterator<Item = (&str, NodeId)> {
        self.names().iter().map(String::as_str).zip(self.children.iter().copied())
    }
}
