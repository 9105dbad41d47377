//! Builds a [`Json`] from text whose syntax `serde_json` has checked. Its own parser does not expose the digits of
//! numbers.

use std::collections::BTreeSet;

use serde_json::value::RawValue;

use super::{Json, Number};

/// The maximum nesting depth. It protects the stack, and is enough for each decoded Avro or Protobuf value.
const MAX_DEPTH: usize = 256;

pub(super) fn parse(text: &RawValue) -> Result<Json, String> {
    Parser { rest: text.get() }.value(MAX_DEPTH)
}

struct Parser<'a> {
    rest: &'a str,
}

impl<'a> Parser<'a> {
    fn value(&mut self, depth: usize) -> Result<Json, String> {
        let inner = || depth.checked_sub(1).ok_or_else(|| format!("it is nested more than {MAX_DEPTH} levels deep"));
        if self.skip('[') {
            let (depth, mut items) = (inner()?, Vec::new());
            while !self.skip(']') {
                items.push(self.value(depth)?);
            }
            Ok(Json::Array(items))
        } else if self.skip('{') {
            let (depth, mut fields) = (inner()?, Vec::new());
            while !self.skip('}') {
                fields.push((self.string()?, self.value(depth)?));
            }
            Ok(Json::Object(without_duplicates(fields)))
        } else {
            self.scalar()
        }
    }

    /// Skips separators, and then `bracket` if it is next.
    fn skip(&mut self, bracket: char) -> bool {
        let start = self.rest.bytes().take_while(|byte| matches!(byte, b',' | b':' | ..=b' ')).count();
        self.take(start);
        self.rest.strip_prefix(bracket).map(|rest| self.rest = rest).is_some()
    }

    fn scalar(&mut self) -> Result<Json, String> {
        if self.rest.starts_with('"') {
            return self.string().map(Json::String);
        }
        let length = self.rest.bytes().take_while(|byte| !matches!(byte, b',' | b']' | b'}' | ..=b' ')).count();
        Ok(match self.take(length) {
            "null" => Json::Null,
            "true" => Json::Bool(true),
            "false" => Json::Bool(false),
            text => Json::Number(Number::parse(text).ok_or("the exponent of a number is out of range")?),
        })
    }

    fn string(&mut self) -> Result<String, String> {
        let mut strings = serde_json::Deserializer::from_str(self.rest).into_iter::<String>();
        let string = strings.next().and_then(Result::ok).ok_or("a string has half of a surrogate pair")?;
        self.take(strings.byte_offset());
        Ok(string)
    }

    fn take(&mut self, length: usize) -> &'a str {
        let (taken, rest) = self.rest.split_at(length);
        self.rest = rest;
        taken
    }
}

/// Keeps the last field with each name.
fn without_duplicates(mut fields: Vec<(String, Json)>) -> Vec<(String, Json)> {
    let mut seen = BTreeSet::new();
    let mut is_last: Vec<bool> = fields.iter().rev().map(|(name, _)| seen.insert(name.as_str())).collect();
    fields.retain(|_| is_last.pop() == Some(true));
    fields
}
