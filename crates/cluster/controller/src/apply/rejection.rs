//! The rejection of a command. Brokers send it to each other, and clients get its code and its message.

use std::fmt;

use model::ErrorCode;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

/// The reason why a command, or one item of it, changed nothing.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Rejection {
    /// Kafka's error code.
    #[serde(serialize_with = "write_code", deserialize_with = "read_code")]
    pub code: ErrorCode,
    /// The message for users. It is Kafka's message where Kafka has the same case, since tools print it.
    pub message: String,
}

impl From<ErrorCode> for Rejection {
    /// For errors that need no explanation. The message is the code's name.
    fn from(code: ErrorCode) -> Self {
        Rejection::new(code, code.name())
    }
}

impl Rejection {
    /// Creates a rejection with Kafka's error code and a message.
    pub fn new(code: ErrorCode, message: impl Into<String>) -> Self {
        Rejection { code, message: message.into() }
    }

    /// Creates a rejection of a command whose precondition no longer holds. The proposer reads the image and plans
    /// again.
    pub fn stale(message: impl Into<String>) -> Self {
        Rejection::new(ErrorCode::InvalidUpdateVersion, message)
    }

    /// Returns true if the proposer should plan again with the newest image. Clients never get this error code.
    pub fn is_stale(&self) -> bool {
        self.code == ErrorCode::InvalidUpdateVersion
    }

    /// Creates a rejection with INVALID_REQUEST 42.
    pub fn invalid_request(message: impl Into<String>) -> Self {
        Rejection::new(ErrorCode::InvalidRequest, message)
    }
}

impl fmt::Display for Rejection {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.code, self.message)
    }
}

impl std::error::Error for Rejection {}

/// Writes an error code as Kafka's number.
fn write_code<S: Serializer>(code: &ErrorCode, to: S) -> Result<S::Ok, S::Error> {
    to.serialize_i16(code.code())
}

fn read_code<'de, D: Deserializer<'de>>(from: D) -> Result<ErrorCode, D::Error> {
    i16::deserialize(from).map(ErrorCode::from_code)
}
