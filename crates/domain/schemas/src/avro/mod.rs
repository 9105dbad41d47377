//! Avro schemas: types with their names resolved.

use std::collections::BTreeMap;

use crate::json::Json;

mod check;
mod comments;
mod defaults;
mod parse;
mod print;
mod value;

pub(crate) use value::{Binary, Logical};

/// A schema with the types that it defines, and those that it refers to.
#[derive(Clone, Debug)]
pub(crate) struct Avro {
    pub(crate) root: Type,
    /// The records, enums and fixed types.
    pub(crate) named: Vec<Named>,
}

/// One occurrence of a type, with its extra attributes, such as `logicalType`.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Type {
    pub(crate) kind: Kind,
    /// Custom attributes, in their original order. A named type keeps them in its definition instead.
    pub(crate) props: Vec<(String, Json)>,
    pub(crate) logical: Option<Logical>,
}

#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Kind {
    Null,
    Boolean,
    Int,
    Long,
    Float,
    Double,
    Bytes,
    String,
    Array(Box<Type>),
    Map(Box<Type>),
    Union(Vec<Type>),
    /// An index into [`Avro::named`].
    Named(usize),
}

/// A record, an enum or a fixed type.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Named {
    pub(crate) space: Option<String>,
    pub(crate) name: String,
    pub(crate) doc: Option<String>,
    /// The aliases, as fully qualified names.
    pub(crate) aliases: Vec<String>,
    pub(crate) props: Vec<(String, Json)>,
    pub(crate) body: Body,
    /// True if the type is defined in a referenced schema.
    pub(crate) is_foreign: bool,
}

#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Body {
    Record {
        fields: Vec<Field>,
        is_error: bool,
    },
    /// `indexes` maps each symbol to its index in `symbols`.
    Enum {
        symbols: Vec<String>,
        indexes: BTreeMap<String, usize>,
        default: Option<String>,
    },
    Fixed {
        size: u64,
    },
}

#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Field {
    pub(crate) name: String,
    pub(crate) kind: Type,
    pub(crate) doc: Option<String>,
    pub(crate) default: Option<Json>,
    /// `descending` or `ignore`. `None` for `ascending`.
    pub(crate) order: Option<String>,
    pub(crate) aliases: Vec<String>,
    pub(crate) props: Vec<(String, Json)>,
}

impl From<Kind> for Type {
    fn from(kind: Kind) -> Self {
        Type { kind, props: Vec::new(), logical: None }
    }
}

impl Named {
    pub(crate) fn full_name(&self) -> String {
        full_name(self.space.as_deref(), &self.name)
    }
}

fn full_name(space: Option<&str>, name: &str) -> String {
    match space {
        Some(space) if !space.is_empty() => format!("{space}.{name}"),
        _ => name.to_owned(),
    }
}

impl Kind {
    /// Returns the primitive type with this name.
    fn primitive(name: &str) -> Option<Kind> {
        Some(match name {
            "null" => Kind::Null,
            "boolean" => Kind::Boolean,
            "int" => Kind::Int,
            "long" => Kind::Long,
            "float" => Kind::Float,
            "double" => Kind::Double,
            "bytes" => Kind::Bytes,
            "string" => Kind::String,
            _ => return None,
        })
    }
}

impl Avro {
    /// Returns the name that identifies a type within a union.
    pub(crate) fn name_of(&self, kind: &Type) -> String {
        match &kind.kind {
            Kind::Null => "null".to_owned(),
            Kind::Boolean => "boolean".to_owned(),
            Kind::Int => "int".to_owned(),
            Kind::Long => "long".to_owned(),
            Kind::Float => "float".to_owned(),
            Kind::Double => "double".to_owned(),
            Kind::Bytes => "bytes".to_owned(),
            Kind::String => "string".to_owned(),
            Kind::Array(_) => "array".to_owned(),
            Kind::Map(_) => "map".to_owned(),
            Kind::Union(_) => "union".to_owned(),
            Kind::Named(at) => self.named[*at].full_name(),
        }
    }
}

#[cfg(test)]
mod tests;
