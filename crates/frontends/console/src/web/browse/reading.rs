//! The ways in which a user can choose to read keys and values.

use schemas::parse_float;
use serde::Deserialize;

use super::content::{hex, readable};

/// A way to read a key or a value. Numbers are big-endian, as Kafka's serializers write them.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Reading {
    /// With its schema if it has one, and otherwise as it is stored.
    #[default]
    #[serde(alias = "")]
    Auto,
    Text,
    /// Like `Auto`, but skips the id of a JSON Schema without looking it up.
    Json,
    Hex,
    Int32,
    Int64,
    Float,
    Double,
}

impl Reading {
    /// Each reading with its name in URLs, and its label.
    pub(crate) const ALL: [(Reading, &str, &str); 8] = [
        (Reading::Auto, "", "detected"),
        (Reading::Text, "text", "text"),
        (Reading::Json, "json", "JSON"),
        (Reading::Hex, "hex", "hex"),
        (Reading::Int32, "int32", "32-bit integer"),
        (Reading::Int64, "int64", "64-bit integer"),
        (Reading::Float, "float", "32-bit float"),
        (Reading::Double, "double", "64-bit float"),
    ];

    pub(crate) fn name(self) -> &'static str {
        Reading::ALL[self as usize].1
    }

    pub(crate) fn label(self) -> &'static str {
        Reading::ALL[self as usize].2
    }

    /// Returns the text to show in place of the bytes. `None` if they are shown as they are, or can't be read like this.
    pub(super) fn convert(self, bytes: &[u8]) -> Option<String> {
        match self {
            Reading::Auto => None,
            Reading::Text => {
                let is_binary = |character: char| character < ' ' && !character.is_whitespace();
                readable(bytes).is_none().then(|| String::from_utf8_lossy(bytes).replace(is_binary, "\u{fffd}"))
            }
            Reading::Json => readable(schemas::payload::split(bytes)?.1).map(str::to_owned),
            Reading::Hex => Some(hex(bytes)),
            Reading::Int32 => Some(i32::from_be_bytes(bytes.try_into().ok()?).to_string()),
            Reading::Int64 => Some(i64::from_be_bytes(bytes.try_into().ok()?).to_string()),
            Reading::Float => Some(format!("{:?}", f32::from_be_bytes(bytes.try_into().ok()?))),
            Reading::Double => Some(format!("{:?}", f64::from_be_bytes(bytes.try_into().ok()?))),
        }
    }

    /// Returns the number format with this name.
    pub(super) fn number(name: &str) -> Option<Reading> {
        Reading::ALL.into_iter().map(|(it, ..)| it).find(|it| it.is_number() && it.name() == name)
    }

    /// Returns the bytes of a number, or the reason why the text is no such number.
    pub(super) fn parse_number(self, text: &str) -> Result<Vec<u8>, String> {
        let bytes = match self {
            Reading::Int32 => text.parse::<i32>().ok().map(|it| it.to_be_bytes().into()),
            Reading::Int64 => text.parse::<i64>().ok().map(|it| it.to_be_bytes().into()),
            Reading::Float => Some(parse_float::<f32>(text)?.to_be_bytes().into()),
            Reading::Double => Some(parse_float::<f64>(text)?.to_be_bytes().into()),
            _ => None,
        };
        bytes.ok_or_else(|| format!("it is no {}", self.label()))
    }

    pub(crate) fn is_number(self) -> bool {
        matches!(self, Reading::Int32 | Reading::Int64 | Reading::Float | Reading::Double)
    }
}
