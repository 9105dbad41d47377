//! The errors that close a channel or a connection.

use std::fmt;

use amqp_routing::{ChangeError, MalformedTable};

/// A reply code. Codes from 500 on, and 320, close the connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[expect(missing_docs, reason = "the names are AMQP's")]
pub enum Code {
    ConnectionForced = 320,
    AccessRefused = 403,
    NotFound = 404,
    ResourceLocked = 405,
    PreconditionFailed = 406,
    FrameError = 501,
    SyntaxError = 502,
    CommandInvalid = 503,
    ChannelError = 504,
    UnexpectedFrame = 505,
    ResourceError = 506,
    NotAllowed = 530,
    NotImplemented = 540,
    InternalError = 541,
}

impl Code {
    /// Returns an exception with this code.
    pub fn because(self, reason: impl Into<String>) -> Exception {
        Exception { code: self, reason: reason.into() }
    }

    fn name(self) -> &'static str {
        match self {
            Code::ConnectionForced => "CONNECTION_FORCED",
            Code::AccessRefused => "ACCESS_REFUSED",
            Code::NotFound => "NOT_FOUND",
            Code::ResourceLocked => "RESOURCE_LOCKED",
            Code::PreconditionFailed => "PRECONDITION_FAILED",
            Code::FrameError => "FRAME_ERROR",
            Code::SyntaxError => "SYNTAX_ERROR",
            Code::CommandInvalid => "COMMAND_INVALID",
            Code::ChannelError => "CHANNEL_ERROR",
            Code::UnexpectedFrame => "UNEXPECTED_FRAME",
            Code::ResourceError => "RESOURCE_ERROR",
            Code::NotAllowed => "NOT_ALLOWED",
            Code::NotImplemented => "NOT_IMPLEMENTED",
            Code::InternalError => "INTERNAL_ERROR",
        }
    }
}

/// An error that closes a channel or a connection. Where RabbitMQ has the same error, the reason begins with its words,
/// because frameworks search for them.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Exception {
    /// The reply code.
    pub code: Code,
    /// The cause, and the fix if there is one.
    pub reason: String,
}

impl Exception {
    pub(crate) fn closes_connection(&self) -> bool {
        !(400..500).contains(&(self.code as u16))
    }
}

impl fmt::Display for Exception {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} - {}", self.code.name(), self.reason)
    }
}

impl std::error::Error for Exception {}

impl From<MalformedTable> for Exception {
    fn from(error: MalformedTable) -> Self {
        Code::FrameError.because(error.to_string())
    }
}

impl From<ChangeError> for Exception {
    fn from(error: ChangeError) -> Self {
        let code = match error {
            ChangeError::NoExchange(_) | ChangeError::NoQueue => Code::NotFound,
            ChangeError::InUse(_) | ChangeError::TooMany(..) => Code::PreconditionFailed,
        };
        code.because(error.to_string())
    }
}
