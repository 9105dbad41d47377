//! Reads request headers, and decides if the body may be read.

use bytes::{Buf, Bytes};
use kafka_protocol::protocol::StrBytes;

use crate::shape::Reader;
use crate::{ApiKey, Malformed};

/// The header of a request that is served.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RequestHeader {
    /// The requested API.
    pub api: ApiKey,
    /// The version of the request.
    pub version: i16,
    /// The id to send back in the response.
    pub correlation_id: i32,
    /// The client's name (`client.id`), for logs and quotas.
    pub client_id: Option<StrBytes>,
}

/// A client's frame with a valid header.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Incoming {
    /// A request that is served. Its body is still to be decoded.
    Request(RequestHeader, Bytes),
    /// An ApiVersions request of an unsupported version. It is the only unsupported request that gets a response:
    /// [`crate::unsupported_api_versions_response`], in version 0, so that the client can choose a version. The body
    /// must not be read.
    UnsupportedApiVersions {
        /// The id to send back in the response.
        correlation_id: i32,
    },
}

/// Reads the header of a frame.
///
/// # Errors
/// If the API key or version is unsupported, or the header is too short. After any error the connection must be closed.
pub fn parse_request(mut frame: Bytes) -> Result<Incoming, Malformed> {
    if frame.len() < 8 {
        return Err(Malformed::Header);
    }
    let code = frame.get_i16();
    let version = frame.get_i16();
    let correlation_id = frame.get_i32();
    let api = ApiKey::from_code(code).ok_or(Malformed::UnknownApi(code))?;
    if !api.serves(version) {
        return match api {
            ApiKey::ApiVersions => Ok(Incoming::UnsupportedApiVersions { correlation_id }),
            _ if api.api().served().is_none() => Err(Malformed::UnknownApi(code)),
            _ => Err(Malformed::UnsupportedVersion { api, version }),
        };
    }
    let client_id = read_client_id(&mut frame)?;
    if api.request_header_version(version) == 2 {
        skip_tagged_fields(&mut frame)?;
    }
    Ok(Incoming::Request(RequestHeader { api, version, correlation_id, client_id }, frame))
}

/// Reads the client id. Even in header version 2, where all other strings are compact, its length has 16 bits
/// (KIP-482).
fn read_client_id(frame: &mut Bytes) -> Result<Option<StrBytes>, Malformed> {
    let length = frame.try_get_i16().map_err(|_| Malformed::Header)?;
    match usize::try_from(length) {
        Err(_) if length == -1 => Ok(None),
        Ok(length) if length <= frame.len() => {
            StrBytes::from_utf8(frame.split_to(length)).map(Some).map_err(|_| Malformed::Header)
        }
        _ => Err(Malformed::Header),
    }
}

fn skip_tagged_fields(frame: &mut Bytes) -> Result<(), Malformed> {
    let mut reader = Reader::new(frame);
    reader.skip_unknown_tags().map_err(|_| Malformed::Header)?;
    let read = reader.position();
    frame.advance(read);
    Ok(())
}

#[cfg(test)]
mod tests;
