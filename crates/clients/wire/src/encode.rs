//! Encodes requests and responses, with their headers.

use bytes::{BufMut, BytesMut};

use crate::error::unencodable;
use crate::messages::{Request, Response};
use crate::pieces::Pieces;
use crate::{Frame, Unencodable};

const TOO_LONG: &str = "a frame of more than 2 GiB";

/// Encodes a response with its length and header. A handler may set all fields: those that `version` does not have are
/// dropped ([`Response::convert_to`]).
///
/// # Errors
/// If the response has a value that no version allows, such as a null in a field that must not be null.
pub fn encode_response<R: Response>(version: i16, correlation_id: i32, mut response: R) -> Result<Frame, Unencodable> {
    response.convert_to(version);
    let mut out = Pieces::with_capacity(256);
    out.fields().put_i32(correlation_id);
    if R::API.response_header_version(version) == 1 {
        out.fields().put_u8(0); // no tagged fields
    }
    response.write(&mut out, version)?;
    out.into_frame().ok_or_else(|| unencodable(R::API, version, TOO_LONG))
}

/// Encodes a request with its length and header, for clients.
///
/// # Errors
/// If a field is set that `version` does not have.
pub fn encode_request<M: Request>(
    version: i16,
    correlation_id: i32,
    client_id: Option<&str>,
    request: &M,
) -> Result<Frame, Unencodable> {
    let mut out = Pieces::with_capacity(256);
    out.fields().put_i16(M::API.code());
    out.fields().put_i16(version);
    out.fields().put_i32(correlation_id);
    write_client_id(out.fields(), client_id).map_err(|reason| unencodable(M::API, version, reason))?;
    if M::API.request_header_version(version) == 2 {
        out.fields().put_u8(0); // no tagged fields
    }
    request.write(out.fields(), version)?;
    out.into_frame().ok_or_else(|| unencodable(M::API, version, TOO_LONG))
}

fn write_client_id(out: &mut BytesMut, client_id: Option<&str>) -> Result<(), &'static str> {
    let Some(client_id) = client_id else {
        out.put_i16(-1);
        return Ok(());
    };
    let length = i16::try_from(client_id.len()).map_err(|_| "a client id of more than 32,767 bytes")?;
    out.put_i16(length);
    out.put_slice(client_id.as_bytes());
    Ok(())
}
