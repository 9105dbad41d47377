//! Parses requests. A request is an array of bulk strings, or an *inline* line of words.

use bytes::{Buf, Bytes, BytesMut};

/// The maximum size of an argument. It is the maximum size of a message in AMQP too.
const MAX_ARGUMENT_BYTES: usize = 16 << 20;

/// The bytes that each argument counts besides its content. They cover its record in the log.
pub(crate) const OVERHEAD_BYTES: usize = 48;

/// The maximum size of a request, and of a transaction. Its values must fit into one batch of the log.
pub(crate) const MAX_REQUEST_BYTES: usize = 17 << 20;

/// The maximum size of a line, as in Redis.
const MAX_LINE_BYTES: usize = 64 << 10;

/// The result of parsing. After an error, the start of the next request is unknown.
type Parsed<T> = Result<Option<T>, &'static str>;

/// The state of a request that has arrived in part.
#[derive(Default)]
pub(crate) struct Parser {
    arguments: Vec<Bytes>,
    missing: usize,
    /// The size of these arguments.
    pub(crate) bytes: usize,
}

impl Parser {
    /// Removes the next request from the input, and returns its words. There is at least one.
    pub(crate) fn parse(&mut self, input: &mut BytesMut, max_bytes: usize) -> Parsed<Vec<Bytes>> {
        let too_large = if max_bytes < MAX_REQUEST_BYTES {
            "the request is too large for a client that has not authenticated"
        } else {
            "a request may have 17 MiB, and each argument counts 48 bytes more; send fewer values at a time"
        };
        while self.missing == 0 {
            let Some((line, line_bytes)) = first_line(input)? else { return Ok(None) };
            if let Some(count) = line.strip_prefix(b"*") {
                self.missing = integer(count).ok_or("invalid multibulk length")?.try_into().unwrap_or(0);
            } else {
                self.arguments = words(line)?;
            }
            input.advance(line_bytes);
            if !self.arguments.is_empty() {
                break;
            }
        }
        while self.missing > 0 {
            if self.missing > max_bytes / OVERHEAD_BYTES {
                return Err(too_large);
            }
            let Some((line, line_bytes)) = first_line(input)? else { return Ok(None) };
            let length = integer(line.strip_prefix(b"$").ok_or("expected '$'")?);
            let length: usize = length.and_then(|length| length.try_into().ok()).ok_or("invalid bulk length")?;
            if length > MAX_ARGUMENT_BYTES {
                return Err("a value may have at most 16 MiB");
            }
            if self.bytes + length + OVERHEAD_BYTES > max_bytes {
                return Err(too_large);
            }
            let Some(end) = input.get(line_bytes + length..line_bytes + length + 2) else { return Ok(None) };
            if end != b"\r\n" {
                return Err("a bulk string is longer than its length says");
            }
            input.advance(line_bytes);
            self.arguments.push(input.split_to(length).freeze());
            input.advance(2);
            self.bytes += length + OVERHEAD_BYTES;
            self.missing -= 1;
        }
        Ok(Some(std::mem::take(self).arguments))
    }
}

/// Parses a decimal number as strictly as Redis does.
pub(crate) fn integer(text: &[u8]) -> Option<i64> {
    let is_plain = matches!(text, b"0" | [b'1'..=b'9', ..] | [b'-', b'1'..=b'9', ..]);
    std::str::from_utf8(text).ok().filter(|_| is_plain)?.parse().ok()
}

/// Returns the first line without its end, and its size with the end.
fn first_line(input: &[u8]) -> Parsed<(&[u8], usize)> {
    if input.starts_with(&[0x16, 0x03]) {
        return Err("this port has no TLS; connect with redis://");
    }
    match memchr::memchr(b'\n', &input[..input.len().min(MAX_LINE_BYTES)]) {
        Some(end) => Ok(Some((input[..end].strip_suffix(b"\r").unwrap_or(&input[..end]), end + 1))),
        None if input.len() >= MAX_LINE_BYTES => Err("too big inline request"),
        None => Ok(None),
    }
}

/// Splits an inline request.
fn words(mut line: &[u8]) -> Result<Vec<Bytes>, &'static str> {
    // Any web page can send an HTTP request to this port, and the lines of its body would be commands.
    if matches!(line.last_chunk::<9>(), Some(b" HTTP/1.0" | b" HTTP/1.1" | b" HTTP/2.0")) {
        return Err("this port speaks the protocol of Redis, and not HTTP");
    }
    let mut words = Vec::new();
    while let [first, after @ ..] = line.trim_ascii_start() {
        let word;
        (word, line) = if matches!(first, b'"' | b'\'') {
            unquote(*first, after).ok_or("unbalanced quotes in request")?
        } else {
            let (more, rest) = after.split_at(after.iter().position(u8::is_ascii_whitespace).unwrap_or(after.len()));
            ([&[*first], more].concat(), rest)
        };
        words.push(word.into());
    }
    Ok(words)
}

/// Returns the text up to the closing quote, and the rest of the line. Only double quotes have escapes for other characters.
fn unquote(quote: u8, mut rest: &[u8]) -> Option<(Vec<u8>, &[u8])> {
    let digit = |digit: &u8| char::from(*digit).to_digit(16).map(|value| value as u8);
    let mut word = Vec::new();
    loop {
        let (byte, length) = match (quote, rest) {
            (_, [first, after @ ..]) if *first == quote => {
                return after.first().is_none_or(u8::is_ascii_whitespace).then_some((word, after));
            }
            (b'"', [b'\\', b'x', high, low, ..]) if high.is_ascii_hexdigit() && low.is_ascii_hexdigit() => {
                (16 * digit(high)? + digit(low)?, 4)
            }
            (b'"', [b'\\', escaped, ..]) => {
                (b"nrtba".iter().position(|it| it == escaped).map_or(*escaped, |index| b"\n\r\t\x08\x07"[index]), 2)
            }
            (_, [b'\\', b'\'', ..]) => (b'\'', 2),
            _ => (*rest.first()?, 1),
        };
        word.push(byte);
        rest = &rest[length..];
    }
}
