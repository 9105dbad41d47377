//! Turns object_store's errors into short messages. The library's own messages quote the whole response, which may
//! contain a session token, and omit the cause of a network error.

use std::error::Error;
use std::io::{self, ErrorKind};

use object_store::client::{HttpError, HttpErrorKind};

/// Substrings of an error message that show that the object does not exist. The last one comes from a deletion in
/// Azure.
const MISSING_OBJECT: [&str; 3] = ["NoSuchKey", "BlobNotFound", "(code: 404)"];

/// Substrings of an error message that show that the failed request went to a credential service, not to the store.
const CREDENTIAL_REQUESTS: [&str; 4] =
    ["token request", "/latest/meta-data", "/latest/api/token", "AssumeRoleWithWebIdentity"];

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Provider {
    Aws,
    Google,
    Azure,
}

#[derive(Clone, Copy)]
pub(super) enum Operation {
    Read,
    Write,
    Delete,
    List,
}

/// Returns an error with the kind that [`Store`](crate::Store) specifies.
pub(super) fn explain(error: &object_store::Error, provider: Provider, operation: Operation, name: &str) -> io::Error {
    use object_store::Error::{AlreadyExists, NotFound, NotImplemented, Precondition};
    let text = error.to_string();
    let (kind, cause) = match (network_error(error), status(&text)) {
        (Some(found), _) => found,
        _ if text.contains("NoSuchBucket") || text.contains("ContainerNotFound") => {
            (ErrorKind::InvalidInput, "the bucket does not exist; check its name, or create it".to_owned())
        }
        (_, Some(status)) if CREDENTIAL_REQUESTS.iter().any(|request| text.contains(request)) => {
            let kind = if is_temporary(status) { ErrorKind::ResourceBusy } else { ErrorKind::InvalidInput };
            let reason = text.split_once("\"error\"").and_then(|(_, rest)| rest.split('"').nth(1));
            let reason = reason.map(|reason| format!(", {reason}")).unwrap_or_default();
            (
                kind,
                format!("the request for credentials failed: {}{reason}", describe_response(status, &text, "access")),
            )
        }
        // A proxy or an ingress may return 404 for any URL, which must not be mistaken for a lost object.
        (_, Some(404)) if matches!(error, NotFound { .. }) && !MISSING_OBJECT.iter().any(|it| text.contains(it)) => {
            (ErrorKind::ResourceBusy, format!("{}; check the endpoint", describe_response(404, &text, "access")))
        }
        (_, Some(status)) => {
            let kind = match (status, error) {
                (_, NotFound { .. }) => ErrorKind::NotFound,
                (_, AlreadyExists { .. } | Precondition { .. }) => ErrorKind::AlreadyExists,
                (401 | 403, _) => ErrorKind::PermissionDenied,
                (416, _) => ErrorKind::UnexpectedEof,
                (501, _) => ErrorKind::Unsupported,
                _ if is_temporary(status) || text.contains("RequestTimeout") => ErrorKind::ResourceBusy,
                _ => ErrorKind::InvalidInput,
            };
            (kind, describe_response(status, &text, permission(provider, operation)))
        }
        _ if text.contains("Server returned error response") => {
            (ErrorKind::ResourceBusy, describe_response(200, &text, permission(provider, operation)))
        }
        _ if matches!(error, NotImplemented { .. }) => (ErrorKind::Unsupported, text),
        _ if matches!(error, NotFound { .. }) => (ErrorKind::NotFound, "it does not exist".to_owned()),
        _ => {
            // The part before the cause has the URL, which may contain a password.
            let cause = text.split_once("Error performing ").and_then(|(_, rest)| rest.split_once(" - "));
            (ErrorKind::Other, cause.map_or(&*text, |(_, cause)| cause).lines().next().unwrap_or_default().to_owned())
        }
    };
    let verb = match operation {
        Operation::Read => "read",
        Operation::Write => "write",
        Operation::Delete => "delete",
        Operation::List => "list",
    };
    io::Error::new(kind, format!("can't {verb} {name}: {cause}"))
}

fn network_error(error: &(dyn Error + 'static)) -> Option<(ErrorKind, String)> {
    let mut chain = std::iter::successors(Some(error), |error| (*error).source());
    let error = chain.find_map(|error| error.downcast_ref::<HttpError>())?;
    let kind = match error.kind() {
        HttpErrorKind::Timeout => ErrorKind::TimedOut,
        HttpErrorKind::Connect | HttpErrorKind::Interrupted => ErrorKind::ConnectionAborted,
        _ => ErrorKind::InvalidInput,
    };
    Some((kind, error.source()?.to_string()))
}

/// object_store does not export the error type that has the status, so it is taken from the message.
fn status(text: &str) -> Option<u16> {
    text.split_once("status code: ").or_else(|| text.split_once("(code: "))?.1.get(..3)?.parse().ok()
}

fn is_temporary(status: u16) -> bool {
    status >= 500 || status == 408 || status == 429
}

/// All three providers describe an error with the XML elements `Code` and `Message`.
fn describe_response(status: u16, text: &str, permission: &str) -> String {
    let element = |name: &str| {
        let content = text.split_once(&format!("<{name}>"))?.1.split_once(&format!("</{name}>"))?.0;
        Some(content.lines().next()?.trim_end_matches('.'))
    };
    let mut description = format!("HTTP {status}");
    for part in [element("Code"), element("Message")].into_iter().flatten() {
        description.push_str(&format!(", {part}"));
    }
    if matches!(element("Code"), Some("AccessDenied" | "AuthorizationPermissionMismatch")) {
        description.push_str(&format!("; the credentials need {permission}"));
    }
    description
}

fn permission(provider: Provider, operation: Operation) -> &'static str {
    match (provider, operation) {
        (Provider::Aws, Operation::Read) => "s3:GetObject and s3:ListBucket",
        (Provider::Aws, Operation::Write) => "s3:PutObject",
        (Provider::Aws, Operation::Delete) => "s3:DeleteObject",
        (Provider::Aws, Operation::List) => "s3:ListBucket",
        (Provider::Google, _) => "the role Storage Object User",
        (Provider::Azure, _) => "the role Storage Blob Data Contributor",
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn explained(response: &str) -> io::Error {
        let error = if response.contains("404") {
            object_store::Error::NotFound { path: "x".to_owned(), source: response.into() }
        } else {
            object_store::Error::Generic { store: "S3", source: response.into() }
        };
        explain(&error, Provider::Aws, Operation::Read, "x")
    }

    #[test]
    fn only_the_store_can_say_that_an_object_is_missing() {
        let kind = |response| explained(response).kind();
        assert_eq!(kind("status code: 404 Not Found: <Error><Code>NoSuchKey</Code></Error>"), ErrorKind::NotFound);
        assert_eq!(kind("status code: 404 Not Found: default backend"), ErrorKind::ResourceBusy);
        assert_eq!(kind("Bulk delete request failed for key x: gone (code: 404)"), ErrorKind::NotFound);
        assert_eq!(kind("Bulk delete request failed for key x: busy (code: 503)"), ErrorKind::ResourceBusy);
    }

    #[test]
    fn a_rejected_login_is_not_blamed_on_the_object() {
        let error = explained(r#"Error performing token request: status code: 400: {"error": "invalid_grant"}"#);
        assert_eq!(error.to_string(), "can't read x: the request for credentials failed: HTTP 400, invalid_grant");
    }
}
