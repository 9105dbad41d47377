//! Compiling documents into a graph, and finding malformed keywords on the way.
//!
//! The target of a `$dynamicRef` depends on the dynamic scope: the resources through which evaluation reached it. A
//! subschema is compiled once for each scope that reaches it, so the graph has only ordinary references.

use std::collections::{BTreeMap, BTreeSet};

use super::graph::{Graph, Keyword, Node, NodeId, Operand};
use super::keywords::{self, Draft, Syntax};
use super::resources::{Location, Resources};
use super::uri;
use super::value::{TYPES, Value};

/// The maximum number of dynamic scopes. The graph could otherwise grow exponentially.
const MAX_SCOPES: usize = 32;

/// An index into `Compiler::scopes`, or `None` after `MAX_SCOPES` is exceeded.
type Scope = Option<usize>;

/// Compiles a schema. Also returns the first defect of the main document, with its path.
pub(super) fn compile(main: &Value, references: &[(&str, Value)]) -> (Graph, Option<String>) {
    let resources = Resources::new(main, references);
    let mut compiler = Compiler {
        resources: &resources,
        locations: Vec::new(),
        ids: BTreeMap::new(),
        scopes: vec![BTreeMap::new()],
        entered: BTreeMap::new(),
    };
    compiler.id(resources.locate(0, main), Some(0));
    let (mut graph, mut first_defect) = (Graph::default(), None);
    while let Some(&(location, scope, is_list)) = compiler.locations.get(graph.nodes.len()) {
        let node = if is_list { required_list(location.schema) } else { compiler.node(location, scope) };
        if let Some(defect) = &node.defect
            && first_defect.is_none()
            && location.resource < resources.main_count
        {
            let path = main.pointer_to(location.schema.address()).unwrap_or_default();
            first_defect = Some(format!("at #{path}, {defect}"));
        }
        for pattern in node.names("pattern").iter().chain(node.names("patternProperties")) {
            graph.patterns.entry(pattern.clone()).or_default();
        }
        graph.has_unevaluated |= node.keywords.iter().any(|keyword| keyword.name.starts_with("unevaluated"));
        graph.nodes.push(node);
    }
    let is_main = |id: &NodeId| compiler.locations[*id].0.resource < resources.main_count;
    let first_defect = first_defect.or_else(|| {
        let id = graph.endless_path((0..graph.nodes.len()).filter(is_main))?.into_iter().rfind(is_main)?;
        let path = main.pointer_to(compiler.locations[id].0.schema.address()).unwrap_or_default();
        Some(format!("at #{path}, the references form an endless loop; recurse only through a property or an item"))
    });
    (graph, first_defect)
}

struct Compiler<'a> {
    resources: &'a Resources<'a>,
    /// The source of each node, including those that are not compiled yet. The flag marks a list of dependent
    /// properties.
    locations: Vec<(Location<'a>, Scope, bool)>,
    ids: BTreeMap<(usize, Scope), NodeId>,
    /// The outermost dynamic anchor of each name, for each scope.
    scopes: Vec<BTreeMap<&'a str, Location<'a>>>,
    /// The scope that results from entering a resource in a scope.
    entered: BTreeMap<(usize, usize), Scope>,
}

impl<'a> Compiler<'a> {
    /// Returns the node of a subschema, and schedules its compilation if it is new.
    fn id(&mut self, location: Location<'a>, outer: Scope) -> NodeId {
        let scope = outer.and_then(|outer| self.enter(outer, location.resource));
        *self.ids.entry((location.schema.address(), scope)).or_insert_with(|| {
            self.locations.push((location, scope, false));
            self.locations.len() - 1
        })
    }

    fn enter(&mut self, outer: usize, resource: usize) -> Scope {
        *self.entered.entry((outer, resource)).or_insert_with(|| {
            let anchors = &self.resources.all[resource].dynamic_anchors;
            if anchors.keys().all(|name| self.scopes[outer].contains_key(name)) {
                return Some(outer);
            }
            (self.scopes.len() < MAX_SCOPES).then(|| {
                let mut scope = self.scopes[outer].clone();
                for (name, schema) in anchors {
                    scope.entry(name).or_insert(Location { resource, schema });
                }
                self.scopes.push(scope);
                self.scopes.len() - 1
            })
        })
    }

    fn node(&mut self, location: Location<'a>, scope: Scope) -> Node {
        let (schema, draft) = (location.schema, self.resources.all[location.resource].draft);
        let mut node = Node {
            has_default: schema.get("default").is_some(),
            is_connect_bytes: schema.get("connect.type").and_then(Value::as_str) == Some("bytes"),
            ..Node::default()
        };
        match schema {
            Value::Object(_) | Value::Bool(true) => {}
            Value::Bool(false) => node.keywords.push(leaf("false", "", Operand::None)),
            other => node.defect = Some(format!("a schema must be an object, true or false, not {other}")),
        }
        for (name, syntax, of_type, value) in keywords::of(schema, draft) {
            if draft.is_only_reference(schema) && name != "$ref" && syntax != Syntax::Definitions {
                continue;
            }
            let mut keyword = leaf(name, of_type, Operand::None);
            let result = operand(name, syntax, value, draft).and_then(|operand| {
                keyword.operand = operand;
                self.link(&mut keyword, syntax, value, location.resource, scope)
            });
            match (syntax, value) {
                _ if result.is_err() && !matches!(keyword.operand, Operand::Unresolved(_)) => {}
                (Syntax::Definitions, _) | (Syntax::Flag | Syntax::Exclusive, Value::Bool(false)) => {}
                (Syntax::Exclusive, Value::Bool(true)) => {
                    let inclusive = if name == "exclusiveMinimum" { "minimum" } else { "maximum" };
                    node.keywords.iter_mut().filter(|it| it.name == inclusive).for_each(|bound| bound.name = name);
                }
                _ => node.keywords.push(keyword),
            }
            node.defect = node.defect.or(result.err());
        }
        if node.get("prefixItems").is_some() && node.get("items").is_some_and(|it| it.operand == Operand::List) {
            node.defect = Some("items must be a schema beside prefixItems, not an array".to_owned());
        }
        node
    }

    /// Adds the subschemas of a keyword, or the target of a reference.
    fn link(
        &mut self,
        keyword: &mut Keyword,
        syntax: Syntax,
        value: &'a Value,
        resource: usize,
        scope: Scope,
    ) -> Result<(), String> {
        match (syntax, value) {
            (Syntax::Reference, Value::String(reference)) => {
                match self.resolve(keyword.name, reference, resource, scope) {
                    Ok(target) => keyword.children.push(self.id(target, scope)),
                    Err(reason) => {
                        keyword.operand = Operand::Unresolved(reference.clone());
                        // Validators know the meta-schemas, so they need no reference.
                        return Draft::of(reference).map(drop).ok_or(reason);
                    }
                }
            }
            (Syntax::NamedLists | Syntax::Dependencies, Value::Object(all)) => {
                for schema in all.values() {
                    let location = self.resources.locate(resource, schema);
                    keyword.children.push(if matches!(schema, Value::Array(_)) {
                        self.locations.push((location, scope, true));
                        self.locations.len() - 1
                    } else {
                        self.id(location, scope)
                    });
                }
            }
            _ => {
                let locations = syntax.subschemas(value).into_iter().map(|it| self.resources.locate(resource, it));
                keyword.children = locations.collect::<Vec<_>>().into_iter().map(|it| self.id(it, scope)).collect();
            }
        }
        Ok(())
    }

    fn resolve(&self, keyword: &str, reference: &str, from: usize, scope: Scope) -> Result<Location<'a>, String> {
        let target = self.resources.resolve(from, reference);
        let target = target
            .ok_or_else(|| format!("there is nothing at {keyword} {reference}; add its schema as a reference"))?;
        let anchor = uri::split_fragment(reference).1;
        if keyword == "$ref" || !self.resources.all[target.resource].dynamic_anchors.contains_key(anchor) {
            return Ok(target);
        }
        let scope =
            scope.ok_or_else(|| format!("{keyword} is reached in more than {MAX_SCOPES} dynamic scopes; use $ref"))?;
        Ok(self.scopes[scope].get(anchor).copied().unwrap_or(target))
    }
}

/// Checks the syntax of a keyword's value, and returns the value without its subschemas.
fn operand(name: &str, syntax: Syntax, value: &Value, draft: Draft) -> Result<Operand, String> {
    let operand = match (syntax, value) {
        (Syntax::Items, Value::Array(_)) => (draft != Draft::V2020).then_some(Operand::List),
        (Syntax::Schemas, Value::Array(_)) => Some(Operand::List),
        (Syntax::Schema | Syntax::Items, _) | (Syntax::Reference, Value::String(_)) => Some(Operand::None),
        (Syntax::Flag, Value::Bool(_)) => Some(Operand::None),
        (Syntax::Exclusive, Value::Bool(_)) => matches!(draft, Draft::V4 | Draft::Unspecified).then_some(Operand::None),
        (Syntax::NamedLists, Value::Object(all)) if !all.values().all(|it| it.has_type("array")) => None,
        (Syntax::Named | Syntax::Definitions | Syntax::NamedLists | Syntax::Dependencies, Value::Object(all)) => {
            Some(Operand::Names(all.keys().cloned().collect()))
        }
        (Syntax::Types | Syntax::Pattern, Value::String(text)) => Some(Operand::Names(vec![text.clone()])),
        (Syntax::Types | Syntax::Names, Value::Array(all)) => names(all),
        (Syntax::Constant, value) => Some(Operand::Values(BTreeSet::from([value.clone()]))),
        (Syntax::Values, Value::Array(all)) => Some(Operand::Values(all.iter().cloned().collect())),
        (Syntax::Positive, Value::Number(number)) if number.sign() <= 0 => None,
        (Syntax::Count, Value::Number(number)) if number.sign() < 0 || !number.is_integer() => None,
        (Syntax::Number | Syntax::Exclusive | Syntax::Positive | Syntax::Count, Value::Number(number)) => {
            Some(Operand::Number(number.clone()))
        }
        _ => None,
    };
    if let (Syntax::Types, Some(Operand::Names(types))) = (syntax, &operand)
        && let Some(unknown) = types.iter().find(|it| !TYPES.contains(&it.as_str()))
    {
        return Err(format!("there is no type {unknown}; there are {}", TYPES.join(", ")));
    }
    operand.ok_or_else(|| format!("{name} must be {}, not {value}", syntax.expected()))
}

fn names(values: &[Value]) -> Option<Operand> {
    let names: BTreeSet<&str> = values.iter().map(Value::as_str).collect::<Option<_>>()?;
    Some(Operand::Names(names.into_iter().map(str::to_owned).collect()))
}

/// Compiles an array of dependent properties as the equivalent schema `{"required": [...]}`.
fn required_list(list: &Value) -> Node {
    match operand("a dependency", Syntax::Names, list, Draft::Unspecified) {
        Ok(names) => Node { keywords: vec![leaf("required", "object", names)], ..Node::default() },
        Err(defect) => Node { defect: Some(defect), ..Node::default() },
    }
}

fn leaf(name: &'static str, of_type: &'static str, operand: Operand) -> Keyword {
    Keyword { name, of_type, operand, children: Vec::new() }
}
