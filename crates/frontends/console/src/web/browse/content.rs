//! Renders the bytes of a key, a value or a header as readable text.

use base64::Engine;
use base64::engine::general_purpose::STANDARD as BASE64;
use maud::{Html, html};
use serde::ser::{Serialize, SerializeMap, Serializer};
use serde_json::value::RawValue;

use super::reading::Reading;
use crate::web::format::size;
use admin::JsonFields;

/// The maximum number of bytes in a hex dump.
const MAX_HEX_BYTES: usize = 4 * 1024;

/// The number of bytes per line of a hex dump.
const HEX_LINE: usize = 16;

/// The maximum depth of a JSON tree. Deeper values are shown as text, so that they can't overflow the stack.
const MAX_DEPTH: usize = 32;

/// A key, value or header, possibly truncated, with its full size.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Content {
    pub(crate) bytes: Vec<u8>,
    pub(crate) size: usize,
}

impl Content {
    /// Keeps up to `max_bytes` bytes, without splitting a UTF-8 character.
    pub(crate) fn of(bytes: &[u8], max_bytes: usize) -> Self {
        let mut end = bytes.len().min(max_bytes);
        while end < bytes.len() && end > 0 && max_bytes - end < 4 && bytes[end] & 0b1100_0000 == 0b1000_0000 {
            end -= 1;
        }
        Content { bytes: bytes[..end].to_vec(), size: bytes.len() }
    }

    pub(crate) fn text(&self) -> Option<&str> {
        readable(&self.bytes)
    }

    /// Returns the content if it is a JSON object or array.
    pub(crate) fn json(&self) -> Option<&RawValue> {
        serde_json::from_str(self.text().filter(|text| text.trim_start().starts_with(['{', '[']))?).ok()
    }

    pub(crate) fn readable_size(&self) -> String {
        size(i64::try_from(self.size).unwrap_or(i64::MAX))
    }

    /// Returns one line for a list.
    pub(crate) fn line(&self) -> Html {
        let more = self.size > self.bytes.len();
        match self.text() {
            Some(_) if self.size == 0 => html! { span.none { "empty" } },
            Some(text) => html! { (text) @if more { "…" } },
            None => html! {
                (hex(&self.bytes[..self.bytes.len().min(HEX_LINE)])) @if self.size > HEX_LINE { "…" }
                " " span.none { (self.readable_size()) " of binary data" }
            },
        }
    }

    /// Renders JSON as a tree, other text verbatim, and binary data as a hex dump.
    pub(crate) fn whole(&self) -> Html {
        match (self.json(), self.text()) {
            (Some(json), _) => html! { div.json { (tree(None, json, MAX_DEPTH)) } },
            (None, Some("")) => html! { p.none { "empty" } },
            (None, Some(text)) => html! { pre tabindex="0" { code { (text) } } },
            (None, None) => html! { (guess(&self.bytes)) (self.hex_dump()) },
        }
    }

    pub(crate) fn hex_dump(&self) -> Html {
        let printable = |byte: &u8| if byte.is_ascii_graphic() || *byte == b' ' { char::from(*byte) } else { '.' };
        let lines = self.bytes.chunks(HEX_LINE).take(MAX_HEX_BYTES / HEX_LINE).enumerate();
        html! {
            pre.hex tabindex="0" { @for (line, bytes) in lines {
                (format!("{:06x}  {:<48} {}\n", line * HEX_LINE, hex(bytes), String::from_iter(bytes.iter().map(printable))))
            } }
            @if self.size > MAX_HEX_BYTES { p.none { "Only the first " (MAX_HEX_BYTES / 1024) " KiB are shown." } }
        }
    }
}

/// Returns bytes as a string, unless they are binary data.
pub(super) fn readable(bytes: &[u8]) -> Option<&str> {
    let is_readable = |character: char| character >= ' ' || character.is_whitespace();
    std::str::from_utf8(bytes).ok().filter(|text| text.chars().all(is_readable))
}

/// Serializes text as a string, and other bytes as `{"base64": "..."}`, as the command line prints them. Truncated
/// content becomes an object that also has the full `size`.
impl Serialize for Content {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let text = std::str::from_utf8(&self.bytes);
        if let Ok(text) = text
            && self.size == self.bytes.len()
        {
            return serializer.serialize_str(text);
        }
        let mut object = serializer.serialize_map(None)?;
        match text {
            Ok(text) => object.serialize_entry("beginning", text)?,
            Err(_) => object.serialize_entry("base64", &BASE64.encode(&self.bytes))?,
        }
        if self.size > self.bytes.len() {
            object.serialize_entry("size", &self.size)?;
        }
        object.end()
    }
}

/// Renders a JSON value, with collapsible objects and arrays. Numbers are shown verbatim, however long they are.
fn tree(name: Option<&str>, value: &RawValue, depth: usize) -> Html {
    let label = html! { @if let Some(name) = name { "\"" span.name { (name) } "\": " } };
    if depth > 0
        && let Ok(JsonFields(fields)) = serde_json::from_str(value.get())
        && !fields.is_empty()
    {
        return html! {
            details open {
                summary { (label) span.none { "{" (fields.len()) "}" } }
                @for (name, value) in &fields { (tree(Some(name), value, depth - 1)) }
            }
        };
    }
    if depth > 0
        && let Ok(items) = serde_json::from_str::<Vec<&RawValue>>(value.get())
        && !items.is_empty()
    {
        return html! {
            details open[items.len() <= 20] {
                summary { (label) span.none { "[" (items.len()) "]" } }
                @for value in &items { (tree(None, value, depth - 1)) }
            }
        };
    }
    match serde_json::from_str::<String>(value.get()) {
        Ok(text) => html! { div { (label) "\"" span.string { (text) } "\"" } },
        Err(_) => html! { div { (label) span.value { (value.get()) } } },
    }
}

/// Says what binary data may be: a number, or a value with the prefix of Confluent's serializers.
fn guess(bytes: &[u8]) -> Html {
    let number = [Reading::Int32, Reading::Int64].into_iter().find_map(|it| Some((it.label(), it.convert(bytes)?)));
    let id = schemas::payload::split(bytes).map(|(id, _)| id).filter(|id| (1..10_000_000).contains(id));
    html! {
        @if let Some((label, number)) = number { p { "As a " (label) ", this is " (number) "." } }
        @else if let Some(id) = id { p { "The first bytes suggest that this was encoded with schema id " (id) " of a schema registry." } }
    }
}

/// Returns bytes as pairs of hex digits, separated by spaces.
pub(crate) fn hex(bytes: &[u8]) -> String {
    let digit = |value: u8| char::from(b"0123456789abcdef"[usize::from(value)]);
    bytes.iter().flat_map(|byte| [' ', digit(byte >> 4), digit(byte & 15)]).skip(1).collect()
}

/// Parses pairs of hex digits. Whitespace between the pairs is ignored.
pub(super) fn parse_hex(text: &str) -> Option<Vec<u8>> {
    let digit = |byte: Option<&u8>| char::from(*byte?).to_digit(16);
    let pairs = text.split_whitespace().flat_map(|word| word.as_bytes().chunks(2));
    pairs.map(|pair| u8::try_from(digit(pair.first())? * 16 + digit(pair.get(1))?).ok()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn users_text_stays_text() {
        for text in ["<script>alert(1)</script>", "{\"<b>\": \"<i>\"}"] {
            let content = Content::of(text.as_bytes(), 1000);
            for shown in [content.line(), content.whole()] {
                let shown = shown.into_string();
                assert!(!shown.contains("<script") && !shown.contains("<b>") && !shown.contains("<i>"), "{shown}");
            }
        }
    }

    #[test]
    fn json_keeps_its_order_and_its_numbers() {
        let shown = Content::of(br#"{"b": 12345678901234567890123, "a": [1.10, null]}"#, 1000).whole().into_string();
        let positions =
            ["b", "12345678901234567890123", "a", "1.10", "null"].map(|text| shown.find(&format!(">{text}<")));
        assert!(positions.iter().all(Option::is_some) && positions.is_sorted(), "{positions:?} in {shown}");
    }

    #[test]
    fn deeply_nested_json_does_not_overflow_the_stack() {
        let nested = "[".repeat(50_000) + &"]".repeat(50_000);
        let shown = Content::of(nested.as_bytes(), usize::MAX).whole().into_string();
        assert_eq!(shown.matches("<details").count(), MAX_DEPTH);
    }

    #[test]
    fn truncation_does_not_split_characters() {
        let content = Content::of("aé€😀".as_bytes(), 8);
        assert_eq!((std::str::from_utf8(&content.bytes), content.size), (Ok("aé€"), 10));
        assert_eq!(serde_json::to_string(&content).unwrap(), r#"{"beginning":"aé€","size":10}"#);
    }

    #[test]
    fn the_beginning_of_a_long_text_is_text() {
        let shown = Content::of("word ".repeat(1_000_000).as_bytes(), 300_000).whole().into_string();
        assert!(shown.starts_with("<pre tabindex=\"0\"><code>word word"), "{}", &shown[..50]);
    }

    #[test]
    fn binary_content_is_shown_as_hex() {
        let content = Content::of(&[0, 0, 0, 0, 7, 255, 254], 100);
        assert!(content.line().into_string().contains("7 B of binary data"));
        let shown = content.whole().into_string();
        assert!(shown.contains("schema id 7") && shown.contains("000000  00 00 00 00 07 ff fe "), "{shown}");
        assert_eq!(serde_json::to_string(&content).unwrap(), r#"{"base64":"AAAAAAf//g=="}"#);
    }
}
