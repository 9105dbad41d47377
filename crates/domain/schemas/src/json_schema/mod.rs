//! JSON Schema, drafts 4 to 2020-12. A schema is compiled into a graph, which validation and the compatibility check
//! both use.
//!
//! | modules | job |
//! |---|---|
//! | `value`, `decimal`, `pattern`, `uri` | values, numbers, regular expressions and URIs, as the standard defines them |
//! | `keywords`, `resources`, `compile`, `graph` | parsing a schema and resolving its references |
//! | `validate` | validating a value |
//! | `check`, `equivalence`, `shape`, `candidates` | the compatibility check: which subschemas are compared |
//! | `objects`, `arrays`, `content`, `scalars` | the compatibility rules of each type |

use self::graph::Graph;
use self::value::Value;
use crate::difference::Difference;
use crate::json::Json;

mod arrays;
mod candidates;
mod check;
mod compile;
mod content;
mod decimal;
mod equivalence;
mod graph;
mod keywords;
mod objects;
mod pattern;
mod resources;
mod scalars;
mod shape;
mod uri;
mod validate;
mod value;

/// A schema with those that it refers to.
#[derive(Clone, Debug)]
pub(crate) struct JsonSchema {
    document: Json,
    graph: Graph,
}

impl JsonSchema {
    /// Parses a schema. `references` holds the names and texts of the referenced schemas. With `is_new`, malformed
    /// keywords and unresolvable or endless references are errors. Schemas that are already registered may have them.
    pub(crate) fn parse(text: &str, references: &[(&str, &str)], is_new: bool) -> Result<Self, String> {
        let document = Json::parse(text)?;
        let references = references.iter().map(|(name, text)| Ok((*name, Value::from(&Json::parse(text)?))));
        let references: Vec<_> = references.collect::<Result<_, String>>()?;
        match compile::compile(&Value::from(&document), &references) {
            (_, Some(defect)) if is_new => Err(defect),
            (graph, _) => Ok(JsonSchema { document, graph }),
        }
    }

    pub(crate) fn canonical(&self) -> Json {
        self.document.clone()
    }

    /// Returns the reasons why this schema may reject values that `writer` accepts. Empty if they are compatible.
    pub(crate) fn unreadable(&self, writer: &JsonSchema) -> Vec<Difference> {
        check::differences(&writer.graph, &self.graph)
    }

    /// Checks that a value matches the schema.
    pub(crate) fn validate(&self, value: &Json) -> Result<(), String> {
        validate::validate(&self.graph, &Value::from(value))
    }
}

#[cfg(test)]
mod tests;
