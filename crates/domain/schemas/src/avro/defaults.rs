//! Checks that the defaults of fields match their types, as leniently as Avro's Java library does.

use std::collections::BTreeMap;

use super::{Avro, Body, Field, Kind, Type};
use crate::json::Json;

/// The maximum number of values and fields to check. Nested unions of similar records need exponentially many checks.
const MAX_STEPS: usize = 2_000_000;

impl Avro {
    pub(super) fn check_defaults(&self) -> Result<(), String> {
        let mut check = Check { avro: self, steps: 0 };
        for named in self.named.iter().filter(|named| !named.is_foreign) {
            let Body::Record { fields, .. } = &named.body else { continue };
            for field in fields {
                let Some(default) = field.default.as_ref().filter(|it| !check.is_valid(&field.kind, it)) else {
                    continue;
                };
                let (record, name, kind) = (named.full_name(), &field.name, self.name_of(&field.kind));
                return Err(if check.steps > MAX_STEPS {
                    format!("the default of the field {name} of {record} is too complex to check; simplify it")
                } else {
                    format!("the default {default} of the field {name} of {record} is not a valid {kind}")
                });
            }
        }
        Ok(())
    }
}

struct Check<'a> {
    avro: &'a Avro,
    steps: usize,
}

impl Check<'_> {
    /// The default of a union may match any of its branches.
    fn is_valid(&mut self, kind: &Type, default: &Json) -> bool {
        self.steps += 1;
        match (&kind.kind, default) {
            _ if self.steps > MAX_STEPS => false,
            (Kind::Null, Json::Null) | (Kind::Boolean, Json::Bool(_)) => true,
            (Kind::Bytes | Kind::String, Json::String(_)) => true,
            (Kind::Int, _) => default.as_i64().is_some_and(|number| i32::try_from(number).is_ok()),
            (Kind::Long, _) => default.as_i64().is_some(),
            (Kind::Float | Kind::Double, Json::Number(_)) => true,
            (Kind::Float | Kind::Double, Json::String(text)) => matches!(&**text, "NaN" | "Infinity" | "-Infinity"),
            (Kind::Array(items), Json::Array(all)) => all.iter().all(|item| self.is_valid(items, item)),
            (Kind::Map(values), Json::Object(all)) => all.iter().all(|(_, value)| self.is_valid(values, value)),
            (Kind::Union(branches), _) => branches.iter().any(|branch| self.is_valid(branch, default)),
            (Kind::Named(index), _) => match (&self.avro.named[*index].body, default) {
                (Body::Enum { .. } | Body::Fixed { .. }, Json::String(_)) => true,
                (Body::Record { fields, .. }, Json::Object(given)) => self.is_valid_record(fields, given),
                _ => false,
            },
            _ => false,
        }
    }

    /// An omitted field needs a default. That default is checked with its own field, since it may be recursive.
    fn is_valid_record(&mut self, fields: &[Field], given: &[(String, Json)]) -> bool {
        self.steps += fields.len() + given.len();
        let given: BTreeMap<&String, &Json> = given.iter().map(|(name, value)| (name, value)).collect();
        fields.iter().all(|field| match given.get(&field.name) {
            Some(value) => self.is_valid(&field.kind, value),
            None => field.default.is_some(),
        })
    }
}
