//! Splits schemas into parts for the compatibility check. A schema object with several kinds of keywords has one part
//! per kind, and a value must match all of them.

use std::collections::BTreeSet;

use super::graph::{Graph, Keyword, Node, NodeId, Operand};
use super::value::Value;

/// A subschema, or one part of it.
#[derive(Clone, Copy)]
pub(super) struct View<'a> {
    pub(super) graph: &'a Graph,
    /// The equivalence class of each node of the graph.
    classes: &'a [usize],
    pub(super) node: &'a Node,
    id: NodeId,
    part: Part<'a>,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Part<'a> {
    Whole,
    /// A type, with the keywords that constrain it.
    Typed(&'a str),
    Keyword(&'a str),
}

/// The meaning of a part.
pub(super) enum Shape<'a> {
    /// Every value matches.
    Any,
    /// No value matches.
    Never,
    /// A value must match all of these.
    All(Parts<'a>),
    /// A value must match at least one of these (`anyOf`), or exactly one (`oneOf`).
    Some {
        parts: Parts<'a>,
        exactly_one: bool,
    },
    Not(View<'a>),
    /// The condition of `if`. The branches are in the node.
    If(View<'a>),
    Values(&'a BTreeSet<Value>),
    /// A type. Its constraint keywords are in the node.
    Typed(&'a str),
    /// A reference whose target is not available.
    Unresolved(&'a str),
}

/// The operands of a combination: subschemas of `owner`, or parts of it.
pub(super) struct Parts<'a> {
    pub(super) owner: View<'a>,
    subschemas: &'a [NodeId],
    own: Vec<Part<'a>>,
}

impl<'a> Parts<'a> {
    pub(super) fn len(&self) -> usize {
        self.subschemas.len() + self.own.len()
    }

    pub(super) fn get(&self, index: usize) -> View<'a> {
        match self.subschemas.get(index) {
            Some(id) => self.owner.at(*id),
            None => View { part: self.own[index], ..self.owner },
        }
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = View<'a>> {
        (0..self.len()).map(|index| self.get(index))
    }
}

/// Identifies a view among those of both graphs.
pub(super) type Key<'a> = (usize, Part<'a>);

impl<'a> View<'a> {
    /// Returns the view of a node, or of its target if the node is only a reference.
    pub(super) fn new(graph: &'a Graph, classes: &'a [usize], id: NodeId) -> Self {
        let id = graph.target(id);
        View { graph, classes, node: &graph.nodes[id], id, part: Part::Whole }
    }

    /// Returns the view of another node of the same graph.
    pub(super) fn at(&self, id: NodeId) -> Self {
        View::new(self.graph, self.classes, id)
    }

    /// Returns the subschema of a keyword.
    pub(super) fn child(&self, keyword: &str) -> Option<Self> {
        self.node.child(keyword).map(|id| self.at(id))
    }

    /// Returns the names and subschemas of a keyword such as `properties`.
    pub(super) fn entries(self, keyword: &str) -> impl Iterator<Item = (&'a str, View<'a>)> {
        self.node.get(keyword).into_iter().flat_map(Keyword::entries).map(move |(name, id)| (name, self.at(id)))
    }

    pub(super) fn named(&self, keyword: &str, name: &str) -> Option<Self> {
        self.node.named(keyword, name).map(|id| self.at(id))
    }

    pub(super) fn key(&self) -> Key<'a> {
        (std::ptr::from_ref(self.node).addr(), self.part)
    }

    /// Returns a key that equivalent views share.
    pub(super) fn class(&self) -> Key<'a> {
        (self.classes[self.id], self.part)
    }

    /// Returns the part of this schema that corresponds to the part `other`, if there is one.
    pub(super) fn counterpart(&self, other: View<'a>) -> Option<Self> {
        (self.part == Part::Whole && self.parts().contains(&other.part)).then_some(View { part: other.part, ..*self })
    }

    pub(super) fn is_any(&self) -> bool {
        matches!(self.shape(), Shape::Any)
    }

    pub(super) fn shape(&self) -> Shape<'a> {
        let own = |own| Parts { owner: *self, subschemas: &[], own };
        let keyword = match self.part {
            Part::Typed(name) => return Shape::Typed(name),
            Part::Keyword(name) => self.node.get(name),
            Part::Whole => match self.parts() {
                parts if parts.len() > 1 => return Shape::All(own(parts)),
                parts => return parts.first().map_or(Shape::Any, |part| View { part: *part, ..*self }.shape()),
            },
        };
        let Some(keyword) = keyword else { return Shape::Any };
        let parts = Parts { owner: *self, subschemas: &keyword.children, own: Vec::new() };
        match (keyword.name, &keyword.operand) {
            ("false", _) => Shape::Never,
            ("type", Operand::Names(types)) => {
                Shape::Some { parts: own(types.iter().map(|name| Part::Typed(name)).collect()), exactly_one: false }
            }
            ("anyOf" | "oneOf", _) => Shape::Some { parts, exactly_one: keyword.name == "oneOf" },
            ("not", _) => Shape::Not(parts.get(0)),
            ("if", _) => Shape::If(parts.get(0)),
            (_, Operand::Values(values)) => Shape::Values(values),
            (_, Operand::Unresolved(uri)) => Shape::Unresolved(uri),
            _ => Shape::All(parts), // `allOf`, or a reference
        }
    }

    fn parts(&self) -> Vec<Part<'a>> {
        let mut parts = Vec::new();
        let has_type = self.node.get("type").is_some();
        for keyword in &self.node.keywords {
            let part = match (keyword.name, keyword.names()) {
                ("type", [only]) => Part::Typed(only),
                ("then" | "else", _) => continue,
                (name, _) if keyword.of_type.is_empty() => Part::Keyword(name),
                _ if has_type => continue,
                // As in Confluent's registry, a keyword such as `properties` implies its type.
                _ => Part::Typed(keyword.of_type),
            };
            if !parts.contains(&part) {
                parts.push(part);
            }
        }
        parts
    }
}
