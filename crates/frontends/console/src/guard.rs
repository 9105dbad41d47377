//! The middleware of all requests: it checks origins and credentials, renders errors, and sets security headers.

use std::sync::Arc;

use axum::Json;
use axum::extract::{Request, State};
use axum::http::header::{
    CACHE_CONTROL, HeaderName, HeaderValue, LOCATION, ORIGIN, REFRESH, RETRY_AFTER, WWW_AUTHENTICATE,
};
use axum::http::request::Parts;
use axum::http::{HeaderMap, StatusCode};
use axum::middleware::Next;
use axum::response::{Html, IntoResponse, Response};
use serde_json::json;

use crate::management::is_management_path;
use crate::records;
use crate::registry;
use crate::shared::access::{Access, host, host_name};
use crate::shared::confluent;
use crate::shared::context::{accepts, authenticate, wants_json};
use crate::shared::failure::Failure;
use crate::shared::sessions::Session;
use crate::shared::site::Site;
use crate::web::layout::error_page;
use crate::web::urls::relative;

/// Security headers for every response. Pages load nothing from other origins, and no other site may show them in a
/// frame.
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
    let form = if registry::is_registry_path(path) || records::is_v3(path) {
        Form::Registry
    } else {
        Form::wanted(request.headers())
    };
    let (address, is_read) = (request.uri().clone(), request.method().is_safe());
    // A browser would answer a Basic challenge with its own password dialog, in place of the login page.
    let is_browser = request.headers().contains_key("sec-fetch-site") || path == "/login";
    let (mut parts, body) = request.into_parts();
    let admitted = admit(&site, &mut parts).await;
    let session = parts.extensions.get::<Arc<Session>>().cloned();
    let mut response = match admitted {
        Ok(()) => next.run(Request::from_parts(parts, body)).await,
        Err(err) => err.into_response(),
    };
    if let Some(failure) = response.extensions_mut().remove::<Arc<Failure>>() {
        response =
            show(&failure, form, is_read, address.path_and_query().map_or("/", |it| it.as_str()), session.as_deref());
    }
    let (status, headers) = (response.status(), response.headers_mut());
    if matches!(form, Form::Page)
        && let Some(location) = headers.get_mut(LOCATION)
        && let Ok(Ok(target)) = location.to_str().map(|target| relative(address.path(), target).parse())
    {
        *location = target;
    }
    if status == StatusCode::UNAUTHORIZED {
        let challenge =
            if is_browser { "Cookie realm=\"Tidelog\"" } else { "Basic realm=\"Tidelog\", charset=\"UTF-8\"" };
        headers.insert(WWW_AUTHENTICATE, HeaderValue::from_static(challenge));
    } else if status == StatusCode::SERVICE_UNAVAILABLE {
        headers.insert(RETRY_AFTER, HeaderValue::from_static("1"));
    }
    for (name, value) in RULES {
        headers.insert(HeaderName::from_static(name), HeaderValue::from_static(value));
    }
    headers.entry(CACHE_CONTROL).or_insert(HeaderValue::from_static("no-store"));
    response
}

/// Checks a request's origin and credentials before its body is read, and adds the user's session to the request.
async fn admit(site: &Site, request: &mut Parts) -> Result<(), Failure> {
    // With DNS rebinding, a foreign page can point its own host name at this machine, and then read everything. So
    // unknown host names are rejected. The check is unnecessary if login is required, because the browser has no
    // session under the foreign name.
    let is_known_host = site.access.knows_host(host_name(host(&request.headers))) || site.wants_login().await;
    check(&site.access, request, is_known_host)
        .inspect_err(|err| tracing::info!(err = err.message(), "rejected a request"))?;
    // RabbitMQ's tools always send a password. Without security any login works, as over AMQP.
    let path = request.uri.path();
    if path.starts_with("/assets/") || (is_management_path(path) && !site.wants_login().await) {
        return Ok(());
    }
    match authenticate(site, &request.headers).await? {
        Some(session) => drop(request.extensions.insert(session)),
        None if request.uri.path() != "/login" && site.wants_login().await => return Err(Failure::NoLogin),
        None => {}
    }
    Ok(())
}

/// The format in which the client wants errors.
#[derive(Clone, Copy)]
enum Form {
    Page,
    Json,
    Text,
    /// The JSON format that clients of a schema registry or a REST proxy expect.
    Registry,
}

impl Form {
    fn wanted(headers: &HeaderMap) -> Self {
        match (accepts(headers, "text/html"), wants_json(headers)) {
            (true, _) => Form::Page,
            (false, true) => Form::Json,
            (false, false) => Form::Text,
        }
    }
}

fn show(failure: &Failure, form: Form, is_read: bool, address: &str, session: Option<&Session>) -> Response {
    let status = failure.status();
    match form {
        Form::Page => {}
        Form::Registry => return confluent::failed(failure),
        Form::Json => return (status, Json(json!({ "error": failure.message() }))).into_response(),
        Form::Text => return (status, format!("{}\n", failure.message())).into_response(),
    }
    if matches!(failure, Failure::NoLogin) {
        let then = if is_read { address } else { "/" };
        let login = format!("/login?{}", serde_urlencoded::to_string([("then", then)]).unwrap_or_default());
        return (StatusCode::SEE_OTHER, [(LOCATION, login)]).into_response();
    }
    // The page replaces itself when the cluster is back.
    let refresh = (is_read && status.is_server_error()).then_some([(REFRESH, "5")]);
    (status, refresh, Html(error_page(failure, address, session))).into_response()
}

/// Rejects requests that a foreign page could make a browser send: those with an unknown host name, and cross-origin
/// writes.
fn check(access: &Access, request: &Parts, is_known_host: bool) -> Result<(), Failure> {
    let (headers, path, is_read) = (&request.headers, request.uri.path(), request.method.is_safe());
    let host = host(headers);
    if !is_known_host {
        let name = host_name(host);
        return Err(Failure::Forbidden(format!(
            "the host name {name:?} is not allowed; open the console through localhost or an IP address, or add the \
             name to console.hosts"
        )));
    }
    // A proxy may have replaced the Host header. Browsers say whether the page is the console's own, but only over
    // HTTPS and on localhost. Elsewhere, the operator must have listed the proxy. Another site may use another port of
    // that host, so the port must match too, unless the request is a form with a CSRF token.
    let apis = [registry::is_registry_path, records::is_v3, records::is_write_path, is_management_path];
    let is_form = || !apis.iter().any(|is_api| is_api(path));
    let is_proxy = |origin: &str| match headers.get("sec-fetch-site") {
        Some(site) => site == "same-origin" && access.knows_host(host_name(origin)),
        None if is_form() => access.lists_host(host_name(origin)),
        None => access.hosts.iter().any(|host| host.eq_ignore_ascii_case(origin)),
    };
    let is_own_host = |origin: &str| origin == host || is_proxy(origin);
    let is_own = |origin: &str| origin.split_once("://").is_some_and(|(_, origin)| is_own_host(origin));
    match headers.get(ORIGIN).and_then(|origin| origin.to_str().ok()) {
        Some(origin) if !is_read && !is_own(origin) => Err(Failure::Forbidden(format!(
            "a cross-origin request from {origin} may not change anything; if this is a proxy in front of the \
             console, add its host name and port to console.hosts"
        ))),
        _ => Ok(()),
    }
}
