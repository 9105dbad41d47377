//! A sample value of a schema, which a user can edit.

mod pattern;

use std::collections::BTreeSet;

use prost_reflect::{FieldDescriptor, MessageDescriptor};

use crate::avro::{Avro, Binary, Body, Kind, Logical, Type};
use crate::json::Json;
use crate::json_schema::JsonSchema;
use crate::schema::{Parsed, Schema};

/// Optional parts are left out below this depth, because types can be recursive.
const OPTIONAL_DEPTH: usize = 4;

/// The limits of a sample's depth, of its number of values, and of the length of one value.
const MAX_DEPTH: usize = 32;
const MAX_VALUES: usize = 2000;
const MAX_LENGTH: usize = 1024;

/// The limit of the bytes that a sample copies from its schema, plus the keywords and properties that it looks at.
const MAX_COST: usize = 1 << 18;

const TEXT: &str = "text";
const TIME: &str = "2026-01-01T00:00:00Z";
const UUID: &str = "00000000-0000-0000-0000-000000000000";

/// The maximum number of optional fields that are tried one by one.
const MAX_TRIED: usize = 100;

#[derive(Default)]
struct Sampler {
    /// The number of values so far.
    values: usize,
    cost: usize,
    /// True to leave out all that a JSON Schema does not require.
    is_minimal: bool,
}

impl Schema {
    /// Returns a value with as many fields as possible, or `None` if it would be too large. It may violate a JSON Schema
    /// with dependencies between its required fields.
    pub fn sample(&self) -> Option<Json> {
        let mut sampler = Sampler::default();
        match &self.0 {
            Parsed::Avro(avro) => sampler.avro(avro, &avro.root, 0),
            Parsed::Json(json) => json_sample(json),
            Parsed::Protobuf(protobuf) => sampler.message(&protobuf.first_message()?, 0),
        }
    }
}

/// Starts with the required fields, and adds each other one that keeps the value valid.
fn json_sample(schema: &JsonSchema) -> Option<Json> {
    let document = schema.canonical();
    let [full, minimal] =
        [false, true].map(|is_minimal| Sampler { is_minimal, ..Sampler::default() }.json(&document, &document, 0));
    let is_valid = |value: &Json| schema.validate(value).is_ok();
    if full.as_ref().is_some_and(is_valid) || !minimal.as_ref().is_some_and(is_valid) {
        return full.or(minimal);
    }
    let mut value = minimal?;
    for field in full.iter().flat_map(Json::fields).take(MAX_TRIED) {
        let others = value.fields().iter().filter(|(name, _)| *name != field.0);
        let larger = Json::Object(others.chain([field]).cloned().collect());
        if is_valid(&larger) {
            value = larger;
        }
    }
    Some(value)
}

/// Returns 0, or else a number at or near a bound of the schema.
fn json_number(schema: &Json, is_integer: bool) -> Json {
    /// The number of multiples that are tried from each bound. With a step of 0.1, every tenth is an integer.
    const MAX_STEPS: u8 = 10;
    /// Nine decimal places, so that 3 × 0.1 is 0.3.
    const PRECISION: f64 = 1e9;
    let bound = |inclusive: &str, exclusive: &str, unbounded: f64| {
        let number = |keyword| schema.get(keyword).and_then(Json::as_f64);
        // In draft 4, the second keyword is a flag.
        let is_exclusive = schema.get(exclusive).is_some_and(|it| *it != Json::Bool(false));
        (number(exclusive).or(number(inclusive)).unwrap_or(unbounded), is_exclusive)
    };
    let (min, excludes_min) = bound("minimum", "exclusiveMinimum", f64::NEG_INFINITY);
    let (max, excludes_max) = bound("maximum", "exclusiveMaximum", f64::INFINITY);
    let fits = |it: &f64| {
        let is_inside = (min..=max).contains(it) && !(excludes_min && *it <= min) && !(excludes_max && *it >= max);
        is_inside && it.is_finite() && (!is_integer || it.fract() == 0.0)
    };
    let step = schema.get("multipleOf").and_then(Json::as_f64);
    let near = match step {
        Some(step) => {
            let distances = (0..=MAX_STEPS).map(f64::from);
            let factors = distances.flat_map(|n| [(min / step).floor() + n, (max / step).ceil() - n]);
            factors.map(|factor| (factor * step * PRECISION).round() / PRECISION).collect()
        }
        None => vec![min, min.floor() + 1.0, max, max.ceil() - 1.0, min.midpoint(max)],
    };
    let number = [0.0].into_iter().chain(near).find(fits);
    number.and_then(|number| Json::parse(&number.to_string()).ok()).unwrap_or(0.into())
}

fn json_string(schema: &Json) -> String {
    let (min, max) = (limit(schema, "minLength").unwrap_or(0), limit(schema, "maxLength").unwrap_or(MAX_LENGTH));
    let matching = schema.get("pattern").and_then(|it| pattern::matching(it.as_str()?, min.max(1)));
    match schema.get("format").and_then(Json::as_str) {
        Some("date-time") => TIME.to_owned(),
        Some("uuid") => UUID.to_owned(),
        _ => matching.unwrap_or_else(|| TEXT.chars().cycle().take(TEXT.len().max(min).min(max)).collect()),
    }
}

/// Returns a length or a count from a JSON Schema, up to `MAX_LENGTH`.
fn limit(schema: &Json, keyword: &str) -> Option<usize> {
    Some(usize::try_from(schema.get(keyword)?.as_i64()?).ok()?.min(MAX_LENGTH))
}

impl Sampler {
    fn count(&mut self, depth: usize) -> Option<()> {
        self.values += 1;
        (self.values <= MAX_VALUES && depth <= MAX_DEPTH).then_some(())
    }

    fn charge(&mut self, cost: usize) -> Option<()> {
        self.cost += cost;
        (self.cost <= MAX_COST).then_some(())
    }

    fn copy(&mut self, name: &str) -> Option<String> {
        self.charge(name.len()).map(|()| name.to_owned())
    }

    fn avro(&mut self, avro: &Avro, of: &Type, depth: usize) -> Option<Json> {
        self.count(depth)?;
        let is_deep = depth >= OPTIONAL_DEPTH;
        let mut inner = |of: &Type| self.avro(avro, of, depth + 1);
        Some(match (&of.logical, &of.kind) {
            (Some(Logical::Binary(Binary::Uuid)), _) => UUID.into(),
            (Some(Logical::Binary(Binary::Duration)), _) => Json::Object(Vec::new()),
            (Some(Logical::Binary(_)), _) => "0".into(),
            (_, Kind::Null) => Json::Null,
            (_, Kind::Boolean) => Json::Bool(false),
            (_, Kind::Int | Kind::Long | Kind::Float | Kind::Double) => 0.into(),
            (_, Kind::String) if of.props.contains(&("logicalType".to_owned(), "uuid".into())) => UUID.into(),
            (_, Kind::Bytes | Kind::String) => TEXT.into(),
            (_, Kind::Array(_)) if is_deep => Json::Array(Vec::new()),
            (_, Kind::Array(item)) => Json::Array(vec![inner(item)?]),
            (_, Kind::Map(_)) if is_deep => Json::Object(Vec::new()),
            (_, Kind::Map(value)) => Json::Object(vec![("key".to_owned(), inner(value)?)]),
            (_, Kind::Union(all)) => inner(all.iter().find(|it| (it.kind == Kind::Null) == is_deep).or(all.first())?)?,
            (_, Kind::Named(index)) => match &avro.named[*index].body {
                Body::Enum { symbols, .. } => Json::String(self.copy(symbols.first()?)?),
                Body::Fixed { size } => {
                    "0".repeat(usize::try_from(*size).ok().filter(|size| *size <= MAX_LENGTH)?).into()
                }
                Body::Record { fields, .. } => Json::Object(
                    fields
                        .iter()
                        .map(|it| Some((self.copy(&it.name)?, self.avro(avro, &it.kind, depth + 1)?)))
                        .collect::<Option<_>>()?,
                ),
            },
        })
    }

    fn json(&mut self, document: &Json, schema: &Json, depth: usize) -> Option<Json> {
        self.count(depth)?;
        self.charge(schema.fields().len())?;
        let first = |keyword: &str| schema.get(keyword)?.items().first();
        if let Some(given) = schema.get("const").or(first("examples")).or(schema.get("default")).or(first("enum")) {
            return self.charge(given.to_string().len()).map(|()| given.clone());
        }
        let path = schema.get("$ref").and_then(|it| it.as_str()?.strip_prefix('#'));
        let referenced = path.and_then(|path| path.split('/').skip(1).try_fold(document, |at, name| at.get(name)));
        let other = referenced.or(first("oneOf")).or(first("anyOf")).or(first("allOf"));
        if let Some(other) = other.filter(|_| schema.get("properties").is_none()) {
            return self.json(document, other, depth + 1);
        }
        let listed = || schema.get("type")?.items().iter().filter_map(Json::as_str).find(|it| *it != "null");
        let is_deep = self.is_minimal || depth >= 2 * OPTIONAL_DEPTH; // a reference counts as a level
        Some(match schema.get("type").and_then(Json::as_str).or_else(listed) {
            Some("null") => Json::Null,
            Some("boolean") => Json::Bool(false),
            Some(kind @ ("integer" | "number")) => json_number(schema, kind == "integer"),
            Some("string") => Json::String(self.copy(&json_string(schema))?),
            Some("array") => {
                let (item, count) =
                    (schema.get("items").unwrap_or(&Json::Null), limit(schema, "minItems").unwrap_or(0));
                let count = count.max(usize::from(!is_deep && schema.get("items").is_some()));
                Json::Array((0..count).map(|_| self.json(document, item, depth + 1)).collect::<Option<_>>()?)
            }
            _ => {
                let required = schema.get("required").map(Json::items).unwrap_or_default();
                let all = schema.get("properties").map(Json::fields).unwrap_or_default();
                self.charge(required.len() + all.len())?;
                let required: BTreeSet<&str> = required.iter().filter_map(Json::as_str).collect();
                let wanted = all.iter().filter(|(name, _)| !is_deep || required.contains(name.as_str()));
                let fields = wanted.map(|(name, it)| Some((self.copy(name)?, self.json(document, it, depth + 1)?)));
                Json::Object(fields.collect::<Option<_>>()?)
            }
        })
    }

    fn message(&mut self, message: &MessageDescriptor, depth: usize) -> Option<Json> {
        let mut fields = Vec::new();
        for field in message.fields() {
            self.count(depth)?;
            let is_alternative = field.containing_oneof().is_some_and(|it| it.fields().next().as_ref() != Some(&field));
            let Some(value) = (!is_alternative).then(|| self.field(&field, depth)).flatten() else { continue };
            fields.push((self.copy(field.name())?, if field.is_list() { Json::Array(vec![value]) } else { value }));
        }
        Some(Json::Object(fields))
    }

    /// Returns `None` for a field that is left out.
    fn field(&mut self, field: &FieldDescriptor, depth: usize) -> Option<Json> {
        use prost_reflect::Kind;
        Some(match field.kind() {
            _ if field.is_map() => Json::Object(Vec::new()),
            Kind::Message(it) if it.full_name() == "google.protobuf.Timestamp" => TIME.into(),
            // These have JSON forms of their own.
            Kind::Message(it) if it.package_name() == "google.protobuf" || depth >= OPTIONAL_DEPTH => return None,
            Kind::Message(it) => self.message(&it, depth + 1)?,
            Kind::Enum(it) => Json::String(self.copy(it.default_value().name())?),
            Kind::Bool => Json::Bool(false),
            Kind::String | Kind::Bytes => TEXT.into(),
            _ => 0.into(),
        })
    }
}

#[cfg(test)]
mod tests {
    use crate::{Format, Schema};

    #[test]
    fn a_sample_can_be_encoded_even_if_its_type_is_recursive() {
        let avro = r#"{"type": "record", "name": "r", "fields": [{"name": "next", "type": ["null", "r"]},
            {"name": "price", "type": {"type": "bytes", "logicalType": "decimal", "precision": 5, "scale": 2}},
            {"name": "id", "type": {"type": "fixed", "name": "u", "size": 16, "logicalType": "uuid"}},
            {"name": "day", "type": {"type": "int", "logicalType": "date"}},
            {"name": "tags", "type": {"type": "map", "values": {"type": "enum", "name": "e", "symbols": ["A"]}}}]}"#;
        let json = r##"{"type": "object", "required": ["price", "zip", "share", "code", "pair"], "properties": {"next": {"$ref": "#"},
            "share": {"type": "number", "exclusiveMinimum": 0.0, "exclusiveMaximum": 1}, "code": {"type": "string", "minLength": 9}, "odd": {"not": {}},
            "pair": {"type": "array", "minItems": 2, "items": {"type": "integer", "exclusiveMinimum": 0, "multipleOf": 1.5}},
            "price": {"type": ["null", "number"], "minimum": 5}, "zip": {"type": "string", "pattern": "^[0-9]+$"}, "tags": {"type": "array", "items": {"enum": ["A"]}}}}"##;
        let protobuf = r#"syntax = "proto3"; import "google/protobuf/timestamp.proto"; import "google/protobuf/any.proto";
            message R { R next = 1; oneof one { double price = 2; string free = 3; } repeated bytes tags = 4;
            map<string, int32> counts = 5; google.protobuf.Timestamp at = 6; google.protobuf.Any more = 7; }"#;
        for (format, text) in [(Format::Avro, avro), (Format::Json, json), (Format::Protobuf, protobuf)] {
            let schema = Schema::parse(format, text, &[], true).unwrap();
            let sample = schema.sample().unwrap();
            assert!(["price", "tags"].iter().all(|name| sample.get(name).is_some()), "{sample}");
            schema.encode(&sample).unwrap_or_else(|error| panic!("{sample}: {error}"));
        }
        let uuid = Schema::parse(Format::Avro, r#"{"type": "string", "logicalType": "uuid"}"#, &[], true).unwrap();
        assert_eq!(uuid.sample(), Some(super::UUID.into()));
        let huge = format!(r#"{{"type": "array", "minItems": 1000, "items": {{"const": "{}"}}}}"#, "x".repeat(10_000));
        assert_eq!(Schema::parse(Format::Json, &huge, &[], true).unwrap().sample(), None);
        let endless =
            r#"{"type": "record", "name": "r", "fields": [{"name": "a", "type": "r"}, {"name": "b", "type": "r"}]}"#;
        assert_eq!(Schema::parse(Format::Avro, endless, &[], true).unwrap().sample(), None);
    }
}
