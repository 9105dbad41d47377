//! Serializes Avro schemas exactly as Avro's Java library does. Confluent's registry stores and compares this text, so
//! each registry recognizes the schemas that the other has stored.

use std::collections::BTreeSet;

use super::{Avro, Body, Field, Kind, Named, Type};
use crate::json::Json;

/// The maximum depth at which a named type is defined. Inlining a long chain of referenced types could otherwise
/// overflow the stack. A schema text can't be nested this deeply.
const MAX_DEPTH: usize = 300;

/// The attributes that Avro's Java library drops from a type to which they don't apply, such as the `doc` of a string.
const RESERVED: [&str; 9] = ["aliases", "doc", "fields", "items", "name", "namespace", "size", "symbols", "values"];

impl Avro {
    /// Returns the canonical form, without the definitions of types from referenced schemas.
    pub(crate) fn canonical(&self) -> Json {
        self.printer().print(&self.root, None)
    }

    /// Returns a normalized form, which is identical for equivalent schemas: custom attributes are sorted by name.
    pub(crate) fn normalized(&self) -> Json {
        Printer { is_normal: true, ..self.printer() }.print(&self.root, None)
    }

    /// Returns the normalized form with the definitions of referenced types inlined.
    pub(crate) fn complete(&self) -> Json {
        Printer { written: BTreeSet::new(), is_normal: true, ..self.printer() }.print(&self.root, None)
    }

    /// Returns the canonical or normalized form without the details that Confluent's registry does not store.
    pub(crate) fn identity(&self, is_normal: bool) -> Json {
        Printer { is_normal, is_identity: true, ..self.printer() }.print(&self.root, None)
    }

    fn printer(&self) -> Printer<'_> {
        let foreign = self.named.iter().enumerate().filter(|(_, named)| named.is_foreign).map(|(at, _)| at);
        Printer { avro: self, written: foreign.collect(), is_normal: false, is_identity: false, depth: 0 }
    }
}

struct Printer<'a> {
    avro: &'a Avro,
    /// The named types that are already defined. Later occurrences refer to them by name.
    written: BTreeSet<usize>,
    is_normal: bool,
    /// True to omit the `RESERVED` attributes, and to treat aliases as a set.
    is_identity: bool,
    /// The current nesting depth, in types.
    depth: usize,
}

impl Printer<'_> {
    fn print(&mut self, kind: &Type, space: Option<&str>) -> Json {
        self.depth += 1;
        let json = self.definition(kind, space);
        self.depth -= 1;
        json
    }

    fn definition(&mut self, kind: &Type, space: Option<&str>) -> Json {
        let (name, content) = match &kind.kind {
            Kind::Named(at) => return self.named(*at, space),
            Kind::Union(kinds) => return Json::Array(kinds.iter().map(|kind| self.print(kind, space)).collect()),
            Kind::Array(items) => ("array".to_owned(), Some(("items", self.print(items, space)))),
            Kind::Map(values) => ("map".to_owned(), Some(("values", self.print(values, space)))),
            _ => (self.avro.name_of(kind), None),
        };
        let props = self.type_props(&kind.props);
        if content.is_none() && props.is_empty() {
            return Json::from(name);
        }
        let mut fields = vec![("type".to_owned(), Json::from(name))];
        fields.extend(content.map(|(name, content)| (name.to_owned(), content)));
        fields.extend(props);
        Json::Object(fields)
    }

    fn type_props(&self, props: &[(String, Json)]) -> Vec<(String, Json)> {
        let mut props = self.props(props);
        props.retain(|(name, _)| !self.is_identity || !RESERVED.contains(&name.as_str()));
        props
    }

    fn aliases(&self, mut aliases: Vec<String>) -> (String, Json) {
        if self.is_identity {
            aliases.sort();
            aliases.dedup();
        }
        ("aliases".to_owned(), list(&aliases))
    }

    fn props(&self, props: &[(String, Json)]) -> Vec<(String, Json)> {
        let mut props = props.to_vec();
        if self.is_normal {
            props.sort_by(|one, other| one.0.cmp(&other.0));
            props.iter_mut().for_each(|(_, value)| *value = value.sorted());
        }
        props
    }

    fn named(&mut self, at: usize, space: Option<&str>) -> Json {
        let named = &self.avro.named[at];
        if self.depth > MAX_DEPTH || !self.written.insert(at) {
            return Json::from(if named.space.as_deref() == space { named.name.clone() } else { named.full_name() });
        }
        let kind = match &named.body {
            Body::Record { is_error: true, .. } => "error",
            Body::Record { .. } => "record",
            Body::Enum { .. } => "enum",
            Body::Fixed { .. } => "fixed",
        };
        let mut fields =
            vec![("type".to_owned(), Json::from(kind)), ("name".to_owned(), Json::from(named.name.as_str()))];
        let mut field = |name: &str, value: Json| fields.push((name.to_owned(), value));
        if named.space.as_deref() != space {
            field("namespace", Json::from(named.space.as_deref().unwrap_or_default()));
        }
        if let Some(doc) = &named.doc {
            field("doc", Json::from(doc.as_str()));
        }
        match &named.body {
            Body::Record { fields, .. } => {
                field("fields", Json::Array(fields.iter().map(|it| self.field(it, named)).collect()));
            }
            Body::Enum { symbols, default, .. } => {
                field("symbols", list(symbols));
                if let Some(default) = default {
                    field("default", Json::from(default.as_str()));
                }
            }
            Body::Fixed { size } => field("size", Json::from(i64::try_from(*size).unwrap_or(i64::MAX))),
        }
        fields.extend(self.type_props(&named.props));
        if !named.aliases.is_empty() {
            let own = named.space.as_ref().map(|space| format!("{space}."));
            let short = |alias: &String| match &own {
                Some(own) => alias.strip_prefix(own).filter(|rest| !rest.contains('.')).unwrap_or(alias).to_owned(),
                None => alias.clone(),
            };
            fields.push(self.aliases(named.aliases.iter().map(short).collect()));
        }
        Json::Object(fields)
    }

    fn field(&mut self, field: &Field, record: &Named) -> Json {
        let mut all = vec![
            ("name".to_owned(), Json::from(field.name.as_str())),
            ("type".to_owned(), self.print(&field.kind, record.space.as_deref())),
        ];
        all.extend(field.doc.as_deref().map(|doc| ("doc".to_owned(), Json::from(doc))));
        all.extend(field.default.clone().map(|default| ("default".to_owned(), default)));
        all.extend(field.order.as_deref().map(|order| ("order".to_owned(), Json::from(order))));
        if !field.aliases.is_empty() {
            all.push(self.aliases(field.aliases.clone()));
        }
        all.extend(self.props(&field.props));
        Json::Object(all)
    }
}

fn list(texts: &[String]) -> Json {
    Json::Array(texts.iter().map(|text| Json::from(text.as_str())).collect())
}
