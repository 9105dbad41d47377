//! Checks a body before it is decoded, so that it can't make the decoder reserve too much memory.
//!
//! The decoder of `kafka-protocol` preallocates as many elements as a count on the wire declares. Five bytes can
//! request 309 GB and abort the process. So each body is first validated by walking it against a table of message
//! layouts, called shapes.
//!
//! After the walk, the decoder allocates no more than the *memory rule* allows: [`DECODED_FACTOR`] times the received
//! bytes ([`DECODED_RESPONSE_FACTOR`] times for responses) plus [`SLACK_BYTES`]. Decoded elements are larger than their
//! encoding: a topic name takes about ten bytes on the wire and 80 in memory. 100,000 names fit, but a million empty
//! ones do not.
//!
//! Kafka 4.4's limits also apply: on the elements of an array, on the tagged fields of a section, and on counts that
//! exceed the remaining bytes. A body that violates them closes the connection. Trailing bytes are ignored, as in
//! Kafka.
//!
//! Some bodies are rejected although Kafka accepts them, since no client sends them: a length below -1 (null in Kafka),
//! a tagged field whose content is shorter than its size, a fifth byte of a varint above 15, a tag above 31 bits, and
//! (by the decoder) text that is not UTF-8.
//!
//! # The notation
//!
//! `requests.shapes` and `responses.shapes` have one entry for each API: its fields in wire order, without their names.
//! `tests/golden/derive_shapes.py` derives them from Kafka's definitions.
//!
//! | notation | meaning |
//! |---|---|
//! | `i8` `i16` `i32` `i64` `uuid` | a field of that size (`i8` is also a bool) |
//! | `str` `bytes` | a string; bytes or records |
//! | `{...}` | a struct; in flexible versions it ends with tagged fields |
//! | `[...]` | an array of the content |
//! | `?` or `?2-7` | may be null (in these versions) |
//! | `@7+` or `@2-4` | exists only in these versions |
//! | `#1` | is a tagged field with this tag |

use std::sync::OnceLock;

use bytes::Bytes;
use kafka_protocol::messages::delete_topics_request::DeleteTopicState;
use kafka_protocol::messages::offset_fetch_request::OffsetFetchRequestTopics;

use crate::{ApiKey, Malformed};

mod parse;
mod reader;
#[cfg(test)]
mod tests;
mod walk;

pub(crate) use reader::Reader;
use walk::Shape;

/// The fixed memory allowance for a decoded message, on top of the multiple of its encoded size. It accommodates
/// requests with many short names: Java consumers list all their topics in each Metadata request. Requests of up to 64
/// KiB aren't charged to the broker's memory budget, but they can't need this much memory.
pub const SLACK_BYTES: usize = 4 * 1024 * 1024;

/// The maximum memory of a decoded request, as a multiple of its encoded size.
pub const DECODED_FACTOR: usize = 4;

/// The maximum memory of a decoded response, as a multiple of its encoded size. Clients decode responses, and they
/// trust a broker to send many small items, such as the partitions of a large cluster.
pub const DECODED_RESPONSE_FACTOR: usize = 16;

const REQUESTS: &str = include_str!("shape/requests.shapes");
const RESPONSES: &str = include_str!("shape/responses.shapes");

/// An exclusive upper bound on the versions of all APIs.
const VERSIONS: usize = 24;
const APIS: usize = crate::APIS.len();

/// The parsed shapes, by API and version. Each is parsed when its version is first used.
type ParsedShapes = [[OnceLock<Shape>; VERSIONS]; APIS];

/// Checks the body of a request.
pub(crate) fn check_request(api: ApiKey, version: i16, body: &Bytes) -> Result<(), Malformed> {
    static PARSED: ParsedShapes = [const { [const { OnceLock::new() }; VERSIONS] }; APIS];
    let shape = shape_of(&PARSED, REQUESTS, api, version, upgraded_bytes(api, version))?;
    check(shape, DECODED_FACTOR * body.len() + SLACK_BYTES, api, version, body)
}

/// Checks the body of a response.
pub(crate) fn check_response(api: ApiKey, version: i16, body: &Bytes) -> Result<(), Malformed> {
    static PARSED: ParsedShapes = [const { [const { OnceLock::new() }; VERSIONS] }; APIS];
    let shape = shape_of(&PARSED, RESPONSES, api, version, 0)?;
    check(shape, DECODED_RESPONSE_FACTOR * body.len() + SLACK_BYTES, api, version, body)
}

/// Returns the in-memory size of an array element in the newest form, if `version` has an old form that is copied to
/// the newest one after decoding (`messages::request_forms`). Otherwise returns 0.
fn upgraded_bytes(api: ApiKey, version: i16) -> usize {
    match (api, version) {
        (ApiKey::OffsetFetch, ..=7) => size_of::<OffsetFetchRequestTopics>(),
        (ApiKey::DeleteTopics, ..=5) => size_of::<DeleteTopicState>(),
        _ => 0,
    }
}

/// Returns the shape of one version, and parses it at its first use.
fn shape_of<'r>(
    parsed: &'r ParsedShapes,
    shapes: &'static str,
    api: ApiKey,
    version: i16,
    upgraded_bytes: usize,
) -> Result<&'r Shape, Malformed> {
    let unsupported = Malformed::UnsupportedVersion { api, version };
    let place = usize::try_from(version).ok().and_then(|version| parsed[api.position()].get(version));
    let Some(place) = place.filter(|_| api.api().kafka.contains(version)) else { return Err(unsupported) };
    if let Some(shape) = place.get() {
        return Ok(shape);
    }
    let text = entry(shapes, api).ok_or(unsupported)?;
    Ok(place.get_or_init(|| parse::parse(text, version, api.is_flexible(version), upgraded_bytes)))
}

fn check(shape: &Shape, memory_bytes: usize, api: ApiKey, version: i16, body: &Bytes) -> Result<(), Malformed> {
    let mut reader = Reader::new(body);
    let walked = shape.walk(&mut reader, memory_bytes);
    walked.map_err(|fault| Malformed::Shape { api, version, position: reader.position(), fault })
}

/// Returns the entry of one API: the text after its name, up to the next line that is not indented.
fn entry(shapes: &'static str, api: ApiKey) -> Option<&'static str> {
    let mut rest = shapes;
    loop {
        let end = rest.match_indices('\n').map(|(at, _)| at + 1).find(|at| !rest[*at..].starts_with(' '))?;
        let (entry, next) = rest.split_at(end);
        if let Some(fields) = entry.strip_prefix(api.name()).and_then(|entry| entry.strip_prefix(':')) {
            return Some(fields);
        }
        rest = next;
    }
}
