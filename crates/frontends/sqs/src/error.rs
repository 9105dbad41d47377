//! Amazon's error codes. SDKs choose an exception by the type, and applications compare the code.

use amqp_routing::ChangeError;
use controller::Rejection;
use model::ErrorCode;
use push_queue::QueueError;
use queues::ClientError;
use security::Operation;

pub(crate) type Result<T> = std::result::Result<T, Error>;

/// The failure of a request, or of an entry of a batch.
#[derive(Clone, Debug)]
pub(crate) struct Error {
    pub(crate) kind: Kind,
    pub(crate) message: String,
}

/// The service that an action belongs to.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Service {
    Sqs,
    Sns,
    Sts,
}

/// The type of an error, with the name that it has in the JSON protocol.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Kind {
    AccessDenied,
    BatchEntryIdsNotDistinct,
    BatchRequestTooLong,
    ConcurrentAccess,
    EmptyBatchRequest,
    IncompleteSignature,
    InvalidAction,
    InvalidAttributeName,
    InvalidAttributeValue,
    InvalidBatchEntryId,
    InvalidClientTokenId,
    InvalidMessageAttribute,
    InvalidMessageContents,
    InvalidParameterValueException,
    MalformedQueryString,
    MessageNotInflight,
    MissingAction,
    MissingAuthenticationToken,
    MissingRequiredParameterException,
    NotFound,
    OverLimit,
    QueueDoesNotExist,
    QueueNameExists,
    ReceiptHandleIsInvalid,
    RequestThrottled,
    ResourceNotFoundException,
    SerializationException,
    ServiceUnavailable,
    SignatureDoesNotMatch,
    TooManyEntriesInBatchRequest,
    UnsupportedOperation,
}

impl Kind {
    pub(crate) fn because(self, message: impl Into<String>) -> Error {
        Error { kind: self, message: message.into() }
    }

    /// Returns the code of the query protocol.
    pub(crate) fn code(self, service: Service) -> String {
        use Kind::*;
        let code = match (service, self) {
            (Service::Sns, AccessDenied) => "AuthorizationError",
            (Service::Sns, InvalidMessageAttribute) => "ParameterValueInvalid",
            (Service::Sns, RequestThrottled) => "Throttled",
            (Service::Sns, ResourceNotFoundException) => "ResourceNotFound",
            (
                Service::Sns,
                InvalidParameterValueException
                | MissingRequiredParameterException
                | InvalidAttributeName
                | InvalidAttributeValue
                | InvalidMessageContents
                | QueueDoesNotExist,
            ) => "InvalidParameter",
            (
                Service::Sqs,
                BatchEntryIdsNotDistinct
                | BatchRequestTooLong
                | EmptyBatchRequest
                | InvalidBatchEntryId
                | MessageNotInflight
                | TooManyEntriesInBatchRequest
                | UnsupportedOperation,
            ) => return format!("AWS.SimpleQueueService.{self:?}"),
            (_, QueueDoesNotExist) => "AWS.SimpleQueueService.NonExistentQueue",
            (_, QueueNameExists) => "QueueAlreadyExists",
            (_, InvalidParameterValueException | InvalidMessageAttribute) => "InvalidParameterValue",
            (_, MissingRequiredParameterException) => "MissingParameter",
            _ => return format!("{self:?}"),
        };
        code.to_owned()
    }

    /// Returns the type of the JSON protocol, which only SQS has.
    pub(crate) fn in_json(self) -> Kind {
        if self == Kind::InvalidMessageAttribute { Kind::InvalidParameterValueException } else { self }
    }

    /// Returns the HTTP status. SDKs retry after 503.
    pub(crate) fn status(self) -> u16 {
        use Kind::*;
        match self {
            AccessDenied
            | InvalidClientTokenId
            | MissingAuthenticationToken
            | OverLimit
            | RequestThrottled
            | SignatureDoesNotMatch => 403,
            NotFound | ReceiptHandleIsInvalid | ResourceNotFoundException => 404,
            ConcurrentAccess | ServiceUnavailable => 503,
            _ => 400,
        }
    }

    pub(crate) fn is_sender_fault(self) -> bool {
        self.status() < 500
    }

    /// Returns the side that is to blame, as responses name it.
    pub(crate) fn fault(self) -> &'static str {
        if self.is_sender_fault() { "Sender" } else { "Receiver" }
    }
}

/// Returns the error for a parameter with a wrong value. It does not quote the value, which may be large or secret.
pub(crate) fn invalid(parameter: &str, reason: impl std::fmt::Display) -> Error {
    Kind::InvalidParameterValueException
        .because(format!("Value for parameter {parameter} is invalid. Reason: {reason}."))
}

/// Like [`invalid`], for a value that is no secret.
pub(crate) fn invalid_quoting(parameter: &str, value: &str, reason: impl std::fmt::Display) -> Error {
    let value = shortened(value);
    Kind::InvalidParameterValueException
        .because(format!("Value {value} for parameter {parameter} is invalid. Reason: {reason}."))
}

pub(crate) fn missing(parameter: &str) -> Error {
    Kind::MissingRequiredParameterException.because(format!("The request must contain the parameter {parameter}."))
}

/// Returns the start of a name from a request, for an error message.
pub(crate) fn shortened(name: &str) -> &str {
    &name[..name.floor_char_boundary(100)]
}

impl From<QueueError> for Error {
    fn from(error: QueueError) -> Self {
        match error {
            QueueError::Deleted => Kind::QueueDoesNotExist.because("The specified queue does not exist."),
            QueueError::Full => {
                Kind::OverLimit.because("The queue is at its limit of ready, in-flight or deduplicated messages.")
            }
            _ if error.is_lasting() => Kind::InvalidParameterValueException.because(error.to_string()),
            _ => Kind::ServiceUnavailable.because(error.to_string()),
        }
    }
}

impl From<Rejection> for Error {
    fn from(Rejection { code, message, .. }: Rejection) -> Self {
        match code {
            ErrorCode::ClusterAuthorizationFailed => Kind::AccessDenied.because(message),
            code if code.is_retriable() => Kind::ServiceUnavailable.because(message),
            _ => Kind::InvalidParameterValueException.because(message),
        }
    }
}

impl From<ClientError> for Error {
    fn from(error: ClientError) -> Self {
        use ClientError::*;
        let kind = match error {
            Queue(_, error) => return error.into(),
            Rejected(_, rejection) => return rejection.into(),
            NoQueue(_) | Locked(_) | Invalid(ChangeError::NoQueue) => return QueueError::Deleted.into(),
            Invalid(ChangeError::NoExchange(_)) => return Kind::NotFound.because("Topic does not exist"),
            NotPushQueue(name) => {
                return Kind::UnsupportedOperation.because(format!(
                    "{} is a queue for Kafka clients, which has no visibility timeouts. Create another with CreateQueue.",
                    name.name
                ));
            }
            KeyRevoked => Kind::InvalidClientTokenId,
            OverQuota(_) => Kind::RequestThrottled,
            Denied { operation: Operation::Describe, .. } => {
                return Kind::AccessDenied
                    .because(format!("{error}; Write for senders and Read for receivers include that"));
            }
            Denied { .. }
            | NoAcl(_)
            | AnyQueue(_)
            | NotAdministrator
            | TopicDenied(..)
            | InternalExchange(_)
            | LoginExpired
            | UserDeleted => Kind::AccessDenied,
            Invalid(ChangeError::Conflict) => Kind::ConcurrentAccess,
            Invalid(ChangeError::TooMany(..)) => Kind::OverLimit,
            Invalid(_) | NoTopic(..) | PlainTopic(_) | NoVhost(_) => Kind::InvalidParameterValueException,
            NoConditionalDelete(_) | NoExclusiveConsumer(_) | NotEnabled | NotUpgraded => Kind::UnsupportedOperation,
            Controller(_) | Unconfirmed(_) | Unavailable(_) => Kind::ServiceUnavailable,
        };
        kind.because(error.to_string())
    }
}
