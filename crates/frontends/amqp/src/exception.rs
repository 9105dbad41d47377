//! The errors that close a channel or a connection.

use std::fmt;

use amqp_routing::{ChangeError, MalformedProperties, MalformedTable};
use model::ErrorCode;
use push_queue::QueueError;
use queues::ClientError;

/// A reply code. Codes from 500 on, and 320, close the connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Code {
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
    pub(crate) fn because(self, reason: impl Into<String>) -> Exception {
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
pub(crate) struct Exception {
    /// The reply code.
    pub(crate) code: Code,
    /// The cause, and the fix if there is one.
    pub(crate) reason: String,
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

impl From<MalformedProperties> for Exception {
    fn from(error: MalformedProperties) -> Self {
        Code::FrameError.because(error.to_string())
    }
}

impl From<ClientError> for Exception {
    fn from(error: ClientError) -> Self {
        use ClientError::*;
        let code = match &error {
            Queue(name, QueueError::Exclusive) => {
                return Code::AccessRefused.because(format!("queue {name} in exclusive use"));
            }
            Queue(name, QueueError::InUse) => return Code::PreconditionFailed.because(format!("queue {name} in use")),
            Queue(name, QueueError::NotEmpty) => {
                return Code::PreconditionFailed.because(format!("queue {name} not empty"));
            }
            Invalid(ChangeError::OwnRouting(name)) => {
                let reason = format!("exchange {name} is an SNS topic, which only Publish can reach; choose another");
                return Code::PreconditionFailed.because(reason);
            }
            Denied { .. } | NoAcl(_) | AnyQueue(_) | NotAdministrator | TopicDenied(..) | InternalExchange(_) => {
                Code::AccessRefused
            }
            Locked(_) => Code::ResourceLocked,
            NoQueue(_) | Invalid(ChangeError::NoExchange(_) | ChangeError::NoQueue) => Code::NotFound,
            Invalid(_)
            | NotPushQueue(_)
            | PlainTopic(_)
            | NoConditionalDelete(_)
            | NoExclusiveConsumer(_)
            | NoTopic(..) => Code::PreconditionFailed,
            Rejected(_, rejection) => match rejection.code {
                ErrorCode::TopicAuthorizationFailed | ErrorCode::GroupAuthorizationFailed => Code::AccessRefused,
                code if code.is_retriable() => Code::InternalError,
                _ => Code::PreconditionFailed,
            },
            NotEnabled | NotUpgraded | NoVhost(_) => Code::NotAllowed,
            Unavailable(_) | LoginExpired | UserDeleted | KeyRevoked | OverQuota(_) => Code::ConnectionForced,
            // Clients reconnect after this code, and then declare and consume again.
            Queue(..) | Controller(_) | Unconfirmed(_) => Code::InternalError,
        };
        code.because(error.to_string())
    }
}
