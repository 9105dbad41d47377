//! The errors of HTTP requests, with their status codes and messages.

use std::sync::Arc;
use std::time::Duration;

use admin::SchemaError;
use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use client::ClientError;
use model::ErrorCode;

/// The reason why a request failed.
#[derive(Clone, Debug)]
pub enum Failure {
    /// The cluster is unreachable, or rejected the request.
    Cluster(ClientError),
    /// The cluster requires authentication.
    NoLogin,
    /// The requested resource does not exist.
    Missing(String),
    /// The URL does not support the request's method.
    WrongMethod,
    /// Only a part of a change was made.
    Partly {
        /// The reason.
        reason: Box<ClientError>,
        /// A message that says which part succeeded, and what to do next.
        what: String,
    },
    /// The request contradicts an earlier one.
    Conflict(String),
    /// The request has more than this number of bytes.
    TooLarge(usize),
    /// The request did not arrive within this time.
    Timeout(Duration),
    /// The request's body has an unsupported encoding.
    Unsupported(String),
    /// There are too many requests.
    Busy(String),
    /// The request itself is wrong.
    Invalid(String),
    /// The form field or query parameter with this name is wrong.
    Field(&'static str, String),
    /// A part of the cluster that the request needs is offline.
    Unavailable(String),
    /// The request is rejected regardless of the user: it is cross-origin, or otherwise unsafe.
    Forbidden(String),
}

impl Failure {
    /// Returns the HTTP status code.
    pub fn status(&self) -> StatusCode {
        match self {
            Failure::NoLogin => StatusCode::UNAUTHORIZED,
            Failure::Missing(_)
            | Failure::Cluster(ClientError::UnknownTopic { .. } | ClientError::UnknownPartition { .. }) => {
                StatusCode::NOT_FOUND
            }
            Failure::Invalid(_) | Failure::Field(..) | Failure::Cluster(ClientError::Invalid(_)) => {
                StatusCode::BAD_REQUEST
            }
            Failure::Forbidden(_) => StatusCode::FORBIDDEN,
            Failure::WrongMethod => StatusCode::METHOD_NOT_ALLOWED,
            Failure::Conflict(_) => StatusCode::CONFLICT,
            Failure::Busy(_) => StatusCode::SERVICE_UNAVAILABLE,
            Failure::Unavailable(_) => StatusCode::BAD_GATEWAY,
            Failure::TooLarge(_) => StatusCode::PAYLOAD_TOO_LARGE,
            Failure::Timeout(_) => StatusCode::REQUEST_TIMEOUT,
            Failure::Unsupported(_) => StatusCode::UNSUPPORTED_MEDIA_TYPE,
            Failure::Partly { reason, .. } => Failure::Cluster((**reason).clone()).status(),
            Failure::Cluster(reason) => match reason.code() {
                Some(ErrorCode::SaslAuthenticationFailed) => StatusCode::UNAUTHORIZED,
                Some(ErrorCode::MessageTooLarge) => StatusCode::PAYLOAD_TOO_LARGE,
                Some(ErrorCode::GroupIdNotFound | ErrorCode::UnknownTopicOrPartition) => StatusCode::NOT_FOUND,
                Some(
                    ErrorCode::TopicAuthorizationFailed
                    | ErrorCode::GroupAuthorizationFailed
                    | ErrorCode::ClusterAuthorizationFailed
                    | ErrorCode::TransactionalIdAuthorizationFailed,
                ) => StatusCode::FORBIDDEN,
                Some(code) if !code.is_retriable() => StatusCode::BAD_REQUEST,
                _ => StatusCode::BAD_GATEWAY,
            },
        }
    }

    /// Returns the name of the form field that has caused the failure.
    pub fn field(&self) -> Option<&'static str> {
        match self {
            Failure::Field(name, _) => Some(name),
            Failure::Cluster(ClientError::UnknownTopic { .. }) => Some("topic"),
            Failure::Cluster(ClientError::UnknownPartition { .. }) => Some("partition"),
            Failure::Cluster(error) => match error.code()? {
                ErrorCode::TopicAlreadyExists | ErrorCode::InvalidTopicException => Some("name"),
                ErrorCode::InvalidPartitions => Some("partitions"),
                ErrorCode::InvalidReplicationFactor => Some("replicas"),
                ErrorCode::MessageTooLarge => Some("value"),
                _ => None,
            },
            _ => None,
        }
    }

    /// Returns the message for the user.
    pub fn message(&self) -> String {
        match self {
            Failure::Cluster(reason) => reason.to_string(),
            Failure::NoLogin => "this cluster requires authentication".to_owned(),
            Failure::WrongMethod => "this URL does not support the method; see the Allow header".to_owned(),
            Failure::TooLarge(max_bytes) => format!("the request has more than {max_bytes} bytes; send less at a time"),
            Failure::Timeout(time) => {
                format!("the request did not arrive within {} seconds; send less at a time", time.as_secs())
            }
            Failure::Partly { reason, what } => format!("{reason}; {what}"),
            Failure::Missing(reason)
            | Failure::Conflict(reason)
            | Failure::Busy(reason)
            | Failure::Unsupported(reason)
            | Failure::Invalid(reason)
            | Failure::Field(_, reason)
            | Failure::Unavailable(reason)
            | Failure::Forbidden(reason) => reason.clone(),
        }
    }
}

impl From<ClientError> for Failure {
    fn from(reason: ClientError) -> Self {
        match reason {
            ClientError::NoLogin { .. } => Failure::NoLogin,
            reason => Failure::Cluster(reason),
        }
    }
}

impl From<SchemaError> for Failure {
    fn from(error: SchemaError) -> Self {
        match error {
            SchemaError::Cluster(error) => error.into(),
            SchemaError::Rejected(rejection) if rejection.status() == 404 => Failure::Missing(rejection.message),
            SchemaError::Rejected(rejection) => Failure::Invalid(rejection.message),
        }
    }
}

/// The response has no body yet. The router's middleware writes it, in the format that the request accepts.
impl IntoResponse for Failure {
    fn into_response(self) -> Response {
        let mut response = self.status().into_response();
        response.extensions_mut().insert(Arc::new(self));
        response
    }
}
