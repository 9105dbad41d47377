//! The context of a request: the user that it acts as, and the format of the response.

use std::sync::Arc;
use std::time::Duration;

use axum::extract::FromRequestParts;
use axum::http::HeaderMap;
use axum::http::header::{ACCEPT, AUTHORIZATION, COOKIE};
use axum::http::request::Parts;
use axum::response::Response;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use client::Client;

use crate::access::host;
use crate::failure::Failure;
use crate::logins::Credentials;
use crate::sessions::{Session, SessionKey, UserState};
use crate::site::Site;

/// The response to a request.
pub type HttpResult = Result<Response, Failure>;

/// A request extension that limits how long a GET request retries transient errors of the cluster.
#[derive(Clone, Copy)]
pub struct ReadRetryTimeout(pub Duration);

/// A request of a user.
#[derive(Clone)]
pub struct RequestContext {
    /// The state that all requests share.
    pub site: Arc<Site>,
    /// The Kafka client that acts as the requesting user.
    pub client: Client,
    /// The name of the user who is logged in.
    pub user: Option<String>,
    /// The CSRF token that a browser's form must include.
    pub token: String,
    /// The values that handlers cache for this user.
    pub user_state: Arc<UserState>,
    /// The path and query string of the request.
    pub url: String,
    wants_json: bool,
    /// True if the client asks for HTML explicitly, as browsers do.
    pub is_browser: bool,
}

impl RequestContext {
    /// Returns true if the client wants JSON instead of an HTML page.
    pub fn wants_json(&self) -> bool {
        self.wants_json
    }
}

/// Returns true if the `Accept` header asks for JSON and not for HTML.
pub fn wants_json(headers: &HeaderMap) -> bool {
    accepts(headers, "application/json") && !accepts(headers, "text/html")
}

/// Returns true if the `Accept` header lists a media type.
pub fn accepts(headers: &HeaderMap, media_type: &str) -> bool {
    headers.get(ACCEPT).and_then(|accept| accept.to_str().ok()).is_some_and(|accept| accept.contains(media_type))
}

/// Returns the name of the session cookie. The name includes the port, because browsers share cookies between all ports
/// of a host, and other brokers may run on the same host.
pub fn cookie_name(headers: &HeaderMap) -> String {
    let port = host(headers).rsplit_once(':').map_or("", |(_, port)| port);
    format!("tidelog_{}", port.chars().filter(char::is_ascii_digit).collect::<String>())
}

/// Returns the key of the user's session.
pub fn session_key(headers: &HeaderMap) -> Option<SessionKey> {
    let name = cookie_name(headers);
    let cookies = headers.get_all(COOKIE).iter().filter_map(|cookie| cookie.to_str().ok());
    let mut pairs = cookies.flat_map(|cookies| cookies.split("; ")).filter_map(|cookie| cookie.split_once('='));
    pairs.find(|(key, _)| *key == name).map(|(_, value)| SessionKey::Cookie(value.to_owned()))
}

/// Returns the credentials in an HTTP Basic `Authorization` header: UTF-8, or else ISO 8859-1, which Python's
/// `requests` sends.
fn basic_credentials(headers: &HeaderMap) -> Option<Credentials> {
    let (scheme, encoded) = headers.get(AUTHORIZATION)?.to_str().ok()?.split_once(' ')?;
    let bytes = STANDARD.decode(encoded.trim()).ok().filter(|_| scheme.eq_ignore_ascii_case("basic"))?;
    let text = String::from_utf8(bytes).unwrap_or_else(|err| err.as_bytes().iter().copied().map(char::from).collect());
    let (user, password) = text.split_once(':')?;
    Some(Credentials { user: user.to_owned(), password: password.to_owned() })
}

/// Returns the session of a request's password or cookie. Fails if the password is wrong.
pub(crate) async fn authenticate(site: &Site, headers: &HeaderMap) -> Result<Option<Arc<Session>>, Failure> {
    if let Some(credentials) = basic_credentials(headers) {
        site.access.check_private(headers)?;
        return site.sessions.basic(credentials, site.metadata_version()).await.map(Some);
    }
    match session_key(headers) {
        Some(key) => site.sessions.get(&key, site.metadata_version()).await,
        None => Ok(None),
    }
}

impl FromRequestParts<Arc<Site>> for RequestContext {
    type Rejection = !;

    /// Takes the session that [`admit`](crate::admit) has found.
    async fn from_request_parts(parts: &mut Parts, site: &Arc<Site>) -> Result<Self, !> {
        let (client, user, token, user_state) = match parts.extensions.get::<Arc<Session>>() {
            Some(it) => (it.client.clone(), Some(it.credentials.user.clone()), it.token.clone(), it.user_state.clone()),
            None => (site.client.clone(), None, site.token.clone(), site.user_state.clone()),
        };
        let client = match parts.extensions.get() {
            Some(ReadRetryTimeout(timeout)) if parts.method.is_safe() => client.with_retry_timeout(*timeout),
            _ => client,
        };
        Ok(RequestContext {
            site: site.clone(),
            client,
            user,
            token,
            user_state,
            url: parts.uri.path_and_query().map_or("/", |url| url.as_str()).to_owned(),
            wants_json: wants_json(&parts.headers),
            is_browser: accepts(&parts.headers, "text/html"),
        })
    }
}
