//! Parsing Avro schemas according to the Avro 1.12 specification.

use std::collections::{BTreeMap, BTreeSet};

use super::comments::without_comments;
use super::{Avro, Body, Field, Kind, Logical, Named, Type, full_name};
use crate::json::{Json, Number};

/// The attributes that Avro reserves. All others are preserved as custom attributes.
const OF_NAMED: [&str; 10] =
    ["type", "name", "namespace", "doc", "fields", "aliases", "symbols", "size", "default", "order"];
const OF_FIELD: [&str; 6] = ["name", "type", "doc", "default", "order", "aliases"];

type Failure = String;

impl Avro {
    /// Parses a schema. `references` holds the texts of the referenced schemas, in dependency order. With `is_new`,
    /// names must be valid and field defaults must match their types. These checks are optional because registries
    /// contain older schemas that fail them.
    pub(crate) fn parse(text: &str, references: &[&str], is_new: bool) -> Result<Avro, String> {
        let mut parser = Parser { named: Vec::new(), by_name: BTreeMap::new(), is_foreign: true, is_new };
        for reference in references {
            parser.read(&Json::parse(&without_comments(reference))?, None)?;
        }
        parser.is_foreign = false;
        // A bare primitive type name is also a valid schema, with or without quotes: string, or "string".
        let json = match Json::parse(&without_comments(text)) {
            Ok(json) => json,
            Err(_) if Kind::primitive(text.trim()).is_some() => Json::from(text.trim()),
            Err(err) => return Err(err),
        };
        let root = parser.read(&json, None)?;
        let avro = Avro { root, named: parser.named };
        if is_new {
            avro.check_defaults()?;
        }
        Ok(avro)
    }
}

struct Parser {
    named: Vec<Named>,
    by_name: BTreeMap<String, Type>,
    is_foreign: bool,
    is_new: bool,
}

impl Parser {
    fn read(&mut self, json: &Json, space: Option<&str>) -> Result<Type, Failure> {
        match json {
            Json::String(name) => self.by_name(name, space),
            Json::Array(kinds) => self.union(kinds, space),
            Json::Object(_) => self.object(json, space),
            other => Err(format!("{other} is not a type")),
        }
    }

    fn by_name(&self, name: &str, space: Option<&str>) -> Result<Type, Failure> {
        if let Some(kind) = Kind::primitive(name) {
            return Ok(kind.into());
        }
        let in_space = if name.contains('.') { name.to_owned() } else { full_name(space, name) };
        let found = self.by_name.get(&in_space).or_else(|| self.by_name.get(name));
        let found = found.ok_or_else(|| {
            format!("the type {in_space} is not defined; define it, or add its schema as a reference")
        })?;
        Ok(found.clone())
    }

    fn union(&mut self, kinds: &[Json], space: Option<&str>) -> Result<Type, Failure> {
        let kinds = kinds.iter().map(|kind| self.read(kind, space)).collect::<Result<Vec<_>, _>>()?;
        let mut seen = BTreeSet::new();
        for kind in &kinds {
            let name = match &kind.kind {
                Kind::Union(_) => return Err("a union is nested directly in a union".to_owned()),
                Kind::Named(at) => self.named[*at].full_name(),
                Kind::Array(_) => "array".to_owned(),
                Kind::Map(_) => "map".to_owned(),
                primitive => format!("{primitive:?}").to_lowercase(),
            };
            if !seen.insert(name.clone()) {
                return Err(format!("a union has the type {name} twice"));
            }
        }
        Ok(Kind::Union(kinds).into())
    }

    fn object(&mut self, json: &Json, space: Option<&str>) -> Result<Type, Failure> {
        let kind = json.get("type").ok_or_else(|| format!("a type is missing in {}", shortened(json)))?;
        let Json::String(name) = kind else {
            return self.read(kind, space); // {"type": {"type": "string"}}
        };
        let props = |known: &[&str]| -> Vec<(String, Json)> {
            json.fields().iter().filter(|(name, _)| !known.contains(&name.as_str())).cloned().collect()
        };
        let needs = |name: &str| json.get(name).ok_or_else(|| format!("{name} is missing in {}", shortened(json)));
        match name.as_str() {
            "record" | "error" | "enum" | "fixed" => self.definition(name, json, space, props(&OF_NAMED)),
            "array" => {
                let items = self.read(needs("items")?, space)?;
                Ok(Type { props: props(&["type", "items"]), ..Kind::Array(Box::new(items)).into() })
            }
            "map" => {
                let values = self.read(needs("values")?, space)?;
                Ok(Type { props: props(&["type", "values"]), ..Kind::Map(Box::new(values)).into() })
            }
            name => match Kind::primitive(name) {
                Some(kind) => Ok(Type { logical: Logical::of_primitive(&kind, json), props: props(&["type"]), kind }),
                None => self.by_name(name, space),
            },
        }
    }

    fn definition(
        &mut self,
        kind: &str,
        json: &Json,
        space: Option<&str>,
        props: Vec<(String, Json)>,
    ) -> Result<Type, Failure> {
        let text = |name: &str| json.get(name).and_then(Json::as_str);
        let given = text("name").ok_or_else(|| format!("a {kind} has no name: {}", shortened(json)))?;
        let (own_space, name) = match given.rsplit_once('.') {
            Some((space, name)) => (Some(space), name),
            None => (text("namespace").or(space), given),
        };
        let own_space = own_space.filter(|space| !space.is_empty());
        own_space
            .into_iter()
            .flat_map(|space| space.split('.'))
            .chain([name])
            .try_for_each(|part| self.check_name(part))?;
        let full = full_name(own_space, name);
        if Kind::primitive(&full).is_some() || self.by_name.contains_key(&full) {
            return Err(format!("the type {full} is defined twice"));
        }
        let aliases = strings(json.get("aliases"));
        let aliases =
            aliases.into_iter().map(|alias| if alias.contains('.') { alias } else { full_name(own_space, &alias) });
        let at = self.named.len();
        // Register the name with a placeholder body before parsing the fields, which may refer to it recursively.
        let body = Body::Fixed { size: 0 };
        self.named.push(Named {
            space: own_space.map(str::to_owned),
            name: name.to_owned(),
            doc: text("doc").map(str::to_owned),
            aliases: aliases.collect(),
            props,
            body,
            is_foreign: self.is_foreign,
        });
        self.by_name.insert(full.clone(), Kind::Named(at).into());
        let body = match kind {
            "enum" => self.enumeration(json, &full)?,
            "fixed" => {
                let size = json.get("size").and_then(Json::as_i64).and_then(|size| u64::try_from(size).ok());
                Body::Fixed { size: size.ok_or_else(|| format!("{full} has no size"))? }
            }
            _ => Body::Record { fields: self.fields(json, &full, own_space)?, is_error: kind == "error" },
        };
        let logical = if let Body::Fixed { size } = body { Logical::of_fixed(size, json) } else { None };
        let defined = Type { logical, ..Kind::Named(at).into() };
        self.named[at].body = body;
        self.by_name.insert(full, defined.clone());
        Ok(defined)
    }

    fn fields(&mut self, json: &Json, record: &str, space: Option<&str>) -> Result<Vec<Field>, Failure> {
        let Some(Json::Array(given)) = json.get("fields") else { return Err(format!("{record} has no fields")) };
        let mut fields: Vec<Field> = Vec::with_capacity(given.len());
        let mut names = BTreeSet::new();
        for field in given {
            let name = field.get("name").and_then(Json::as_str);
            let name = name.ok_or_else(|| format!("a field of {record} has no name"))?;
            self.check_name(name)?;
            if !names.insert(name.to_owned()) {
                return Err(format!("{record} has the field {name} twice"));
            }
            let kind = field.get("type").ok_or_else(|| format!("the field {name} of {record} has no type"))?;
            let kind = self.read(kind, space)?;
            let order = field.get("order").and_then(Json::as_str).map(str::to_lowercase);
            fields.push(Field {
                name: name.to_owned(),
                doc: field.get("doc").and_then(Json::as_str).map(str::to_owned),
                default: field.get("default").map(|default| parse_default(&kind, default)),
                kind,
                order: order.filter(|order| order != "ascending"),
                aliases: strings(field.get("aliases")),
                props: field.fields().iter().filter(|(name, _)| !OF_FIELD.contains(&name.as_str())).cloned().collect(),
            });
        }
        Ok(fields)
    }

    fn enumeration(&self, json: &Json, full: &str) -> Result<Body, Failure> {
        let Some(Json::Array(_)) = json.get("symbols") else { return Err(format!("{full} has no symbols")) };
        let symbols = strings(json.get("symbols"));
        symbols.iter().try_for_each(|symbol| self.check_name(symbol))?;
        let indexes: BTreeMap<String, usize> = symbols.iter().cloned().zip(0..).collect();
        if indexes.len() < symbols.len() {
            return Err(format!("{full} has a symbol twice"));
        }
        let default = json.get("default").and_then(Json::as_str).map(str::to_owned);
        match default {
            Some(default) if !symbols.contains(&default) => {
                Err(format!("the default {default} of {full} is not one of its symbols"))
            }
            default => Ok(Body::Enum { symbols, indexes, default }),
        }
    }

    fn check_name(&self, name: &str) -> Result<(), Failure> {
        if self.is_foreign || !self.is_new {
            return Ok(());
        }
        let is_letter = |c: char| c.is_alphabetic() || c == '_';
        let is_valid = name.starts_with(is_letter) && name.chars().all(|c| is_letter(c) || c.is_numeric());
        is_valid.then_some(()).ok_or_else(|| {
            format!(
                "{name:?} is not a valid name: it must begin with a letter or '_', followed by letters, digits and '_'"
            )
        })
    }
}

/// Avro's Java library accepts the default of a `float` or `double` in a string, and stores it as a number.
fn parse_default(kind: &Type, default: &Json) -> Json {
    let text = default.as_str().filter(|_| matches!(kind.kind, Kind::Float | Kind::Double));
    text.and_then(|text| Number::from_f64(text.parse().ok()?)).map_or_else(|| default.clone(), Json::Number)
}

fn strings(list: Option<&Json>) -> Vec<String> {
    list.map(Json::items).unwrap_or_default().iter().filter_map(|item| item.as_str().map(str::to_owned)).collect()
}

/// Returns the JSON truncated to 100 characters, for error messages.
fn shortened(json: &Json) -> String {
    let text = json.to_string();
    match text.char_indices().nth(100) {
        Some((end, _)) => format!("{}...", &text[..end]),
        None => text,
    }
}
