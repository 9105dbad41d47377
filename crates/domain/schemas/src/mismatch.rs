//! The error for a JSON value that can't be encoded with an Avro or Protobuf schema.

use std::fmt;

use crate::json::Json;

/// A part of a value that does not match its type. It is displayed as `items[2].count must be int, and is "x"`.
#[derive(Debug)]
pub(crate) struct Mismatch {
    /// The path to the part, innermost step first: `.count`, `[2]`, `.items`.
    pub(crate) steps: Vec<String>,
    /// The rest of a sentence whose subject is the part.
    problem: String,
}

impl Mismatch {
    pub(crate) fn expected(expected: &str, value: &Json) -> Self {
        format!("must be {expected}, and is {}", describe(value)).into()
    }

    pub(crate) fn unknown_field(owner: &str, name: &str) -> Self {
        format!("has an unknown field: {owner} has no field '{name}'").into()
    }

    pub(crate) fn in_field(mut self, name: &str) -> Self {
        self.steps.push(format!(".{name}"));
        self
    }

    pub(crate) fn in_item(mut self, index: usize) -> Self {
        self.steps.push(format!("[{index}]"));
        self
    }
}

impl From<String> for Mismatch {
    fn from(problem: String) -> Self {
        Mismatch { steps: Vec::new(), problem }
    }
}

impl From<&str> for Mismatch {
    fn from(problem: &str) -> Self {
        problem.to_owned().into()
    }
}

impl fmt::Display for Mismatch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let path: String = self.steps.iter().rev().map(String::as_str).collect();
        let path = if path.is_empty() { "the value" } else { path.strip_prefix('.').unwrap_or(&path) };
        write!(f, "{path} {}", self.problem)
    }
}

/// Describes a value in an error message, without quoting a large one.
pub(crate) fn describe(value: &Json) -> String {
    match value {
        Json::Object(_) => "an object".to_owned(),
        Json::Array(_) => "an array".to_owned(),
        Json::String(text) if text.len() > 60 => "a long string".to_owned(),
        Json::Number(number) if number.as_str().len() > 60 => "a long number".to_owned(),
        other => other.to_string(),
    }
}
