//! A JSON value that preserves the order of object fields and the digits of numbers. Schemas are identified by their
//! text: a map would sort the fields, and an `f64` would round the numbers.

use std::fmt;

use serde::de::{Deserialize, Deserializer, Error};
use serde::ser::{Serialize, SerializeMap, Serializer};
use serde_json::value::RawValue;

mod number;
mod parse;

pub(crate) use number::Decimal;
pub use number::Number;

/// A JSON value. Its `Serialize` and `Deserialize` work only with `serde_json`, and it can't be deserialized inside an
/// untagged enum or a flattened struct, where serde rounds the numbers.
#[derive(Clone, Debug, PartialEq)]
pub enum Json {
    /// `null`
    Null,
    /// `true` or `false`
    Bool(bool),
    /// A number.
    Number(Number),
    /// A string.
    String(String),
    /// An array.
    Array(Vec<Json>),
    /// An object. Keys are unique: for a duplicate key, the last value wins.
    Object(Vec<(String, Json)>),
}

impl Json {
    /// Parses a JSON string.
    ///
    /// # Errors
    /// Returns the syntax error, with its line and column.
    pub fn parse(text: &str) -> Result<Json, String> {
        parse::parse(serde_json::from_str(text).map_err(|err| err.to_string())?)
    }

    /// Returns a field of an object.
    pub fn get(&self, name: &str) -> Option<&Json> {
        self.fields().iter().find(|(key, _)| key == name).map(|(_, value)| value)
    }

    /// Returns the fields of an object. Other values have none.
    pub fn fields(&self) -> &[(String, Json)] {
        match self {
            Json::Object(fields) => fields,
            _ => &[],
        }
    }

    /// Returns the elements of an array. Other values have none.
    pub fn items(&self) -> &[Json] {
        match self {
            Json::Array(items) => items,
            _ => &[],
        }
    }

    /// Returns the value if it is a string.
    pub fn as_str(&self) -> Option<&str> {
        match self {
            Json::String(text) => Some(text),
            _ => None,
        }
    }

    /// Returns the nearest `f64` if the value is a number within its range.
    pub fn as_f64(&self) -> Option<f64> {
        match self {
            Json::Number(number) => number.as_f64(),
            _ => None,
        }
    }

    /// Returns the value if it is an integer that fits in an `i64`.
    pub fn as_i64(&self) -> Option<i64> {
        match self {
            Json::Number(number) => number.as_i64(),
            _ => None,
        }
    }

    /// Returns a copy with the fields of all objects sorted by name, recursively.
    pub fn sorted(&self) -> Json {
        match self {
            Json::Array(items) => Json::Array(items.iter().map(Json::sorted).collect()),
            Json::Object(fields) => {
                let mut fields: Vec<_> = fields.iter().map(|(name, value)| (name.clone(), value.sorted())).collect();
                fields.sort_by(|one, other| one.0.cmp(&other.0));
                Json::Object(fields)
            }
            other => other.clone(),
        }
    }

    /// Returns a copy in which each number has its [canonical spelling](Number::canonical).
    pub(crate) fn with_canonical_numbers(&self) -> Json {
        self.map_numbers(&Number::canonical)
    }

    /// Returns a copy with each number replaced, recursively.
    pub(crate) fn map_numbers(&self, replace: &impl Fn(&Number) -> Number) -> Json {
        match self {
            Json::Number(number) => Json::Number(replace(number)),
            Json::Array(items) => Json::Array(items.iter().map(|item| item.map_numbers(replace)).collect()),
            Json::Object(fields) => {
                Json::Object(fields.iter().map(|(name, value)| (name.clone(), value.map_numbers(replace))).collect())
            }
            other => other.clone(),
        }
    }
}

/// Formats the value as compact JSON, without whitespace.
impl fmt::Display for Json {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&serde_json::to_string(self).map_err(|_| fmt::Error)?)
    }
}

impl From<&str> for Json {
    fn from(text: &str) -> Self {
        Json::String(text.to_owned())
    }
}

impl From<String> for Json {
    fn from(text: String) -> Self {
        Json::String(text)
    }
}

impl From<i64> for Json {
    fn from(number: i64) -> Self {
        Json::Number(number.into())
    }
}

impl Serialize for Json {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match self {
            Json::Null => serializer.serialize_unit(),
            Json::Bool(value) => serializer.serialize_bool(*value),
            Json::Number(number) => number.serialize(serializer),
            Json::String(text) => serializer.serialize_str(text),
            Json::Array(items) => items.serialize(serializer),
            Json::Object(fields) => {
                let mut object = serializer.serialize_map(Some(fields.len()))?;
                fields.iter().try_for_each(|(name, value)| object.serialize_entry(name, value))?;
                object.end()
            }
        }
    }
}

impl<'de> Deserialize<'de> for Json {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        parse::parse(&Box::<RawValue>::deserialize(deserializer)?).map_err(D::Error::custom)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn text_comes_back_as_it_was_but_for_spaces() {
        let text = r#"{"z": 1, "a": [1.0, -3, null, true, "é\n"], "b": {}}"#;
        assert_eq!(Json::parse(text).unwrap().to_string(), r#"{"z":1,"a":[1.0,-3,null,true,"é\n"],"b":{}}"#);
        assert_eq!(Json::parse(text).unwrap().sorted().to_string(), r#"{"a":[1.0,-3,null,true,"é\n"],"b":{},"z":1}"#);
    }

    #[test]
    fn the_last_of_two_fields_with_one_name_counts() {
        assert_eq!(Json::parse(r#"{"a":1,"b":2,"a":3}"#).unwrap().to_string(), r#"{"b":2,"a":3}"#);
        assert!(Json::parse(&"[".repeat(1000)).is_err(), "deep nesting must not end the process");
    }

    #[test]
    fn numbers_keep_their_digits() {
        let text = "[12345678901234567.89,123456789012345678901,19.90,-0,-0.0,1E-5,1e999,0.21291890726713458]";
        assert_eq!(Json::parse(text).unwrap().to_string(), text);
        assert_eq!(serde_json::from_slice::<Json>(text.as_bytes()).unwrap().to_string(), text);
        assert!(Json::parse("1e99999999999").unwrap_err().contains("exponent"));
    }

    #[test]
    fn strings_and_nesting_are_checked() {
        assert_eq!(Json::parse(r#" { "a\"" : [ "\\", "]" ] } "#).unwrap().to_string(), r#"{"a\"":["\\","]"]}"#);
        assert!(Json::parse(r#""\ud800""#).is_err());
        let nested = |depth| Json::parse(&("[".repeat(depth) + &"]".repeat(depth)));
        assert!(nested(256).is_ok());
        assert!(nested(257).unwrap_err().contains("256 levels"));
        assert!(nested(100_000).is_err());
    }
}
