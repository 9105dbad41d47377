//! The checks that every request passes before its handler, and the headers that every response gets.

use axum::http::StatusCode;
use axum::http::header::{CACHE_CONTROL, HeaderName, HeaderValue, ORIGIN, RETRY_AFTER, WWW_AUTHENTICATE};
use axum::http::request::Parts;
use axum::response::Response;

use crate::access::{Access, host, host_name};
use crate::context::authenticate;
use crate::cors::AllowedOrigin;
use crate::failure::Failure;
use crate::site::Site;

/// Security headers for every response. Pages load nothing from other origins, and no other site may show them in a
/// frame.
const SECURITY_HEADERS: [(&str, &str); 4] = [
    (
        "content-security-policy",
        "default-src 'none'; style-src 'self'; script-src 'self'; img-src 'self' data:; connect-src 'self'; \
         form-action 'self'; frame-ancestors 'none'; base-uri 'none'",
    ),
    ("x-content-type-options", "nosniff"),
    ("referrer-policy", "same-origin"),
    ("cross-origin-opener-policy", "same-origin"),
];

/// The kind of endpoint that a request is for, which decides how the request is checked.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Endpoint {
    /// A static file, which needs no login.
    Asset,
    /// The login page.
    Login,
    /// Any other page.
    Page,
    /// An API that reports errors in the format that the client accepts.
    Api,
    /// An API that reports errors in [Confluent's format](crate::confluent).
    ConfluentApi,
    /// RabbitMQ's management API. Its tools always send a password, so without security any login works, as over AMQP.
    RabbitMqApi,
}

impl Endpoint {
    /// Returns true if the handlers accept a change from a browser only with the session's CSRF token.
    fn has_csrf_token(self) -> bool {
        matches!(self, Endpoint::Asset | Endpoint::Login | Endpoint::Page)
    }
}

/// Checks a request's origin and credentials before its body is read, and adds the user's session to the request.
pub async fn admit(site: &Site, endpoint: Endpoint, request: &mut Parts) -> Result<(), Failure> {
    // With DNS rebinding, a foreign page can point its own host name at this machine, and then read everything. So
    // unknown host names are rejected. The check is unnecessary if login is required, because the browser has no
    // session under the foreign name.
    let is_known_host = site.access.knows_host(host_name(host(&request.headers))) || site.wants_login().await;
    check_origin(&site.access, endpoint, request, is_known_host)
        .inspect_err(|err| tracing::info!(err = err.message(), "rejected a request"))?;
    if endpoint == Endpoint::Asset || (endpoint == Endpoint::RabbitMqApi && !site.wants_login().await) {
        return Ok(());
    }
    match authenticate(site, &request.headers).await? {
        Some(session) => drop(request.extensions.insert(session)),
        None if endpoint != Endpoint::Login && site.wants_login().await => return Err(Failure::NoLogin),
        None => {}
    }
    Ok(())
}

/// Rejects requests that a foreign page could make a browser send: those with an unknown host name, and cross-origin
/// writes.
fn check_origin(access: &Access, endpoint: Endpoint, request: &Parts, is_known_host: bool) -> Result<(), Failure> {
    let headers = &request.headers;
    let host = host(headers);
    if !is_known_host {
        let name = host_name(host);
        return Err(Failure::Forbidden(format!(
            "the host name {name:?} is not allowed; open the console through localhost or an IP address, or add the \
             name to console.hosts"
        )));
    }
    if request.extensions.get::<AllowedOrigin>().is_some() {
        return Ok(());
    }
    // A proxy may have replaced the Host header. Browsers say whether the page is the console's own, but only over
    // HTTPS and on localhost. Elsewhere, the operator must have listed the proxy. Another site may use another port of
    // that host, so the port must match too, unless the request is a form with a CSRF token.
    let is_proxy = |origin: &str| match headers.get("sec-fetch-site") {
        Some(site) => site == "same-origin" && access.knows_host(host_name(origin)),
        None if endpoint.has_csrf_token() => access.lists_host(host_name(origin)),
        None => access.hosts.iter().any(|host| host.eq_ignore_ascii_case(origin)),
    };
    let is_own_host = |origin: &str| origin == host || is_proxy(origin);
    let is_own = |origin: &str| origin.split_once("://").is_some_and(|(_, origin)| is_own_host(origin));
    match headers.get(ORIGIN).and_then(|origin| origin.to_str().ok()) {
        Some(origin) if !request.method.is_safe() && !is_own(origin) => Err(Failure::Forbidden(format!(
            "a cross-origin request from {origin} may not change anything; if this is a proxy in front of the \
             console, add its host name and port to console.hosts; \
             http.allowed.origins only opens the records of topics that don't begin with _"
        ))),
        _ => Ok(()),
    }
}

/// Adds the security headers to a response, and the headers that its status requires.
///
/// A browser gets no Basic challenge, which it would answer with its own password dialog in place of the login page.
pub fn add_response_headers(response: &mut Response, is_browser: bool) {
    let status = response.status();
    let headers = response.headers_mut();
    if status == StatusCode::UNAUTHORIZED {
        let challenge =
            if is_browser { "Cookie realm=\"Tidelog\"" } else { "Basic realm=\"Tidelog\", charset=\"UTF-8\"" };
        headers.insert(WWW_AUTHENTICATE, HeaderValue::from_static(challenge));
    } else if status == StatusCode::SERVICE_UNAVAILABLE {
        headers.insert(RETRY_AFTER, HeaderValue::from_static("1"));
    }
    for (name, value) in SECURITY_HEADERS {
        headers.insert(HeaderName::from_static(name), HeaderValue::from_static(value));
    }
    headers.entry(CACHE_CONTROL).or_insert(HeaderValue::from_static("no-store"));
}
