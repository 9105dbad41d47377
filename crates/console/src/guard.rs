//! The middleware of all requests: it refuses those from pages elsewhere, shows errors, and gives browsers their rules.

use std::net::IpAddr;
use std::sync::Arc;

use axum::Json;
use axum::extract::{Request, State};
use axum::http::header::{ACCEPT, AUTHORIZATION, CACHE_CONTROL, HOST, HeaderName, HeaderValue, LOCATION, ORIGIN};
use axum::http::{HeaderMap, StatusCode};
use axum::middleware::Next;
use axum::response::{Html, IntoResponse, Response};
use serde_json::json;

use crate::failure::Failure;
use crate::frame::error_page;
use crate::registry;
use crate::site::Site;
use crate::stream;
use crate::visit::{session_key, wants_json};

/// Nothing is loaded from elsewhere, and no other site may show these pages in a frame.
const RULES: [(&str, &str); 4] = [
    (
        "content-security-policy",
        "default-src 'none'; style-src 'self'; script-src 'self'; img-src 'self' data:; connect-src 'self'; \
         form-action 'self'; frame-ancestors 'none'; base-uri 'none'",
    ),
    ("x-content-type-options", "nosniff"),
    ("referrer-policy", "same-origin"),
    ("cross-origin-opener-policy", "same-origin"),
];

pub(crate) async fn guard(State(site): State<Arc<Site>>, request: Request, next: Next) -> Response {
    let path = request.uri().path();
    let form =
        if registry::is_place(path) || stream::is_v3(path) { Form::Registry } else { Form::wanted(request.headers()) };
    let address = request.uri().to_string();
    let is_read = request.method().is_safe();
    // A page elsewhere can give this machine a name of its own, and then read everything here (DNS rebinding). Where people
    // log in it would find nobody logged in under that name.
    let is_known_host = site.access.knows_host(host_name(host(request.headers()))) || site.wants_login().await;
    let mut response = match check(request.headers(), is_known_host, is_read) {
        // A form that can't be sent is of no use, so the login comes before it.
        Ok(()) if !is_open(request.uri().path()) && !is_known(&site, request.headers()) && site.wants_login().await => {
            Failure::NoLogin.into_response()
        }
        Ok(()) => next.run(request).await,
        Err(why) => {
            tracing::info!(why = why.message(), "refused a request");
            why.into_response()
        }
    };
    if let Some(failure) = response.extensions_mut().remove::<Arc<Failure>>() {
        response = show(&failure, form, is_read, &address);
    }
    let headers = response.headers_mut();
    for (name, value) in RULES {
        headers.insert(HeaderName::from_static(name), HeaderValue::from_static(value));
    }
    headers.entry(CACHE_CONTROL).or_insert(HeaderValue::from_static("no-store"));
    response
}

/// Returns true for the pages that people see before they are logged in.
fn is_open(path: &str) -> bool {
    path == "/login" || path.starts_with("/assets/")
}

/// Returns true if a request comes with a session, or with a login of its own.
fn is_known(site: &Site, headers: &HeaderMap) -> bool {
    headers.contains_key(AUTHORIZATION) || session_key(headers).is_some_and(|key| site.sessions.get(&key).is_some())
}

/// The form in which somebody wants to read an error.
#[derive(Clone, Copy)]
enum Form {
    Page,
    Json,
    Text,
    /// As clients of a schema registry or a REST proxy expect it.
    Registry,
}

impl Form {
    fn wanted(headers: &HeaderMap) -> Self {
        let accepts =
            |kind| headers.get(ACCEPT).and_then(|accept| accept.to_str().ok()).is_some_and(|it| it.contains(kind));
        match (accepts("text/html"), wants_json(headers)) {
            (true, _) => Form::Page,
            (false, true) => Form::Json,
            (false, false) => Form::Text,
        }
    }
}

fn show(failure: &Failure, form: Form, is_read: bool, address: &str) -> Response {
    let status = failure.status();
    match form {
        Form::Page => {}
        Form::Registry => return registry::failed(failure),
        Form::Json => return (status, Json(json!({ "error": failure.message() }))).into_response(),
        Form::Text => return (status, format!("{}\n", failure.message())).into_response(),
    }
    if matches!(failure, Failure::NoLogin) {
        let then = if is_read { address } else { "/" };
        let login = format!("/login?{}", serde_urlencoded::to_string([("then", then)]).unwrap_or_default());
        return (StatusCode::SEE_OTHER, [(LOCATION, login)]).into_response();
    }
    (status, Html(error_page(failure).into_string())).into_response()
}

/// Refuses requests that a page elsewhere makes a browser send.
fn check(headers: &HeaderMap, is_known_host: bool, is_read: bool) -> Result<(), Failure> {
    let host = host(headers);
    if !is_known_host {
        let name = host_name(host);
        return Err(Failure::Forbidden(format!(
            "this console doesn't know the name {name:?}; open it by localhost or by an address, or add the name to console.hosts"
        )));
    }
    let is_own = |origin: &str| origin.split_once("://").is_some_and(|(_, origin)| origin == host);
    match headers.get(ORIGIN).and_then(|origin| origin.to_str().ok()) {
        Some(origin) if !is_read && !is_own(origin) => {
            Err(Failure::Forbidden(format!("a page of {origin} can't change anything here")))
        }
        _ => Ok(()),
    }
}

fn host(headers: &HeaderMap) -> &str {
    headers.get(HOST).and_then(|host| host.to_str().ok()).unwrap_or_default()
}

/// Returns the host without the port.
pub(crate) fn host_name(host: &str) -> &str {
    match host.rsplit_once(':') {
        Some((name, port)) if port.chars().all(|digit| digit.is_ascii_digit()) => name,
        _ => host,
    }
}

/// Returns true for the names that every machine has for itself, and for addresses: no page can choose these.
pub(crate) fn is_local_or_address(name: &str) -> bool {
    is_this_machine(name) || address(name).is_some()
}

/// Returns true if the browser runs on the machine that it names.
pub(crate) fn is_this_machine(name: &str) -> bool {
    name == "localhost" || name.ends_with(".localhost") || address(name).is_some_and(|address| address.is_loopback())
}

fn address(name: &str) -> Option<IpAddr> {
    name.trim_start_matches('[').trim_end_matches(']').parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_that_anybody_can_give_this_machine_is_not_its_own() {
        for name in ["localhost", "127.0.0.1", "[::1]", "10.0.0.7", "tidelog.localhost"] {
            assert!(is_local_or_address(name), "{name}");
        }
        for name in ["evil.example", "localhost.evil.example", "127.0.0.1.evil.example", ""] {
            assert!(!is_local_or_address(name), "{name}");
        }
    }

    #[test]
    fn the_port_is_no_part_of_the_name() {
        assert_eq!(["a:1", "a", "[::1]:80", "[::1]"].map(host_name), ["a", "a", "[::1]", "[::1]"]);
    }
}
