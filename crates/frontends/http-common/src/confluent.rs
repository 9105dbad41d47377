//! Errors in the format that clients of Confluent's schema registry and REST proxy expect.

use axum::http::StatusCode;
use axum::http::header::CONTENT_TYPE;
use axum::response::{IntoResponse, Response};
use client::ClientError;
use model::ErrorCode;
use schemas::Json;

use crate::failure::Failure;

/// The content type of all responses.
pub const MEDIA_TYPE: &str = "application/vnd.schemaregistry.v1+json";

/// Converts a failure that did not come from the registry's own rules, such as a cluster error, to Confluent's format.
pub fn failed(failure: &Failure) -> Response {
    let status = failure.status().as_u16();
    let code = match failure {
        Failure::Cluster(ClientError::Rejected { code: ErrorCode::TopicAuthorizationFailed, .. }) => 40301,
        Failure::Cluster(_) if status >= 500 => 50001,
        _ => u32::from(status),
    };
    error(status, code, &failure.message())
}

/// Returns an error response with this HTTP status, and this code of Confluent's.
pub fn error(status: u16, code: u32, message: &str) -> Response {
    let status = StatusCode::from_u16(status).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR);
    let body = Json::Object(vec![("error_code".into(), i64::from(code).into()), ("message".into(), message.into())]);
    (status, [(CONTENT_TYPE, MEDIA_TYPE)], body.to_string()).into_response()
}
