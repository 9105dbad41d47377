//! Submitted forms, and their protection against cross-site requests.

use std::sync::Arc;

use admin::{Target, parse_target_in};
use axum::extract::{FromRequest, FromRequestParts, Request};
use axum::http::header::ORIGIN;
use http_common::{Failure, RequestContext, Site};
use jiff::Timestamp;
use jiff::civil::DateTime;
use jiff::tz::TimeZone;
use maud::{Html, html};
use serde::Deserialize;
use serde::de::DeserializeOwned;

use crate::web::layout::sentence;

/// The maximum size of a form. A record to send may have 10 MiB, and percent-encoding makes it longer.
const MAX_FORM_BYTES: usize = 48 * 1024 * 1024;

/// The maximum size of the login form, which unauthenticated clients can send.
const MAX_LOGIN_BYTES: usize = 16 * 1024;

/// The fields of a form that has none.
#[derive(Deserialize)]
pub(crate) struct NoFields {}

/// An extractor for a submitted form: the request's context and the form's fields. It checks the CSRF token.
pub(crate) struct Change<T>(pub(crate) RequestContext, pub(crate) T);

impl<T: DeserializeOwned> FromRequest<Arc<Site>> for Change<T> {
    type Rejection = Failure;

    async fn from_request(request: Request, site: &Arc<Site>) -> Result<Self, Failure> {
        let (mut parts, content) = request.into_parts();
        let Ok(context) = RequestContext::from_request_parts(&mut parts, site).await;
        let max_bytes = if parts.uri.path() == "/login" { MAX_LOGIN_BYTES } else { MAX_FORM_BYTES };
        let form = site.bodies.read(&parts.headers, content, max_bytes).await?;
        let fields: Vec<(String, String)> = serde_urlencoded::from_bytes(&form).unwrap_or_default();
        // Browsers send their origin with each form. Other clients are not exposed to CSRF, so they need no token.
        let is_browser = parts.headers.contains_key(ORIGIN) || parts.headers.contains_key("sec-fetch-site");
        if is_browser && !fields.iter().any(|(name, value)| name == "token" && *value == context.token) {
            let err = "this page has expired: go back, reload it, and repeat the change";
            return Err(Failure::Forbidden(err.to_owned()));
        }
        let submitted = serde_urlencoded::from_bytes(&form)
            .map_err(|err| Failure::Invalid(format!("a field is invalid: {err}")))?;
        Ok(Change(context, submitted))
    }
}

/// Parses an optional numeric field. An empty field gives `None`.
pub(crate) fn optional<T: std::str::FromStr>(field: &'static str, text: &str) -> Result<Option<T>, Failure> {
    let invalid = |_| Failure::Field(field, format!("{field} can't be '{text}': enter a whole number"));
    Some(text.trim()).filter(|text| !text.is_empty()).map(|text| text.parse().map_err(invalid)).transpose()
}

/// Parses a field with `start`, `end`, an offset or a time.
pub(crate) fn position(context: &RequestContext, field: &'static str, text: &str) -> Result<Target, Failure> {
    if context.is_browser && text.trim().starts_with(['-', '+']) {
        return Err(Failure::Field(field, "enter an absolute offset or a time, without a sign".to_owned()));
    }
    // The page's script adds the browser's zone to typed times. Without the script, pages show UTC.
    let zone = if context.is_browser { TimeZone::UTC } else { TimeZone::system() };
    parse_target_in(text.trim(), &zone).map_err(|reason| Failure::Field(field, reason))
}

/// Returns the input for a [`position`].
pub(crate) fn position_input(field: &str, value: &str, failure: Option<&Failure>) -> Html {
    // A time without a zone has been read as UTC.
    let local =
        value.parse::<DateTime>().ok().filter(|_| value.contains(['-', 'T']) && value.parse::<Timestamp>().is_err());
    let value = local.map_or(value.to_owned(), |local| format!("{local} UTC"));
    html! {
        input name=(field) value=(value) data-time autocomplete="off";
        small { "start, end, an offset, 2h (ago), or 2026-05-01 12:30 (" span.zone { "UTC" } ")" }
        (field_error(field, failure))
    }
}

/// Shows a failure's message if it is about this field.
pub(crate) fn field_error(field: &str, failure: Option<&Failure>) -> Html {
    let failure = failure.filter(|it| it.field() == Some(field));
    html! { @if let Some(failure) = failure { span.error role="alert" { (sentence(&failure.message())) } } }
}
