//! A request of a person: as whom it acts, and the form of the answer.

use std::collections::BTreeSet;
use std::sync::Arc;

use admin::Decoder;
use axum::Json;
use axum::extract::{FromRequest, FromRequestParts, Request};
use axum::http::header::{ACCEPT, AUTHORIZATION, COOKIE, HOST, LOCATION, ORIGIN};
use axum::http::request::Parts;
use axum::http::{HeaderMap, StatusCode};
use axum::response::{Html, IntoResponse, Response};
use base64::Engine;
use base64::engine::general_purpose::{STANDARD, URL_SAFE_NO_PAD};
use client::Client;
use maud::Markup;
use model::CollectTree;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::json;
use sha2::{Digest, Sha256};

use crate::failure::Failure;
use crate::frame::frame;
use crate::scan::Row;
use crate::sessions::Known;
use crate::site::Site;

/// The most bytes of a form. A record to send may have 10 MiB, and percent signs make it longer.
const MAX_FORM_BYTES: usize = 48 * 1024 * 1024;

/// The most bytes of the login, which anybody can send.
const MAX_LOGIN_BYTES: usize = 16 * 1024;

/// The answer to a request.
pub(crate) type Answer = Result<Response, Failure>;

/// A request of a person.
#[derive(Clone)]
pub(crate) struct Visit {
    pub(crate) site: Arc<Site>,
    /// The connections of the person who asks.
    pub(crate) client: Client,
    /// The name of the user who is logged in.
    pub(crate) user: Option<String>,
    /// The secret that a change must name.
    pub(crate) token: String,
    /// The last answers of the cluster to this person.
    pub(crate) known: Arc<Known>,
    /// The address of the page, with its question.
    pub(crate) address: String,
    wants_json: bool,
}

impl Visit {
    /// Returns true if a program asks, which wants JSON and not a page.
    pub(crate) fn wants_json(&self) -> bool {
        self.wants_json
    }

    /// Shows the keys and values of records as JSON if they were written with a schema. Without the right to read schemas they
    /// stay as they are.
    pub(crate) async fn decode(&self, rows: &mut [Row]) {
        let ids: BTreeSet<i32> = rows.iter().flat_map(Row::schemas).collect_tree();
        let mut decoder = Decoder::new(self.client.clone(), self.site.schemas.clone());
        match decoder.learn(&ids).await {
            Ok(()) => rows.iter_mut().for_each(|row| row.decode(&decoder)),
            Err(why) => tracing::debug!(%why, "records are shown without their schemas"),
        }
    }

    /// Answers with JSON, or with a page that `view` makes.
    pub(crate) fn show<T: Serialize>(&self, title: &str, data: &T, view: impl FnOnce(&T) -> Markup) -> Answer {
        Ok(match self.wants_json {
            true => Json(data).into_response(),
            false => Html(frame(self, title, &view(data)).into_string()).into_response(),
        })
    }

    /// Answers a change that is made: with the page that shows it.
    pub(crate) fn done(&self, next: &str) -> Answer {
        Ok(match self.wants_json {
            true => Json(json!({ "done": true, "see": next })).into_response(),
            false => (StatusCode::SEE_OTHER, [(LOCATION, next)]).into_response(),
        })
    }
}

/// Returns true if a program asks, which wants JSON and not a page.
pub(crate) fn wants_json(headers: &HeaderMap) -> bool {
    let accept = headers.get(ACCEPT).and_then(|accept| accept.to_str().ok()).unwrap_or_default();
    accept.contains("application/json") && !accept.contains("text/html")
}

/// Returns the name of the cookie. Browsers share cookies between the ports of a host, where other brokers may be.
pub(crate) fn cookie_name(headers: &HeaderMap) -> String {
    let host = headers.get(HOST).and_then(|host| host.to_str().ok()).unwrap_or_default();
    let port = host.rsplit_once(':').map_or("", |(_, port)| port);
    format!("tidelog_{}", port.chars().filter(char::is_ascii_digit).collect::<String>())
}

/// Returns the key of the person's session.
pub(crate) fn session_key(headers: &HeaderMap) -> Option<String> {
    let name = cookie_name(headers);
    let cookies = headers.get_all(COOKIE).iter().filter_map(|cookie| cookie.to_str().ok());
    let mut pairs = cookies.flat_map(|cookies| cookies.split("; ")).filter_map(|cookie| cookie.split_once('='));
    pairs.find(|(key, _)| *key == name).map(|(_, value)| value.to_owned())
}

/// Returns the user and the password that a program sends with each request.
fn basic_login(headers: &HeaderMap) -> Option<(String, String)> {
    let encoded = headers.get(AUTHORIZATION)?.to_str().ok()?.strip_prefix("Basic ")?;
    let text = String::from_utf8(STANDARD.decode(encoded).ok()?).ok()?;
    let (user, password) = text.split_once(':')?;
    Some((user.to_owned(), password.to_owned()))
}

impl FromRequestParts<Arc<Site>> for Visit {
    type Rejection = Failure;

    async fn from_request_parts(parts: &mut Parts, site: &Arc<Site>) -> Result<Self, Failure> {
        let session = match basic_login(&parts.headers) {
            Some((user, password)) => {
                let digest = Sha256::digest(format!("{}\n{user}\n{password}", site.token));
                let key = format!("basic {}", URL_SAFE_NO_PAD.encode(digest));
                match site.sessions.get(&key) {
                    Some(session) => Some(session),
                    None => Some(site.sessions.log_in_as(key, &site.client, &user, &password).await?),
                }
            }
            None => session_key(&parts.headers).and_then(|key| site.sessions.get(&key)),
        };
        let (client, user, token, known) = match session {
            Some(session) => (session.client, Some(session.user), session.token, session.known),
            None => (site.client.clone(), None, site.token.clone(), site.known.clone()),
        };
        Ok(Visit {
            site: site.clone(),
            client,
            user,
            token,
            known,
            address: parts.uri.path_and_query().map_or("/", |address| address.as_str()).to_owned(),
            wants_json: wants_json(&parts.headers),
        })
    }
}

/// The fields of a form that has none.
#[derive(Deserialize)]
pub(crate) struct NoFields {}

/// A change that a person wants, with the fields of its form.
pub(crate) struct Change<T>(pub(crate) Visit, pub(crate) T);

impl<T: DeserializeOwned> FromRequest<Arc<Site>> for Change<T> {
    type Rejection = Failure;

    async fn from_request(request: Request, site: &Arc<Site>) -> Result<Self, Failure> {
        let (mut parts, content) = request.into_parts();
        let visit = Visit::from_request_parts(&mut parts, site).await?;
        let max_bytes = if parts.uri.path() == "/login" { MAX_LOGIN_BYTES } else { MAX_FORM_BYTES };
        let form = site.bodies.read(content, max_bytes).await?;
        let fields: Vec<(String, String)> = serde_urlencoded::from_bytes(&form).unwrap_or_default();
        // Browsers name the origin of each change. Programs have no page that somebody could misuse.
        let is_browser = parts.headers.contains_key(ORIGIN) || parts.headers.contains_key("sec-fetch-site");
        if is_browser && !fields.iter().any(|(name, value)| name == "token" && *value == visit.token) {
            let why = "this page is too old: go back, load it again, and repeat the change";
            return Err(Failure::Forbidden(why.to_owned()));
        }
        let wanted =
            serde_urlencoded::from_bytes(&form).map_err(|why| Failure::Invalid(format!("a field is wrong: {why}")))?;
        Ok(Change(visit, wanted))
    }
}
