//! Lets the pages of chosen origins use records over HTTP (`http.allowed.origins`).

use axum::http::header::{
    ACCESS_CONTROL_ALLOW_HEADERS, ACCESS_CONTROL_ALLOW_ORIGIN, ACCESS_CONTROL_EXPOSE_HEADERS, ACCESS_CONTROL_MAX_AGE,
    ACCESS_CONTROL_REQUEST_HEADERS, COOKIE, HeaderValue, ORIGIN, VARY,
};
use axum::http::request::Parts;
use axum::http::{Method, StatusCode};
use axum::response::{IntoResponse, Response};

use crate::access::Access;

/// The seconds for which a browser may remember the response to a preflight request.
const MAX_AGE: HeaderValue = HeaderValue::from_static("600");

/// The origin of a request that may come from another site. It is kept in the request's extensions.
#[derive(Clone)]
pub struct AllowedOrigin(HeaderValue);

impl AllowedOrigin {
    /// Marks a request for records, if its origin is allowed. Such a page must log in itself, so the request loses the
    /// cookie of the visitor's console.
    pub fn mark(access: &Access, request: &mut Parts) -> Option<Self> {
        let is_listed = |origin: &&HeaderValue| {
            access.allowed_origins.iter().any(|allowed| allowed.as_bytes().eq_ignore_ascii_case(origin.as_bytes()))
        };
        let allowed = AllowedOrigin(request.headers.get(ORIGIN).filter(is_listed)?.clone());
        request.headers.remove(COOKIE);
        request.extensions.insert(allowed.clone());
        Some(allowed)
    }

    /// Answers a preflight request, which never has a login. `None` for any other request.
    pub fn preflight(&self, request: &Parts) -> Option<Response> {
        if request.method != Method::OPTIONS {
            return None;
        }
        let mut response = (StatusCode::NO_CONTENT, [(ACCESS_CONTROL_MAX_AGE, MAX_AGE)]).into_response();
        if let Some(names) = request.headers.get(ACCESS_CONTROL_REQUEST_HEADERS) {
            response.headers_mut().insert(ACCESS_CONTROL_ALLOW_HEADERS, names.clone());
        }
        self.allow(&mut response);
        Some(response)
    }

    /// Lets the page read a response.
    pub fn allow(&self, response: &mut Response) {
        let headers = response.headers_mut();
        headers.insert(ACCESS_CONTROL_ALLOW_ORIGIN, self.0.clone());
        headers.insert(ACCESS_CONTROL_EXPOSE_HEADERS, HeaderValue::from_static("retry-after"));
        headers.append(VARY, HeaderValue::from_static("origin"));
    }
}
