//! Records as lines of JSON.

use std::borrow::Cow;

use base64::Engine;
use base64::engine::general_purpose::STANDARD as BASE64;
use serde::Deserialize;
use serde::de::IgnoredAny;
use serde_json::value::RawValue;

use crate::shared::json::{Fields, Object};

/// A record as one line of JSON, in the format of `tidelog consume --output json`. In addition, a value may be any
/// JSON, and the headers may be an object.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Line<'a> {
    #[serde(default, rename = "topic")]
    _topic: IgnoredAny,
    #[serde(default, rename = "offset")]
    _offset: IgnoredAny,
    #[serde(default)]
    pub(super) partition: Option<i32>,
    #[serde(default)]
    pub(super) timestamp: Option<i64>,
    #[serde(default, borrow)]
    key: Option<&'a RawValue>,
    #[serde(default, borrow)]
    value: Option<&'a RawValue>,
    #[serde(default, borrow)]
    headers: Option<&'a RawValue>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Base64 {
    base64: String,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Header<'a> {
    #[serde(borrow)]
    key: &'a RawValue,
    #[serde(default, borrow)]
    value: Option<&'a RawValue>,
}

/// The bytes of a record's key, value or header.
type Bytes<'a> = Cow<'a, [u8]>;

/// The names and values of headers.
pub(super) type Headers<'a> = Vec<(Bytes<'a>, Option<Bytes<'a>>)>;

impl<'a> Line<'a> {
    pub(super) fn parse(line: &'a [u8]) -> Result<Self, String> {
        serde_json::from_slice(line).map(|Object(line)| line).map_err(|err| format!("is not a record: {err}"))
    }

    pub(super) fn key(&self) -> Result<Option<Bytes<'a>>, String> {
        self.key.map(bytes).transpose()
    }

    pub(super) fn value(&self) -> Result<Option<Bytes<'a>>, String> {
        self.value.map(bytes).transpose()
    }

    pub(super) fn headers(&self) -> Result<Headers<'a>, String> {
        let Some(headers) = self.headers else { return Ok(Vec::new()) };
        if let Ok(list) = serde_json::from_str::<Vec<Header<'a>>>(headers.get()) {
            return list.into_iter().map(|it| Ok((bytes(it.key)?, it.value.map(bytes).transpose()?))).collect();
        }
        let Fields(object) = serde_json::from_str(headers.get())
            .map_err(|_| "has headers that are neither an object nor a list of key and value".to_owned())?;
        let header = |(key, value): (String, &'a RawValue)| {
            let value = Some(value).filter(|value| value.get() != "null").map(bytes).transpose()?;
            Ok((Cow::Owned(key.into_bytes()), value))
        };
        object.into_iter().map(header).collect()
    }
}

/// Returns the bytes of a JSON string, the decoded bytes of `{"base64": "..."}`, or any other JSON verbatim.
fn bytes(value: &RawValue) -> Result<Bytes<'_>, String> {
    let text = value.get();
    if text.starts_with('"') {
        let text: String =
            serde_json::from_str(text).map_err(|err| format!("has a string that can't be read: {err}"))?;
        return Ok(Cow::Owned(text.into_bytes()));
    }
    match serde_json::from_str(text) {
        Ok(Object(Base64 { base64 })) => {
            BASE64.decode(&base64).map(Cow::Owned).map_err(|err| format!("has base64 that can't be read: {err}"))
        }
        Err(_) => Ok(Cow::Borrowed(text.as_bytes())),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_value_is_any_json_as_it_was_written() {
        for (line, expected) in [
            (r#"{"value":"a\n"}"#, "a\n"),
            (r#"{"value":{"b": 1.10, "a": 12345678901234567890123}}"#, r#"{"b": 1.10, "a": 12345678901234567890123}"#),
            (r#"{"value":7}"#, "7"),
            (r#"{"value":["Rome"]}"#, r#"["Rome"]"#),
            (r#"{"value":{"base64":"YWI="}}"#, "ab"),
        ] {
            assert_eq!(Line::parse(line.as_bytes()).unwrap().value().unwrap().unwrap(), expected.as_bytes(), "{line}");
        }
        assert_eq!(Line::parse(b"{\"value\":null}").unwrap().value(), Ok(None));
        assert!(Line::parse(br#"["a","b"]"#).err().unwrap().contains("expected an object"));
        assert!(Line::parse(br#"{"vlaue":1}"#).err().unwrap().contains("unknown field `vlaue`"));
        assert!(Line::parse(br#"{"value":{"base64":"!"}}"#).unwrap().value().unwrap_err().contains("base64"));
    }

    #[test]
    fn headers_are_a_list_or_an_object() {
        for headers in [r#"[{"key":"z","value":"1"},{"key":"b","value":null}]"#, r#"{"z":"1","b":null}"#] {
            let line = format!(r#"{{"headers":{headers}}}"#);
            let headers = Line::parse(line.as_bytes()).unwrap().headers().unwrap();
            assert_eq!(headers[0], (b"z".as_slice().into(), Some(b"1".as_slice().into())));
            assert_eq!(headers[1], (b"b".as_slice().into(), None));
        }
        assert!(Line::parse(br#"{"headers":7}"#).unwrap().headers().is_err());
    }
}
