//! Decoding and encoding errors.

use crate::ApiKey;

/// The reason why a request or response could not be read. The connection must then be closed without a response, as
/// Kafka does.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Malformed {
    /// The frame's declared length is negative, or exceeds the listener's limit.
    #[error(
        "a frame of {announced} bytes was announced; allowed are 0 to {allowed} (socket.request.max.bytes); check that the \
         client speaks Kafka's protocol, and uses TLS only if this listener does"
    )]
    FrameLength {
        /// The declared length.
        announced: i32,
        /// The largest allowed length.
        allowed: usize,
    },
    /// The frame ends inside its header.
    #[error("the frame ends inside the request header")]
    Header,
    /// The API key is unknown to Kafka, or not served on this listener.
    #[error("unknown api key {0}; the client must use only the APIs that the ApiVersions response lists")]
    UnknownApi(i16),
    /// The version of a known API is not served.
    #[error(
        "{api} version {version} is not supported, only {}; upgrade the client, or remove the setting that pins its protocol \
         version",
        api.api().served().map_or_else(|| "none".to_owned(), |versions| versions.to_string())
    )]
    UnsupportedVersion {
        /// The API.
        api: ApiKey,
        /// The version that the header asks for.
        version: i16,
    },
    /// A length, count or varint in the body does not fit the received bytes, or is above a limit.
    #[error("{api} {version}: {fault} at byte {position} of the body")]
    Shape {
        /// The API.
        api: ApiKey,
        /// The version in which the body was read.
        version: i16,
        /// The position in the body.
        position: usize,
        /// The error at that position.
        fault: Fault,
    },
    /// The body has the right shape but an invalid value, such as text that is not UTF-8.
    #[error("{api} {version}: {reason}")]
    Value {
        /// The API.
        api: ApiKey,
        /// The version in which the body was read.
        version: i16,
        /// The decoder's error.
        reason: String,
    },
}

/// An error in the shape of a body.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum Fault {
    /// A field reaches beyond the end of the body.
    #[error("the body ends inside a field")]
    Truncated,
    /// A length is below -1, or it is -1 (null) and the field must not be null.
    #[error("a negative or null length where a value must be")]
    Null,
    /// A varint has more than five bytes or 32 bits, or a tag more than 31 bits.
    #[error("a varint out of range")]
    Varint,
    /// An array has more elements than the rest of the body can hold.
    #[error("a count of elements that the body can't hold")]
    Count,
    /// An array has more elements than [`model::limits::MAX_ARRAY_ELEMENTS`], or the decoded message would take too
    /// much memory (see [`SLACK_BYTES`](crate::SLACK_BYTES)).
    #[error("more elements than a request may have")]
    TooManyElements,
    /// A section has more tagged fields than [`model::limits::MAX_TAGGED_FIELDS`].
    #[error("more tagged fields than a section may have")]
    TooManyTags,
    /// The declared size of a tagged field doesn't match its content.
    #[error("a tagged field of a wrong size")]
    TagSize,
    /// A string is longer than Kafka allows.
    #[error("a string of more than 32,767 bytes")]
    LongString,
    /// A string is not valid UTF-8.
    #[error("text that is not UTF-8")]
    Text,
}

/// An outgoing message can't be encoded, because its handler built it incorrectly.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{api} {version} can't be encoded: {reason}; build it for this version")]
pub struct Unencodable {
    /// The API.
    pub api: ApiKey,
    /// The version.
    pub version: i16,
    /// The encoder's error.
    pub reason: String,
}

impl From<Fault> for String {
    fn from(fault: Fault) -> String {
        fault.to_string()
    }
}

pub(crate) fn unencodable(api: ApiKey, version: i16, reason: impl ToString) -> Unencodable {
    Unencodable { api, version, reason: reason.to_string() }
}
