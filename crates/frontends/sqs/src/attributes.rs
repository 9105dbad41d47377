//! The attributes and tags of queues and topics: their checks, and their stored names.

use std::ops::RangeInclusive;

use amqp_routing::Attributes;
use serde_json::{Map, Value};

use crate::error::{Error, Kind, Result, invalid, shortened};

/// The prefixes of stored names.
const ATTRIBUTE: &str = "aws.attribute.";
const TAG: &str = "aws.tag.";

/// Amazon's limits for tags.
const MAX_TAGS: usize = 50;
const MAX_TAG_KEY_LENGTH: usize = 128;
const MAX_TAG_VALUE_LENGTH: usize = 256;

/// The maximum size of a value. Every broker keeps all values in memory.
const MAX_VALUE_BYTES: usize = 32 << 10;

/// The valid values of an attribute. An empty value removes one of the last two kinds.
pub(crate) enum Rule {
    Number(RangeInclusive<i64>),
    Flag,
    OneOf(&'static [&'static str]),
    JsonObject,
    Text,
}

impl Rule {
    /// Checks a value, and returns it in the form that is stored and compared.
    pub(crate) fn normalize(&self, name: &str, value: &str) -> Result<String> {
        let (normal, rule) = match self {
            _ if value.len() > MAX_VALUE_BYTES => (None, format!("at most {MAX_VALUE_BYTES} bytes long")),
            Rule::Number(range) => {
                let number = value.parse().ok().filter(|number| range.contains(number));
                (number.map(|it: i64| it.to_string()), format!("between {} and {}", range.start(), range.end()))
            }
            Rule::Flag => return Rule::OneOf(&["true", "false"]).normalize(name, &value.to_ascii_lowercase()),
            Rule::OneOf(all) => (all.contains(&value).then(|| value.to_owned()), all.join(" or ")),
            Rule::JsonObject if !value.is_empty() && serde_json::from_str::<Map<_, _>>(value).is_err() => {
                (None, "a JSON object".to_owned())
            }
            Rule::JsonObject | Rule::Text => return Ok(value.to_owned()),
        };
        normal.ok_or_else(|| invalid_value(name, &format!("It must be {rule}")))
    }
}

pub(crate) fn invalid_value(name: &str, reason: &str) -> Error {
    Kind::InvalidAttributeValue.because(format!("Invalid value for the parameter {name}. Reason: {reason}."))
}

pub(crate) fn unknown(name: &str) -> Error {
    Kind::InvalidAttributeName.because(format!("Unknown Attribute {}.", shortened(name)))
}

/// Returns true if two values are equal, as texts or as JSON.
pub(crate) fn are_equal(one: &str, other: &str) -> bool {
    one == other || matches!([one, other].map(serde_json::from_str::<Value>), [Ok(one), Ok(other)] if one == other)
}

pub(crate) fn get<'a>(stored: &'a Attributes, name: &str) -> Option<&'a str> {
    all(stored).find(|(found, _)| *found == name).map(|(_, value)| value)
}

pub(crate) fn all(stored: &Attributes) -> impl Iterator<Item = (&str, &str)> {
    with_prefix(stored, ATTRIBUTE)
}

/// Sets an attribute. An empty value removes it.
pub(crate) fn set(stored: &mut Attributes, name: &str, value: impl ToString) {
    let (name, value) = (format!("{ATTRIBUTE}{name}"), value.to_string());
    if value.is_empty() {
        stored.remove(&name);
    } else {
        stored.insert(name, value);
    }
}

pub(crate) fn tags(stored: &Attributes) -> impl Iterator<Item = (&str, &str)> {
    with_prefix(stored, TAG)
}

pub(crate) fn add_tags(stored: &mut Attributes, new: &[(&str, &str)]) -> Result<()> {
    for (key, value) in new {
        if !(1..=MAX_TAG_KEY_LENGTH).contains(&key.chars().count()) || value.chars().count() > MAX_TAG_VALUE_LENGTH {
            let rule =
                format!("A key has 1 to {MAX_TAG_KEY_LENGTH} characters, and a value up to {MAX_TAG_VALUE_LENGTH}");
            return Err(invalid("Tags", rule));
        }
        stored.insert(format!("{TAG}{key}"), (*value).to_owned());
    }
    if tags(stored).count() > MAX_TAGS {
        return Err(invalid("Tags", format!("Too many tags, the maximum is {MAX_TAGS}")));
    }
    Ok(())
}

pub(crate) fn remove_tags(stored: &mut Attributes, keys: &[&str]) {
    stored.retain(|name, _| name.strip_prefix(TAG).is_none_or(|key| !keys.contains(&key)));
}

fn with_prefix<'a>(stored: &'a Attributes, prefix: &'static str) -> impl Iterator<Item = (&'a str, &'a str)> {
    stored.iter().filter_map(move |(name, value)| Some((name.strip_prefix(prefix)?, value.as_str())))
}
