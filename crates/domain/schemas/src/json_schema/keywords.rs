//! The drafts of JSON Schema, and the keywords that affect validation or contain subschemas. All other keywords are
//! annotations.

use std::collections::BTreeMap;
use std::sync::LazyLock;

use super::value::Value;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Draft {
    V4,
    /// Drafts 6 and 7.
    V7,
    V2019,
    V2020,
    /// `$schema` is missing or unknown. The keywords of all drafts apply.
    Unspecified,
}

impl Draft {
    /// Returns the draft that has this meta-schema.
    pub(super) fn of(uri: &str) -> Option<Draft> {
        let path = uri.split_once("://json-schema.org/")?.1;
        let drafts = [
            ("draft-04/", Draft::V4),
            ("draft-06/", Draft::V7),
            ("draft-07/", Draft::V7),
            ("draft/2019-09/", Draft::V2019),
            ("draft/2020-12/", Draft::V2020),
            ("schema", Draft::Unspecified),
        ];
        drafts.into_iter().find(|(prefix, _)| path.starts_with(prefix)).map(|(_, draft)| draft)
    }

    /// Returns true if the other keywords of this schema are ignored. Up to draft 7, `$ref` replaces them.
    pub(super) fn is_only_reference(self, schema: &Value) -> bool {
        self <= Draft::V7 && schema.get("$ref").is_some()
    }
}

/// The syntax of a keyword's value.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Syntax {
    Reference,
    Schema,
    Schemas,
    /// A schema or, before draft 2020-12, an array of schemas.
    Items,
    /// An object of schemas.
    Named,
    /// An object of schemas that apply only where they are referenced.
    Definitions,
    /// An object of arrays of property names.
    NamedLists,
    /// An object of schemas or arrays of property names.
    Dependencies,
    Types,
    Constant,
    Values,
    Names,
    Pattern,
    Flag,
    Number,
    /// A number or, in draft 4, a flag that modifies `minimum` or `maximum`.
    Exclusive,
    Positive,
    Count,
}

/// Each keyword with its syntax, the first draft in which it applies, and the only type that it constrains, if any.
/// Many schemas declare draft 4 and rely on `const` or `if`, so the keywords of drafts 6 and 7 apply to them too.
const KEYWORDS: [(&str, Syntax, Draft, &str); 44] = [
    ("$ref", Syntax::Reference, Draft::V4, ""),
    ("$recursiveRef", Syntax::Reference, Draft::V2019, ""),
    ("$dynamicRef", Syntax::Reference, Draft::V2020, ""),
    ("$defs", Syntax::Definitions, Draft::V4, ""),
    ("definitions", Syntax::Definitions, Draft::V4, ""),
    ("type", Syntax::Types, Draft::V4, ""),
    ("const", Syntax::Constant, Draft::V4, ""),
    ("enum", Syntax::Values, Draft::V4, ""),
    ("allOf", Syntax::Schemas, Draft::V4, ""),
    ("anyOf", Syntax::Schemas, Draft::V4, ""),
    ("oneOf", Syntax::Schemas, Draft::V4, ""),
    ("not", Syntax::Schema, Draft::V4, ""),
    ("if", Syntax::Schema, Draft::V4, ""),
    ("then", Syntax::Schema, Draft::V4, ""),
    ("else", Syntax::Schema, Draft::V4, ""),
    ("required", Syntax::Names, Draft::V4, "object"),
    ("properties", Syntax::Named, Draft::V4, "object"),
    ("patternProperties", Syntax::Named, Draft::V4, "object"),
    ("additionalProperties", Syntax::Schema, Draft::V4, "object"),
    ("propertyNames", Syntax::Schema, Draft::V4, "object"),
    ("minProperties", Syntax::Count, Draft::V4, "object"),
    ("maxProperties", Syntax::Count, Draft::V4, "object"),
    ("dependencies", Syntax::Dependencies, Draft::V4, "object"),
    ("dependentRequired", Syntax::NamedLists, Draft::V2019, "object"),
    ("dependentSchemas", Syntax::Named, Draft::V2019, "object"),
    ("prefixItems", Syntax::Schemas, Draft::V2020, "array"),
    ("items", Syntax::Items, Draft::V4, "array"),
    ("additionalItems", Syntax::Schema, Draft::V4, "array"),
    ("contains", Syntax::Schema, Draft::V4, "array"),
    ("minContains", Syntax::Count, Draft::V2019, "array"),
    ("maxContains", Syntax::Count, Draft::V2019, "array"),
    ("minItems", Syntax::Count, Draft::V4, "array"),
    ("maxItems", Syntax::Count, Draft::V4, "array"),
    ("uniqueItems", Syntax::Flag, Draft::V4, "array"),
    ("minLength", Syntax::Count, Draft::V4, "string"),
    ("maxLength", Syntax::Count, Draft::V4, "string"),
    ("pattern", Syntax::Pattern, Draft::V4, "string"),
    ("minimum", Syntax::Number, Draft::V4, "number"),
    ("maximum", Syntax::Number, Draft::V4, "number"),
    ("exclusiveMinimum", Syntax::Exclusive, Draft::V4, "number"),
    ("exclusiveMaximum", Syntax::Exclusive, Draft::V4, "number"),
    ("multipleOf", Syntax::Positive, Draft::V4, "number"),
    // These come last, because they depend on what the other keywords have evaluated.
    ("unevaluatedProperties", Syntax::Schema, Draft::V2019, "object"),
    ("unevaluatedItems", Syntax::Schema, Draft::V2019, "array"),
];

/// Returns the keywords of a schema in the order of evaluation: name, syntax, constrained type, and value.
pub(super) fn of(schema: &Value, draft: Draft) -> impl Iterator<Item = (&'static str, Syntax, &'static str, &Value)> {
    static POSITIONS: LazyLock<BTreeMap<&str, usize>> =
        LazyLock::new(|| KEYWORDS.iter().map(|keyword| keyword.0).zip(0..).collect());
    let mut found = Vec::new();
    if let Value::Object(fields) = schema {
        found.extend(fields.iter().filter_map(|(name, value)| Some((*POSITIONS.get(name.as_str())?, value))));
    }
    found.sort_unstable_by_key(|(position, _)| *position);
    found.into_iter().filter_map(move |(position, value)| {
        let (name, syntax, since, of_type) = KEYWORDS[position];
        (since <= draft).then_some((name, syntax, of_type, value))
    })
}

impl Syntax {
    /// Returns the subschemas in a keyword's value.
    pub(super) fn subschemas(self, value: &Value) -> Vec<&Value> {
        match (self, value) {
            (Syntax::Schemas | Syntax::Items, Value::Array(schemas)) => schemas.iter().collect(),
            (Syntax::Schema | Syntax::Items, schema) => vec![schema],
            (Syntax::Named | Syntax::Definitions | Syntax::Dependencies, Value::Object(all)) => all.values().collect(),
            _ => Vec::new(),
        }
    }

    /// Describes the valid values, for error messages.
    pub(super) fn expected(self) -> &'static str {
        match self {
            Syntax::Reference | Syntax::Pattern => "a string",
            Syntax::Schema => "a schema",
            Syntax::Schemas => "an array of schemas",
            Syntax::Items => "a schema (since draft 2020-12, tuples use prefixItems)",
            Syntax::Named | Syntax::Definitions => "an object of schemas",
            Syntax::NamedLists => "an object of arrays of property names",
            Syntax::Dependencies => "an object of schemas or of arrays of property names",
            Syntax::Types => "the name of a type, or an array of names",
            Syntax::Constant => "a value",
            Syntax::Values => "an array",
            Syntax::Names => "an array of property names",
            Syntax::Flag => "true or false",
            Syntax::Number | Syntax::Exclusive => "a number",
            Syntax::Positive => "a number greater than 0",
            Syntax::Count => "a non-negative integer",
        }
    }
}
