//! Encodes JSON values in Avro's binary encoding.

use std::collections::BTreeMap;

use super::binary::{from_latin1, write_bytes, write_long};
use super::{Logical, MAX_DEPTH, MAX_STEPS};
use crate::avro::{Avro, Body, Field, Kind, Named, Type};
use crate::json::Json;
use crate::mismatch::Mismatch;
use crate::numeric::{self, Float};

/// The maximum number of symbols or branches to list in an error.
const MAX_LISTED: usize = 20;

/// The number of union branches, or of bytes in a string, that count as one step.
const ITEMS_PER_STEP: usize = 64;

/// The number of steps that a rejected union branch costs, for building its error.
const STEPS_PER_FAILURE: usize = 16;

pub(super) fn encode(avro: &Avro, value: &Json) -> Result<Vec<u8>, String> {
    let mut encoder = Encoder::new(avro, MAX_STEPS);
    match encoder.value(&avro.root, value, MAX_DEPTH) {
        Ok(()) => Ok(encoder.out),
        Err(_) if encoder.remaining_steps == 0 => {
            Err(r#"the value is too complex; split it, or name the branches of its unions: {"Name": ...}"#.to_owned())
        }
        Err(mismatch) => Err(mismatch.to_string()),
    }
}

pub(super) struct Encoder<'a> {
    avro: &'a Avro,
    out: Vec<u8>,
    remaining_steps: usize,
    /// True while a field's default is encoded. Avro's own rules apply to it: logical types are ignored, floats are
    /// rounded, and a union uses its first matching branch.
    is_default: bool,
}

/// A way to encode a value in a union.
#[derive(Clone, Copy)]
struct Candidate<'v> {
    branch: usize,
    value: &'v Json,
    /// True if `value` was wrapped in the name of the branch.
    is_named: bool,
}

impl<'a> Encoder<'a> {
    pub(super) fn new(avro: &'a Avro, max_steps: usize) -> Self {
        Encoder { avro, out: Vec::new(), remaining_steps: max_steps, is_default: false }
    }

    /// Returns true if a value of this branch might be encoded differently unless it is wrapped in the branch's name.
    pub(super) fn is_ambiguous(&mut self, branches: &[Type], branch: usize, value: &Json, depth: usize) -> bool {
        let Ok(candidates) = self.candidates(branches, value) else { return true };
        let mut earlier = candidates.into_iter().take_while(|it| it.is_named || it.branch != branch);
        let is_taken = earlier.any(|it| self.attempt(branches, it, depth).is_ok());
        self.out.clear();
        is_taken || self.remaining_steps == 0
    }

    fn spend(&mut self, steps: usize) -> Result<(), Mismatch> {
        self.remaining_steps = self.remaining_steps.saturating_sub(steps);
        if self.remaining_steps == 0 { Err("is too complex".into()) } else { Ok(()) }
    }

    fn logical(&self, kind: &Type) -> Option<Logical> {
        kind.logical.filter(|_| !self.is_default)
    }

    fn value(&mut self, kind: &Type, value: &Json, depth: usize) -> Result<(), Mismatch> {
        let depth = depth.checked_sub(1).ok_or("is nested too deeply")?;
        self.spend(1)?;
        match (&kind.kind, value) {
            (Kind::Array(item_type), Json::Array(items)) => self.block(items, |encoder, index, item| {
                encoder.value(item_type, item, depth).map_err(|error| error.in_item(index))
            }),
            (Kind::Map(value_type), Json::Object(entries)) => self.block(entries, |encoder, _, (key, value)| {
                encoder.string(key)?;
                encoder.value(value_type, value, depth).map_err(|error| error.in_field(key))
            }),
            (Kind::Union(branches), _) => self.union(branches, value, depth),
            (Kind::Named(index), _) => {
                let named = &self.avro.named[*index];
                match (&named.body, value) {
                    (Body::Record { fields, .. }, Json::Object(given)) => self.record(named, fields, given, depth),
                    _ => self.named_scalar(kind, named, value),
                }
            }
            _ => self.primitive(kind, value),
        }
    }

    fn primitive(&mut self, kind: &Type, value: &Json) -> Result<(), Mismatch> {
        let avro = self.avro;
        let wrong = || Mismatch::expected(&avro.name_of(kind), value);
        match (&kind.kind, value, self.logical(kind)) {
            (Kind::Null, Json::Null, _) => {}
            (Kind::Boolean, Json::Bool(value), _) => self.out.push(u8::from(*value)),
            (Kind::Int, Json::Number(number), _) => {
                write_long(&mut self.out, numeric::integer::<i32>(number).ok_or_else(wrong)?.into());
            }
            (Kind::Long, Json::Number(number), _) => {
                write_long(&mut self.out, numeric::integer(number).ok_or_else(wrong)?)
            }
            (_, _, Some(Logical::Temporal(temporal))) => {
                let parsed = value.as_str().and_then(|text| temporal.parse(text));
                write_long(&mut self.out, parsed.ok_or_else(|| Mismatch::expected(&temporal.expected(), value))?);
            }
            (Kind::Float, ..) => self.out.extend(self.float::<f32>(value)?.to_le_bytes()),
            (Kind::Double, ..) => self.out.extend(self.float::<f64>(value)?.to_le_bytes()),
            (Kind::String, Json::String(text), _) => self.string(text)?,
            (Kind::Bytes, ..) => {
                let bytes = self.bytes(kind, value)?;
                write_bytes(&mut self.out, &bytes);
            }
            _ => return Err(wrong()),
        }
        Ok(())
    }

    fn named_scalar(&mut self, kind: &Type, named: &Named, value: &Json) -> Result<(), Mismatch> {
        match (&named.body, value) {
            (Body::Enum { symbols, indexes, .. }, Json::String(symbol)) => {
                let Some(index) = indexes.get(symbol) else {
                    let more = if symbols.len() > MAX_LISTED { ", ..." } else { "" };
                    let listed = symbols[..symbols.len().min(MAX_LISTED)].join(", ");
                    return Err(Mismatch::expected(&format!("one of {listed}{more}"), value));
                };
                write_long(&mut self.out, *index as i64);
            }
            (Body::Fixed { size }, _) => {
                let bytes = self.bytes(kind, value)?;
                if bytes.len() as u64 != *size {
                    return Err(format!("must have {size} bytes, and has {}", bytes.len()).into());
                }
                self.out.extend(bytes);
            }
            _ => return Err(Mismatch::expected(&named.full_name(), value)),
        }
        Ok(())
    }

    fn float<F: Float>(&self, value: &Json) -> Result<F, Mismatch> {
        let float = match value {
            Json::Number(number) if self.is_default => number.as_str().parse().ok(),
            Json::Number(number) => return numeric::float(number),
            _ => value.as_str().and_then(numeric::non_finite),
        };
        float.ok_or_else(|| Mismatch::expected(F::NAME, value))
    }

    fn string(&mut self, text: &str) -> Result<(), Mismatch> {
        self.spend(text.len() / ITEMS_PER_STEP)?;
        write_bytes(&mut self.out, text.as_bytes());
        Ok(())
    }

    fn bytes(&mut self, kind: &Type, value: &Json) -> Result<Vec<u8>, Mismatch> {
        self.spend(value.as_str().unwrap_or_default().len() / ITEMS_PER_STEP)?;
        match self.logical(kind) {
            Some(Logical::Binary(logical)) => logical.to_bytes(value),
            _ => from_latin1(value)
                .ok_or_else(|| Mismatch::expected("a string with one Latin-1 character per byte", value)),
        }
    }

    /// Writes the items of an array or a map as one block.
    fn block<T>(
        &mut self,
        items: &[T],
        write: impl Fn(&mut Self, usize, &T) -> Result<(), Mismatch>,
    ) -> Result<(), Mismatch> {
        if !items.is_empty() {
            write_long(&mut self.out, items.len() as i64);
        }
        for (index, item) in items.iter().enumerate() {
            write(self, index, item)?;
        }
        self.out.push(0);
        Ok(())
    }

    fn record(
        &mut self,
        named: &Named,
        fields: &[Field],
        given: &[(String, Json)],
        depth: usize,
    ) -> Result<(), Mismatch> {
        self.spend(fields.len().max(given.len()) / 2)?;
        let mut unknown: BTreeMap<&str, &Json> = given.iter().map(|(name, value)| (name.as_str(), value)).collect();
        let values: Vec<Option<&Json>> = fields.iter().map(|field| unknown.remove(field.name.as_str())).collect();
        if let Some(name) = unknown.keys().next().filter(|_| !self.is_default) {
            return Err(Mismatch::unknown_field(&named.full_name(), name));
        }
        for (field, value) in fields.iter().zip(values) {
            let written = match (value, &field.default) {
                (Some(value), _) => self.value(&field.kind, value, depth),
                (None, Some(default)) => {
                    let was_default = std::mem::replace(&mut self.is_default, true);
                    let written = self.value(&field.kind, default, depth);
                    self.is_default = was_default;
                    written
                }
                (None, None) => Err("is missing, and has no default".into()),
            };
            written.map_err(|error| error.in_field(&field.name))?;
        }
        Ok(())
    }

    /// Writes the first candidate that keeps the value.
    fn union(&mut self, branches: &[Type], value: &Json, depth: usize) -> Result<(), Mismatch> {
        let mut deepest: Option<Mismatch> = None;
        for candidate in self.candidates(branches, value)? {
            let Err(error) = self.attempt(branches, candidate, depth) else { return Ok(()) };
            // The branch that matched furthest is most likely the intended one.
            if deepest.as_ref().is_none_or(|deepest| error.steps.len() > deepest.steps.len()) {
                deepest = Some(error);
            }
        }
        Err(deepest.unwrap_or_else(|| {
            let names: Vec<String> = branches.iter().take(MAX_LISTED).map(|kind| self.avro.name_of(kind)).collect();
            Mismatch::expected(&if names.is_empty() { "absent".to_owned() } else { names.join(" or ") }, value)
        }))
    }

    /// Writes a candidate, or nothing if it fails.
    fn attempt(&mut self, branches: &[Type], candidate: Candidate<'_>, depth: usize) -> Result<(), Mismatch> {
        let start = self.out.len();
        write_long(&mut self.out, candidate.branch as i64);
        self.value(&branches[candidate.branch], candidate.value, depth).or_else(|error| {
            self.out.truncate(start);
            self.spend(STEPS_PER_FAILURE).and(Err(error))
        })
    }

    /// Returns the branches to try, in order. An object whose only key names a branch may also be a record or a map.
    fn candidates<'v>(&mut self, branches: &[Type], value: &'v Json) -> Result<Vec<Candidate<'v>>, Mismatch> {
        self.spend(branches.len() / ITEMS_PER_STEP)?;
        let mut ranked = Vec::new();
        for (branch, kind) in branches.iter().enumerate() {
            if let [(name, value)] = value.fields()
                && self.avro.name_of(kind) == *name
            {
                ranked.push((0, Candidate { branch, value, is_named: true }));
            }
            if let Some(rank) = self.rank(kind, value) {
                ranked.push((if self.is_default { 1 } else { rank }, Candidate { branch, value, is_named: false }));
            }
        }
        ranked.sort_by_key(|(rank, _)| *rank);
        Ok(ranked.into_iter().map(|(_, candidate)| candidate).collect())
    }

    /// Returns how natural a type is for a JSON value, where 1 is best. Returns `None` if the type can't hold it.
    fn rank(&self, kind: &Type, value: &Json) -> Option<u8> {
        let body = if let Kind::Named(index) = kind.kind { Some(&self.avro.named[index].body) } else { None };
        let is_record = matches!(body, Some(Body::Record { .. }));
        Some(match (&kind.kind, value) {
            (Kind::Null, Json::Null) | (Kind::Boolean, Json::Bool(_)) | (Kind::Array(_), Json::Array(_)) => 1,
            (Kind::String | Kind::Bytes, Json::String(_)) | (Kind::Map(_), Json::Object(_)) => 1,
            (Kind::Named(_), Json::Object(_)) if is_record => 1,
            (Kind::Named(_), Json::String(_)) if !is_record => 1,
            (Kind::Int | Kind::Long, Json::Number(number)) if number.is_integer_literal() => 1,
            (Kind::Double, Json::Number(_) | Json::String(_)) => 2,
            (Kind::Float, Json::Number(_) | Json::String(_)) => 3,
            (Kind::Int | Kind::Long, Json::Number(_)) => 4,
            (_, Json::Number(_) | Json::String(_) | Json::Object(_)) if kind.logical.is_some() => 5,
            _ => return None,
        })
    }
}
