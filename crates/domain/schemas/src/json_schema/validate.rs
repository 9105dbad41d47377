//! Validating a value against a schema.

use std::collections::{BTreeMap, BTreeSet};

use super::graph::{Graph, Keyword, Node, NodeId, Operand, ROOT};
use super::value::{Value, abridged};
use crate::json::Decimal;

/// The maximum nesting of subschemas during validation. Following references could otherwise overflow the stack.
const MAX_DEPTH: usize = 400;

/// The positions of the properties or items that a schema has evaluated. Empty unless a keyword needs them.
type Evaluated = BTreeSet<usize>;

/// The reason why a value was not accepted. Most failures only rule out an alternative, so no message is built yet.
#[derive(Clone, Copy)]
struct Failure<'a> {
    /// The address of the value.
    address: usize,
    keyword: &'a Keyword,
    cause: Cause<'a>,
}

#[derive(Clone, Copy)]
enum Cause<'a> {
    /// The value violates the keyword's operand.
    Operand,
    /// The value violates the keyword. The two strings form the explanation.
    Violation(&'static str, &'a str),
    /// The keyword can't be checked. This ends the validation, even inside `not` or `anyOf`.
    Unchecked(&'static str, &'a str),
}

type Outcome<'a, T = Evaluated> = Result<T, Failure<'a>>;

/// Stands for the keyword that applies the root schema.
static SCHEMA: Keyword = Keyword { name: "the schema", of_type: "", operand: Operand::None, children: Vec::new() };

/// Validates a value. The error has the JSON pointer of the invalid part, and the violated keyword.
pub(super) fn validate(graph: &Graph, value: &Value) -> Result<(), String> {
    let Err(Failure { address, keyword, cause }) = Validator::new(graph, 0).apply(&SCHEMA, ROOT, value) else {
        return Ok(());
    };
    let path = value.pointer_to(address).filter(|path| !path.is_empty()).unwrap_or_else(|| "the value".to_owned());
    let name = keyword.name;
    Err(match (cause, &keyword.operand) {
        (Cause::Unchecked(reason, detail), _) => format!("{path} can't be checked against {name}: {reason}{detail}"),
        (Cause::Violation(reason, detail), _) => format!("{path} violates {name}: {reason}{detail}"),
        (_, Operand::Number(limit)) => format!("{path} violates {name}: {limit}"),
        (_, Operand::Values(values)) => format!("{path} violates {name}: expected {}", abridged(values.iter())),
        _ => format!("{path} violates {name}: expected {}", keyword.names().join(" or ")),
    })
}

struct Validator<'a> {
    graph: &'a Graph,
    /// The outcome for each target of a reference and value, or `None` while it is being evaluated. Without this cache,
    /// shared definitions could take exponential time.
    known: BTreeMap<(NodeId, usize), Option<Outcome<'a>>>,
    depth: usize,
}

fn fail<'a, T>(value: &Value, keyword: &'a Keyword, cause: Cause<'a>) -> Outcome<'a, T> {
    Err(Failure { address: value.address(), keyword, cause })
}

impl<'a> Validator<'a> {
    fn new(graph: &'a Graph, depth: usize) -> Self {
        Validator { graph, known: BTreeMap::new(), depth }
    }

    /// Validates a value against a subschema of the keyword `parent`.
    fn apply(&mut self, parent: &'a Keyword, id: NodeId, value: &Value) -> Outcome<'a> {
        let node = &self.graph.nodes[id];
        if let Some(defect) = &node.defect {
            return fail(value, parent, Cause::Unchecked("register a corrected schema; ", defect));
        }
        if self.depth == MAX_DEPTH {
            return fail(value, parent, Cause::Unchecked("the value or the schema is nested too deeply", ""));
        }
        let mut evaluated = Evaluated::new();
        self.depth += 1;
        let outcome = node.keywords.iter().try_for_each(|keyword| match (keyword.of_type, value) {
            _ if keyword.name == "false" => fail(value, parent, Cause::Violation("no value is allowed here", "")),
            (_, _) if keyword.is_reference() => self.follow(keyword, value).map(|more| evaluated.extend(more)),
            ("", _) if keyword.operand == Operand::List => self.combine(keyword, value, &mut evaluated),
            ("", _) if !keyword.children.is_empty() => self.condition(node, keyword, value, &mut evaluated),
            ("object", Value::Object(fields)) if !keyword.children.is_empty() => {
                self.properties(node, keyword, value, fields, &mut evaluated)
            }
            ("array", Value::Array(items)) if keyword.name == "contains" => {
                self.contains(node, keyword, value, items, &mut evaluated)
            }
            ("array", Value::Array(items)) if !keyword.children.is_empty() => {
                self.items(node, keyword, items, &mut evaluated)
            }
            _ => self.assert(keyword, value),
        });
        self.depth -= 1;
        outcome.map(|()| evaluated)
    }

    /// Like `apply`, but a violation is not an error.
    fn attempt(&mut self, parent: &'a Keyword, id: NodeId, value: &Value) -> Outcome<'a, Option<Evaluated>> {
        match self.apply(parent, id, value) {
            Err(failure) if matches!(failure.cause, Cause::Unchecked(..)) => Err(failure),
            outcome => Ok(outcome.ok()),
        }
    }

    fn follow(&mut self, keyword: &'a Keyword, value: &Value) -> Outcome<'a> {
        if let Operand::Unresolved(uri) = &keyword.operand {
            return fail(value, keyword, Cause::Unchecked("add a schema reference for ", uri));
        }
        let key = (keyword.children[0], value.address());
        match self.known.get(&key) {
            Some(Some(outcome)) => return outcome.clone(),
            Some(None) => return fail(value, keyword, Cause::Unchecked("the references form an endless loop", "")),
            None => self.known.insert(key, None),
        };
        let outcome = self.apply(keyword, key.0, value);
        self.known.insert(key, Some(outcome.clone()));
        outcome
    }

    /// Checks `allOf`, `anyOf` or `oneOf`.
    fn combine(&mut self, keyword: &'a Keyword, value: &Value, evaluated: &mut Evaluated) -> Outcome<'a, ()> {
        let mut matches = 0;
        for id in &keyword.children {
            if keyword.name == "allOf" {
                evaluated.extend(self.apply(keyword, *id, value)?);
            } else if let Some(more) = self.attempt(keyword, *id, value)? {
                evaluated.extend(more);
                matches += 1;
                if keyword.name == "anyOf" && !self.graph.has_unevaluated {
                    break;
                }
            }
        }
        match (keyword.name, matches) {
            ("anyOf" | "oneOf", 0) => fail(value, keyword, Cause::Violation("no alternative matches", "")),
            ("oneOf", 2..) => fail(value, keyword, Cause::Violation("more than one alternative matches", "")),
            _ => Ok(()),
        }
    }

    /// Checks `not`, or `if` with its `then` and `else`.
    fn condition(
        &mut self,
        node: &'a Node,
        keyword: &'a Keyword,
        value: &Value,
        evaluated: &mut Evaluated,
    ) -> Outcome<'a, ()> {
        if matches!(keyword.name, "then" | "else") {
            return Ok(());
        }
        let branch = match (keyword.name, self.attempt(keyword, keyword.children[0], value)?) {
            ("not", Some(_)) => return fail(value, keyword, Cause::Violation("the forbidden schema matches", "")),
            ("not", None) => None,
            (_, Some(more)) => {
                evaluated.extend(more);
                node.get("then")
            }
            (_, None) => node.get("else"),
        };
        if let Some(branch) = branch {
            evaluated.extend(self.apply(branch, branch.children[0], value)?);
        }
        Ok(())
    }

    /// Checks a keyword that applies subschemas to an object or its properties.
    fn properties(
        &mut self,
        node: &'a Node,
        keyword: &'a Keyword,
        object: &Value,
        fields: &BTreeMap<String, Value>,
        evaluated: &mut Evaluated,
    ) -> Outcome<'a, ()> {
        for (position, (name, value)) in fields.iter().enumerate() {
            let schemas = match keyword.name {
                "properties" => node.named("properties", name).into_iter().collect(),
                "patternProperties" => self.matching(node, name, value)?,
                "additionalProperties" if node.named("properties", name).is_some() => continue,
                "additionalProperties" if !self.matching(node, name, value)?.is_empty() => continue,
                "unevaluatedProperties" if evaluated.contains(&position) => continue,
                "additionalProperties" | "unevaluatedProperties" => keyword.children.clone(),
                "propertyNames" => {
                    self.property_name(keyword, name, value)?;
                    continue;
                }
                dependencies => {
                    if let Some(id) = node.named(dependencies, name) {
                        evaluated
                            .extend(self.apply(keyword, id, object).map_err(|it| it.of_dependency(keyword, object))?);
                    }
                    continue;
                }
            };
            for id in schemas {
                self.apply(keyword, id, value)?;
                evaluated.extend(self.graph.has_unevaluated.then_some(position));
            }
        }
        Ok(())
    }

    /// Returns the subschemas of the `patternProperties` that match a name.
    fn matching(&self, node: &'a Node, name: &str, value: &Value) -> Outcome<'a, Vec<NodeId>> {
        let mut schemas = Vec::new();
        if let Some(keyword) = node.get("patternProperties") {
            for (pattern, id) in keyword.entries() {
                schemas.extend(self.is_match(keyword, pattern, name, value)?.then_some(id));
            }
        }
        Ok(schemas)
    }

    fn property_name(&self, keyword: &'a Keyword, name: &str, value: &Value) -> Outcome<'a, ()> {
        // The name is a temporary value whose address will be reused, so it needs a separate cache.
        let name = Value::String(name.to_owned());
        match Validator::new(self.graph, self.depth).attempt(keyword, keyword.children[0], &name) {
            Ok(Some(_)) => Ok(()),
            Ok(None) => fail(value, keyword, Cause::Violation("this name is not allowed", "")),
            Err(unchecked) => Err(Failure { address: value.address(), ..unchecked }),
        }
    }

    /// Checks a keyword that applies subschemas to the items of an array.
    fn items(
        &mut self,
        node: &'a Node,
        keyword: &'a Keyword,
        items: &[Value],
        evaluated: &mut Evaluated,
    ) -> Outcome<'a, ()> {
        let (leading, rest) = node.items();
        let is_rest = rest.is_some_and(|rest| rest.name == keyword.name);
        for (position, item) in items.iter().enumerate() {
            let id = match keyword.name {
                _ if keyword.operand == Operand::List => keyword.children.get(position),
                "unevaluatedItems" => keyword.children.first().filter(|_| !evaluated.contains(&position)),
                _ => keyword.children.first().filter(|_| is_rest && position >= leading.len()),
            };
            if let Some(id) = id {
                self.apply(keyword, *id, item)?;
                evaluated.extend(self.graph.has_unevaluated.then_some(position));
            }
        }
        Ok(())
    }

    fn contains(
        &mut self,
        node: &'a Node,
        keyword: &'a Keyword,
        array: &Value,
        items: &[Value],
        evaluated: &mut Evaluated,
    ) -> Outcome<'a, ()> {
        let mut count = 0;
        for (position, item) in items.iter().enumerate() {
            if self.attempt(keyword, keyword.children[0], item)?.is_some() {
                evaluated.extend(self.graph.has_unevaluated.then_some(position));
                count += 1;
            }
        }
        if count == 0 && node.get("minContains").is_none() {
            return fail(array, keyword, Cause::Violation("no item matches", ""));
        }
        let mut limits = ["minContains", "maxContains"].into_iter().filter_map(|name| node.get(name));
        limits.find(|limit| !is_within(limit, &count.into())).map_or(Ok(()), |limit| fail(array, limit, Cause::Operand))
    }

    /// Checks a keyword without subschemas.
    fn assert(&self, keyword: &'a Keyword, value: &Value) -> Outcome<'a, ()> {
        let is_valid = match (keyword.name, &keyword.operand, value) {
            ("type", Operand::Names(types), _) => types.iter().any(|name| value.has_type(name)),
            (_, Operand::Values(values), _) => values.contains(value),
            ("required", Operand::Names(names), Value::Object(fields)) => {
                let missing = names.iter().find(|name| !fields.contains_key(*name));
                return missing
                    .map_or(Ok(()), |name| fail(value, keyword, Cause::Violation("missing property ", name)));
            }
            ("uniqueItems", _, Value::Array(items)) if items.iter().collect::<BTreeSet<_>>().len() < items.len() => {
                return fail(value, keyword, Cause::Violation("two items are equal", ""));
            }
            ("pattern", Operand::Names(only), Value::String(text)) => self.is_match(keyword, &only[0], text, value)?,
            ("multipleOf", Operand::Number(divisor), Value::Number(number)) => match number.is_multiple_of(divisor) {
                Some(is_multiple) => is_multiple,
                None => return fail(value, keyword, Cause::Unchecked("the divisor has too many digits", "")),
            },
            ("minProperties" | "maxProperties", _, Value::Object(fields)) => is_within(keyword, &fields.len().into()),
            ("minItems" | "maxItems", _, Value::Array(items)) => is_within(keyword, &items.len().into()),
            ("minLength" | "maxLength", _, Value::String(text)) => is_within(keyword, &text.chars().count().into()),
            (_, _, Value::Number(number)) if keyword.of_type == "number" => is_within(keyword, number),
            _ => true, // The keyword constrains another type.
        };
        if is_valid { Ok(()) } else { fail(value, keyword, Cause::Operand) }
    }

    fn is_match(&self, keyword: &'a Keyword, pattern: &'a str, text: &str, value: &Value) -> Outcome<'a, bool> {
        let reason = "use a valid and simpler regular expression instead of ";
        self.graph.is_match(pattern, text).map_or(fail(value, keyword, Cause::Unchecked(reason, pattern)), Ok)
    }
}

impl<'a> Failure<'a> {
    /// Attributes a missing property of `object` to the dependency that requires it.
    fn of_dependency(self, keyword: &'a Keyword, object: &Value) -> Self {
        let is_missing = self.keyword.name == "required" && self.address == object.address();
        if is_missing { Failure { keyword, ..self } } else { self }
    }
}

/// Returns true if a number satisfies a keyword that is a lower or upper bound.
fn is_within(keyword: &Keyword, number: &Decimal) -> bool {
    let Operand::Number(limit) = &keyword.operand else { return true };
    match keyword.name {
        "exclusiveMinimum" => number > limit,
        "exclusiveMaximum" => number < limit,
        name if name.starts_with("min") => number >= limit,
        _ => number <= limit,
    }
}
