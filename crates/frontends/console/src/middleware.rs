//! The middleware of all requests: it runs the checks of [`http_common::admit`], and renders errors.

use std::sync::Arc;

use axum::Json;
use axum::extract::{Request, State};
use axum::http::header::{LOCATION, REFRESH};
use axum::http::{HeaderMap, StatusCode};
use axum::middleware::Next;
use axum::response::{Html, IntoResponse, Response};
use http_common::{
    AllowedOrigin, Endpoint, Failure, Session, Site, accepts, add_response_headers, admit, confluent, wants_json,
};
use serde_json::json;

use crate::management::is_management_path;
use crate::web::layout::error_page;
use crate::web::urls::relative;

pub(crate) async fn guard(State(site): State<Arc<Site>>, request: Request, next: Next) -> Response {
    let (mut parts, body) = request.into_parts();
    let uri = parts.uri.clone();
    let endpoint = endpoint(uri.path());
    let format = ErrorFormat::of(endpoint, &parts.headers);
    let is_read = parts.method.is_safe();
    let is_browser = parts.headers.contains_key("sec-fetch-site") || endpoint == Endpoint::Login;
    let is_for_records = http_records::is_request_for_records(&parts.method, uri.path());
    let origin = is_for_records.then(|| AllowedOrigin::mark(&site.access, &mut parts)).flatten();
    if let Some(response) = origin.as_ref().and_then(|origin| origin.preflight(&parts)) {
        return response;
    }
    let admitted = admit(&site, endpoint, &mut parts).await;
    let session = parts.extensions.get::<Arc<Session>>().cloned();
    let mut response = match admitted {
        Ok(()) => next.run(Request::from_parts(parts, body)).await,
        Err(err) => err.into_response(),
    };
    if let Some(failure) = response.extensions_mut().remove::<Arc<Failure>>() {
        let url = uri.path_and_query().map_or("/", |it| it.as_str());
        response = show(&failure, format, is_read, url, session.as_deref());
    }
    if matches!(format, ErrorFormat::Page)
        && let Some(location) = response.headers_mut().get_mut(LOCATION)
        && let Ok(Ok(target)) = location.to_str().map(|target| relative(uri.path(), target).parse())
    {
        *location = target;
    }
    add_response_headers(&mut response, is_browser);
    if let Some(origin) = origin {
        origin.allow(&mut response);
    }
    response
}

/// Classifies a path. It may have no route, because the errors 404 and 405 of an API are in that API's format too.
fn endpoint(path: &str) -> Endpoint {
    match path {
        "/login" => Endpoint::Login,
        _ if path.starts_with("/assets/") => Endpoint::Asset,
        _ if schema_registry::is_registry_path(path) || http_records::is_v3_path(path) => Endpoint::ConfluentApi,
        _ if http_records::is_write_path(path) => Endpoint::Api,
        _ if is_management_path(path) => Endpoint::RabbitMqApi,
        _ => Endpoint::Page,
    }
}

/// The format in which the client wants errors.
#[derive(Clone, Copy)]
enum ErrorFormat {
    Page,
    Json,
    Text,
    Confluent,
}

impl ErrorFormat {
    fn of(endpoint: Endpoint, headers: &HeaderMap) -> Self {
        match endpoint {
            Endpoint::ConfluentApi => ErrorFormat::Confluent,
            _ if accepts(headers, "text/html") => ErrorFormat::Page,
            _ if endpoint == Endpoint::RabbitMqApi || wants_json(headers) => ErrorFormat::Json,
            _ => ErrorFormat::Text,
        }
    }
}

fn show(failure: &Failure, format: ErrorFormat, is_read: bool, url: &str, session: Option<&Session>) -> Response {
    let status = failure.status();
    match format {
        ErrorFormat::Page => {}
        ErrorFormat::Confluent => return confluent::failed(failure),
        ErrorFormat::Json => return (status, Json(json!({ "error": failure.message() }))).into_response(),
        ErrorFormat::Text => return (status, format!("{}\n", failure.message())).into_response(),
    }
    if matches!(failure, Failure::NoLogin) {
        let then = if is_read { url } else { "/" };
        let login = format!("/login?{}", serde_urlencoded::to_string([("then", then)]).unwrap_or_default());
        return (StatusCode::SEE_OTHER, [(LOCATION, login)]).into_response();
    }
    // The page replaces itself when the cluster is back.
    let refresh = (is_read && status.is_server_error()).then_some([(REFRESH, "5")]);
    (status, refresh, Html(error_page(failure, url, session))).into_response()
}
