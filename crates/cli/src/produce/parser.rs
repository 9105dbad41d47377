//! Parsing lines, and sending them as records.

use std::borrow::Cow;

use admin::{Encoder, InputRecord, JsonValues};
use client::Record;
use memchr::memmem::Finder;
use record::Header;
use record_text::{Lines, MAX_LINE_BYTES};

use super::format::{Format, InputFormat};
use super::sink::Sink;
use crate::Failure;

/// Parses lines in the format that the command-line arguments specify.
pub(crate) struct Parser<'a> {
    input_format: &'a InputFormat,
    key_separator: Option<Finder<'a>>,
    headers_separator: Option<Finder<'a>>,
    /// The headers to add to every record.
    headers: Vec<Header<'a>>,
    partition: Option<i32>,
    /// The encoder for all values, if a schema is used.
    encoder: Option<Encoder>,
}

type Bytes<'l> = Cow<'l, [u8]>;

impl<'a> Parser<'a> {
    /// Creates a parser whose records go to `partition`. If that is `None`, the producer chooses the partition.
    pub(crate) fn new(input_format: &'a InputFormat, partition: Option<i32>, encoder: Option<Encoder>) -> Self {
        let header = |(key, value): &'a (String, String)| Header { key: key.as_bytes(), value: Some(value.as_bytes()) };
        Parser {
            key_separator: input_format.key_separator.as_ref().map(Finder::new),
            headers_separator: input_format.headers_separator.as_ref().map(Finder::new),
            headers: input_format.headers.iter().map(header).collect(),
            partition,
            encoder,
            input_format,
        }
    }

    /// Sends the lines that end in `chunk`. An empty chunk marks the end of the input. Error messages about a line
    /// start with `prefix`.
    pub(super) async fn send_lines(
        &self,
        prefix: &str,
        lines: &mut Lines,
        mut chunk: &[u8],
        sink: &mut Sink,
    ) -> Result<(), Failure> {
        let is_end = chunk.is_empty();
        while let Some(line) = if is_end { lines.last() } else { lines.next(&mut chunk) } {
            let parsed = self.parse(line.bytes).map_err(|err| format!("{prefix}line {} {err}", line.number))?;
            if let Some(parsed) = parsed {
                sink.send(to_record(&parsed, &parsed.headers_with(&self.headers))).await?;
            }
        }
        match lines.too_long() {
            Some(number) => Err(format!("{prefix}line {number} is longer than {MAX_LINE_BYTES} bytes").into()),
            None => Ok(()),
        }
    }

    /// Sends the content of the file `name` as one record.
    pub(super) async fn send_whole(&self, name: &str, content: &[u8], sink: &mut Sink) -> Result<(), Failure> {
        let parsed = self.whole(content).map_err(|err| format!("{name} {err}"))?;
        let sent = sink.send(to_record(&parsed, &parsed.headers_with(&self.headers))).await;
        Ok(sent.map_err(|err| format!("{name}: {err}"))?)
    }

    /// Parses a line. Empty lines are skipped, unless lines are plain values. Error messages are worded to follow a
    /// prefix such as "line 7".
    fn parse<'l>(&'l self, line: &'l [u8]) -> Result<Option<InputRecord<'l>>, String> {
        // Windows programs put a byte order mark before JSON. In plain text, it is part of the value.
        let is_json = matches!(self.input_format.input, Format::Json) || self.encoder.is_some();
        let line = line.strip_prefix("\u{feff}".as_bytes()).filter(|_| is_json).unwrap_or(line);
        let has_parts = self.key_separator.is_some() || self.headers_separator.is_some();
        let parsed = match self.input_format.input {
            Format::Text if (has_parts || self.encoder.is_some()) && line.is_empty() => return Ok(None),
            Format::Text => self.text(line)?,
            Format::Json if line.trim_ascii().is_empty() => return Ok(None),
            Format::Json => self.json(line)?,
        };
        self.encoded(parsed).map(Some)
    }

    /// Builds a record from unparsed bytes.
    fn whole<'l>(&'l self, value: &'l [u8]) -> Result<InputRecord<'l>, String> {
        let whole = InputRecord {
            partition: self.partition,
            key: self.key(),
            value: Some(value.into()),
            ..InputRecord::default()
        };
        self.encoded(whole)
    }

    /// Encodes the value, if it has a schema.
    fn encoded<'l>(&self, parsed: InputRecord<'l>) -> Result<InputRecord<'l>, String> {
        match (&self.encoder, &parsed.value) {
            (Some(encoder), Some(value)) => {
                Ok(InputRecord { value: Some(encoder.encode(&text_file::to_utf8(value))?.into()), ..parsed })
            }
            _ => Ok(parsed),
        }
    }

    fn text<'l>(&'l self, line: &'l [u8]) -> Result<InputRecord<'l>, String> {
        let (headers, rest) = match &self.headers_separator {
            None => (Vec::new(), line),
            Some(separator) => {
                let (headers, rest) = split(line, separator).ok_or_else(|| missing("headers", separator))?;
                (self.own_headers(headers)?, rest)
            }
        };
        let (key, value) = match &self.key_separator {
            None => (self.key(), rest),
            Some(separator) => {
                let (key, value) = split(rest, separator).ok_or_else(|| missing("key", separator))?;
                (self.or_null(key), value)
            }
        };
        Ok(InputRecord {
            partition: self.partition,
            key,
            value: self.or_null(value),
            headers,
            ..InputRecord::default()
        })
    }

    /// Parses headers in the format of `tidelog consume --print-headers`.
    fn own_headers<'l>(&self, text: &'l [u8]) -> Result<Vec<(Bytes<'l>, Option<Bytes<'l>>)>, String> {
        let headers = text.split(|byte| *byte == b',').filter(|header| !header.is_empty()).map(|header| {
            let at = memchr::memchr(b'=', header);
            let at = at.ok_or_else(|| format!("has a header without '=': {}", String::from_utf8_lossy(header)))?;
            Ok((header[..at].into(), self.or_null(&header[at + 1..])))
        });
        headers.collect()
    }

    fn json<'l>(&'l self, line: &'l [u8]) -> Result<InputRecord<'l>, String> {
        let record = InputRecord::from_json(line, JsonValues::TextOrBase64)?;
        Ok(InputRecord {
            partition: if self.input_format.keep_partitions { record.partition } else { self.partition },
            key: record.key.or_else(|| self.key()),
            ..record
        })
    }

    fn key(&self) -> Option<Bytes<'a>> {
        self.input_format.key.as_ref().map(|key| key.as_bytes().into())
    }

    fn or_null<'l>(&self, bytes: &'l [u8]) -> Option<Bytes<'l>> {
        let is_null = self.input_format.null.as_ref().is_some_and(|null| null.as_bytes() == bytes);
        (!is_null).then_some(bytes.into())
    }
}

/// Returns the parsed record with these headers.
fn to_record<'l>(parsed: &'l InputRecord<'_>, headers: &'l [Header<'l>]) -> Record<'l> {
    let InputRecord { partition, timestamp, key, value, .. } = parsed;
    Record { partition: *partition, timestamp: *timestamp, key: key.as_deref(), value: value.as_deref(), headers }
}

fn split<'l>(line: &'l [u8], separator: &Finder<'_>) -> Option<(&'l [u8], &'l [u8])> {
    let at = separator.find(line)?;
    Some((&line[..at], &line[at + separator.needle().len()..]))
}

fn missing(what: &str, separator: &Finder<'_>) -> String {
    format!("has no {what}: there is no '{}' in it", String::from_utf8_lossy(separator.needle()))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn input_format(input: Format) -> InputFormat {
        InputFormat {
            input,
            key_separator: None,
            headers_separator: None,
            null: None,
            key: None,
            headers: Vec::new(),
            keep_partitions: false,
        }
    }

    /// Returns a parsed record as text.
    fn parsed(input_format: &InputFormat, line: &str) -> Result<String, String> {
        let parser = Parser::new(input_format, Some(1), None);
        let Some(parsed) = parser.parse(line.as_bytes())? else { return Ok("nothing".to_owned()) };
        let headers = parsed.headers_with(&parser.headers);
        let Record { partition, timestamp, key, value, headers } = to_record(&parsed, &headers);
        let text = |bytes: Option<&[u8]>| bytes.map_or("-".to_owned(), |bytes| bytes.escape_ascii().to_string());
        let headers: Vec<String> =
            headers.iter().map(|header| format!("{}={}", text(Some(header.key)), text(header.value))).collect();
        Ok(format!("{} @{timestamp:?} p{partition:?} [{}] {}", text(key), headers.join(","), text(value)))
    }

    #[test]
    fn a_line_has_headers_then_a_key_then_the_value() {
        let all = InputFormat {
            key_separator: Some("::".to_owned()),
            headers_separator: Some("\t".to_owned()),
            null: Some("null".to_owned()),
            headers: vec![("of".to_owned(), "all".to_owned())],
            ..input_format(Format::Text)
        };
        assert_eq!(parsed(&all, "a=1,b=,c=null\tk::v::w").unwrap(), "k @None pSome(1) [a=1,b=,c=-,of=all] v::w");
        assert_eq!(parsed(&all, "\tnull::null").unwrap(), "- @None pSome(1) [of=all] -");
        assert_eq!(parsed(&all, "k::v").unwrap_err(), "has no headers: there is no '\t' in it");
        assert_eq!(parsed(&all, "\tk").unwrap_err(), "has no key: there is no '::' in it");
        assert_eq!(parsed(&all, "").unwrap(), "nothing");
        assert_eq!(parsed(&all, "x\tk::v").unwrap_err(), "has a header without '=': x");
        assert_eq!(parsed(&input_format(Format::Text), "null").unwrap(), "- @None pSome(1) [] null");
    }

    #[test]
    fn an_object_has_all_of_a_record() {
        let line = r#"{"topic":"t","partition":3,"offset":9,"timestamp":5,"key":{"base64":"/wA="},"value":"v\"","headers":[{"key":"a","value":null}]}"#;
        assert_eq!(parsed(&input_format(Format::Json), line).unwrap(), r#"\xff\x00 @Some(5) pSome(1) [a=-] v\""#);
        let keep = InputFormat { keep_partitions: true, ..input_format(Format::Json) };
        assert!(parsed(&keep, line).unwrap().contains("pSome(3)"));
        assert_eq!(parsed(&input_format(Format::Json), "{}").unwrap(), "- @None pSome(1) [] -");
        assert_eq!(parsed(&input_format(Format::Json), " ").unwrap(), "nothing");
    }

    #[test]
    fn an_invalid_record_is_rejected_with_the_reason() {
        for (line, expected) in [
            ("x", "is not a record: expected value"),
            (r#"{"vlaue":"x"}"#, "unknown field `vlaue`"),
            (r#"{"value":{"base64":"!"}}"#, "'!' is not valid base64"),
            (r#"{"value":{"hex":"00"}}"#, "other than {\"base64\""),
            (r#"{"value":7}"#, "expected a text, or {\"base64\""),
            (r#"{"headers":[{"value":"x"}]}"#, "missing field `key`"),
        ] {
            let reason = parsed(&input_format(Format::Json), line).unwrap_err();
            assert!(reason.contains(expected), "{line}: {reason}");
        }
    }
}
