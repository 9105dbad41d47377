//! Decodes message bodies. A validation pass (the walk) checks every count and length before the decoder runs.

use bytes::{Buf, Bytes};

use crate::messages::Request;
use crate::shape::{self, Reader};
use crate::{ApiKey, Malformed};

/// Decodes the body of a request. Strings and records point into `body`, which keeps the whole frame in memory, so copy
/// whatever you keep.
///
/// The validation pass ensures that no count or length in the body can make the decoder allocate more than
/// [`DECODED_FACTOR`](crate::DECODED_FACTOR) times the body size plus [`SLACK_BYTES`](crate::SLACK_BYTES). Bytes after
/// the end of the message are ignored, as in Kafka.
///
/// # Errors
/// After an error the connection must be closed.
pub fn decode<M: Request>(version: i16, body: Bytes) -> Result<M, Malformed> {
    let mut body = body;
    shape::check_request(M::API, version, &body)?;
    M::read(&mut body, version)
}

/// Returns the correlation id of a response frame, which identifies the matching request.
///
/// # Errors
/// If the frame is too short.
pub fn response_correlation_id(frame: &[u8]) -> Result<i32, Malformed> {
    frame.first_chunk().map(|id| i32::from_be_bytes(*id)).ok_or(Malformed::Header)
}

/// Decodes a response frame, without its length field, to a request `M` of `version`.
///
/// # Errors
/// After an error the connection can't be used any more.
pub fn decode_response<M: Request>(version: i16, mut frame: Bytes) -> Result<M::Response, Malformed> {
    skip_response_header(M::API, version, &mut frame)?;
    shape::check_response(M::API, version, &frame)?;
    M::read_response(&mut frame, version)
}

fn skip_response_header(api: ApiKey, version: i16, frame: &mut Bytes) -> Result<(), Malformed> {
    response_correlation_id(frame)?;
    frame.advance(4);
    if api.response_header_version(version) == 1 {
        let mut reader = Reader::new(frame);
        reader.skip_unknown_tags().map_err(|_| Malformed::Header)?;
        let read = reader.position();
        frame.advance(read);
    }
    Ok(())
}
