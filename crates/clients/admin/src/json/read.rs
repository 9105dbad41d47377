//! Reads a record from a line of JSON, for `tidelog produce --input json` and for the records API.

use std::borrow::Cow;

use base64::Engine;
use base64::engine::general_purpose::STANDARD as BASE64;
use record::Header;
use serde::Deserialize;
use serde::de::IgnoredAny;
use serde_json::value::RawValue;

use super::{JsonFields, JsonObject};

type Bytes<'a> = Cow<'a, [u8]>;
type Headers<'a> = Vec<(Bytes<'a>, Option<Bytes<'a>>)>;

/// A record to produce, which borrows from the line that it was read from.
#[derive(Debug, Default)]
pub struct InputRecord<'a> {
    /// The partition, if the input specifies one.
    pub partition: Option<i32>,
    /// The timestamp in milliseconds since 1970, if the input specifies one.
    pub timestamp: Option<i64>,
    /// The key.
    pub key: Option<Bytes<'a>>,
    /// The value. `None` is a tombstone.
    pub value: Option<Bytes<'a>>,
    /// The keys and values of the headers.
    pub headers: Headers<'a>,
}

/// The JSON that is accepted as a key, a value or a part of a header.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum JsonValues {
    /// A string or `{"base64": "..."}`, as [`RecordJson`](super::RecordJson) writes them.
    TextOrBase64,
    /// These two, and any other JSON, which is taken verbatim.
    Any,
}

/// The fields of a line. The topic and the offset that a record was read from are ignored.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Line<'a> {
    #[serde(default, rename = "topic")]
    _topic: IgnoredAny,
    #[serde(default, rename = "offset")]
    _offset: IgnoredAny,
    #[serde(default)]
    partition: Option<i32>,
    #[serde(default)]
    timestamp: Option<i64>,
    #[serde(default, borrow)]
    key: Option<&'a RawValue>,
    #[serde(default, borrow)]
    value: Option<&'a RawValue>,
    #[serde(default, borrow)]
    headers: Option<&'a RawValue>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct ListedHeader<'a> {
    #[serde(borrow)]
    key: &'a RawValue,
    #[serde(default, borrow)]
    value: Option<&'a RawValue>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Base64 {
    base64: String,
}

impl<'a> InputRecord<'a> {
    /// Parses a JSON object, all of whose fields are optional. The headers are a list or an object.
    ///
    /// # Errors
    /// Returns a message that is worded to follow a prefix such as "line 7".
    pub fn from_json(line: &'a [u8], values: JsonValues) -> Result<Self, String> {
        let JsonObject::<Line<'a>>(line) =
            serde_json::from_slice(line).map_err(|err| format!("is not a record: {err}"))?;
        Ok(InputRecord {
            partition: line.partition,
            timestamp: line.timestamp,
            key: values.nullable(line.key)?,
            value: values.nullable(line.value)?,
            headers: line.headers.map_or(Ok(Vec::new()), |headers| values.headers(headers))?,
        })
    }

    /// Returns the record's headers, followed by `extra`.
    pub fn headers_with<'h>(&'h self, extra: &'h [Header<'h>]) -> Cow<'h, [Header<'h>]> {
        if self.headers.is_empty() {
            return Cow::Borrowed(extra);
        }
        let headers = self.headers.iter().map(|(key, value)| Header { key, value: value.as_deref() });
        Cow::Owned(headers.chain(extra.iter().copied()).collect())
    }
}

impl JsonValues {
    fn headers(self, json: &RawValue) -> Result<Headers<'_>, String> {
        let invalid = |err| format!("has headers that are neither an object nor a list of key and value: {err}");
        if json.get().starts_with('[') {
            let list: Vec<ListedHeader<'_>> = serde_json::from_str(json.get()).map_err(invalid)?;
            return list.into_iter().map(|it| Ok((self.bytes(it.key)?, self.nullable(it.value)?))).collect();
        }
        let JsonFields(fields) = serde_json::from_str(json.get()).map_err(invalid)?;
        fields.into_iter().map(|(key, value)| Ok((key.into_bytes().into(), self.nullable(Some(value))?))).collect()
    }

    fn nullable(self, json: Option<&RawValue>) -> Result<Option<Bytes<'_>>, String> {
        json.filter(|json| json.get() != "null").map(|json| self.bytes(json)).transpose()
    }

    fn bytes(self, json: &RawValue) -> Result<Bytes<'_>, String> {
        let json = json.get();
        if let Some(text) = json.strip_prefix('"').and_then(|rest| rest.strip_suffix('"')) {
            if !text.contains('\\') {
                return Ok(text.as_bytes().into());
            }
            let text: String =
                serde_json::from_str(json).map_err(|err| format!("has a string that can't be read: {err}"))?;
            return Ok(text.into_bytes().into());
        }
        match serde_json::from_str(json) {
            Ok(JsonObject(Base64 { base64 })) => match BASE64.decode(&base64) {
                Ok(bytes) => Ok(bytes.into()),
                Err(err) => Err(format!("is not a record: '{base64:.100}' is not valid base64: {err}")),
            },
            Err(_) if self == JsonValues::Any => Ok(json.as_bytes().into()),
            Err(_) if json.starts_with('{') => {
                Err(r#"is not a record: an object other than {"base64": "..."}"#.to_owned())
            }
            Err(_) => Err(format!(r#"is not a record: expected a text, or {{"base64": "..."}}, not {json:.100}"#)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(line: &str) -> Result<InputRecord<'_>, String> {
        InputRecord::from_json(line.as_bytes(), JsonValues::Any)
    }

    #[test]
    fn a_value_is_any_json_as_it_was_written() {
        for (line, expected) in [
            (r#"{"value":"a\n"}"#, "a\n"),
            (r#"{"value":{"b": 1.10, "a": 12345678901234567890123}}"#, r#"{"b": 1.10, "a": 12345678901234567890123}"#),
            (r#"{"value":7}"#, "7"),
            (r#"{"value":["Rome"]}"#, r#"["Rome"]"#),
            (r#"{"value":{"base64":"YWI="}}"#, "ab"),
        ] {
            assert_eq!(parse(line).unwrap().value.unwrap(), expected.as_bytes(), "{line}");
        }
        assert_eq!(parse(r#"{"value":null}"#).unwrap().value, None);
        assert!(parse(r#"["a","b"]"#).unwrap_err().contains("expected an object"));
        assert!(parse(r#"{"vlaue":1}"#).unwrap_err().contains("unknown field `vlaue`"));
        assert!(parse(r#"{"value":{"base64":"!"}}"#).unwrap_err().contains("base64"));
    }

    #[test]
    fn headers_are_a_list_or_an_object() {
        for headers in [r#"[{"key":"z","value":"1"},{"key":"b","value":null}]"#, r#"{"z":"1","b":null}"#] {
            let line = format!(r#"{{"headers":{headers}}}"#);
            let headers = parse(&line).unwrap().headers;
            assert_eq!(headers[0], (b"z".as_slice().into(), Some(b"1".as_slice().into())));
            assert_eq!(headers[1], (b"b".as_slice().into(), None));
        }
        assert!(parse(r#"{"headers":7}"#).is_err());
    }
}
