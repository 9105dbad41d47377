//! Reads the members of a request. Unknown members are ignored.

use std::borrow::Cow;
use std::ops::RangeInclusive;

use serde_json::Value;

use super::Members;
use crate::error::{Result, invalid, invalid_quoting, missing};

/// The members of a request, or of a structure in it.
#[derive(Clone, Copy)]
pub(crate) struct Params<'a>(pub(crate) &'a Members);

impl<'a> Params<'a> {
    pub(crate) fn text(self, name: &str) -> Result<Option<&'a str>> {
        self.0.get(name).filter(|value| !value.is_null()).map(|value| text(name, value)).transpose()
    }

    /// Returns a text that must not be empty.
    pub(crate) fn required(self, name: &str) -> Result<&'a str> {
        self.text(name)?.filter(|text| !text.is_empty()).ok_or_else(|| missing(name))
    }

    pub(crate) fn number(self, name: &str, range: RangeInclusive<i64>) -> Result<Option<i64>> {
        let number = match self.0.get(name) {
            None | Some(Value::Null) => return Ok(None),
            Some(Value::String(text)) => text.parse().ok(),
            Some(value) => value.as_f64().map(|number| number as i64),
        };
        let number = number.ok_or_else(|| invalid(name, "A number is expected"))?;
        if !range.contains(&number) {
            let rule = format!("Must be between {} and {}, if provided", range.start(), range.end());
            return Err(invalid_quoting(name, &number.to_string(), rule));
        }
        Ok(Some(number))
    }

    pub(crate) fn texts(self, name: &str) -> Result<Vec<&'a str>> {
        self.list(name)?.iter().map(|item| text(name, item)).collect()
    }

    pub(crate) fn structures(self, name: &str) -> Result<Vec<Params<'a>>> {
        self.list(name)?.iter().map(|item| structure(name, item)).collect()
    }

    pub(crate) fn text_map(self, name: &str) -> Result<Vec<(&'a str, &'a str)>> {
        self.map(name, |value| text(name, value))
    }

    /// Returns the member `Attributes`. Dynamically typed SDKs pass numbers and Booleans on as they are.
    pub(crate) fn attributes(self) -> Result<Vec<(&'a str, Cow<'a, str>)>> {
        self.map("Attributes", |value| match value {
            Value::Number(_) | Value::Bool(_) => Ok(value.to_string().into()),
            _ => text("Attributes", value).map(Cow::from),
        })
    }

    pub(crate) fn structure_map(self, name: &str) -> Result<Vec<(&'a str, Params<'a>)>> {
        self.map(name, |value| structure(name, value))
    }

    fn list(self, name: &str) -> Result<&'a [Value]> {
        let Some(value) = self.collection(name) else { return Ok(&[]) };
        Ok(value.as_array().ok_or_else(|| invalid(name, "It must be a list"))?)
    }

    fn map<T>(self, name: &str, read: impl Fn(&'a Value) -> Result<T>) -> Result<Vec<(&'a str, T)>> {
        let Some(value) = self.collection(name) else { return Ok(Vec::new()) };
        structure(name, value)?.0.iter().map(|(key, value)| Ok((key.as_str(), read(value)?))).collect()
    }

    /// A form has an empty text for an empty collection, and PHP has an empty list for an empty map.
    fn collection(self, name: &str) -> Option<&'a Value> {
        let is_empty = |value: &Value| value.is_null() || value == "" || value.as_array().is_some_and(Vec::is_empty);
        self.0.get(name).filter(|value| !is_empty(value))
    }
}

fn text<'a>(name: &str, value: &'a Value) -> Result<&'a str> {
    value.as_str().ok_or_else(|| invalid(name, "A string is expected"))
}

fn structure<'a>(name: &str, value: &'a Value) -> Result<Params<'a>> {
    value.as_object().map(Params).ok_or_else(|| invalid(name, "An object is expected"))
}
