//! JSON values with the equality of JSON Schema: `1.0` equals `1`, and the order of an object's fields is irrelevant.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

use crate::json::{Decimal, Json};

/// The names of types.
pub(super) const TYPES: [&str; 7] = ["array", "boolean", "integer", "null", "number", "object", "string"];

/// The number of levels of arrays and objects that a message shows. Each level of a value can have its own message.
const MAX_SHOWN_DEPTH: usize = 3;

/// Clones share their arrays and objects. References can point into a `const` or an `enum`, so a graph may hold each
/// level of a nested value.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Value {
    Null,
    Bool(bool),
    Number(Decimal),
    String(String),
    Array(Arc<[Value]>),
    Object(Arc<BTreeMap<String, Value>>),
}

impl Value {
    pub(super) fn get(&self, name: &str) -> Option<&Value> {
        if let Value::Object(fields) = self { fields.get(name) } else { None }
    }

    pub(super) fn as_str(&self) -> Option<&str> {
        if let Value::String(text) = self { Some(text) } else { None }
    }

    pub(super) fn has_type(&self, name: &str) -> bool {
        match self {
            Value::Null => name == "null",
            Value::Bool(_) => name == "boolean",
            Value::Number(number) => name == "number" || name == "integer" && number.is_integer(),
            Value::String(_) => name == "string",
            Value::Array(_) => name == "array",
            Value::Object(_) => name == "object",
        }
    }

    /// Identifies a value within its document, for as long as the document is borrowed.
    pub(super) fn address(&self) -> usize {
        std::ptr::from_ref(self).addr()
    }

    /// Returns the JSON pointer of the nested value with this address. Searching once for an error message is cheaper
    /// than tracking the path of every value.
    pub(super) fn pointer_to(&self, address: usize) -> Option<String> {
        match self {
            _ if self.address() == address => Some(String::new()),
            Value::Array(items) => items
                .iter()
                .enumerate()
                .find_map(|(index, item)| Some(format!("/{index}{}", item.pointer_to(address)?))),
            Value::Object(fields) => fields.iter().find_map(|(name, value)| {
                let rest = value.pointer_to(address)?;
                Some(format!("/{}{rest}", name.replace('~', "~0").replace('/', "~1")))
            }),
            _ => None,
        }
    }
}

impl From<&Json> for Value {
    fn from(json: &Json) -> Self {
        match json {
            Json::Null => Value::Null,
            Json::Bool(flag) => Value::Bool(*flag),
            Json::Number(number) => Value::Number(number.decimal()),
            Json::String(text) => Value::String(text.clone()),
            Json::Array(items) => Value::Array(items.iter().map(Value::from).collect()),
            Json::Object(fields) => {
                Value::Object(Arc::new(fields.iter().map(|(name, it)| (name.clone(), it.into())).collect()))
            }
        }
    }
}

/// Formats a value for a message, with at most ten elements of each array or object.
impl fmt::Display for Value {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&shown(self, MAX_SHOWN_DEPTH))
    }
}

fn shown(value: &Value, depth: usize) -> String {
    match value {
        Value::Null => "null".to_owned(),
        Value::Bool(flag) => flag.to_string(),
        Value::Number(number) => number.to_string(),
        Value::String(text) => format!("{text:?}"),
        _ if depth == 0 => "...".to_owned(),
        Value::Array(items) => format!("[{}]", abridged(items.iter().map(|item| shown(item, depth - 1)))),
        Value::Object(fields) => {
            format!("{{{}}}", abridged(fields.iter().map(|(name, it)| format!("{name:?}: {}", shown(it, depth - 1)))))
        }
    }
}

/// Lists the first ten items, separated by commas.
pub(super) fn abridged(mut items: impl Iterator<Item = impl fmt::Display>) -> String {
    let mut shown: Vec<String> = items.by_ref().take(10).map(|item| item.to_string()).collect();
    shown.extend(items.next().map(|_| "...".to_owned()));
    shown.join(", ")
}
