//! Conditions on the fields of a JSON value, such as `amount > 100 and customer.id = 7`.

use std::cmp::Ordering::{self, Equal, Greater, Less};

use schemas::{Json, Number};
use serde_json::value::RawValue;

use admin::JsonFields;

/// The operators, each with the comparison results that satisfy it. `None` stands for values of different types.
const OPERATORS: [(&str, &[Option<Ordering>]); 7] = [
    ("==", &[Some(Equal)]),
    ("!=", &[Some(Less), Some(Greater), None]),
    ("<=", &[Some(Less), Some(Equal)]),
    (">=", &[Some(Greater), Some(Equal)]),
    ("=", &[Some(Equal)]),
    ("<", &[Some(Less)]),
    (">", &[Some(Greater)]),
];

/// The characters that end a name or a value without quotes.
const DELIMITERS: &str = "=!<>~&|()[]{}*,\"'";

/// The maximum depth of objects and arrays that a condition enters.
const MAX_DEPTH: usize = 64;

/// The place of a field in a JSON value.
#[derive(Clone)]
pub(super) struct FieldPath {
    /// The path as it was typed.
    pub(super) text: String,
    /// Field names and array indexes.
    steps: Vec<String>,
}

/// A comparison of one field with a constant.
pub(super) struct Condition {
    pub(super) field: FieldPath,
    satisfied_by: &'static [Option<Ordering>],
    constant: Json,
}

impl Condition {
    /// Parses conditions that are joined by `and`.
    pub(super) fn parse_all(text: &str) -> Result<Vec<Self>, String> {
        let (mut parser, mut all) = (Parser(text.trim()), Vec::new());
        while !parser.0.is_empty() {
            if !all.is_empty() && !["and ", "AND ", "&&"].iter().any(|and| parser.skip(and)) {
                return Err(parser.expected("'and'"));
            }
            all.push(parser.condition()?);
        }
        Ok(all)
    }

    /// Returns true if the field exists and satisfies the condition. In an array, any element may do so.
    pub(super) fn matches(&self, value: &RawValue) -> bool {
        let satisfies = |value: Json| self.satisfied_by.contains(&compare(&value, &self.constant));
        any_at(value.get(), &self.field.steps, MAX_DEPTH, &mut |json| Json::parse(json).is_ok_and(satisfies))
    }
}

impl FieldPath {
    /// Parses paths that are separated by commas.
    pub(super) fn parse_all(text: &str) -> Result<Vec<Self>, String> {
        let (mut parser, mut all) = (Parser(text.trim()), Vec::new());
        let invalid = || "write the names of fields with commas between them, such as amount, customer.city".to_owned();
        while !parser.0.is_empty() {
            all.push(parser.field().map_err(|_| invalid())?);
            if !parser.skip(",") && !parser.0.is_empty() {
                return Err(invalid());
            }
        }
        Ok(all)
    }

    /// Returns the text of a path with one name.
    pub(super) fn text_of(name: &str) -> String {
        let is_plain = Parser(name).word(".").is_some_and(|word| word == name && name != "$");
        if is_plain { name.to_owned() } else { Json::from(name).to_string() }
    }

    /// Returns the JSON of the field, or of its elements if the path meets an array.
    pub(super) fn values<'a>(&self, value: &'a RawValue) -> Vec<&'a str> {
        let mut found = Vec::new();
        any_at(value.get(), &self.steps, MAX_DEPTH, &mut |json| {
            found.push(json);
            false
        });
        found
    }
}

/// Returns true if `test` holds for a value at a path.
fn any_at<'a>(json: &'a str, path: &[String], depth: usize, test: &mut dyn FnMut(&'a str) -> bool) -> bool {
    if path.is_empty() && !json.starts_with('[') {
        return test(json);
    }
    let mut enter = |value: &'a RawValue, path: &[String]| depth > 0 && any_at(value.get(), path, depth - 1, test);
    if json.starts_with('[') {
        let items: Vec<&RawValue> = serde_json::from_str(json).unwrap_or_default();
        return match path.first().and_then(|index| index.parse::<usize>().ok()) {
            Some(index) => items.get(index).is_some_and(|item| enter(item, &path[1..])),
            None => items.iter().any(|item| enter(item, path)),
        };
    }
    serde_json::from_str(json)
        .is_ok_and(|JsonFields(all)| all.iter().any(|(key, it)| *key == path[0] && enter(it, &path[1..])))
}

fn compare(value: &Json, constant: &Json) -> Option<Ordering> {
    match (value, constant) {
        (Json::Number(value), Json::Number(constant)) => Some(value.cmp(constant)),
        // Decimals and 64-bit integers are often written as strings.
        (Json::String(value), Json::Number(constant)) => Some(Number::parse(value)?.cmp(constant)),
        (Json::String(value), Json::String(constant)) => Some(value.cmp(constant)),
        _ => (value == constant).then_some(Equal),
    }
}

/// The text that remains to be parsed.
struct Parser<'a>(&'a str);

impl<'a> Parser<'a> {
    fn field(&mut self) -> Result<FieldPath, String> {
        let start = self.0;
        let _is_json_path = self.skip("$.") || self.skip(".");
        let mut steps = vec![self.name()?];
        loop {
            let is_index = self.skip("[");
            if !is_index && !self.skip(".") {
                return Ok(FieldPath { text: start[..start.len() - self.0.len()].trim_end().to_owned(), steps });
            }
            steps.push(self.name()?);
            if is_index && !self.skip("]") {
                return Err(self.expected("']'"));
            }
        }
    }

    fn condition(&mut self) -> Result<Condition, String> {
        let field = self.field()?;
        let operator = OPERATORS.iter().find(|(operator, _)| self.skip(operator));
        let (_, satisfied_by) = operator.ok_or_else(|| self.expected("one of = != < <= > >="))?;
        let bare = |word: &str| Json::parse(word).unwrap_or_else(|_| word.into());
        let constant = self.quoted().map(Json::String).or_else(|| self.word("").map(bare));
        Ok(Condition { field, satisfied_by, constant: constant.ok_or_else(|| self.expected("a value"))? })
    }

    fn name(&mut self) -> Result<String, String> {
        self.quoted().or_else(|| self.word(".").map(str::to_owned)).ok_or_else(|| self.expected("a field name"))
    }

    /// Reads a JSON string, or a string in single quotes without escapes.
    fn quoted(&mut self) -> Option<String> {
        if let Some((string, rest)) = self.0.strip_prefix('\'').and_then(|rest| rest.split_once('\'')) {
            self.0 = rest.trim_start();
            return Some(string.to_owned());
        }
        let mut strings = serde_json::Deserializer::from_str(self.0).into_iter::<String>();
        let string = strings.next()?.ok()?;
        self.0 = self.0[strings.byte_offset()..].trim_start();
        Some(string)
    }

    fn word(&mut self, more_delimiters: &str) -> Option<&'a str> {
        let is_end = |it: char| it.is_whitespace() || DELIMITERS.contains(it) || more_delimiters.contains(it);
        let word = self.0.split(is_end).next().filter(|word| !word.is_empty())?;
        self.skip(word).then_some(word)
    }

    /// Skips `token` and returns true, if it comes next.
    fn skip(&mut self, token: &str) -> bool {
        self.0.strip_prefix(token).map(|rest| self.0 = rest.trim_start()).is_some()
    }

    fn expected(&self, what: &str) -> String {
        let position = if self.0.is_empty() { "at the end".to_owned() } else { format!("before '{}'", self.0) };
        format!("expected {what} {position}; write conditions such as amount > 100 and city = \"New York\"")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn conditions_compare_fields_exactly() {
        let value = r#"{"amount": 100.50, "price": "19.99", "customer": {"id": 9007199254740993, "city": "M\u00fcnchen"},
            "items": [{"sku": "a and b"}, {"sku": "c"}], "a.b": true, "note": null, "day": "2026-05-01"}"#;
        for (text, expected) in [
            ("amount > 100 and amount<=100.5", true),
            ("amount > 100 and amount < 100.5", false),
            ("price < 100", true),
            ("customer.id = 9007199254740993", true),
            ("customer.id == 9007199254740992", false),
            ("$.customer.city = München", true),
            ("items.sku = 'a and b' && items[1].sku = \"c\"", true),
            ("items[0].sku = c", false),
            ("\"a.b\" = true and note = null and customer != null", true),
            ("day >= 2026-04-30", true),
            ("missing != 1", false),
        ] {
            let conditions = Condition::parse_all(text).unwrap();
            assert_eq!(
                conditions.iter().all(|it| it.matches(serde_json::from_str(value).unwrap())),
                expected,
                "{text}"
            );
        }
    }

    #[test]
    fn unsupported_syntax_is_rejected() {
        for text in [
            "a",
            "a >",
            "= 1",
            "a = 1 or b = 2",
            "a = New York",
            "a = \"x",
            "a <> 1",
            "a[0 = 1",
            "a = 1 and",
            "a > 1,000",
        ] {
            assert!(Condition::parse_all(text).is_err(), "{text}");
        }
    }
}
